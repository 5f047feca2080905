//! A model of a three-instance cluster, its agents, a test writer and an API server that stores one
//! run as JSON. It executes planned actions, enforces their preconditions, and panics if a fault is
//! not recorded in the status.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::struct_excessive_bools,
    unreachable_pub,
    dead_code,
    reason = "each test crate uses only part of the model"
)]

mod actions;
mod effects;
mod operator;

use std::fmt::Write;

use api::{GameDayRunSpec, GameDayRunStatus, Invariant, Writes};
use gameday::observed::{
    Agent, Allowed, Cluster, Consent, Elsewhere, Found, Instance, Mode, Observed, Pod, Run, Tally,
    Writer,
};
use gameday::{Step, plan};
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use wire::{Fault, Faults};

use effects::{is_put_back, keeps_from_serving};
use operator::Operator;

pub const KILL: &str = r#"[{"name": "kill", "scenario": "KillMysqld", "target": "Primary"}]"#;
pub const FAIL: &str = r#"[{"name": "fail", "scenario": "FailApi", "lasts": "2m"}]"#;
pub const FREEZE: &str = r#"[{"name": "freeze", "scenario": "FreezeMysqld", "lasts": "2m"}]"#;

/// A model instance.
#[derive(Debug, Clone)]
pub struct Server {
    pub name: String,
    pub pod: u32,
    pub life: u32,
    pub back_at: Timestamp,
    pub active: Vec<(String, Fault, Timestamp)>,
    pub over: Vec<String>,
    pub neglected: Vec<String>,
}

#[derive(Debug, Clone)]
pub struct World {
    pub now: Timestamp,
    /// The run's creation time.
    pub created: Timestamp,
    pub spec: GameDayRunSpec,
    pub is_deleted: bool,
    /// The run's namespace is being deleted.
    pub is_namespace_ending: bool,
    pub is_held: bool,
    pub is_gone: bool,
    pub stored: String,
    pub allowed: Allowed,
    pub servers: Vec<Server>,
    /// The desired number of instances.
    pub replicas: usize,
    pub mode: Mode,
    /// Increases with each spec change.
    pub generation: i64,
    pub silence: SignedDuration,
    /// Present if operator faults are allowed.
    pub operator: Option<Operator>,
    pub primary: usize,
    pub epoch: u64,
    /// An instance's downtime after an instantaneous fault.
    pub away: SignedDuration,
    /// A failed primary is not replaced.
    pub never_fails_over: bool,
    /// Fault requests succeed but have no effect.
    pub never_bites: bool,
    /// The operator does not revert changed settings.
    pub never_puts_back: bool,
    /// Agents fail to revert their faults.
    pub never_undoes: bool,
    /// The agent of this instance does not answer.
    pub silent: Option<usize>,
    pub is_led: bool,
    pub elsewhere: Vec<Elsewhere>,
    pub writer: Option<Writes>,
    pub is_account_changed: bool,
    pub compared: bool,
    /// A write acknowledged at this time is lost.
    pub loses_a_write: Option<Timestamp>,
    pub last_acknowledged: Timestamp,
    pub longest: (i64, Option<Timestamp>),
    /// One line per injected fault.
    pub broken: Vec<String>,
}

impl World {
    /// A run with these drills, as JSON.
    pub fn with(drills: &str) -> Self {
        let drills: serde_json::Value = serde_json::from_str(drills).unwrap();
        let run = serde_json::json!({"cluster": "shop", "drills": drills});
        let spec = serde_json::json!({"gameDay": "weekly", "seed": 1, "run": run});
        Self::of(serde_json::from_value(spec).unwrap())
    }

