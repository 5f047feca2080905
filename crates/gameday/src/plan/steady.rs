//! The Steadying phase: waits for a healthy, writable cluster before each drill and after the last.
//! A fault in a cluster that is already unhealthy would be unsafe and inconclusive.

use api::{DrillRecord, FaultRecord, GameDayRunStatus, Phase, Verdict};
use jiff::{SignedDuration, Timestamp};

use super::recover::{count, outage};
use super::{Next, end, now};
use crate::action::{Action, Step};
use crate::drill::Drill;
use crate::guards::{Permit, must_wait, unsteady};
use crate::observed::{Cluster, Observed, Writer};
use crate::period::written;
use crate::waves;

/// How long to wait for a steady cluster before ending the run.
const PATIENCE: SignedDuration = SignedDuration::from_mins(30);

pub(super) fn steady(seen: &Observed, permit: &Permit<'_>, mut status: GameDayRunStatus) -> Next {
    let Permit { cluster, template } = permit;
    if !seen.run.is_held {
        return Next::act(status, Action::Hold);
    }
    match &seen.writer {
        Writer::Absent if status.drills.is_empty() => {
            return Next::act(status, Action::StartWriter);
        }
        Writer::Absent | Writer::Compared(_) => {
            return end::early(seen, status, end::NO_WRITER.to_owned());
        }
        Writer::Begins(_) | Writer::Writes(_) => {}
    }
    let next = template.drills.get(status.drills.len());
    let waits = must_wait(seen, next);
    if waits.is_some() {
        status.unsteady_since = None;
    } else if let Some(why) = relapse(seen, permit, &mut status) {
        return reopen(seen, cluster, status, why);
    }
    let ready = match waits.or_else(|| unsteady(seen, cluster)) {
        Some(why) => Err(why),
        None => next.map_or(Ok(Vec::new()), |drill| {
            waves::next(drill, &[], seen, cluster)
        }),
    };
    let faults = match ready {
        Ok(faults) => faults,
        Err(why) => return not_yet(seen, status, why),
    };
    let since = status.steady_since.get_or_insert_with(|| now(seen));
    let begins = since.0 + template.steady_for;
    if seen.now < begins {
        let what = next.map_or("The run ends".to_owned(), |next| {
            format!("Drill {} starts", next.name)
        });
        status.why = Some(format!("{what} at {begins}."));
        let step = Step::Wait(begins.min(seen.now + super::SOON));
        return Next { status, step };
    }
    let Some(drill) = next else {
        let why = "All drills passed.".to_owned();
        return end::because(seen, status, Verdict::Pass, why);
    };
    status.drills.push(record(drill, faults, cluster));
    status.phase = Phase::Injecting;
    status.steady_since = None;
    status.why = Some(format!("Drill {} is in progress.", drill.name));
    Next::look_again(status, seen)
}

/// Reports a failure after a drill passed. Problems count against a drill until the next starts.
fn relapse(seen: &Observed, permit: &Permit<'_>, status: &mut GameDayRunStatus) -> Option<String> {
    let Permit { cluster, template } = permit;
    let Drill { name, expected, .. } = template.last(status)?;
    if let Writer::Writes(tally) = &seen.writer
        && let Some(outage) = outage(expected, tally.writes)
    {
        return Some(format!(
            "Drill {name} failed after initial recovery. {outage}"
        ));
    }
    let Some(why) = unsteady(seen, cluster) else {
        status.unsteady_since = None;
        return None;
    };
    let within = expected.recovered_within;
    let unsteady = status.unsteady_since.get_or_insert_with(|| now(seen)).0;
    // The second limit catches a flapping cluster, which keeps resetting the first.
    let limits = [(Some(unsteady), within), (begun(status), PATIENCE)];
    let mut limits = limits.into_iter();
    let (_, most) = limits.find(|(since, most)| since.is_some_and(|at| seen.now > at + *most))?;
    Some(format!(
        "Drill {name} failed after initial recovery. The cluster did not stabilize within {}. \
         {why}",
        written(most)
    ))
}

/// Withdraws the latest drill's Pass verdict and ends the run.
fn reopen(seen: &Observed, cluster: &Cluster, mut status: GameDayRunStatus, why: String) -> Next {
    if let Some(record) = status.drills.last_mut() {
        (record.verdict, record.healthy_at) = (None, None);
        count(seen, record);
    }
    end::unexpected(seen, cluster, status, why)
}

/// The time at which the run started waiting for a steady cluster.
fn begun(status: &GameDayRunStatus) -> Option<Timestamp> {
    let last = status.drills.last();
    let last = last.and_then(|drill| drill.healthy_at.as_ref());
    last.or(status.started_at.as_ref()).map(|at| at.0)
}

fn not_yet(seen: &Observed, mut status: GameDayRunStatus, why: String) -> Next {
    if begun(&status).is_some_and(|since| seen.now > since + PATIENCE) {
        return end::early(
            seen,
            status,
            format!("Timed out waiting for a stable cluster. {why}"),
        );
    }
    status.steady_since = None;
    status.why = Some(why);
    Next::look_again(status, seen)
}

fn record(drill: &Drill, faults: Vec<FaultRecord>, cluster: &Cluster) -> DrillRecord {
    DrillRecord {
        name: drill.name.clone(),
        scenario: drill.scenario,
        faults,
        primary_before: cluster.primary.clone().unwrap_or_default(),
        epoch_before: cluster.epoch,
        generation_before: Some(cluster.generation),
        detected_at: None,
        decided_at: None,
        promoted_at: None,
        first_write_at: None,
        healthy_at: None,
        primary_after: None,
        writes: None,
        verdict: None,
        why: None,
    }
}
