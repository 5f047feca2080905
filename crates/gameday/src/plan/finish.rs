//! Ends a run: reverts faults, verifies writes and removes the finalizer. Unconfirmed faults block
//! deletion only until they expire, plus a grace period.

use api::{DrillRecord, Finding, GameDayRunSpec, GameDayRunStatus, Invariant, RunPhase, Verdict};
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::inject::fault_belongs_to_run;
use super::{PhasePlan, status_timestamp};
use crate::action::{Action, PlanStep};
use crate::drill::{OPERATOR_TARGET, ParsedRunTemplate};
use crate::observed::{
    AgentFaultStatus, Observed, ObservedCluster, VerificationResult, WriterStatus,
};
use crate::safety::failure_detection_timeout;

/// How long to keep waiting for confirmation after a fault should have expired.
const REVERT_GRACE_PERIOD: SignedDuration = SignedDuration::from_secs(60);

pub(super) const WRITER_LOST_MESSAGE: &str = "The test writer was lost during the run, usually because the game day controller \
     restarted. Start a new run.";

const CLUSTER_DELETED_MESSAGE: &str =
    "The cluster was deleted before the test writes were verified.";

/// Ends the run early: Refused if no drill has started, otherwise Aborted.
pub(super) fn abort_run(
    observed: &Observed,
    status: GameDayRunStatus,
    reason: String,
) -> PhasePlan {
    let verdict = if status.drills.is_empty() {
        Verdict::Refused
    } else {
        Verdict::Aborted
    };
    end_with_verdict(observed, status, verdict, reason)
}

/// Fails the run because a drill missed its expectations. If the cluster's spec changed during the
/// drill, that may be the cause, so the run is aborted instead.
pub(super) fn fail_drill(
    observed: &Observed,
    cluster: &ObservedCluster,
    status: GameDayRunStatus,
    reason: String,
) -> PhasePlan {
    let before = status.drills.last().and_then(|it| it.generation_before);
    if before.is_some_and(|before| before != cluster.generation) {
        let name = &observed.run.spec.run.cluster;
        let reason = format!(
            "The result is inconclusive because the spec of cluster {name} changed during the \
             drill. {reason}"
        );
        return abort_run(observed, status, reason);
    }
    end_with_verdict(observed, status, Verdict::Fail, reason)
}

/// Sets the verdict and enters the Undoing phase, which reverts any remaining faults.
pub(super) fn end_with_verdict(
    observed: &Observed,
    mut status: GameDayRunStatus,
    verdict: Verdict,
    reason: String,
) -> PhasePlan {
    let drill = status.drills.last_mut();
    if let Some(drill) = drill.filter(|drill| drill.verdict.is_none()) {
        drill.verdict = Some(verdict);
        drill.why = Some(reason.clone());
        if matches!(verdict, Verdict::Fail | Verdict::Invalid) {
            let finding = build_finding(observed, Some(&*drill), reason.clone());
            status.findings.push(finding);
        }
    }
    status.phase = RunPhase::Undoing;
    status.verdict = Some(verdict);
    status.why = Some(reason);
    (status.steady_since, status.unsteady_since) = (None, None);
    PhasePlan::requeue(status, observed)
}