    pub fn of(spec: GameDayRunSpec) -> Self {
        let now: Timestamp = "2026-01-06T01:00:00Z".parse().unwrap();
        let server = |ordinal| Server {
            name: format!("shop-{ordinal}"),
            pod: 1,
            life: 1,
            back_at: now,
            active: Vec::new(),
            over: Vec::new(),
            neglected: Vec::new(),
        };
        Self {
            now,
            created: now,
            spec,
            is_deleted: false,
            is_namespace_ending: false,
            is_held: false,
            is_gone: false,
            stored: serde_json::to_string(&GameDayRunStatus::default()).unwrap(),
            allowed: Allowed {
                anywhere: true,
                in_namespace: Consent::Given,
                blast_class_max: 3,
            },
            servers: (0..3).map(server).collect(),
            replicas: 3,
            mode: Mode::Run,
            generation: 1,
            silence: SignedDuration::from_secs(5),
            operator: Some(Operator::default()),
            primary: 0,
            epoch: 1,
            away: SignedDuration::from_secs(4),
            never_fails_over: false,
            never_bites: false,
            never_puts_back: false,
            never_undoes: false,
            silent: None,
            is_led: true,
            elsewhere: Vec::new(),
            writer: None,
            is_account_changed: false,
            compared: false,
            loses_a_write: None,
            last_acknowledged: now,
            longest: (0, None),
            broken: Vec::new(),
        }
    }

    pub fn status(&self) -> GameDayRunStatus {
        serde_json::from_str(&self.stored).unwrap()
    }

    /// Advances everything except the controller by one second.
    pub fn pass_a_second(&mut self) {
        self.now += SignedDuration::from_secs(1);
        let now = self.now;
        if let Some(operator) = &mut self.operator {
            operator.pass(now);
        }
        for server in &mut self.servers {
            if !self.never_puts_back {
                let put_back = server
                    .active
                    .extract_if(.., |fault| is_put_back(fault, now));
                server.over.extend(put_back.map(|fault| fault.0));
            }
            let is_over = |fault: &mut (String, Fault, Timestamp)| fault.2 <= now;
            let is_over = |fault: &mut _| !self.never_undoes && is_over(fault);
            for (id, fault, _) in server.active.extract_if(.., is_over) {
                if matches!(fault, Fault::Change { .. }) {
                    server.neglected.push(id.clone());
                }
                server.over.push(id);
            }
        }
        let is_away = !self.serves(self.primary);
        if is_away && !self.never_fails_over {
            let others = (0..self.servers.len()).filter(|other| self.serves(*other));
            if let Some(next) = others.min() {
                self.primary = next;
                self.epoch += 1;
            }
        }
        let acknowledges = (0..self.servers.len())
            .filter(|one| self.serves(*one))
            .count()
            > 1;
        if self.serves(self.primary) && acknowledges {
            let gap = now.duration_since(self.last_acknowledged).as_secs() - 1;
            if gap > self.longest.0 {
                self.longest = (gap, Some(now));
            }
            self.last_acknowledged = now;
            if let Some(writes) = &mut self.writer {
                writes.attempted += 50;
                writes.acknowledged += 50;
            }
        }
    }

    fn serves(&self, ordinal: usize) -> bool {
        let server = &self.servers[ordinal];
        let mut broken = server.active.iter().map(|fault| fault.1);
        server.back_at <= self.now && !broken.any(keeps_from_serving)
    }

