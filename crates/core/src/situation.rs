//! Classifies a cluster snapshot into a [`Situation`], checking in priority order. Pod readiness is
//! not used as evidence.

mod behind;
mod serving;

use crate::adoption::takes_over;
use crate::annotations;
use crate::by_hand;
use crate::consent::{to_accept, to_choose};
use crate::election::{Election, elect};
use crate::flush;
use crate::last_use;
use crate::loss::uncertain;
use crate::message::Render;
use crate::observed::{Mode, Mysqld, Observed, Seen};
use crate::primary::{
    PrimaryView, Suspicion, adopted_unproven, answered_without, not_heard_yet, provable, resumable,
    suspicion, view,
};
use crate::reason::{
    ContactFailure, DataLossReason, FailedStarts, FailoverReason, InstanceReason, LifecycleReason,
    PrimaryReason, Reason, SwitchoverReason,
};
use crate::record::{Member, Step, Transition};
use crate::renewal::renewal;
use crate::semisync::{Fenced, Unfenced, as_good_as_members, attached, others};
use crate::standing::{Standing, standing, trouble_of};
use crate::steady;

/// The phase of a cluster. The first that applies wins. The names appear in the status, events,
/// metrics and docs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Situation {
    /// The resource is being deleted.
    Deleting,
    /// The agents have seen a newer HA record than the status contains (R4).
    StatusBehind,
    /// `spec.paused`.
    Paused,
    /// `spec.offline`.
    Offline,
    /// No primary is recorded yet. Pods are being created or the first instance initialized.
    Bootstrapping,
    /// The members are being fenced and a new primary elected (fo-1 to fo-4).
    FailingOver,
    /// The primary is being made read-only for a switchover (so-2, so-3).
    SwitchingOver,
    /// The new primary is recorded and is being made writable (fo-6, so-5).
    Promoting,
    /// Fenced members each have transactions that another lacks (fo-3).
    Diverged,
    /// The fenced members lack part of the watermark (fo-3).
    AckedDataMissing,
    /// The primary's data is gone, and too few members are intact to determine what was
    /// acknowledged (section 11).
    AckedDataUncertain,
    /// No candidate can apply all received transactions (fo-4).
    ApplierBroken,
    /// The primary has failed and a lossless failover cannot be proven (fo-2).
    Blocked,
    /// The primary is unreachable, but only briefly or only from the operator.
    PrimaryUnclear,
    /// The recorded primary is restarting in place (re-1).
    Resuming,
    /// The primary is running but does not accept writes yet (sections 3 and 9).
    Opening,
    /// The primary's volume is full, so writes fail or wait.
    DiskFull,
    /// Commits are waiting for semi-sync replicas or for a slow volume.
    WritesWaiting,
    /// Commits are confirmed without a replica copy, under `whenShort: Continue`.
    Unprotected,
    /// The primary is serving, but the cluster has a problem or a pending change.
    Degraded,
    /// The cluster matches its spec.
    Healthy,
}

/// A situation with its explanation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Judgement {
    /// The situation.
    pub situation: Situation,
    /// The message for `status.why`.
    pub why: String,
}

/// A [`Judgement`] before its reasons are rendered. The first reason is the summary.
struct Diagnosis {
    situation: Situation,
    reasons: Vec<Reason>,
}

impl Diagnosis {
    fn new(situation: Situation, summary: impl Into<Reason>) -> Self {
        Self {
            situation,
            reasons: vec![summary.into()],
        }
    }

    fn with(mut self, reasons: impl IntoIterator<Item = impl Into<Reason>>) -> Self {
        self.reasons.extend(reasons.into_iter().map(Into::into));
        self
    }
}

