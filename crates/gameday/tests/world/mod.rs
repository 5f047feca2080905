//! One run against the cluster model, with a test writer and an API server that stores the run as
//! JSON. It executes planned actions, and panics if a fault is not recorded in the status.

#![allow(
    clippy::panic,
    clippy::struct_excessive_bools,
    unreachable_pub,
    reason = "a test model"
)]

mod actions;

use std::fmt::Write;

use api::{GameDayRunSpec, GameDayRunStatus, Invariant, WriteStatistics};
use gameday::drill::OPERATOR_TARGET;
use gameday::observed::{
    AgentFaultStatus, ClusterMode, ConcurrentRun, GameDayPermissions, NamespaceOptIn, Observed,
    ObservedCluster, ObservedInstance, ObservedPod, ObservedRun, VerificationResult, WriteStats,
    WriterStatus,
};
use gameday::{PlanStep, plan};
use gameday_model::{ClusterModel, InstanceModel, START_TIME};
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use wire::{FaultInjection, OperatorFault};

pub const KILL: &str = r#"[{"name": "kill", "scenario": "KillMysqld", "target": "Primary"}]"#;
pub const FAIL: &str = r#"[{"name": "fail", "scenario": "FailApi", "lasts": "2m"}]"#;
pub const FREEZE: &str = r#"[{"name": "freeze", "scenario": "FreezeMysqld", "lasts": "2m"}]"#;

#[derive(Debug, Clone)]
pub struct RunModel {
    pub cluster: ClusterModel,
    pub spec: GameDayRunSpec,
    pub is_deleted: bool,
    /// The run's namespace is being deleted.
    pub is_namespace_terminating: bool,
    pub has_finalizer: bool,
    pub is_done: bool,
    pub stored: String,
    pub allowed: GameDayPermissions,
    /// The desired number of instances.
    pub replicas: usize,
    pub mode: ClusterMode,
    /// Increases with each spec change.
    pub generation: i64,
    pub allows_operator_faults: bool,
    pub operator_request: Option<FaultInjection<OperatorFault>>,
    pub has_operator_leader: bool,
    pub concurrent_runs: Vec<ConcurrentRun>,
    pub writer: Option<WriteStatistics>,
    pub is_account_changed: bool,
    pub disruption_blocker: Option<String>,
    pub verified: bool,
    /// A write acknowledged at this time is lost.
    pub lost_write_at: Option<Timestamp>,
    pub last_acknowledged: Timestamp,
    pub longest_gap: (i64, Option<Timestamp>),
}

impl RunModel {
    /// A run with these drills, as JSON.
    pub fn with_drills(drills: &str) -> Self {
        let drills: serde_json::Value = serde_json::from_str(drills).unwrap();
        let run = serde_json::json!({"cluster": "shop", "drills": drills});
        let spec = serde_json::json!({"gameDay": "weekly", "seed": 1, "run": run});
        Self::from_spec(serde_json::from_value(spec).unwrap())
    }

    pub fn from_spec(spec: GameDayRunSpec) -> Self {
        Self {
            cluster: ClusterModel::default(),
            spec,
            is_deleted: false,
            is_namespace_terminating: false,
            has_finalizer: false,
            is_done: false,
            stored: serde_json::to_string(&GameDayRunStatus::default()).unwrap(),
            allowed: GameDayPermissions {
                globally_enabled: true,
                in_namespace: NamespaceOptIn::Allowed,
                blast_class_max: 3,
            },
            replicas: 3,
            mode: ClusterMode::Running,
            generation: 1,
            allows_operator_faults: true,
            operator_request: None,
            has_operator_leader: true,
            concurrent_runs: Vec::new(),
            writer: None,
            is_account_changed: false,
            disruption_blocker: None,
            verified: false,
            lost_write_at: None,
            last_acknowledged: START_TIME,
            longest_gap: (0, None),
        }
    }

    pub fn status(&self) -> GameDayRunStatus {
        serde_json::from_str(&self.stored).unwrap()
    }

    /// Advances everything except the controller by one second.
    pub fn tick(&mut self) {
        self.cluster.now += SignedDuration::from_secs(1);
        let now = self.cluster.now;
        let request = self.operator_request.as_ref();
        self.cluster.operator.poll(request, now);
        self.cluster.tick();
        if self.cluster.is_writable() {
            let gap = now.duration_since(self.last_acknowledged).as_secs() - 1;
            if gap > self.longest_gap.0 {
                self.longest_gap = (gap, Some(now));
            }
            self.last_acknowledged = now;
            if let Some(writes) = &mut self.writer {
                writes.attempted += 50;
                writes.acknowledged += 50;
            }
        }
    }