/// Builds a finding with the command that reproduces it.
fn build_finding(observed: &Observed, drill: Option<&DrillRecord>, text: String) -> Finding {
    let GameDayRunSpec { game_day, seed, .. } = &observed.run.spec;
    let drill = drill.map(|drill| drill.name.clone());
    let repeat = game_day.as_ref().zip(drill.as_ref()).map(|(day, drill)| {
        // The target replica depends on the seed plus the drill's index. A drill run alone has
        // index 0, so add the index to the seed.
        let mut index = observed.run.spec.run.drills.iter();
        let index = index
            .position(|candidate| candidate.name == *drill)
            .unwrap_or_default();
        let seed = seed.unsigned_abs() + index as u64;
        let namespace = &observed.run.namespace;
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

pub(super) fn plan_fault_revert(observed: &Observed, mut status: GameDayRunStatus) -> PhasePlan {
    if observed.is_operator_fault_requested {
        return PhasePlan::with_action(status, Action::WithdrawOperatorFault);
    }
    let deadline = fault_deadline(observed, &status);
    let is_in_time = deadline.is_some_and(|deadline| observed.now < deadline.at);
    // Do not wait for an unreachable agent if the fault was instantaneous.
    let has_timer = deadline.is_some_and(|deadline| deadline.has_timer);
    let mut faulted = None;
    let mut unconfirmed = Vec::new();
    for instance in observed.instances() {
        match &instance.agent {
            AgentFaultStatus::Reachable(faults)
                if !faults
                    .active
                    .iter()
                    .any(|id| fault_belongs_to_run(&observed.run.uid, id)) => {}
            // The request was withdrawn, but the operator has not confirmed that yet.
            AgentFaultStatus::Reachable(_) if instance.name == OPERATOR_TARGET => {
                unconfirmed.push(OPERATOR_TARGET);
            }
            // The deadline has passed. The agent keeps retrying on its own.
            AgentFaultStatus::Reachable(_) if deadline.is_some() && !is_in_time => {
                unconfirmed.push(&instance.name);
            }
            AgentFaultStatus::Reachable(_) => faulted = Some(&instance.name),
            AgentFaultStatus::Unreachable if has_timer => unconfirmed.push(instance.name.as_str()),
            AgentFaultStatus::Unreachable => {}
        }
    }
    if let Some(instance) = faulted {
        let instance = instance.clone();
        return PhasePlan::with_action(status, Action::RevertFaults { instance });
    }
    let has_unreverted_fault = |name: &str| {
        let mut unreverted = status
            .drills
            .iter()
            .flat_map(|drill| &drill.faults)
            .filter(|fault| fault.undone_at.is_none());
        unreverted.any(|fault| fault.instance == name)
    };
    unconfirmed.retain(|name| {
        has_unreverted_fault(name)
            && (*name == OPERATOR_TARGET || !observed.is_namespace_terminating)
    });
    if !unconfirmed.is_empty() && is_in_time {
        return PhasePlan::requeue(status, observed);
    }
    if !unconfirmed.is_empty() {
        let text = format!(
            "Timed out waiting for {} to confirm that all faults were reverted. A fault may \
             still be active; check the Pod logs.",
            unconfirmed.join(", ")
        );
        status.findings.push(build_finding(observed, None, text));
    }
    for fault in status.drills.iter_mut().flat_map(|drill| &mut drill.faults) {
        if fault.undone_at.is_none() {
            fault.undone_at = Some(status_timestamp(observed));
        }
    }
    status.phase = RunPhase::Verifying;
    PhasePlan::requeue(status, observed)
}

#[derive(Clone, Copy)]
struct FaultDeadline {
    at: Timestamp,
    /// The fault has a duration and stays active until it expires or is reverted.
    has_timer: bool,
}

/// Returns the deadline of the latest drill's faults, or `None` if there are none.
fn fault_deadline(observed: &Observed, status: &GameDayRunStatus) -> Option<FaultDeadline> {
    let template =
        ParsedRunTemplate::parse(&observed.run.spec.run, failure_detection_timeout(observed))
            .ok()?;
    let record = status.drills.last()?;
    let duration = template.latest_drill(status)?.method.duration();
    let planned = record.faults.iter().map(|fault| fault.planned_at.0).max()?;
    Some(FaultDeadline {
        at: planned + duration + REVERT_GRACE_PERIOD,
        has_timer: !duration.is_zero(),
    })
}

pub(super) fn plan_verification(observed: &Observed, mut status: GameDayRunStatus) -> PhasePlan {
    match &observed.writer {
        // A deleted run skips verification, because it gets no report.
        WriterStatus::Running(_) if !observed.run.is_deleted && observed.cluster.is_some() => {
            return PhasePlan::with_action(status, Action::VerifyWrites);
        }
        WriterStatus::Verified(result) => apply_verification_result(observed, &mut status, result),
        WriterStatus::Absent | WriterStatus::Running(_)
            if status.verdict == Some(Verdict::Pass) =>
        {
            let is_gone = observed.cluster.is_none();
            let reason = if is_gone {
                CLUSTER_DELETED_MESSAGE
            } else {
                WRITER_LOST_MESSAGE
            };
            status.verdict = Some(Verdict::Invalid);
            status.why = Some(reason.to_owned());
        }
        WriterStatus::Absent | WriterStatus::Starting(_) | WriterStatus::Running(_) => {}
    }
    status.phase = RunPhase::Finished;
    status.finished_at = Some(status_timestamp(observed));
    PhasePlan::requeue(status, observed)
}

/// A violated invariant fails any run. An inconclusive one changes Pass to Invalid.
fn apply_verification_result(
    observed: &Observed,
    status: &mut GameDayRunStatus,
    result: &VerificationResult,
) {
    let VerificationResult {
        writes,
        series,
        invariants,
    } = result;
    let with_result = |holds| invariants.iter().filter(move |it| it.holds == holds);
    let mut unmet: Vec<&Invariant> = with_result(Some(false)).collect();
    if !unmet.is_empty() {
        status.verdict = Some(Verdict::Fail);
    } else if status.verdict == Some(Verdict::Pass) {
        unmet.extend(with_result(None));
        if !unmet.is_empty() {
            status.verdict = Some(Verdict::Invalid);
        }
    }
    let describe = |invariant: &Invariant| format!("{}: {}", invariant.name, invariant.why);
    if let Some(first) = unmet.first() {
        status.why = Some(describe(first));
    }
    for invariant in unmet {
        let drill = drill_for_lost_write(status, invariant.since.as_ref());
        let finding = build_finding(observed, drill, describe(invariant));
        status.findings.push(finding);
    }
    let drills = status.drills.iter().filter_map(|drill| drill.writes);
    let downtimes = drills.filter_map(|it| it.application_downtime_milliseconds);
    status.writes = Some(api::WriteStatistics {
        application_downtime_milliseconds: downtimes.max(),
        ..*writes
    });
    status.write_series.clone_from(series);
    status.invariants.clone_from(invariants);
}

/// Attributes a lost write to the first drill that ended after it was acknowledged, or else to the
/// last drill.
fn drill_for_lost_write<'s>(
    status: &'s GameDayRunStatus,
    since: Option<&Time>,
) -> Option<&'s DrillRecord> {
    let ended_after = |drill: &&DrillRecord| {
        let ended = drill.healthy_at.as_ref();
        since.is_some_and(|since| ended.is_none_or(|ended| since.0 <= ended.0))
    };
    let drills = &status.drills;
    drills.iter().find(ended_after).or(drills.last())
}

pub(super) fn plan_finalization(observed: &Observed, status: GameDayRunStatus) -> PhasePlan {
    if observed.run.has_finalizer {
        return PhasePlan::with_action(status, Action::Finalize);
    }
    let step = PlanStep::Done;
    PhasePlan { status, step }
}