    pub fn observe(&self) -> Observed {
        let healthy = (0..self.servers.len()).all(|one| self.serves(one)) && !self.is_broken();
        let primary = &self.servers[self.primary].name;
        let instance = |(ordinal, server): (usize, &Server)| Instance {
            name: server.name.clone(),
            pod: Some(Pod {
                uid: format!("pod-{ordinal}-{}", server.pod),
                is_deleted: false,
            }),
            agent: if self.silent == Some(ordinal) {
                Agent::Silent
            } else {
                Agent::Says(self.faults(server))
            },
        };
        let lasting = self.now.duration_since(self.last_acknowledged).as_secs();
        let unavailable = u64::try_from(self.longest.0.max(lasting) * 1000).unwrap();
        let tally = |writes: Writes| Tally {
            last_acknowledged: Some(self.last_acknowledged),
            writes: Writes {
                unavailable_milliseconds: unavailable,
                ..writes
            },
            available_again: self.longest.1,
        };
        let writer = match self.writer {
            Some(writes) if self.compared => Writer::Compared(self.found(writes)),
            Some(writes) => Writer::Writes(tally(writes)),
            None => Writer::Absent,
        };
        let mut instances: Vec<Instance> = self.servers.iter().enumerate().map(instance).collect();
        let mut leaving = instances.split_off(self.replicas.min(instances.len()));
        let status = self.status();
        let faults = status.drills.iter().flat_map(|drill| &drill.faults);
        let open: Vec<_> = faults.filter(|fault| fault.undone_at.is_none()).collect();
        leaving.retain(|one| open.iter().any(|fault| fault.instance == one.name));
        Observed {
            now: self.now + SignedDuration::from_millis(123),
            run: self.run(status),
            allowed: self.allowed.clone(),
            is_namespace_ending: self.is_namespace_ending,
            cluster: Some(Cluster {
                uid: "cluster".to_owned(),
                generation: self.generation,
                mode: self.mode,
                silence: self.silence,
                situation: if healthy { "Healthy" } else { "Degraded" }.to_owned(),
                why: "An instance is down.".to_owned(),
                is_ready: healthy,
                primary: Some(primary.clone()),
                epoch: self.epoch,
                is_changing: false,
                is_account_changed: self.is_account_changed,
                volume_bytes: 1 << 30,
                instances,
                leaving,
            }),
            operator: self.operator.as_ref().map(Operator::observe),
            is_led: self.is_led,
            elsewhere: self.elsewhere.clone(),
            is_operator_asked: self.operator.as_ref().is_some_and(|it| it.asked.is_some()),
            writer,
            before_us: None,
        }
    }

    fn run(&self, status: GameDayRunStatus) -> Run {
        Run {
            namespace: "db".to_owned(),
            uid: "run".to_owned(),
            created: Some(self.created),
            spec: self.spec.clone(),
            status,
            is_deleted: self.is_deleted,
            is_held: self.is_held,
        }
    }

    fn found(&self, writes: Writes) -> Found {
        let lost = self.loses_a_write;
        let missing = u64::from(lost.is_some());
        let invariant = Invariant {
            name: "NoAcknowledgedLost".to_owned(),
            holds: Some(lost.is_none()),
            why: format!("{missing} writes were lost."),
            since: lost.map(Time),
        };
        Found {
            writes: Writes {
                lost: Some(missing),
                ..writes
            },
            invariants: vec![invariant],
        }
    }

    fn faults(&self, server: &Server) -> Faults {
        let runs = server.back_at <= self.now;
        Faults {
            server: runs.then(|| format!("life-{}", server.life)),
            active: server.active.iter().map(|fault| fault.0.clone()).collect(),
            over: server.over.clone(),
            neglected: server.neglected.clone(),
            unwilling: None,
        }
    }

    pub fn is_broken(&self) -> bool {
        let operator = self.operator.as_ref();
        operator.is_some_and(|operator| operator.active.is_some())
            || self.servers.iter().any(|server| !server.active.is_empty())
    }

    /// Executes and lists actions until the planner waits, finishes or repeats itself.
    pub fn settle(&mut self) -> Vec<String> {
        let (mut told, mut last) = (Vec::new(), None);
        for _ in 0..50 {
            match plan(&self.observe()) {
                Step::Do(action) if last.as_ref() == Some(&action) => return told,
                Step::Do(action) => {
                    last = Some(action.clone());
                    told.push(self.act(action));
                }
                Step::Wait(until) => {
                    assert!(until > self.now, "the deadline is in the past");
                    return told;
                }
                Step::Settled => {
                    self.is_gone = true;
                    return told;
                }
            }
        }
        panic!("the planner did not settle: {told:#?}");
    }

    /// Runs to completion and returns a timed transcript without retries.
    pub fn play(&mut self) -> String {
        let begun = self.now;
        let (mut story, mut before) = (String::new(), String::new());
        for _ in 0..7200 {
            for line in self.settle() {
                if std::mem::replace(&mut before, line.clone()) == line {
                    continue;
                }
                let second = self.now.duration_since(begun).as_secs();
                writeln!(story, "{second:<4} {line}").unwrap();
            }
            if self.is_gone {
                return story;
            }
            self.pass_a_second();
        }
        panic!("no end after two hours:\n{story}");
    }
}
