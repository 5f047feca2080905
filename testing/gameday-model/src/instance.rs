//! One mysqld and the faults of its agent.

use jiff::{SignedDuration, Timestamp};
use wire::{AgentFault, FaultStatus};

use crate::{ActiveFault, START_TIME};

/// An instance's downtime after an instantaneous fault.
const RESTART_DURATION: SignedDuration = SignedDuration::from_secs(4);

#[derive(Debug, Clone)]
pub struct InstanceModel {
    pub name: String,
    /// Increases with each new Pod.
    pub pod_generation: u32,
    /// Increases with each mysqld start.
    process_generation: u32,
    pub available_at: Timestamp,
    pub active: Vec<ActiveFault<AgentFault>>,
    pub(crate) ended: Vec<String>,
    pub(crate) self_reverted: Vec<String>,
    /// The agent accepts connections but does not respond.
    pub is_unresponsive: bool,
}

impl InstanceModel {
    pub(crate) fn new(ordinal: usize) -> Self {
        Self {
            name: format!("shop-{ordinal}"),
            pod_generation: 1,
            process_generation: 1,
            available_at: START_TIME,
            active: Vec::new(),
            ended: Vec::new(),
            self_reverted: Vec::new(),
            is_unresponsive: false,
        }
    }

    pub(crate) fn process_id(&self) -> String {
        format!("life-{}", self.process_generation)
    }

    pub(crate) fn is_serving(&self, now: Timestamp) -> bool {
        self.available_at <= now && !self.active.iter().any(|it| makes_unavailable(it.fault))
    }

    pub(crate) fn restart(&mut self, now: Timestamp) {
        self.process_generation += 1;
        self.available_at = now + RESTART_DURATION;
        self.active.clear();
    }

    pub fn fault_status(&self, now: Timestamp) -> FaultStatus {
        FaultStatus {
            server: (self.available_at <= now).then(|| self.process_id()),
            active: self.active.iter().map(|it| it.id.clone()).collect(),
            finished: self.ended.clone(),
            self_reverted: self.self_reverted.clone(),
            blocked_reason: None,
        }
    }
}

/// Whether the fault keeps an instance from writing and acknowledging.
fn makes_unavailable(fault: AgentFault) -> bool {
    match fault {
        AgentFault::Kill
        | AgentFault::Stop
        | AgentFault::Freeze { .. }
        | AgentFault::Fill { .. }
        | AgentFault::Cut { .. } => true,
        AgentFault::Slow { .. } | AgentFault::Silence { .. } | AgentFault::Change { .. } => false,
    }
}
