//! Ends a run: reverts faults, verifies writes and removes the finalizer. Unconfirmed faults block
//! deletion only until they expire, plus a grace period.

use api::{DrillRecord, Finding, GameDayRunSpec, GameDayRunStatus, Invariant, Phase, Verdict};
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::inject::is_of;
use super::{Next, now};
use crate::action::{Action, Step};
use crate::drill::{OPERATOR, Template};
use crate::guards::silence;
use crate::observed::{Agent, Cluster, Found, Observed, Writer};

/// How long to keep waiting for confirmation after a fault should have expired.
const SLACK: SignedDuration = SignedDuration::from_secs(60);

pub(super) const NO_WRITER: &str = "The test writer was lost during the run, usually because the game day controller \
     restarted. Start a new run.";

const NO_CLUSTER: &str = "The cluster was deleted before the test writes were verified.";

/// Ends the run early: Refused if no drill has started, otherwise Aborted.
pub(super) fn early(seen: &Observed, status: GameDayRunStatus, why: String) -> Next {
    let verdict = if status.drills.is_empty() {
        Verdict::Refused
    } else {
        Verdict::Aborted
    };
    because(seen, status, verdict, why)
}

/// Fails the run because a drill missed its expectations. If the cluster's spec changed during the
/// drill, that may be the cause, so the run is aborted instead.
pub(super) fn unexpected(
    seen: &Observed,
    cluster: &Cluster,
    status: GameDayRunStatus,
    why: String,
) -> Next {
    let before = status
        .drills
        .last()
        .and_then(|drill| drill.generation_before);
    if before.is_some_and(|before| before != cluster.generation) {
        let name = &seen.run.spec.run.cluster;
        let why = format!(
            "The result is inconclusive because the spec of cluster {name} changed during the \
             drill. {why}"
        );
        return early(seen, status, why);
    }
    because(seen, status, Verdict::Fail, why)
}

/// Sets the verdict and enters the Undoing phase, which reverts any remaining faults.
pub(super) fn because(
    seen: &Observed,
    mut status: GameDayRunStatus,
    verdict: Verdict,
    why: String,
) -> Next {
    let drill = status.drills.last_mut();
    if let Some(drill) = drill.filter(|drill| drill.verdict.is_none()) {
        drill.verdict = Some(verdict);
        drill.why = Some(why.clone());
        if matches!(verdict, Verdict::Fail | Verdict::Invalid) {
            let finding = finding(seen, Some(&*drill), why.clone());
            status.findings.push(finding);
        }
    }
    status.phase = Phase::Undoing;
    status.verdict = Some(verdict);
    status.why = Some(why);
    (status.steady_since, status.unsteady_since) = (None, None);
    Next::look_again(status, seen)
}

/// Builds a finding with the command that reproduces it.
fn finding(seen: &Observed, drill: Option<&DrillRecord>, text: String) -> Finding {
    let GameDayRunSpec { game_day, seed, .. } = &seen.run.spec;
    let drill = drill.map(|drill| drill.name.clone());
    let repeat = game_day.as_ref().zip(drill.as_ref()).map(|(day, drill)| {
        // The target replica depends on the seed plus the drill's index. A drill run alone has
        // index 0, so add the index to the seed.
        let mut before = seen.run.spec.run.drills.iter();
        let before = before
            .position(|one| one.name == *drill)
            .unwrap_or_default();
        let seed = seed.unsigned_abs() + before as u64;
        let namespace = &seen.run.namespace;
        format!(
            "kubectl katazuke gameday run {day} --drill {drill} --seed {seed} --namespace {namespace}"
        )
    });
    Finding {
        text,
        drill,
        repeat,
    }
}

