//! The state machine of a run: a pure, total function that yields one step per pass.
//!
//! Each decision is written to the status first and executed by a later pass. Every fault is
//! therefore recorded before injection, and a crash between steps loses no decision.

mod begin;
mod end;
mod inject;
mod recover;
mod steady;

pub use inject::is_of;

use api::{GameDayRunStatus, Phase, Verdict};
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use crate::action::{Action, Step};
use crate::guards::{Permit, permit};
use crate::observed::{Observed, Writer};
use crate::period::written;

/// The polling interval while a run is in progress.
const SOON: SignedDuration = SignedDuration::from_secs(1);

/// Plans the next step of a run.
pub fn plan(seen: &Observed) -> Step {
    let Next { status, step } = next(seen);
    if status == seen.run.status {
        step
    } else {
        Step::Do(Action::Record(Box::new(status)))
    }
}

/// The desired status, and the step to take once it is stored.
struct Next {
    status: GameDayRunStatus,
    step: Step,
}

impl Next {
    fn act(status: GameDayRunStatus, action: Action) -> Self {
        let step = Step::Do(action);
        Self { status, step }
    }

    /// Stores any status change and polls again, without another action.
    fn look_again(status: GameDayRunStatus, seen: &Observed) -> Self {
        let step = Step::Wait(seen.now + SOON);
        Self { status, step }
    }
}

/// Plans a phase that continues only while the safety checks pass.
type Stage = fn(&Observed, &Permit<'_>, GameDayRunStatus) -> Next;

fn next(seen: &Observed) -> Next {
    let status = seen.run.status.clone();
    let stage: Stage = match status.phase {
        Phase::Unseen => return begin::begin(seen, status),
        Phase::Waiting => begin::wait,
        Phase::Steadying => steady::steady,
        Phase::Injecting | Phase::Recovering => breaking,
        Phase::Undoing => return end::undo(seen, status),
        Phase::Verifying => return end::verify(seen, status),
        Phase::Finished => return end::finished(seen, status),
    };
    match permit(seen) {
        Ok(permit) => stage(seen, &permit, status),
        Err(why) => end::early(seen, status, why),
    }
}

/// Plans the Injecting and Recovering phases.
fn breaking(seen: &Observed, permit: &Permit<'_>, status: GameDayRunStatus) -> Next {
    let Permit { cluster, template } = permit;
    let Writer::Writes(tally) = &seen.writer else {
        return end::early(seen, status, end::NO_WRITER.to_owned());
    };
    let most = template.abort_after;
    let is_too_long = |last: Timestamp| seen.now.duration_since(last) > most;
    if tally.last_acknowledged.is_none_or(is_too_long) {
        let why = format!("Writes were unavailable for more than {}.", written(most));
        return end::because(seen, status, Verdict::Fail, why);
    }
    let Some(drill) = template.last(&status) else {
        let why = "The run's status refers to a drill that is not in its spec.".to_owned();
        return end::early(seen, status, why);
    };
    if status.phase == Phase::Injecting {
        inject::inject(seen, cluster, drill, status)
    } else {
        recover::recover(seen, cluster, drill, status)
    }
}

/// The current time, at the precision of the status.
fn now(seen: &Observed) -> Time {
    whole(seen.now)
}

/// The status stores whole seconds. A more precise time would differ when read back.
fn whole(at: Timestamp) -> Time {
    Time(Timestamp::from_second(at.as_second()).unwrap_or(at))
}
