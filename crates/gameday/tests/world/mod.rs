//! A model of a three-instance cluster, its agents, a test writer and an API server that stores one
//! run as JSON. It executes planned actions, enforces their preconditions, and panics if a fault is
//! not recorded in the status.

#![allow(
    clippy::panic,
    clippy::struct_excessive_bools,
    unreachable_pub,
    reason = "a test model"
)]

mod actions;
mod effects;
mod operator;

use std::fmt::Write;

use api::{GameDayRunSpec, GameDayRunStatus, Invariant, WriteStatistics};
use gameday::observed::{
    AgentFaultStatus, ClusterMode, ConcurrentRun, GameDayPermissions, NamespaceOptIn, Observed,
    ObservedCluster, ObservedInstance, ObservedPod, ObservedRun, VerificationResult, WriteStats,
    WriterStatus,
};
use gameday::{PlanStep, plan};
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use wire::{AgentFault, FaultStatus};

use effects::{is_reverted_by_operator, makes_unavailable};
use operator::OperatorModel;

pub const KILL: &str = r#"[{"name": "kill", "scenario": "KillMysqld", "target": "Primary"}]"#;
pub const FAIL: &str = r#"[{"name": "fail", "scenario": "FailApi", "lasts": "2m"}]"#;
pub const FREEZE: &str = r#"[{"name": "freeze", "scenario": "FreezeMysqld", "lasts": "2m"}]"#;

/// A model instance.
#[derive(Debug, Clone)]
pub struct InstanceModel {
    pub name: String,
    pub pod: u32,
    pub process_generation: u32,
    pub available_at: Timestamp,
    pub active: Vec<(String, AgentFault, Timestamp)>,
    pub ended: Vec<String>,
    pub unreverted: Vec<String>,
}

#[derive(Debug, Clone)]
pub struct ClusterModel {
    pub now: Timestamp,
    /// The run's creation time.
    pub created: Timestamp,
    pub spec: GameDayRunSpec,
    pub is_deleted: bool,
    /// The run's namespace is being deleted.
    pub is_namespace_terminating: bool,
    pub has_finalizer: bool,
    pub is_done: bool,
    pub stored: String,
    pub allowed: GameDayPermissions,
    pub servers: Vec<InstanceModel>,
    /// The desired number of instances.
    pub replicas: usize,
    pub mode: ClusterMode,
    /// Increases with each spec change.
    pub generation: i64,
    pub detection_timeout: SignedDuration,
    /// Present if operator faults are allowed.
    pub operator: Option<OperatorModel>,
    pub primary: usize,
    pub epoch: u64,
    /// An instance's downtime after an instantaneous fault.
    pub restart_duration: SignedDuration,
    /// A failed primary is not replaced.
    pub never_fails_over: bool,
    /// Fault requests succeed but have no effect.
    pub ignores_faults: bool,
    /// The operator does not revert changed settings.
    pub never_reverts_settings: bool,
    /// Agents fail to revert their faults.
    pub never_reverts_faults: bool,
    /// The agent of this instance does not answer.
    pub unreachable_agent: Option<usize>,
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
    /// One line per injected fault.
    pub injected: Vec<String>,
}

impl ClusterModel {
    /// A run with these drills, as JSON.
    pub fn with_drills(drills: &str) -> Self {
        let drills: serde_json::Value = serde_json::from_str(drills).unwrap();
        let run = serde_json::json!({"cluster": "shop", "drills": drills});
        let spec = serde_json::json!({"gameDay": "weekly", "seed": 1, "run": run});
        Self::from_spec(serde_json::from_value(spec).unwrap())
    }

    pub fn from_spec(spec: GameDayRunSpec) -> Self {
        let now: Timestamp = "2026-01-06T01:00:00Z".parse().unwrap();
        let server = |ordinal| InstanceModel {
            name: format!("shop-{ordinal}"),
            pod: 1,
            process_generation: 1,
            available_at: now,
            active: Vec::new(),
            ended: Vec::new(),
            unreverted: Vec::new(),
        };
        Self {
            now,
            created: now,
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
            servers: (0..3).map(server).collect(),
            replicas: 3,
            mode: ClusterMode::Running,
            generation: 1,
            detection_timeout: SignedDuration::from_secs(5),
            operator: Some(OperatorModel::default()),
            primary: 0,
            epoch: 1,
            restart_duration: SignedDuration::from_secs(4),
            never_fails_over: false,
            ignores_faults: false,
            never_reverts_settings: false,
            never_reverts_faults: false,
            unreachable_agent: None,
            has_operator_leader: true,
            concurrent_runs: Vec::new(),
            writer: None,
            is_account_changed: false,
            disruption_blocker: None,
            verified: false,
            lost_write_at: None,
            last_acknowledged: now,
            longest_gap: (0, None),
            injected: Vec::new(),
        }
    }

    pub fn status(&self) -> GameDayRunStatus {
        serde_json::from_str(&self.stored).unwrap()
    }

