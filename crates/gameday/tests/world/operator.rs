//! The model's operator.

use gameday::drill::OPERATOR_TARGET;
use gameday::observed::{AgentFaultStatus, ObservedInstance};
use jiff::{SignedDuration, Timestamp};
use wire::{FaultInjection, FaultStatus, OperatorFault};

/// The operator's fault state.
#[derive(Debug, Clone, Default)]
pub struct OperatorModel {
    pub process_generation: u32,
    pub request: Option<FaultInjection<OperatorFault>>,
    pub active: Option<(String, Timestamp)>,
    pub ended: Vec<String>,
    /// The reason for rejecting faults, such as another cluster needing the operator.
    pub refusal: Option<String>,
}

impl OperatorModel {
    /// Polls for a fault request, once a second. A crashed operator is replaced immediately.
    pub fn tick(&mut self, now: Timestamp) {
        let is_requested = |id: &String| {
            self.request
                .as_ref()
                .is_some_and(|request| request.id == *id)
        };
        let ended = self
            .active
            .take_if(|(id, until)| *until <= now || !is_requested(id));
        self.ended.extend(ended.map(|(id, _)| id));
        let process_id = format!("life-{}", self.process_generation);
        let request = self
            .request
            .as_ref()
            .filter(|request| request.server == process_id)
            .filter(|request| !self.ended.contains(&request.id));
        match request.map(|request| (request.id.clone(), request.fault)) {
            Some((_, OperatorFault::CrashBeforeWrite | OperatorFault::CrashAfterWrite)) => {
                self.process_generation += 1;
            }
            Some((id, fault)) if self.active.is_none() => {
                let lasts = SignedDuration::from_secs(i64::from(fault.seconds()));
                self.active = Some((id, now + lasts));
            }
            Some(_) | None => {}
        }
    }

    pub fn observe(&self) -> ObservedInstance {
        ObservedInstance {
            name: OPERATOR_TARGET.to_owned(),
            pod: None,
            agent: AgentFaultStatus::Reachable(FaultStatus {
                server: Some(format!("life-{}", self.process_generation)),
                active: self.active.iter().map(|active| active.0.clone()).collect(),
                finished: self.ended.clone(),
                self_reverted: Vec::new(),
                blocked_reason: self.refusal.clone(),
            }),
        }
    }
}