/// Classifies the cluster. The message also covers manual fences, slow volumes, terminating PVCs
/// and rejected annotations.
pub fn judge(observed: &Observed) -> Judgement {
    let diagnosis = first(observed);
    let situation = diagnosis.situation;
    let is_stopped = matches!(situation, Situation::Deleting | Situation::Offline);
    // A slow volume can explain a delay in any situation.
    let slow = flush::sentences(observed).filter(|_| !is_stopped);
    let terminating =
        last_use::terminating_reason(observed).filter(|_| situation != Situation::Deleting);
    let diagnosis = diagnosis
        .with(by_hand::sentences(observed, situation))
        .with(slow)
        .with(terminating)
        .with(annotations::annotation_problems(observed, situation));
    Judgement {
        situation,
        why: diagnosis.reasons.render(observed),
    }
}

/// Whether `reason` is among the reasons for the cluster's situation.
pub(crate) fn reports_reason(observed: &Observed, reason: &Reason) -> bool {
    first(observed).reasons.contains(reason)
}

/// The order of the checks is the priority.
fn first(observed: &Observed) -> Diagnosis {
    let checks: [fn(&Observed) -> Option<Diagnosis>; 6] = [
        mode_deleting,
        behind::status_behind,
        mode_held,
        bootstrapping,
        transition,
        lost_primary,
    ];
    checks
        .iter()
        .find_map(|check| check(observed))
        .unwrap_or_else(|| serving::serving(observed))
}

fn mode_deleting(observed: &Observed) -> Option<Diagnosis> {
    (observed.spec.mode == Mode::Deleting)
        .then(|| Diagnosis::new(Situation::Deleting, LifecycleReason::Deleting))
}

fn mode_held(observed: &Observed) -> Option<Diagnosis> {
    match observed.spec.mode {
        Mode::Paused => {
            // Also report the situation that would apply without the pause.
            let mut running = observed.clone();
            running.spec.mode = Mode::Run;
            let would_be = first(&running);
            let summary = LifecycleReason::Paused(would_be.situation);
            Some(Diagnosis::new(Situation::Paused, summary).with(would_be.reasons))
        }
        Mode::Offline => Some(Diagnosis::new(Situation::Offline, LifecycleReason::Offline)),
        Mode::Run | Mode::Deleting => None,
    }
}

fn bootstrapping(observed: &Observed) -> Option<Diagnosis> {
    if observed.record.primary.is_some() {
        return None;
    }
    let situation = Situation::Bootstrapping;
    let diagnosis = match &observed.record.bootstrap {
        Some(bootstrap) => {
            Diagnosis::new(situation, LifecycleReason::Initializing(bootstrap.instance))
                .with(steady::job_failure(observed, bootstrap.instance))
        }
        None if takes_over(observed) => Diagnosis::new(situation, behind::taking_over(observed)),
        None => Diagnosis::new(situation, LifecycleReason::AwaitingEmptyVolumes),
    };
    Some(diagnosis.with(troubles(observed)))
}

/// Returns the problems that keep instances from becoming semi-sync replicas until a user acts.
fn hindrances(observed: &Observed) -> Vec<InstanceReason> {
    let mut reasons = troubles(observed);
    for ordinal in others(observed) {
        let state = standing(observed, ordinal);
        if matches!(
            state,
            Standing::ErrantUnproven { .. } | Standing::VolumeUnreadable(_)
        ) {
            reasons.push(InstanceReason::State(ordinal, state));
        }
    }
    reasons
}

/// Returns the failures that Kubernetes reports for Pods that are not running.
fn troubles(observed: &Observed) -> Vec<InstanceReason> {
    observed
        .instances
        .iter()
        .filter_map(|(ordinal, instance)| {
            let state = Standing::PodTrouble(trouble_of(instance.pod.present()?)?);
            Some(InstanceReason::State(*ordinal, state))
        })
        .collect()
}

fn transition(observed: &Observed) -> Option<Diagnosis> {
    let transition = observed.record.transition.as_ref()?;
    match transition.step {
        Step::Fencing => Some(fencing(observed, transition)),
        Step::Demoting => Some(demoting(observed, transition)),
        Step::Promoting => promoting(observed),
        // A membership change (R5) does not determine the situation.
        Step::Removing => None,
    }
}

