//! The Unseen and Waiting phases. A run refused here has no finalizer, writer or faults yet.

use api::{GameDayRunStatus, RunPhase, Verdict};
use jiff::Timestamp;

use super::{PhasePlan, status_timestamp};
use crate::action::PlanStep;
use crate::observed::Observed;
use crate::safety::{PermittedRun, check_permitted, maintenance_reason, run_deadline};

pub(super) fn plan_new_run(observed: &Observed, mut status: GameDayRunStatus) -> PhasePlan {
    let refused = check_permitted(observed).err();
    if refused.is_some() {
        status.phase = RunPhase::Finished;
        status.verdict = Some(Verdict::Refused);
        status.finished_at = Some(status_timestamp(observed));
    } else {
        status.phase = RunPhase::Waiting;
    }
    status.why = refused;
    PhasePlan::requeue(status, observed)
}

pub(super) fn plan_waiting(
    observed: &Observed,
    _: &PermittedRun<'_>,
    mut status: GameDayRunStatus,
) -> PhasePlan {
    let wait_reason = if observed.run.spec.waits_for_approval() {
        Some("Waiting for approval. Set spec.approved to true to start the run.".to_owned())
    } else {
        let preceding = observed
            .preceding_run
            .as_ref()
            .map(|run| format!("Waiting for run {run} on the same cluster."));
        preceding.or_else(|| maintenance_reason(observed))
    };
    if wait_reason.is_none() {
        status.phase = RunPhase::Steadying;
        status.started_at = Some(status_timestamp(observed));
    }
    status.why = wait_reason;
    // Only the end of the window needs a timer.
    let step = PlanStep::Wait(run_deadline(&observed.run).unwrap_or(Timestamp::MAX));
    PhasePlan { status, step }
}
