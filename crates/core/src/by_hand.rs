//! Manual fencing with the `mysql.katazuke.dev/fenced` annotation.
//!
//! A fenced instance is removed as in a scale-down, but its Pod and volume stay untouched until it
//! is unfenced. An instance that the cluster needs keeps working until it can leave safely (R5).
//! This is unrelated to the failover fence (fo-1).

mod missed;

use std::collections::BTreeSet;

use crate::observed::{Access, Agent, Memory, Mysqld, Observed, Seen};
use crate::plan::{kept_because, removal_waits_for};
use crate::reason::{
    AnnotationProblem, ContactFailure, InstanceReason, Reason, RemovalReason, RemovalWait,
};
use crate::record::{Member, Ordinal};
use crate::semisync::{acknowledging, k_needed, k_wanted};
use crate::situation::Situation;
use crate::standing::Standing;

/// Whether the fence is in effect: the instance is not a member, and the cluster can spare it.
pub(crate) fn is_out(observed: &Observed, ordinal: Ordinal) -> bool {
    observed.is_fenced_by_hand(ordinal)
        && is_no_member(observed, ordinal)
        && !missed::is_missed(observed, ordinal)
}

/// The instances shown as `Fenced` in `status.instances`, from where the next pass reads them.
pub fn out(observed: &Observed) -> BTreeSet<Ordinal> {
    let fenced = observed.by_hand.fenced.iter().copied();
    fenced
        .filter(|of| {
            matches!(
                crate::standing::standing(observed, *of),
                Standing::Fenced(_)
            )
        })
        .collect()
}

fn is_no_member(observed: &Observed, ordinal: Ordinal) -> bool {
    let record = &observed.record;
    let recorded = record.primary_ordinal() == Some(ordinal) || record.acker(ordinal).is_some();
    record.primary.is_some() && !recorded
}

/// The acknowledgements that other replicas must provide before a fence takes effect. This is at
/// least the k for `spec.replicas`, even while `whenShort: Continue` has lowered it.
pub(crate) fn k_to_keep(observed: &Observed) -> u32 {
    observed.record.k.max(k_wanted(observed.spec.replicas))
}

/// Whether the instance is fenced, or about to be, so that no new work may start on it.
pub(crate) fn is_left_alone(observed: &Observed, ordinal: Ordinal) -> bool {
    let leaves = |member: &Member| kept_because(observed, member).is_none();
    is_out(observed, ordinal)
        || (observed.is_fenced_by_hand(ordinal)
            && observed.record.acker(ordinal).is_some_and(leaves))
}

/// Whether mysqld is running, or the agent still considers itself a member and would start it
/// autonomously (section 12).
pub(crate) fn is_to_be_stopped(agent: &Agent, ordinal: Ordinal) -> bool {
    let is_me = |member: &Member| member.ordinal == ordinal;
    let starts_alone = match &agent.memory {
        Memory::Record { told, .. } => {
            told.ackers.iter().any(is_me) || told.primary.as_ref().is_some_and(is_me)
        }
        Memory::Nothing | Memory::OfAnotherResource => false,
    };
    runs(agent) || starts_alone
}

fn runs(agent: &Agent) -> bool {
    !matches!(agent.mysqld, Mysqld::Gated { .. })
}

/// Detects a former primary that was never made read-only.
fn takes_writes(agent: &Agent) -> bool {
    let server = agent.server();
    server.is_some_and(|server| matches!(server.access, Access::Writes | Access::Opening))
}

/// The replica state of an instance whose fence is in effect.
pub(crate) fn standing(observed: &Observed, ordinal: Ordinal) -> Standing {
    let silent = match observed.instances.get(&ordinal).map(|seen| &seen.agent) {
        // A clean shutdown could confirm unreplicated commits (fact 5).
        Some(Seen::Present(agent)) if takes_writes(agent) => return Standing::ToKill,
        Some(Seen::Present(agent)) if runs(agent) => return Standing::ToStop,
        Some(Seen::Present(_)) => None,
        Some(Seen::Unknown(silence)) => Some(ContactFailure::Error(silence.why.clone())),
        Some(Seen::Absent) | None => Some(ContactFailure::NoPod),
    };
    Standing::Fenced(silent)
}

