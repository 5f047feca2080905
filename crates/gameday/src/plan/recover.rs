//! The Recovering phase: records milestones, starts the next wave of faults and finally checks the
//! hypothesis. No further faults are injected after a failed expectation.

use api::{DrillRecord, GameDayRunStatus, Phase, PrimaryAfterwards, Verdict, Writes};
use jiff::{SignedDuration, Timestamp};
use wire::OperatorFault;

use super::inject::{id, is_neglected, is_over};
use super::{Next, end, now, whole};
use crate::drill::{Drill, Expected, How, OPERATOR};
use crate::observed::{Cluster, Observed, Writer};
use crate::period::written;
use crate::{guards, waves};

/// How long the cluster must stay Healthy to count as recovered.
const SETTLED: SignedDuration = SignedDuration::from_secs(10);

pub(super) fn recover(
    seen: &Observed,
    cluster: &Cluster,
    drill: &Drill,
    mut status: GameDayRunStatus,
) -> Next {
    let Some(record) = status.drills.last_mut() else {
        return Next::look_again(status, seen);
    };
    mark(seen, cluster, record);
    let name = record.name.clone();
    for fault in &mut record.faults {
        let id = id(seen, &name, fault);
        let is_over = seen
            .instance(&fault.instance)
            .is_some_and(|instance| is_over(drill.how, fault, &id, instance));
        if fault.undone_at.is_none() && is_over {
            fault.undone_at = Some(now(seen));
        }
    }
    let lasting = record.faults.iter().find(|fault| fault.undone_at.is_none());
    let trouble = match lasting {
        Some(fault) => Some(format!(
            "The fault of drill {} is still active on {}.",
            record.name, fault.instance
        )),
        None => guards::left_alone(seen).or_else(|| guards::unsteady(seen, cluster)),
    };
    if let Some(why) = trouble {
        let within = drill.expected.recovered_within;
        if seen.now > ended(drill, record) + within {
            let why = format!(
                "The cluster did not recover within {}. {why}",
                written(within)
            );
            return end::unexpected(seen, cluster, status, why);
        }
        status.steady_since = None;
        return Next::look_again(status, seen);
    }
    let since = status.steady_since.get_or_insert_with(|| now(seen));
    if seen.now < since.0 + SETTLED {
        return Next::look_again(status, seen);
    }
    go_on(seen, cluster, drill, status)
}

/// After recovery, starts the next wave or completes the drill.
fn go_on(seen: &Observed, cluster: &Cluster, drill: &Drill, mut status: GameDayRunStatus) -> Next {
    let Some(record) = status.drills.last_mut() else {
        return Next::look_again(status, seen);
    };
    match waves::next(drill, &record.faults, seen, cluster) {
        Ok(wave) if wave.is_empty() => {}
        Ok(wave) => {
            record.faults.extend(wave);
            status.phase = Phase::Injecting;
            status.steady_since = None;
            return Next::look_again(status, seen);
        }
        // The next target has become unavailable, so the cluster is not stable yet.
        Err(_) => {
            status.steady_since = None;
            return Next::look_again(status, seen);
        }
    }
    record.healthy_at.clone_from(&status.steady_since);
    record.primary_after.clone_from(&cluster.primary);
    count(seen, record);
    let mut surprises = surprises(&drill.expected, record);
    surprises.extend(neglected(seen, record));
    if !surprises.is_empty() {
        return end::unexpected(seen, cluster, status, surprises.join(" "));
    }
    if let Some(why) = cut_short(drill, record) {
        return end::because(seen, status, Verdict::Invalid, why);
    }
    record.verdict = Some(Verdict::Pass);
    status.why = Some(format!("Drill {} passed.", record.name));
    status.phase = Phase::Steadying;
    Next::look_again(status, seen)
}

/// Stores the write statistics since the start of the drill.
pub(super) fn count(seen: &Observed, record: &mut DrillRecord) {
    if let Writer::Writes(tally) = &seen.writer {
        record.writes = Some(tally.writes);
        record.first_write_at = tally.available_again.map(whole);
    }
}