    /// Advances everything except the controller by one second.
    pub fn tick(&mut self) {
        self.now += SignedDuration::from_secs(1);
        let now = self.now;
        if let Some(operator) = &mut self.operator {
            operator.tick(now);
        }
        for server in &mut self.servers {
            if !self.never_reverts_settings {
                let reverted = server
                    .active
                    .extract_if(.., |fault| is_reverted_by_operator(fault, now));
                server.ended.extend(reverted.map(|fault| fault.0));
            }
            let is_over = |fault: &mut (String, AgentFault, Timestamp)| fault.2 <= now;
            let is_over = |fault: &mut _| !self.never_reverts_faults && is_over(fault);
            for (id, fault, _) in server.active.extract_if(.., is_over) {
                if matches!(fault, AgentFault::Change { .. }) {
                    server.unreverted.push(id.clone());
                }
                server.ended.push(id);
            }
        }
        let is_away = !self.is_serving(self.primary);
        if is_away && !self.never_fails_over {
            let others = (0..self.servers.len()).filter(|other| self.is_serving(*other));
            if let Some(next) = others.min() {
                self.primary = next;
                self.epoch += 1;
            }
        }
        let acknowledges = (0..self.servers.len())
            .filter(|item| self.is_serving(*item))
            .count()
            > 1;
        if self.is_serving(self.primary) && acknowledges {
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

    fn is_serving(&self, ordinal: usize) -> bool {
        let server = &self.servers[ordinal];
        let mut broken = server.active.iter().map(|fault| fault.1);
        server.available_at <= self.now && !broken.any(makes_unavailable)
    }

    pub fn observe(&self) -> Observed {
        let healthy =
            (0..self.servers.len()).all(|item| self.is_serving(item)) && !self.has_active_fault();
        let primary = &self.servers[self.primary].name;
        let instance = |(ordinal, server): (usize, &InstanceModel)| ObservedInstance {
            name: server.name.clone(),
            pod: Some(ObservedPod {
                uid: format!("pod-{ordinal}-{}", server.pod),
                is_deleted: false,
            }),
            agent: if self.unreachable_agent == Some(ordinal) {
                AgentFaultStatus::Unreachable
            } else {
                AgentFaultStatus::Reachable(self.faults(server))
            },
        };
        let lasting = self.now.duration_since(self.last_acknowledged).as_secs();
        let unavailable = u64::try_from(self.longest_gap.0.max(lasting) * 1000).unwrap();
        let stats = |writes: WriteStatistics| WriteStats {
            last_acknowledged: Some(self.last_acknowledged),
            writes: WriteStatistics {
                unavailable_milliseconds: unavailable,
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
        let mut instances: Vec<ObservedInstance> =
            self.servers.iter().enumerate().map(instance).collect();
        let mut scaling_down = instances.split_off(self.replicas.min(instances.len()));
        let status = self.status();
        let faults = status.drills.iter().flat_map(|drill| &drill.faults);
        let open: Vec<_> = faults.filter(|fault| fault.undone_at.is_none()).collect();
        scaling_down.retain(|item| open.iter().any(|fault| fault.instance == item.name));
        Observed {
            now: self.now + SignedDuration::from_millis(123),
            run: self.observe_run(status),
            permissions: self.allowed.clone(),
            is_namespace_terminating: self.is_namespace_terminating,
            cluster: Some(ObservedCluster {
                uid: "cluster".to_owned(),
                generation: self.generation,
                mode: self.mode,
                detection_timeout: self.detection_timeout,
                situation: if healthy { "Healthy" } else { "Degraded" }.to_owned(),
                message: "An instance is down.".to_owned(),
                is_ready: healthy,
                primary: Some(primary.clone()),
                epoch: self.epoch,
                is_primary_changing: false,
                is_account_changed: self.is_account_changed,
                disruption_blocker: self.disruption_blocker.clone(),
                volume_bytes: 1 << 30,
                instances,
                scaling_down,
            }),
            operator: self.operator.as_ref().map(OperatorModel::observe),
            has_operator_leader: self.has_operator_leader,
            concurrent_runs: self.concurrent_runs.clone(),
            is_operator_fault_requested: self
                .operator
                .as_ref()
                .is_some_and(|it| it.request.is_some()),
            writer,
            preceding_run: None,
        }
    }

    fn observe_run(&self, status: GameDayRunStatus) -> ObservedRun {
        ObservedRun {
            namespace: "db".to_owned(),
            uid: "run".to_owned(),
            created: Some(self.created),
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

    fn faults(&self, server: &InstanceModel) -> FaultStatus {
        let runs = server.available_at <= self.now;
        FaultStatus {
            server: runs.then(|| format!("life-{}", server.process_generation)),
            active: server.active.iter().map(|fault| fault.0.clone()).collect(),
            finished: server.ended.clone(),
            self_reverted: server.unreverted.clone(),
            blocked_reason: None,
        }
    }

    pub fn has_active_fault(&self) -> bool {
        let operator = self.operator.as_ref();
        operator.is_some_and(|operator| operator.active.is_some())
            || self.servers.iter().any(|server| !server.active.is_empty())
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
                    assert!(until > self.now, "the deadline is in the past");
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

    /// Runs to completion and returns a timed transcript without retries.
    pub fn run_to_completion(&mut self) -> String {
        let started = self.now;
        let mut transcript = String::new();
        let mut before = String::new();
        for _ in 0..7200 {
            for line in self.settle() {
                if std::mem::replace(&mut before, line.clone()) == line {
                    continue;
                }
                let second = self.now.duration_since(started).as_secs();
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
