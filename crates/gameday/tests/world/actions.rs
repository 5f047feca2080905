//! Executes planned actions against the model.

use gameday::Action;
use gameday::drill::OPERATOR_TARGET;

use super::{RunModel, pod_uid};

impl RunModel {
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
                if pod_uid(&self.cluster.servers[ordinal]) == uid && !self.cluster.ignores_faults {
                    self.cluster.replace_pod(ordinal);
                }
                format!("delete {instance}")
            }
            Action::InjectFault {
                instance,
                injection,
            } => {
                self.assert_recorded(&instance, &injection.server);
                let description = format!("{:?} {instance}", injection.fault);
                self.cluster.inject(self.ordinal(&instance), injection);
                description
            }
            Action::RevertFaults { instance } => {
                self.cluster.revert_faults(self.ordinal(&instance));
                format!("undo {instance}")
            }
            Action::RequestOperatorFault(injection) => {
                self.assert_recorded(OPERATOR_TARGET, &injection.server);
                let description = format!("{:?} {OPERATOR_TARGET}", injection.fault);
                if self.operator_request.as_ref() != Some(&injection) {
                    self.operator_request = Some(injection);
                    self.cluster.injected.push(description.clone());
                }
                description
            }
            Action::WithdrawOperatorFault => {
                self.operator_request = None;
                format!("release {OPERATOR_TARGET}")
            }
            other @ (Action::CreateRun { .. }
            | Action::DeleteRun { .. }
            | Action::UpdateGameDayStatus(_)) => {
                panic!("not a run action: {other:?}")
            }
        }
    }

    fn ordinal(&self, instance: &str) -> usize {
        let mut servers = self.cluster.servers.iter();
        servers.position(|it| it.name == instance).unwrap()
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
