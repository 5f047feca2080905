//! Collects the results of a pass's actions for its report.

use std::sync::Arc;

use api::{MySQLCluster, PrimaryChangeStatus};
use katazuke_core::maintenance::switchover::switchover_cause;
use katazuke_core::record::{Ordinal, Record, TransitionPhase, TransitionType};
use katazuke_core::{Action, Observed, Plan, is_only_instance_restarting, notation};
use wire::RejectionReason;

use super::backoff::is_paced_after_success;
use super::delays::ActionDelays;
use super::{ActionOutcome, ExecutedAction};
use crate::agents::saturating_millis;
use crate::cluster::ha::decision::PassDecision;
use crate::cluster::ha::error::ActionError;
use crate::cluster::ha::metrics::ClusterMetrics;
use crate::cluster::ha::{events, status};
use crate::cluster::terminating_namespace::RejectionOccurrence;

/// Events and status changes produced by the actions of one pass.
#[derive(Default)]
pub(in crate::cluster::ha) struct PendingReport {
    pub(crate) events: Vec<events::HaEvent>,
    pub(crate) failure_message: Option<String>,
    pub(crate) switchover: Option<PrimaryChangeStatus>,
    pub(crate) failover: Option<PrimaryChangeStatus>,
}

impl PendingReport {
    pub(crate) fn has_primary_change(&self) -> bool {
        self.switchover.is_some() || self.failover.is_some()
    }

    /// Adds the failover or switchover that this HA record update completed, if any.
    fn add_primary_change(
        &mut self,
        observed: &Observed,
        after: &Record,
        metrics: &ClusterMetrics,
    ) {
        let (Some(ended), None) = (&observed.record.transition, &after.transition) else {
            return;
        };
        if ended.step != TransitionPhase::Promoting {
            return;
        }
        metrics.count_primary_change(ended.kind);
        let name = |ordinal: Option<Ordinal>| ordinal.map_or_default(|it| observed.name(it));
        let mut change = PrimaryChangeStatus {
            at: status::now(),
            from: name(ended.from),
            to: name(after.primary_ordinal()),
            reason: switchover_cause(&ended.id),
            // The status writer adds it once it has ended.
            write_gap_milliseconds: None,
        };
        match ended.kind {
            TransitionType::Failover => {
                let latest = after.deposed.iter().max_by_key(|former| former.epoch);
                change.reason =
                    latest.map_or_else(|| ended.id.clone(), |former| former.why.clone());
                self.failover = Some(change);
            }
            TransitionType::Switchover => self.switchover = Some(change),
            TransitionType::Reconfigure => {}
        }
    }
}

pub(in crate::cluster::ha) struct ActionResults {
    /// The MySQLCluster after the actions.
    pub base: Arc<MySQLCluster>,
    pub record_written: bool,
    /// Whether the CRD schema or a webhook prevents storing the HA record unchanged. An immediate
    /// retry would fail the same way.
    pub is_record_unstorable: bool,
    /// Whether an action failed in a way that calls for a retry delay.
    pub needs_retry_delay: bool,
    pub pending: PendingReport,
}

impl ActionResults {
    pub(crate) fn new(base: Arc<MySQLCluster>) -> Self {
        Self {
            base,
            record_written: false,
            is_record_unstorable: false,
            needs_retry_delay: false,
            pending: PendingReport::default(),
        }
    }

