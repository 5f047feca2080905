//! The Unseen and Waiting phases. A run refused here has no finalizer, writer or faults yet.

use api::{GameDayRunStatus, Phase, Verdict};
use jiff::Timestamp;

use super::{Next, now};
use crate::action::Step;
use crate::guards::{Permit, by_hand, permit, window_end};
use crate::observed::Observed;

pub(super) fn begin(seen: &Observed, mut status: GameDayRunStatus) -> Next {
    let refused = permit(seen).err();
    if refused.is_some() {
        status.phase = Phase::Finished;
        status.verdict = Some(Verdict::Refused);
        status.finished_at = Some(now(seen));
    } else {
        status.phase = Phase::Waiting;
    }
    status.why = refused;
    Next::look_again(status, seen)
}

pub(super) fn wait(seen: &Observed, _: &Permit<'_>, mut status: GameDayRunStatus) -> Next {
    let waits_for = if seen.run.spec.waits_for_approval() {
        Some("Waiting for approval. Set spec.approved to true to start the run.".to_owned())
    } else {
        let before_us = seen.before_us.as_ref();
        let before_us = before_us.map(|run| format!("Waiting for run {run} on the same cluster."));
        before_us.or_else(|| by_hand(seen))
    };
    if waits_for.is_none() {
        status.phase = Phase::Steadying;
        status.started_at = Some(now(seen));
    }
    status.why = waits_for;
    // Only the end of the window needs a timer.
    let step = Step::Wait(window_end(&seen.run).unwrap_or(Timestamp::MAX));
    Next { status, step }
}