pub(super) fn undo(seen: &Observed, mut status: GameDayRunStatus) -> Next {
    if seen.is_operator_asked {
        return Next::act(status, Action::ReleaseOperator);
    }
    let over = over_by(seen, &status);
    let is_in_time = over.is_some_and(|over| seen.now < over.at);
    // Do not wait for an unreachable agent if the fault was instantaneous.
    let has_timer = over.is_some_and(|over| over.has_timer);
    let (mut broken, mut silent) = (None, Vec::new());
    for instance in seen.instances() {
        match &instance.agent {
            Agent::Says(faults) if !faults.active.iter().any(|id| is_of(&seen.run.uid, id)) => {}
            // The request was withdrawn, but the operator has not confirmed that yet.
            Agent::Says(_) if instance.name == OPERATOR => silent.push(OPERATOR),
            // The deadline has passed. The agent keeps retrying on its own.
            Agent::Says(_) if over.is_some() && !is_in_time => silent.push(&instance.name),
            Agent::Says(_) => broken = Some(&instance.name),
            Agent::Silent if has_timer => silent.push(instance.name.as_str()),
            Agent::Silent => {}
        }
    }
    if let Some(instance) = broken {
        let instance = instance.clone();
        return Next::act(status, Action::Undo { instance });
    }
    let unsure = |name: &str| {
        let faults = status.drills.iter().flat_map(|drill| &drill.faults);
        let mut open = faults.filter(|fault| fault.undone_at.is_none());
        open.any(|fault| fault.instance == name)
    };
    silent.retain(|name| unsure(name) && (*name == OPERATOR || !seen.is_namespace_ending));
    if !silent.is_empty() && is_in_time {
        return Next::look_again(status, seen);
    }
    if !silent.is_empty() {
        let text = format!(
            "Timed out waiting for {} to confirm that all faults were reverted. A fault may \
             still be active; check the Pod logs.",
            silent.join(", ")
        );
        status.findings.push(finding(seen, None, text));
    }
    for fault in status.drills.iter_mut().flat_map(|drill| &mut drill.faults) {
        if fault.undone_at.is_none() {
            fault.undone_at = Some(now(seen));
        }
    }
    status.phase = Phase::Verifying;
    Next::look_again(status, seen)
}

/// The time by which all faults should have ended.
#[derive(Clone, Copy)]
struct Over {
    at: Timestamp,
    /// The fault has a duration and stays active until it expires or is reverted.
    has_timer: bool,
}

/// Returns the deadline of the latest drill's faults, or `None` if there are none.
fn over_by(seen: &Observed, status: &GameDayRunStatus) -> Option<Over> {
    let template = Template::read(&seen.run.spec.run, silence(seen)).ok()?;
    let record = status.drills.last()?;
    let lasts = template.last(status)?.how.lasts();
    let planned = record.faults.iter().map(|fault| fault.planned_at.0).max()?;
    Some(Over {
        at: planned + lasts + SLACK,
        has_timer: !lasts.is_zero(),
    })
}

pub(super) fn verify(seen: &Observed, mut status: GameDayRunStatus) -> Next {
    match &seen.writer {
        // A deleted run skips verification, because it gets no report.
        Writer::Writes(_) if !seen.run.is_deleted && seen.cluster.is_some() => {
            return Next::act(status, Action::Compare);
        }
        Writer::Compared(found) => weigh(seen, &mut status, found),
        Writer::Absent | Writer::Writes(_) if status.verdict == Some(Verdict::Pass) => {
            let is_gone = seen.cluster.is_none();
            let why = if is_gone { NO_CLUSTER } else { NO_WRITER };
            status.verdict = Some(Verdict::Invalid);
            status.why = Some(why.to_owned());
        }
        Writer::Absent | Writer::Begins(_) | Writer::Writes(_) => {}
    }
    status.phase = Phase::Finished;
    status.finished_at = Some(now(seen));
    Next::look_again(status, seen)
}

/// A violated invariant fails any run. An inconclusive one changes Pass to Invalid.
fn weigh(seen: &Observed, status: &mut GameDayRunStatus, found: &Found) {
    let Found { writes, invariants } = found;
    let (mut told, mut verdict) = (Vec::new(), status.verdict);
    told.extend(invariants.iter().filter(|it| it.holds == Some(false)));
    if !told.is_empty() {
        verdict = Some(Verdict::Fail);
    } else if verdict == Some(Verdict::Pass) {
        told.extend(invariants.iter().filter(|it| it.holds.is_none()));
        verdict = told.first().map_or(verdict, |_| Some(Verdict::Invalid));
    }
    let sentence = |it: &Invariant| format!("{}: {}", it.name, it.why);
    let findings = told.iter().map(|it| {
        let drill = drill_of(status, it.since.as_ref());
        finding(seen, drill, sentence(it))
    });
    let findings: Vec<Finding> = findings.collect();
    status.why = told.first().map(|it| sentence(it)).or(status.why.take());
    status.findings.extend(findings);
    status.writes = Some(*writes);
    status.invariants.clone_from(invariants);
    status.verdict = verdict;
}

/// Attributes a lost write to the first drill that ended after it was acknowledged, or else to the
/// last drill.
fn drill_of<'s>(status: &'s GameDayRunStatus, since: Option<&Time>) -> Option<&'s DrillRecord> {
    let ended_after = |drill: &&DrillRecord| {
        let ended = drill.healthy_at.as_ref();
        since.is_some_and(|since| ended.is_none_or(|ended| since.0 <= ended.0))
    };
    let drills = &status.drills;
    drills.iter().find(ended_after).or(drills.last())
}

pub(super) fn finished(seen: &Observed, status: GameDayRunStatus) -> Next {
    if seen.run.is_held {
        return Next::act(status, Action::LetGo);
    }
    let step = Step::Settled;
    Next { status, step }
}
