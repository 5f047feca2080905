//! The operator's leader and its fault.

use jiff::Timestamp;
use wire::{FaultInjection, FaultStatus, OperatorFault};

use crate::ActiveFault;

#[derive(Debug, Clone, Default)]
pub struct OperatorModel {
    /// Increases with each new leader.
    process_generation: u32,
    pub active: Option<ActiveFault<OperatorFault>>,
    pub ended: Vec<String>,
    /// The reason for rejecting faults, such as another cluster needing the operator.
    pub refusal: Option<String>,
}

impl OperatorModel {
    /// Ends a fault that has expired or is no longer requested. Returns the request if it starts now.
    pub fn poll<'a>(
        &mut self,
        request: Option<&'a FaultInjection<OperatorFault>>,
        now: Timestamp,
    ) -> Option<&'a FaultInjection<OperatorFault>> {
        let ended = self.active.take_if(|active| {
            active.has_lasted(active.fault.seconds(), now)
                || request.is_none_or(|request| request.id != active.id)
        });
        if let Some(ActiveFault { id, fault, .. }) = ended {
            self.ended.push(id);
            self.process_generation += u32::from(fault == OperatorFault::LoseLease);
        }
        let request = request.filter(|request| {
            let is_known = self.active.is_some() || self.ended.contains(&request.id);
            !is_known && request.server == self.process_id()
        })?;
        self.active = Some(ActiveFault {
            id: request.id.clone(),
            fault: request.fault,
            since: now,
        });
        Some(request)
    }

    /// Whether the API server accepts the operator's writes.
    pub fn can_write(&self) -> bool {
        !matches!(
            self.fault(),
            Some(OperatorFault::FailApi { .. } | OperatorFault::ConflictApi { .. })
        )
    }

    /// A write to the API server, which triggers a pending crash. The next leader starts immediately.
    pub fn write(&mut self) {
        if let Some(OperatorFault::CrashBeforeWrite | OperatorFault::CrashAfterWrite) = self.fault()
        {
            *self = Self {
                process_generation: self.process_generation + 1,
                ..Self::default()
            };
        }
    }

    pub fn fault_status(&self) -> FaultStatus {
        FaultStatus {
            server: Some(self.process_id()),
            active: self.active.iter().map(|it| it.id.clone()).collect(),
            finished: self.ended.clone(),
            self_reverted: Vec::new(),
            blocked_reason: self.refusal.clone(),
        }
    }

    fn fault(&self) -> Option<OperatorFault> {
        self.active.as_ref().map(|active| active.fault)
    }

    fn process_id(&self) -> String {
        format!("operator-{}", self.process_generation)
    }
}