    pub fn observe(&self) -> Observed {
        let now = self.cluster.now;
        let healthy = self.cluster.is_healthy();
        let instance = |server: &InstanceModel| ObservedInstance {
            name: server.name.clone(),
            pod: Some(ObservedPod {
                uid: pod_uid(server),
                is_deleted: false,
            }),
            agent: if server.is_unresponsive {
                AgentFaultStatus::Unreachable
            } else {
                AgentFaultStatus::Reachable(server.fault_status(now))
            },
        };
        let lasting = now.duration_since(self.last_acknowledged).as_secs();
        let unavailable = u64::try_from(self.longest_gap.0.max(lasting) * 1000).unwrap();
        let stats = |writes: WriteStatistics| WriteStats {
            last_acknowledged: Some(self.last_acknowledged),
            writes: WriteStatistics {
                unavailable_milliseconds: unavailable,
                application_downtime_milliseconds: Some(unavailable),
                ..writes
            },
            available_again: self.longest_gap.1,
        };
        let writer = match self.writer {
            Some(writes) if self.verified => {
                WriterStatus::Verified(self.verification_result(writes))
            }
            Some(writes) => WriterStatus::Running(stats(writes)),
            None => WriterStatus::Absent,
        };
        let mut instances: Vec<_> = self.cluster.servers.iter().map(instance).collect();
        let mut scaling_down = instances.split_off(self.replicas.min(instances.len()));
        let status = self.status();
        let faults = status.drills.iter().flat_map(|drill| &drill.faults);
        let open: Vec<_> = faults.filter(|fault| fault.undone_at.is_none()).collect();
        scaling_down.retain(|item| open.iter().any(|fault| fault.instance == item.name));
        Observed {
            now: now + SignedDuration::from_millis(123),
            run: self.observe_run(status),
            permissions: self.allowed.clone(),
            is_namespace_terminating: self.is_namespace_terminating,
            cluster: Some(ObservedCluster {
                uid: "cluster".to_owned(),
                generation: self.generation,
                mode: self.mode,
                detection_timeout: SignedDuration::from_secs(5),
                situation: if healthy { "Healthy" } else { "Degraded" }.to_owned(),
                message: "An instance is down.".to_owned(),
                is_ready: healthy,
                primary: Some(self.cluster.primary()),
                epoch: self.cluster.epoch,
                is_primary_changing: false,
                is_account_changed: self.is_account_changed,
                disruption_blocker: self.disruption_blocker.clone(),
                volume_bytes: 1 << 30,
                instances,
                scaling_down,
            }),
            operator: self.allows_operator_faults.then(|| ObservedInstance {
                name: OPERATOR_TARGET.to_owned(),
                pod: None,
                agent: AgentFaultStatus::Reachable(self.cluster.operator.fault_status()),
            }),
            has_operator_leader: self.has_operator_leader,
            concurrent_runs: self.concurrent_runs.clone(),
            is_operator_fault_requested: self.operator_request.is_some(),
            writer,
            preceding_run: None,
        }
    }

    fn observe_run(&self, status: GameDayRunStatus) -> ObservedRun {
        ObservedRun {
            namespace: "db".to_owned(),
            uid: "run".to_owned(),
            created: Some(START_TIME),
            spec: self.spec.clone(),
            status,
            is_deleted: self.is_deleted,
            has_finalizer: self.has_finalizer,
        }
    }

    fn verification_result(&self, writes: WriteStatistics) -> VerificationResult {
        let lost = self.lost_write_at;
        let missing = u64::from(lost.is_some());
        let invariant = Invariant {
            name: "NoAcknowledgedLost".to_owned(),
            holds: Some(lost.is_none()),
            why: format!("{missing} writes were lost."),
            since: lost.map(Time),
        };
        VerificationResult {
            writes: WriteStatistics {
                lost: Some(missing),
                ..writes
            },
            series: None,
            invariants: vec![invariant],
        }
    }

    /// Executes and lists actions until the planner waits, finishes or repeats itself.
    pub fn settle(&mut self) -> Vec<String> {
        let mut output = Vec::new();
        let mut last = None;
        for _ in 0..50 {
            match plan(&self.observe()) {
                PlanStep::Execute(action) if last.as_ref() == Some(&action) => return output,
                PlanStep::Execute(action) => {
                    last = Some(action.clone());
                    output.push(self.execute(action));
                }
                PlanStep::Wait(until) => {
                    assert!(until > self.cluster.now, "the deadline is in the past");
                    return output;
                }
                PlanStep::Done => {
                    self.is_done = true;
                    return output;
                }
            }
        }
        panic!("the planner did not settle: {output:#?}");
    }

    pub fn run_until(&mut self, holds: impl Fn(&Self) -> bool) {
        while !holds(self) {
            self.settle();
            self.tick();
        }
    }

    /// Runs to completion and returns a timed transcript without retries.
    pub fn run_to_completion(&mut self) -> String {
        let started = self.cluster.now;
        let mut transcript = String::new();
        let mut before = String::new();
        for _ in 0..7200 {
            for line in self.settle() {
                if std::mem::replace(&mut before, line.clone()) == line {
                    continue;
                }
                let second = self.cluster.now.duration_since(started).as_secs();
                writeln!(transcript, "{second:<4} {line}").unwrap();
            }
            if self.is_done {
                return transcript;
            }
            self.tick();
        }
        panic!("no end after two hours:\n{transcript}");
    }
}

fn pod_uid(server: &InstanceModel) -> String {
    format!("{}-{}", server.name, server.pod_generation)
}