/// The reason why a fenced primary cannot switch over yet. It needs a successor and k other
/// semi-sync replicas.
pub(crate) fn primary_kept_because(observed: &Observed) -> Option<RemovalWait> {
    let k = k_to_keep(observed) as usize;
    let stay = acknowledging(observed)
        .into_iter()
        .filter(|acker| !observed.is_to_leave(*acker))
        .count();
    (stay < k + 1).then_some(RemovalWait::Successors {
        required: k + 1,
        available: stay,
    })
}

/// Whether the primary is fenced and can switch over.
pub(crate) fn primary_leaves(observed: &Observed) -> bool {
    let primary = observed.record.primary_ordinal();
    primary.is_some_and(|primary| observed.is_fenced_by_hand(primary))
        && primary_kept_because(observed).is_none()
}

/// The reason why an existing instance's fence is still pending.
fn waits_for(observed: &Observed, ordinal: Ordinal) -> RemovalWait {
    match observed.record.acker(ordinal) {
        None if is_no_member(observed, ordinal) => RemovalWait::OtherAckers {
            required: k_needed(observed) as usize,
        },
        None => primary_kept_because(observed).unwrap_or(RemovalWait::Switchover),
        Some(member) => removal_waits_for(observed, ordinal)
            .or_else(|| kept_because(observed, member))
            .unwrap_or(RemovalWait::AckerRemoval),
    }
}

/// Whether this is the primary of a single-instance cluster, which cannot be fenced.
fn is_the_only_one(observed: &Observed, ordinal: Ordinal) -> bool {
    observed.spec.replicas == 1 && observed.record.primary_ordinal() == Some(ordinal)
}

/// Describes the first active or pending fence, which makes the cluster degraded.
pub(crate) fn first(observed: &Observed) -> Option<Reason> {
    let mut there = observed.by_hand.fenced.iter().copied();
    let ordinal = there.find(|ordinal| {
        observed.instances.contains_key(ordinal) && !is_the_only_one(observed, *ordinal)
    })?;
    Some(sentence(observed, ordinal))
}

fn sentence(observed: &Observed, ordinal: Ordinal) -> Reason {
    match is_out(observed, ordinal) {
        true => InstanceReason::State(ordinal, standing(observed, ordinal)).into(),
        false => RemovalReason::FencePending(ordinal, waits_for(observed, ordinal)).into(),
    }
}

/// The entries of the annotation that cannot be fenced.
pub(crate) fn refused(observed: &Observed) -> Vec<AnnotationProblem> {
    let named = observed.by_hand.fenced.iter().filter_map(|ordinal| {
        if !observed.instances.contains_key(ordinal) {
            return Some(AnnotationProblem::FenceTargetNotFound(
                observed.name(*ordinal),
            ));
        }
        is_the_only_one(observed, *ordinal)
            .then_some(AnnotationProblem::FenceOnlyInstance(*ordinal))
    });
    let invalid = observed.by_hand.strange.iter().cloned();
    named
        .chain(invalid.map(AnnotationProblem::FenceTargetNotFound))
        .collect()
}

/// Describes every fence. Reported in all situations, because a fence may block recovery.
pub(crate) fn sentences(observed: &Observed, situation: Situation) -> Vec<Reason> {
    let can_be = |ordinal: &&Ordinal| {
        observed.instances.contains_key(*ordinal) && !is_the_only_one(observed, **ordinal)
    };
    let named = observed.by_hand.fenced.iter().filter(can_be);
    named
        .map(
            |ordinal| match is_no_member(observed, *ordinal) || situation.serves() {
                true => sentence(observed, *ordinal),
                false => RemovalReason::FenceDeferred(*ordinal).into(),
            },
        )
        .collect()
}