    /// Logs one result, collects its events, and updates the backoff and the metrics.
    pub(crate) fn add(
        &mut self,
        decision: &PassDecision,
        executed: &ExecutedAction<'_>,
        delays: &mut ActionDelays,
        metrics: &mut ClusterMetrics,
    ) {
        let observed = &decision.observed;
        log_result(&observed.cluster, executed);
        self.add_action_event(observed, executed, delays);
        metrics.record_result(observed, executed);
        match (executed.action, &executed.result) {
            (Action::WriteRecord(after), Ok(ActionOutcome::RecordWritten(cluster))) => {
                self.record_written = true;
                self.base = Arc::new((**cluster).clone());
                let events = events::record_update_events(observed, &decision.judgement, after);
                self.pending.events.extend(events);
                if !events::is_record_rebuilt(&observed.record, after) {
                    metrics.record_update(&observed.record, after, executed.finished_at);
                    self.pending.add_primary_change(observed, after, metrics);
                }
            }
            (Action::SendCommand { .. }, Ok(ActionOutcome::Done | ActionOutcome::Started))
            | (Action::CreateInstance { .. } | Action::SetRoleLabel { .. }, Ok(_)) => {
                delays.record_success(executed.action);
            }
            (_, Ok(_)) => {}
            (_, Err(error)) => {
                if let ActionError::RecordMutated(cluster) = error {
                    self.base = Arc::new((**cluster).clone());
                }
                self.is_record_unstorable |= matches!(
                    error,
                    ActionError::CrdOutdated(_) | ActionError::RecordMutated(_)
                );
                self.needs_retry_delay |= error.needs_retry_delay();
            }
        }
    }

    /// The event's message also explains a failure in the status, and during the backoff.
    fn add_action_event(
        &mut self,
        observed: &Observed,
        executed: &ExecutedAction<'_>,
        delays: &mut ActionDelays,
    ) {
        let Some(event) = events::action_event(observed, executed) else {
            return;
        };
        if is_refused_for_restart(observed, executed) {
            delays.record_failure(observed, executed, &event.event.message);
            return;
        }
        let has_failed = matches!(
            executed.result,
            Err(_) | Ok(ActionOutcome::Refused { .. } | ActionOutcome::Failed(_))
        );
        if has_failed || is_paced_after_success(executed.action) {
            let message = &event.event.message;
            self.pending
                .failure_message
                .get_or_insert_with(|| message.clone());
            if delays.record_failure(observed, executed, message) == RejectionOccurrence::Repeated {
                return;
            }
        }
        self.pending.events.push(event);
    }
}

/// The plan still tries to open or start the only instance while its Pod shuts down for a spec
/// change. The agent's refusal is then expected, and only logged.
fn is_refused_for_restart(observed: &Observed, executed: &ExecutedAction<'_>) -> bool {
    let is_wrong_state = matches!(
        executed.result,
        Ok(ActionOutcome::Refused {
            precondition: RejectionReason::WrongState,
            ..
        })
    );
    is_wrong_state && is_only_instance_restarting(observed)
}

fn log_result(cluster: &str, executed: &ExecutedAction<'_>) {
    let action = notation::format_plan(cluster, &Plan::Do(vec![executed.action.clone()]));
    let action = action.trim_end();
    let duration = executed.finished_at - executed.started_at;
    let milliseconds = saturating_millis(duration);
    match &executed.result {
        Ok(result) => tracing::info!(action, milliseconds, %result, "action finished"),
        Err(error) => tracing::info!(action, milliseconds, %error, "action failed"),
    }
}

#[cfg(test)]
mod tests {
    use katazuke_core::AgentCommand;
    use tokio::time::Instant;

    use super::*;

    #[test]
    fn reports_refusal_except_in_planned_restart() {
        let is_reported = |pod: &str, precondition| {
            let snapshot =
                format!("spec: replicas=1\nrecord: v=2 e=1 primary=0/a k=0\nshop-0: gated=a {pod}");
            let observed = scenario::parse_snapshot(&snapshot).unwrap();
            let action = Action::SendCommand {
                to: Ordinal(0),
                uuid: None,
                command: AgentCommand::Resume,
            };
            let executed = ExecutedAction {
                action: &action,
                result: Ok(ActionOutcome::Refused {
                    precondition,
                    message: "refused".to_owned(),
                }),
                started_at: Instant::now(),
                finished_at: Instant::now(),
            };
            !is_refused_for_restart(&observed, &executed)
        };
        assert!(!is_reported(
            "outdated deleting",
            RejectionReason::WrongState
        ));
        assert!(is_reported("outdated deleting", RejectionReason::NotMe));
        assert!(is_reported("outdated", RejectionReason::WrongState));
    }
}