fn fencing(observed: &Observed, transition: &Transition) -> Diagnosis {
    if let Some(why) = answered_without(observed).or_else(|| adopted_unproven(observed)) {
        return judge_blocked(observed, [why]);
    }
    let fenced = match Fenced::proven_by(observed, transition.since) {
        Ok(fenced) => fenced,
        Err(unfenced) => return unproven(observed, unfenced),
    };
    match elect(observed, &fenced) {
        Election::Elected(candidate) => Diagnosis::new(
            Situation::FailingOver,
            FailoverReason::Elected(candidate.member.member.ordinal),
        ),
        Election::Applying(ordinal) => {
            Diagnosis::new(Situation::FailingOver, FailoverReason::Applying(ordinal))
        }
        Election::Boot(ordinal) => Diagnosis::new(
            Situation::FailingOver,
            FailoverReason::StartingCandidate(ordinal),
        ),
        Election::Diverged(sets) => {
            Diagnosis::new(Situation::Diverged, DataLossReason::Diverged(sets))
                .with(to_choose(observed))
        }
        Election::AckedDataMissing(missing) => Diagnosis::new(
            Situation::AckedDataMissing,
            DataLossReason::MissingAcknowledged(missing),
        )
        .with(to_accept(observed)),
        Election::ApplierBroken(errors) => Diagnosis::new(
            Situation::ApplierBroken,
            FailoverReason::ApplierBroken(errors),
        ),
        Election::Nobody => judge_blocked(observed, [FailoverReason::OnlyFormerPrimaries]),
    }
}

fn judge_blocked(
    observed: &Observed,
    causes: impl IntoIterator<Item = impl Into<Reason>>,
) -> Diagnosis {
    Diagnosis::new(Situation::Blocked, FailoverReason::Blocked)
        .with(causes)
        .with(to_accept(observed))
}

fn judge_uncertain_data(observed: &Observed) -> Option<Diagnosis> {
    let diagnosis = Diagnosis {
        situation: Situation::AckedDataUncertain,
        reasons: uncertain(observed)?,
    };
    Some(diagnosis.with(to_accept(observed)))
}

fn unproven(observed: &Observed, unfenced: Unfenced) -> Diagnosis {
    let progress = FailoverReason::FencingIncomplete {
        required: unfenced.needed,
        fenced: unfenced.fenced,
        pending: unfenced.missing,
    };
    let asked = observed
        .record
        .ackers
        .iter()
        .filter(|m| observed.agent(m.ordinal).is_some())
        .count()
        + as_good_as_members(observed).len();
    if let Some(diagnosis) = judge_uncertain_data(observed) {
        return diagnosis;
    }
    let can_come =
        unfenced.needed.is_some_and(|needed| asked >= needed) && provable(observed).is_ok();
    match can_come {
        true => Diagnosis::new(Situation::FailingOver, FailoverReason::Fencing).with([progress]),
        false => judge_blocked(observed, [progress]),
    }
}

fn demoting(observed: &Observed, transition: &Transition) -> Diagnosis {
    let summary = SwitchoverReason::InProgress {
        id: transition.id.clone(),
        from: transition.from,
        to: transition.to,
    };
    Diagnosis::new(Situation::SwitchingOver, summary)
        .with(crate::plan::switchover_waits_for(observed))
}

fn promoting(observed: &Observed) -> Option<Diagnosis> {
    let primary = observed.record.primary.as_ref()?;
    if renewal(observed).is_some() {
        return Some(Diagnosis::new(
            Situation::Promoting,
            FailoverReason::RenewingUuid,
        ));
    }
    match view(observed, primary) {
        PrimaryView::Answers | PrimaryView::Starting => {
            let connected = attached(observed).len();
            let summary = FailoverReason::Promoting { connected };
            Some(Diagnosis::new(Situation::Promoting, summary).with(hindrances(observed)))
        }
        // The new primary has failed too, so normal failure detection applies.
        PrimaryView::Down { .. }
        | PrimaryView::Stuck { .. }
        | PrimaryView::Silent { .. }
        | PrimaryView::DataGone => None,
    }
}

