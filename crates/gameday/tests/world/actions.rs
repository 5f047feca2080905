//! Executes planned actions against the model.

use gameday::Action;
use gameday::drill::OPERATOR_TARGET;
use jiff::SignedDuration;
use wire::{AgentFault, FaultInjection};

use super::ClusterModel;

impl ClusterModel {
    /// Executes an action and returns its description.
    pub fn execute(&mut self, action: Action) -> String {
        match action {
            Action::UpdateRunStatus(status) => {
                let reason = status.why.as_ref().map(|reason| format!(": {reason}"));
                self.stored = serde_json::to_string(&status).unwrap();
                format!("record {:?}{}", status.phase, reason.unwrap_or_default())
            }
            Action::AddFinalizer => {
                self.has_finalizer = true;
                "add finalizer".to_owned()
            }
            Action::Finalize => {
                self.has_finalizer = false;
                "finalize".to_owned()
            }
            Action::StartWriter => {
                self.writer.get_or_insert_default();
                "write".to_owned()
            }
            Action::VerifyWrites => {
                self.verified = true;
                "verify".to_owned()
            }
            Action::DeletePod { instance, uid } | Action::EvictPod { instance, uid } => {
                self.assert_recorded(&instance, &uid);
                let ordinal = self.ordinal(&instance);
                let back_at = self.now + self.restart_duration;
                let server = &mut self.servers[ordinal];
                if format!("pod-{ordinal}-{}", server.pod) == uid && !self.ignores_faults {
                    server.pod += 1;
                    server.process_generation += 1;
                    server.available_at = back_at;
                    server.active.clear();
                    self.injected.push(format!("delete {instance}"));
                }
                format!("delete {instance}")
            }
            Action::InjectFault {
                instance,
                injection,
            } => self.inject(&instance, injection),
            Action::RevertFaults { instance } => {
                let ordinal = self.ordinal(&instance);
                let server = &mut self.servers[ordinal];
                if !self.never_reverts_faults {
                    let undone = server.active.drain(..).map(|fault| fault.0);
                    server.ended.extend(undone);
                }
                format!("undo {instance}")
            }
            Action::RequestOperatorFault(injection) => {
                self.assert_recorded(OPERATOR_TARGET, &injection.server);
                let description = format!("{:?} {OPERATOR_TARGET}", injection.fault);
                let operator = self.operator.as_mut().unwrap();
                if operator.request.as_ref() != Some(&injection) {
                    operator.request = Some(injection);
                    self.injected.push(description.clone());
                }
                description
            }
            Action::WithdrawOperatorFault => {
                self.operator.as_mut().unwrap().request = None;
                format!("release {OPERATOR_TARGET}")
            }
            other @ (Action::CreateRun { .. }
            | Action::DeleteRun { .. }
            | Action::UpdateGameDayStatus(_)) => {
                panic!("not a run action: {other:?}")
            }
        }
    }

    fn inject(&mut self, instance: &str, injection: FaultInjection) -> String {
        self.assert_recorded(instance, &injection.server);
        let ordinal = self.ordinal(instance);
        let FaultInjection {
            id, server, fault, ..
        } = injection;
        let back_at = self.now + self.restart_duration;
        let now = self.now;
        let description = format!("{fault:?} {instance}");
        let target = &mut self.servers[ordinal];
        let is_duplicate =
            target.ended.contains(&id) || target.active.iter().any(|active| active.0 == id);
        if format!("life-{}", target.process_generation) != server
            || is_duplicate
            || self.ignores_faults
        {
            return description;
        }
        match fault {
            // A process that cannot be reaped.
            AgentFault::Kill | AgentFault::Stop if self.never_reverts_faults => {
                target.active.push((id, fault, now));
            }
            AgentFault::Kill | AgentFault::Stop => {
                target.process_generation += 1;
                target.available_at = back_at;
                target.ended.push(id);
            }
            AgentFault::Freeze { .. }
            | AgentFault::Slow { .. }
            | AgentFault::Fill { .. }
            | AgentFault::Silence { .. }
            | AgentFault::Cut { .. }
            | AgentFault::Change { .. } => {
                let until = now + SignedDuration::from_secs(i64::from(fault.seconds()));
                target.active.push((id, fault, until));
            }
        }
        self.injected.push(description.clone());
        description
    }

    fn ordinal(&self, instance: &str) -> usize {
        let found = self
            .servers
            .iter()
            .position(|server| server.name == instance);
        found.unwrap()
    }

    /// Asserts that the fault is in the status and that the run has its finalizer.
    fn assert_recorded(&self, instance: &str, hits: &str) {
        let status = self.status();
        let mut faults = status.drills.iter().flat_map(|drill| &drill.faults);
        let recorded = faults.any(|fault| fault.instance == instance && fault.hits == hits);
        assert!(
            recorded && self.has_finalizer,
            "unrecorded fault: {instance} {hits} {status:?}"
        );
    }
}
