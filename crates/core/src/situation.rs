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
use crate::observed::{Mode, Mysqld, Observed, Seen};
use crate::primary::{
    PrimaryView, Suspicion, adopted_unproven, answered_without, not_heard_yet, provable, resumable,
    suspicion, view,
};
use crate::record::{Member, Step, Transition};
use crate::renewal::renewal;
use crate::semisync::{Fenced, Unfenced, as_good_as_members, attached};
use crate::standing::{Standing, remedy, standing, trouble_of};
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

/// Classifies the cluster. The message also covers manual fences, slow volumes, terminating PVCs
/// and rejected annotations.
pub fn judge(observed: &Observed) -> Judgement {
    let mut judgement = first(observed);
    let situation = judgement.situation;
    let is_stopped = matches!(situation, Situation::Deleting | Situation::Offline);
    // A slow volume can explain a delay in any situation.
    let slow = flush::sentences(observed).filter(|_| !is_stopped);
    let ends = last_use::sentence(observed).filter(|_| situation != Situation::Deleting);
    let fenced = by_hand::sentences(observed, situation).into_iter();
    for also in fenced.chain(slow).chain(ends) {
        if !judgement.why.contains(&also) {
            judgement.why = format!("{}; {also}", judgement.why);
        }
    }
    for refused in annotations::refused(observed, situation) {
        judgement.why = format!("{}; {}", judgement.why, refused.why);
    }
    judgement
}