fn lost_primary(observed: &Observed) -> Option<Diagnosis> {
    let primary = observed.record.primary.as_ref()?;
    let lost = match suspicion(observed, primary) {
        Suspicion::None => return starting(observed, primary),
        Suspicion::Unclear(why) => {
            return Some(Diagnosis::new(Situation::PrimaryUnclear, why).with(troubles(observed)));
        }
        Suspicion::Lost(why) => why,
    };
    if let Some(why) = nobody_answers(observed) {
        return Some(Diagnosis::new(Situation::PrimaryUnclear, why).with(troubles(observed)));
    }
    let clean = view(observed, primary) == PrimaryView::Down { clean: true };
    let provable = provable(observed);
    if let (false, Err(_), Some(ordinal)) = (clean, &provable, not_heard_yet(observed)) {
        let waiting = PrimaryReason::AwaitingReplica(ordinal);
        return Some(Diagnosis::new(Situation::PrimaryUnclear, lost).with([waiting]));
    }
    let resumable = resumable(observed, primary);
    if provable.is_err()
        && resumable.is_err()
        && let Some(diagnosis) = judge_uncertain_data(observed)
    {
        return Some(diagnosis);
    }
    Some(match (clean, provable, resumable) {
        (true, _, Ok(())) => {
            Diagnosis::new(Situation::Resuming, PrimaryReason::ResumingAfterShutdown)
                .with(start_trouble(observed, primary))
        }
        (false, Ok(()), _) => {
            Diagnosis::new(Situation::FailingOver, lost).with([FailoverReason::Starting])
        }
        (false, Err(blocker), Ok(())) => {
            Diagnosis::new(Situation::Resuming, PrimaryReason::ResumingWithoutFailover)
                .with([blocker])
                .with(start_trouble(observed, primary))
        }
        (_, failover, Err(blocker)) => Diagnosis::new(Situation::Blocked, FailoverReason::Blocked)
            .with([lost])
            .with(failover.err())
            .with([PrimaryReason::CannotResume(blocker)])
            .with(troubles(observed))
            .with(to_accept(observed)),
    })
}

/// Reports that no agent responds. They may all be starting, or the operator may be partitioned, so
/// the primary's state is unknown.
fn nobody_answers(observed: &Observed) -> Option<PrimaryReason> {
    let mut silent = Vec::new();
    for (ordinal, instance) in &observed.instances {
        match &instance.agent {
            Seen::Present(_) => return None,
            Seen::Unknown(silence) => {
                silent.push((*ordinal, ContactFailure::Error(silence.why.clone())));
            }
            Seen::Absent => silent.push((*ordinal, ContactFailure::NoPod)),
        }
    }
    Some(PrimaryReason::AllUnreachable(silent))
}

fn starting(observed: &Observed, primary: &Member) -> Option<Diagnosis> {
    (view(observed, primary) == PrimaryView::Starting)
        .then(|| Diagnosis::new(Situation::Resuming, PrimaryReason::Starting))
}

/// Returns the failed starts of the member's mysqld, if any.
fn start_trouble(observed: &Observed, member: &Member) -> Option<InstanceReason> {
    match &observed.agent(member.ordinal)?.mysqld {
        Mysqld::Gated {
            failed_starts,
            message,
        } if *failed_starts > 0 => {
            let state = Standing::StartFails(FailedStarts {
                attempts: *failed_starts,
                error: message.clone(),
            });
            Some(InstanceReason::State(member.ordinal, state))
        }
        Mysqld::Gated { .. } | Mysqld::Starting | Mysqld::Running(_) => None,
    }
}
