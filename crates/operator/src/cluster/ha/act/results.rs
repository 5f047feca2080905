//! Records action results in the reconciler's state, metrics and logs.

use std::sync::Arc;

use api::{MySQLCluster, PrimaryChangeStatus};
use katazuke_core::observed::RejectedCommand;
use katazuke_core::record::{Ordinal, Record, TransitionPhase, TransitionType};
use katazuke_core::replication::switchover::switchover_cause;
use katazuke_core::{Action, AgentCommand, Observed, Plan, notation};
use tokio::time::Instant;

use super::{ActionOutcome, ExecutedAction};
use crate::cluster::ha::error::ActionError;
use crate::cluster::ha::{HaReconciler, PassDecision, events, status};
use crate::cluster::terminating_namespace::RejectionOccurrence;
use crate::metrics::{ErrorStep, RefusalLabels};

/// Events and status changes produced by the actions of one pass.
#[derive(Default)]
pub(crate) struct PendingReport {
    pub(crate) events: Vec<events::HaEvent>,
    pub(crate) failure_message: Option<String>,
    pub(crate) switchover: Option<PrimaryChangeStatus>,
    pub(crate) failover: Option<PrimaryChangeStatus>,
}

impl PendingReport {
    pub(crate) fn is_empty(&self) -> bool {
        let Self {
            events,
            failure_message,
            switchover,
            failover,
        } = self;
        events.is_empty() && failure_message.is_none() && switchover.is_none() && failover.is_none()
    }
}

pub(crate) struct ActionResults {
    pub(crate) base: Arc<MySQLCluster>,
    pub(crate) record_written: bool,
    /// Whether an action failed in a way that calls for a retry delay.
    pub(crate) needs_retry_delay: bool,
    pub(crate) pending: PendingReport,
}

