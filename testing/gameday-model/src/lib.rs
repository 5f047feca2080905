//! A model of a cluster, its agents and its operator under game day faults. It has no I/O or clock.
//! The planner's tests observe it directly, and the controller's through a fake API server and agents.

mod instance;
mod operator;

use jiff::{SignedDuration, Timestamp};
use wire::{AgentFault, CommandOutcome, FaultInjection, RejectionReason};

pub use instance::InstanceModel;
pub use operator::OperatorModel;

/// 2026-01-06T01:00:00Z, when every test starts.
pub const START_TIME: Timestamp = Timestamp::constant(1_767_661_200, 0);
/// The time that the operator needs to revert changed settings.
const SETTINGS_REVERT_DELAY: SignedDuration = SignedDuration::from_secs(5);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ActiveFault<F> {
    pub id: String,
    pub fault: F,
    pub since: Timestamp,
}

impl<F> ActiveFault<F> {
    fn has_lasted(&self, seconds: u32, now: Timestamp) -> bool {
        now >= self.since + SignedDuration::from_secs(seconds.into())
    }
}

#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "independent defects")]
pub struct ClusterModel {
    pub now: Timestamp,
    pub servers: Vec<InstanceModel>,
    pub operator: OperatorModel,
    primary: usize,
    pub epoch: u64,
    /// A failed primary is not replaced.
    pub never_fails_over: bool,
    /// Fault requests succeed but have no effect.
    pub ignores_faults: bool,
    /// The operator does not revert changed settings.
    pub never_reverts_settings: bool,
    /// Agents fail to revert their faults.
    pub never_reverts_faults: bool,
    /// One line per injected fault.
    pub injected: Vec<String>,
}

impl Default for ClusterModel {
    /// Three healthy instances.
    fn default() -> Self {
        Self {
            now: START_TIME,
            servers: (0..3).map(InstanceModel::new).collect(),
            operator: OperatorModel::default(),
            primary: 0,
            epoch: 1,
            never_fails_over: false,
            ignores_faults: false,
            never_reverts_settings: false,
            never_reverts_faults: false,
            injected: Vec::new(),
        }
    }
}

impl ClusterModel {
    pub fn primary(&self) -> String {
        self.servers[self.primary].name.clone()
    }

    fn is_serving(&self, ordinal: usize) -> bool {
        self.servers[ordinal].is_serving(self.now)
    }

    fn serving(&self) -> impl Iterator<Item = usize> {
        (0..self.servers.len()).filter(|ordinal| self.is_serving(*ordinal))
    }

    /// A write needs the primary and one acknowledging replica.
    pub fn is_writable(&self) -> bool {
        self.is_serving(self.primary) && self.serving().count() > 1
    }

    /// Whether every instance is running without a fault.
    pub fn is_healthy(&self) -> bool {
        let is_healthy = |it: &InstanceModel| it.is_serving(self.now) && it.active.is_empty();
        self.servers.iter().all(is_healthy)
    }

    pub fn has_active_fault(&self) -> bool {
        self.operator.active.is_some() || self.servers.iter().any(|it| !it.active.is_empty())
    }

    pub fn scale(&mut self, replicas: usize) {
        self.servers.truncate(replicas);
        let added = self.servers.len()..replicas;
        self.servers.extend(added.map(InstanceModel::new));
    }

    /// Ends the agents' faults that are over at `now`, and replaces a failed primary.
    pub fn tick(&mut self) {
        let now = self.now;
        for server in &mut self.servers {
            for active in std::mem::take(&mut server.active) {
                let is_change = matches!(active.fault, AgentFault::Change { .. });
                let is_due = now >= active.since + SETTINGS_REVERT_DELAY;
                let has_expired = active.has_lasted(active.fault.seconds(), now);
                if is_change && is_due && !self.never_reverts_settings {
                    server.ended.push(active.id);
                } else if has_expired && !self.never_reverts_faults {
                    if is_change {
                        server.self_reverted.push(active.id.clone());
                    }
                    server.ended.push(active.id);
                } else {
                    server.active.push(active);
                }
            }
        }
        let successor = self.serving().next();
        if !self.is_serving(self.primary)
            && !self.never_fails_over
            && let Some(successor) = successor
        {
            self.primary = successor;
            self.epoch += 1;
        }
    }

    /// Like the real agent, ignores a repeated ID and rejects a fault for another mysqld process.
    pub fn inject(&mut self, ordinal: usize, injection: FaultInjection) -> CommandOutcome {
        let FaultInjection {
            id, server, fault, ..
        } = injection;
        let target = &mut self.servers[ordinal];
        let is_repeated = target.ended.contains(&id) || target.active.iter().any(|it| it.id == id);
        if is_repeated || self.ignores_faults {
            return CommandOutcome::Done;
        }
        if server != target.process_id() {
            return CommandOutcome::Refused {
                refusal: RejectionReason::NotMe,
                message: format!("{server} is not here"),
            };
        }
        // If faults are never reverted, a terminated process cannot be reaped.
        if matches!(fault, AgentFault::Kill | AgentFault::Stop) && !self.never_reverts_faults {
            target.restart(self.now);
            target.ended.push(id);
        } else {
            let since = self.now;
            target.active.push(ActiveFault { id, fault, since });
        }
        self.injected.push(format!("{fault:?} {}", target.name));
        CommandOutcome::Done
    }

    pub fn revert_faults(&mut self, ordinal: usize) {
        let server = &mut self.servers[ordinal];
        if !self.never_reverts_faults {
            server.ended.extend(server.active.drain(..).map(|it| it.id));
        }
    }

    /// The operator replaces a deleted Pod.
    pub fn replace_pod(&mut self, ordinal: usize) {
        self.operator.write();
        let server = &mut self.servers[ordinal];
        server.pod_generation += 1;
        server.restart(self.now);
        self.injected.push(format!("delete {}", server.name));
    }
}