/// Reports changed settings that the agent's timer reverted because the operator did not.
fn neglected(seen: &Observed, record: &DrillRecord) -> Vec<String> {
    let faults = record.faults.iter().filter(|fault| {
        let instance = seen.instance(&fault.instance);
        instance.is_some_and(|instance| is_neglected(&id(seen, &record.name, fault), instance))
    });
    let instances = faults.map(|fault| &fault.instance);
    instances
        .map(|instance| format!("The operator did not revert the changed settings on {instance}."))
        .collect()
}

/// Reports a timed operator fault that ended early, which makes the drill inconclusive. Either
/// another cluster needed the operator, the process exited, or the request was withdrawn.
fn cut_short(drill: &Drill, record: &DrillRecord) -> Option<String> {
    let lasts = match drill.how {
        How::Operator(
            OperatorFault::FailApi { .. }
            | OperatorFault::SlowApi { .. }
            | OperatorFault::ConflictApi { .. },
        ) => drill.how.lasts(),
        // These end once they have taken effect.
        How::Operator(
            OperatorFault::CrashBeforeWrite
            | OperatorFault::CrashAfterWrite
            | OperatorFault::LoseLease,
        )
        // Repairing the instance may legitimately end these early.
        | How::DeletePod
        | How::EvictPod
        | How::Agent(_) => return None,
    };
    let mut faults = record.faults.iter();
    let fault = faults.find(|fault| fault.instance == OPERATOR)?;
    let lasted = fault
        .undone_at
        .as_ref()?
        .0
        .duration_since(fault.planned_at.0);
    // Allow for both timestamps being truncated to seconds.
    let is_short = lasted + SignedDuration::from_secs(1) < lasts;
    is_short.then(|| {
        let (name, lasted, lasts) = (&record.name, written(lasted), written(lasts));
        format!("Drill {name} is inconclusive: its fault ended after {lasted} of {lasts}.")
    })
}

/// The actual or scheduled end of the last fault.
fn ended(drill: &Drill, record: &DrillRecord) -> Timestamp {
    let ends = record.faults.iter().map(|fault| match &fault.undone_at {
        Some(undone) => undone.0,
        None => fault.planned_at.0 + drill.how.lasts(),
    });
    ends.max().unwrap_or(Timestamp::MIN)
}

/// Records when detection, the failover decision and promotion are first observed.
pub(super) fn mark(seen: &Observed, cluster: &Cluster, record: &mut DrillRecord) {
    let primary = cluster.primary.as_ref();
    let decided = cluster.is_changing || cluster.epoch > record.epoch_before;
    let promoted = primary.is_some_and(|primary| *primary != record.primary_before);
    let marks = [
        (
            &mut record.detected_at,
            cluster.situation != guards::HEALTHY,
        ),
        (&mut record.decided_at, decided),
        (&mut record.promoted_at, promoted),
    ];
    for (mark, is_so) in marks {
        if is_so && mark.is_none() {
            *mark = Some(now(seen));
        }
    }
}

/// Returns one message for each unmet expectation.
fn surprises(expected: &Expected, record: &DrillRecord) -> Vec<String> {
    let before = &record.primary_before;
    let stayed = record.primary_after.as_ref() == Some(before);
    let primary = match expected.primary {
        PrimaryAfterwards::Changes if record.promoted_at.is_none() => Some(format!(
            "Expected a new primary, but {before} is still the primary."
        )),
        PrimaryAfterwards::Stays if !stayed => {
            let after = record.primary_after.as_deref().unwrap_or("none");
            Some(format!(
                "The primary changed unexpectedly from {before} to {after}."
            ))
        }
        PrimaryAfterwards::Changes | PrimaryAfterwards::Stays | PrimaryAfterwards::Either => None,
    };
    let writes = outage(expected, record.writes.unwrap_or_default());
    primary.into_iter().chain(writes).collect()
}

/// Reports write downtime above the expected maximum.
pub(super) fn outage(expected: &Expected, writes: Writes) -> Option<String> {
    let most = expected.writes_unavailable_at_most;
    let unavailable = writes.unavailable_milliseconds;
    let too_long = i128::from(unavailable) > most.as_millis();
    too_long.then(|| {
        format!(
            "Writes were unavailable for {unavailable} ms (limit {}).",
            written(most)
        )
    })
}