/// The order of the checks is the priority.
fn first(observed: &Observed) -> Judgement {
    let checks: [fn(&Observed) -> Option<Judgement>; 6] = [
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

fn judged(situation: Situation, why: impl Into<String>) -> Judgement {
    Judgement {
        situation,
        why: why.into(),
    }
}

fn mode_deleting(observed: &Observed) -> Option<Judgement> {
    (observed.spec.mode == Mode::Deleting).then(|| {
        judged(
            Situation::Deleting,
            "the resource is being deleted; its Pods stop by themselves",
        )
    })
}

fn mode_held(observed: &Observed) -> Option<Judgement> {
    match observed.spec.mode {
        Mode::Paused => {
            // Also report the situation that would apply without the pause.
            let mut running = observed.clone();
            running.spec.mode = Mode::Run;
            let would_be = first(&running);
            let why = format!(
                "spec.paused is true: nothing is done until it is false; seen is {}: {}",
                would_be.situation.word(),
                would_be.why
            );
            Some(judged(Situation::Paused, why))
        }
        Mode::Offline => Some(judged(
            Situation::Offline,
            "spec.offline is true: instances are stopped, volumes are kept",
        )),
        Mode::Run | Mode::Deleting => None,
    }
}

fn bootstrapping(observed: &Observed) -> Option<Judgement> {
    if observed.record.primary.is_some() {
        return None;
    }
    let why = match &observed.record.bootstrap {
        Some(bootstrap) => {
            let agent = observed.agent(bootstrap.instance);
            let failure = agent.and_then(|agent| agent.job_failure.as_deref());
            let failure = failure.map_or(String::new(), |failure| {
                format!("; it failed: {failure}{}", remedy(failure))
            });
            format!(
                "{} is being initialised{failure}",
                observed.name(bootstrap.instance)
            )
        }
        None if takes_over(observed) => behind::taking_over(observed),
        None => format!(
            "waiting for all {} agents to say that their volumes are empty",
            observed.spec.replicas
        ),
    };
    Some(judged(
        Situation::Bootstrapping,
        format!("{why}{}", troubles(observed)),
    ))
}

/// The problems that keep replicas from joining until an administrator acts.
fn hindrances(observed: &Observed) -> String {
    let mut hindrances = troubles(observed);
    for ordinal in observed.instances.keys().copied() {
        if Some(ordinal) == observed.record.primary_ordinal() {
            continue;
        }
        let standing = standing(observed, ordinal);
        let stays = matches!(
            standing,
            Standing::ErrantUnproven { .. } | Standing::VolumeUnreadable(_)
        );
        if let Some(why) = steady::shortcoming(observed, ordinal, &standing).filter(|_| stays) {
            hindrances = format!("{hindrances}; {}: {why}", observed.name(ordinal));
        }
    }
    hindrances
}

/// The problems that Kubernetes reports for Pods that are not running.
pub(crate) fn troubles(observed: &Observed) -> String {
    let troubles: Vec<String> = observed
        .instances
        .iter()
        .filter_map(|(ordinal, instance)| {
            let trouble = trouble_of(instance.pod.present()?)?;
            Some(format!("{}: {trouble}", observed.name(*ordinal)))
        })
        .collect();
    match troubles.is_empty() {
        true => String::new(),
        false => format!("; {}", troubles.join("; ")),
    }
}

fn transition(observed: &Observed) -> Option<Judgement> {
    let transition = observed.record.transition.as_ref()?;
    match transition.step {
        Step::Fencing => Some(fencing(observed, transition)),
        Step::Demoting => Some(demoting(observed, transition)),
        Step::Promoting => promoting(observed),
        // A membership change (R5) does not determine the situation.
        Step::Removing => None,
    }
}

fn fencing(observed: &Observed, transition: &Transition) -> Judgement {
    if let Some(why) = answered_without(observed).or_else(|| adopted_unproven(observed)) {
        return judged(Situation::Blocked, format!("{why}{}", to_accept(observed)));
    }
    let fenced = match Fenced::proven_by(observed, transition.since) {
        Ok(fenced) => fenced,
        Err(unfenced) => return unproven(observed, &unfenced),
    };
    match elect(observed, &fenced) {
        Election::Elected(candidate) => judged(
            Situation::FailingOver,
            format!(
                "{} holds everything that can have been acknowledged and is being recorded as primary",
                observed.name(candidate.member.member.ordinal)
            ),
        ),
        Election::Applying(ordinal) => judged(
            Situation::FailingOver,
            format!("{} applies what it has received", observed.name(ordinal)),
        ),
        Election::Boot(ordinal) => judged(
            Situation::FailingOver,
            format!(
                "{} is the candidate and has to be started",
                observed.name(ordinal)
            ),
        ),
        Election::Diverged(why) => {
            judged(Situation::Diverged, format!("{why}{}", to_choose(observed)))
        }
        Election::AckedDataMissing(why) => judged(
            Situation::AckedDataMissing,
            format!("{why}{}", to_accept(observed)),
        ),
        Election::ApplierBroken(why) => judged(Situation::ApplierBroken, why),
        Election::Nobody(why) => {
            judged(Situation::Blocked, format!("{why}{}", to_accept(observed)))
        }
    }
}

fn unproven(observed: &Observed, unfenced: &Unfenced) -> Judgement {
    let missing: Vec<String> = unfenced
        .missing
        .iter()
        .map(|(ordinal, why)| format!("{}: {why}", observed.name(*ordinal)))
        .collect();
    let needed = unfenced
        .needed
        .map_or("more than there are".to_owned(), |needed| {
            needed.to_string()
        });
    let why = format!(
        "fenced ackers: {needed} needed, {} so far: {}",
        unfenced.fenced,
        missing.join("; ")
    );
    let asked = observed
        .record
        .ackers
        .iter()
        .filter(|m| observed.agent(m.ordinal).is_some())
        .count()
        + as_good_as_members(observed).len();
    if let Some(loss) = uncertain(observed) {
        return judged(
            Situation::AckedDataUncertain,
            format!("{loss}{}", to_accept(observed)),
        );
    }
    let can_come =
        unfenced.needed.is_some_and(|needed| asked >= needed) && provable(observed).is_ok();
    match can_come {
        true => judged(Situation::FailingOver, why),
        false => judged(Situation::Blocked, format!("{why}{}", to_accept(observed))),
    }
}

fn demoting(observed: &Observed, transition: &Transition) -> Judgement {
    let to = transition
        .to
        .map_or("a replica".to_owned(), |to| observed.name(to));
    let from = transition
        .from
        .map_or("the primary".to_owned(), |from| observed.name(from));
    let waits = crate::plan::switchover_waits_for(observed);
    let waits = waits.map_or_else(String::new, |waits| format!("; {waits}"));
    judged(
        Situation::SwitchingOver,
        format!(
            "{from} hands over to {to} (request {}){waits}",
            transition.id
        ),
    )
}

fn promoting(observed: &Observed) -> Option<Judgement> {
    let primary = observed.record.primary.as_ref()?;
    let name = observed.name(primary.ordinal);
    if renewal(observed).is_some() {
        return Some(judged(
            Situation::Promoting,
            format!(
                "{name} is the primary by consent and takes a new server uuid before it is opened, for it lacks what somebody knows of"
            ),
        ));
    }
    match view(observed, primary) {
        PrimaryView::Answers | PrimaryView::Starting => Some(judged(
            Situation::Promoting,
            format!(
                "{name} is the primary of epoch {} and is opened with ackers attached: {} needed, {} so far{}",
                observed.record.epoch,
                observed.record.k,
                attached(observed).len(),
                hindrances(observed)
            ),
        )),
        // The new primary has failed too, so normal failure detection applies.
        PrimaryView::Down { .. }
        | PrimaryView::Stuck { .. }
        | PrimaryView::Silent { .. }
        | PrimaryView::DataGone => None,
    }
}

fn lost_primary(observed: &Observed) -> Option<Judgement> {
    let primary = observed.record.primary.as_ref()?;
    let name = observed.name(primary.ordinal);
    let lost = match suspicion(observed, primary) {
        Suspicion::None => return starting(observed, primary),
        Suspicion::Unclear(why) => {
            return Some(judged(
                Situation::PrimaryUnclear,
                format!("{why}{}", troubles(observed)),
            ));
        }
        Suspicion::Lost(why) => why,
    };
    if let Some(why) = nobody_answers(observed) {
        return Some(judged(Situation::PrimaryUnclear, why));
    }
    let clean = view(observed, primary) == PrimaryView::Down { clean: true };
    let provable = provable(observed);
    if let (false, Err(_), Some(ordinal)) = (clean, &provable, not_heard_yet(observed)) {
        let name = observed.name(ordinal);
        let why = format!(
            "{lost}; the agent of acker {name} has not been heard yet, which proves nothing"
        );
        return Some(judged(Situation::PrimaryUnclear, why));
    }
    let resumable = resumable(observed, primary);
    if provable.is_err()
        && resumable.is_err()
        && let Some(loss) = uncertain(observed)
    {
        return Some(judged(
            Situation::AckedDataUncertain,
            format!("{loss}{}", to_accept(observed)),
        ));
    }
    Some(match (clean, provable, resumable) {
        (true, _, Ok(())) => judged(
            Situation::Resuming,
            format!(
                "{name} was shut down cleanly and may have answered OK to waiting clients: only it can go on{}",
                start_trouble(observed, primary)
            ),
        ),
        (false, Ok(()), _) => judged(Situation::FailingOver, lost),
        (false, Err(why), Ok(())) => judged(
            Situation::Resuming,
            format!(
                "{name} is started again where it is, since no other can be proved to hold everything ({why}){}",
                start_trouble(observed, primary)
            ),
        ),
        (true, Ok(()), Err(why)) => judged(
            Situation::Blocked,
            format!("{lost}; {why}{}{}", troubles(observed), to_accept(observed)),
        ),
        (true | false, Err(why), Err(why_not)) => judged(
            Situation::Blocked,
            format!(
                "{lost}; no failover: {why}; no restart: {why_not}{}{}",
                troubles(observed),
                to_accept(observed)
            ),
        ),
    })
}

/// Reports that no agent responds. They may all be starting, or the operator may be partitioned, so
/// the primary's state is unknown.
fn nobody_answers(observed: &Observed) -> Option<String> {
    let mut silent = Vec::new();
    for (ordinal, instance) in &observed.instances {
        match &instance.agent {
            Seen::Present(_) => return None,
            Seen::Unknown(silence) => {
                silent.push(format!("{}: {}", observed.name(*ordinal), silence.why));
            }
            Seen::Absent => silent.push(format!("{}: it has no Pod", observed.name(*ordinal))),
        }
    }
    let why = format!(
        "no agent answers: all instances are starting, or the operator is cut off from all of them: {}{}",
        silent.join("; "),
        troubles(observed)
    );
    Some(why)
}

fn starting(observed: &Observed, primary: &Member) -> Option<Judgement> {
    (view(observed, primary) == PrimaryView::Starting).then(|| {
        judged(
            Situation::Resuming,
            format!("mysqld of {} is starting", observed.name(primary.ordinal)),
        )
    })
}

/// Describes the member's failed starts, if any.
pub(crate) fn start_trouble(observed: &Observed, member: &Member) -> String {
    let Some(agent) = observed.agent(member.ordinal) else {
        return String::new();
    };
    match &agent.mysqld {
        Mysqld::Gated {
            failed_starts,
            message,
        } if *failed_starts > 0 => {
            let message = message.as_deref().unwrap_or("no ERROR line in its log");
            format!(
                "; its mysqld ended {failed_starts} times before it answered: {message}{}",
                remedy(message)
            )
        }
        Mysqld::Gated { .. } | Mysqld::Starting | Mysqld::Running(_) => String::new(),
    }
}