impl HaReconciler {
    /// Logs each result, updates state and metrics, and collects the events to publish.
    pub(crate) fn record_results(
        &mut self,
        decision: &PassDecision,
        base: &Arc<MySQLCluster>,
        actions: &[ExecutedAction<'_>],
    ) -> ActionResults {
        let observed = &decision.observed;
        let mut results = ActionResults {
            base: base.clone(),
            record_written: false,
            needs_retry_delay: false,
            pending: PendingReport::default(),
        };
        for executed in actions {
            log_result(&observed.cluster, executed);
            self.report_action(observed, executed, &mut results.pending);
            match (executed.action, &executed.result) {
                (Action::WriteRecord(after), Ok(ActionOutcome::RecordWritten(cluster))) => {
                    results.record_written = true;
                    results.base = Arc::new((**cluster).clone());
                    self.last_written = Some(results.base.clone());
                    results.pending.events.extend(events::record_update_events(
                        observed,
                        &decision.judgement,
                        after,
                    ));
                    if !events::is_record_rebuilt(&observed.record, after) {
                        self.track_primary_change(decision, after, &mut results.pending);
                        self.count_acker_removal(&observed.record, after);
                        self.record_step_duration(&observed.record, after, executed.finished_at);
                    }
                }
                (Action::SendCommand { to, command, .. }, Ok(outcome)) => {
                    if matches!(outcome, ActionOutcome::Done | ActionOutcome::Started) {
                        self.command_backoff.record_success(executed.action);
                    }
                    self.record_command_outcome(
                        observed,
                        *to,
                        command,
                        outcome,
                        executed.finished_at,
                    );
                }
                (
                    Action::SetRoleLabel { ordinal, role },
                    Ok(ActionOutcome::RoleLabelSet { version, .. }),
                ) => {
                    self.role_labels
                        .record_write(observed, *ordinal, *role, version.as_deref());
                }
                (Action::CreateInstance { .. }, Ok(_)) => {
                    self.command_backoff.record_success(executed.action);
                }
                (_, Err(error)) => {
                    if let ActionError::RecordMutated(cluster) = error {
                        results.base = Arc::new((**cluster).clone());
                    }
                    results.needs_retry_delay |= error.needs_retry_delay();
                    self.context
                        .metrics
                        .count_error(ErrorStep::Action, error.reason());
                }
                (
                    Action::WriteRecord(_)
                    | Action::SetRoleLabel { .. }
                    | Action::SetFallbackEndpoint { .. }
                    | Action::DeletePod { .. }
                    | Action::RetainPvc { .. }
                    | Action::ReusePvc { .. }
                    | Action::DeletePvc(_),
                    Ok(_),
                ) => {}
            }
        }
        results
    }

    /// Collects an action's event and, if it failed, updates the backoff and the failure message.
    fn report_action(
        &mut self,
        observed: &Observed,
        executed: &ExecutedAction<'_>,
        pending: &mut PendingReport,
    ) {
        let Some(event) = events::action_event(observed, executed) else {
            return;
        };
        let message = &event.event.message;
        let command_failed = matches!(
            executed.result,
            Ok(ActionOutcome::Refused { .. } | ActionOutcome::Failed(_))
        );
        let error = executed.result.as_ref().err();
        if command_failed || error.is_some_and(ActionError::is_creation_rejected) {
            self.command_backoff.record_failure(
                observed,
                executed.action,
                executed.finished_at,
                message,
            );
        }
        if command_failed || executed.result.is_err() {
            pending
                .failure_message
                .get_or_insert_with(|| message.clone());
        }
        let namespace_terminating = error.is_some_and(ActionError::is_namespace_terminating);
        if !namespace_terminating
            || self
                .terminating_namespace
                .record_rejection(executed.finished_at, message)
                == RejectionOccurrence::First
        {
            pending.events.push(event);
        }
    }

    pub(crate) fn record_command_outcome(
        &mut self,
        observed: &Observed,
        to: Ordinal,
        agent_command: &AgentCommand,
        outcome: &ActionOutcome,
        at: Instant,
    ) {
        match outcome {
            ActionOutcome::Refused {
                precondition,
                message,
            } => {
                self.count_refusal(agent_command.name(), refusal_label(*precondition));
                let refusal = RejectedCommand {
                    command: agent_command.name().to_owned(),
                    version: observed.record.version,
                    message: message.clone(),
                };
                self.refusals.insert(to, refusal);
            }
            ActionOutcome::Done | ActionOutcome::Started => {
                self.refusals.remove(&to);
                if matches!(agent_command, AgentCommand::Open { .. }) {
                    self.write_gap.stop(at);
                }
            }
            ActionOutcome::Failed(_)
            | ActionOutcome::Applied
            | ActionOutcome::RoleLabelSet { .. }
            | ActionOutcome::Unchanged
            | ActionOutcome::RecordWritten(_) => {}
        }
    }

    pub(crate) fn count_refusal(&self, act: &'static str, gate: &'static str) {
        let refusals = &self.context.metrics.refusals;
        let refusal = RefusalLabels { act, gate };
        refusals.get_or_create(&self.labels, refusal).inc();
    }

    /// Counts the removal of semi-sync replicas under an unchanged primary (R5).
    fn count_acker_removal(&self, before: &Record, after: &Record) {
        if before.primary_ordinal() == after.primary_ordinal()
            && before.ackers.len() > after.ackers.len()
        {
            let removed = &self.context.metrics.ackers_removed;
            removed.get_or_create(&self.labels).inc();
        }
    }

    /// Tracks the start and end of a failover or switchover and reports its write gap.
    pub(crate) fn track_primary_change(
        &mut self,
        decision: &PassDecision,
        after: &Record,
        pending: &mut PendingReport,
    ) {
        let before = &decision.observed.record;
        let is_changing_primary = |record: &Record| {
            let kind = record.transition.as_ref().map(|transition| transition.kind);
            matches!(
                kind,
                Some(TransitionType::Failover | TransitionType::Switchover)
            )
        };
        if !is_changing_primary(before) && is_changing_primary(after) {
            self.write_gap.start();
        }
        let (Some(ended), None) = (&before.transition, &after.transition) else {
            return;
        };
        let gap = self.write_gap.take_duration();
        if ended.step != TransitionPhase::Promoting {
            return;
        }
        let name = |ordinal: Option<Ordinal>| {
            ordinal
                .map(|ordinal| decision.observed.name(ordinal))
                .unwrap_or_default()
        };
        let latest = after
            .deposed
            .iter()
            .max_by_key(|former_primary| former_primary.epoch);
        let metrics = &self.context.metrics;
        if let Some(gap) = gap {
            metrics
                .write_gap
                .get_or_create(&self.labels)
                .observe(gap.as_secs_f64());
            metrics
                .write_gap_last
                .get_or_create(&self.labels)
                .set(gap.as_secs_f64());
        }
        let mut change = PrimaryChangeStatus {
            at: status::now(),
            from: name(ended.from),
            to: name(after.primary_ordinal()),
            reason: switchover_cause(&ended.id),
            write_gap_milliseconds: gap.and_then(|gap| u64::try_from(gap.as_millis()).ok()),
        };
        match ended.kind {
            TransitionType::Failover => {
                metrics.failovers.get_or_create(&self.labels).inc();
                change.reason = latest.map_or_else(|| ended.id.clone(), |l| l.why.clone());
                pending.failover = Some(change);
            }
            TransitionType::Switchover => {
                metrics.switchovers.get_or_create(&self.labels).inc();
                pending.switchover = Some(change);
            }
            TransitionType::Reconfigure => {}
        }
    }
}

fn log_result(cluster: &str, executed: &ExecutedAction<'_>) {
    let action = notation::format_plan(cluster, &Plan::Do(vec![executed.action.clone()]));
    let action = action.trim_end();
    let duration = executed.finished_at - executed.started_at;
    let milliseconds = u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    match &executed.result {
        Ok(result) => tracing::info!(action, milliseconds, %result, "action finished"),
        Err(error) => tracing::info!(action, milliseconds, %error, "action failed"),
    }
}

pub(crate) fn refusal_label(refusal: wire::RejectionReason) -> &'static str {
    match refusal {
        wire::RejectionReason::Stale => "Stale",
        wire::RejectionReason::NotMe => "NotMe",
        wire::RejectionReason::WrongState => "WrongState",
        wire::RejectionReason::Errant => "Errant",
        wire::RejectionReason::Blocked => "Blocked",
        wire::RejectionReason::NoSpace => "NoSpace",
        wire::RejectionReason::Unknown => "Unknown",
    }
}
