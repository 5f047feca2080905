//! Plans an approved forced promotion (section 6, override). Every reachable instance is fenced
//! first. This is the only change that can lower the watermark.

use super::{Steps, failover};
use crate::action::Directive;
use crate::consent::Accepted;
use crate::observed::{Agent, Mysqld, Observed};
use crate::reason::DemotionCause;
use crate::record::{Deposed, Kind, Member, Ordinal, Record, Step, Transition};
use crate::semisync::{FencedMember, fenced_member, k_wanted, others};

/// Adds the next step of the promotion.
pub(super) fn plan(
    observed: &Observed,
    transition: &Transition,
    accepted: &Accepted,
    steps: &mut Steps,
) {
    let all = everybody(observed);
    failover::fence_all(observed, transition, &all, steps);
    if !steps.others.is_empty() {
        return;
    }
    let fenced_all = all
        .iter()
        .all(|member| fenced_member(observed, member, transition.since).is_ok());
    let Some(fenced) = accepted
        .fenced(observed, transition.since)
        .filter(|_| fenced_all)
    else {
        return;
    };
    let to = accepted.member().ordinal;
    if fenced.version.is_none() {
        steps.order(observed, to, Directive::Boot);
    } else if fenced.executed.contains(accepted.everything()) {
        steps.record(record(observed, transition, accepted, &fenced));
    } else if observed.agent(to).is_some_and(|agent| agent.job.is_none()) {
        steps.order(observed, to, Directive::CatchUp);
    }
}

/// Every reachable replica with data, in its current incarnation. Any of them could acknowledge.
fn everybody(observed: &Observed) -> Vec<Member> {
    others(observed)
        .filter_map(|ordinal| {
            let agent = observed.agent(ordinal)?;
            let known = !matches!(agent.mysqld, Mysqld::Starting);
            Some(Member {
                ordinal,
                uuid: agent.uuid().filter(|_| known)?,
                incarnation: agent.incarnation.clone(),
            })
        })
        .collect()
}

/// Records the new primary (fo-5). The old primary's entry is not strict, because its extra
/// transactions may have been acknowledged. A new primary that lacks known transactions could reuse
/// their GTIDs (fact 21), so its UUID is also deposed and renewed before writes start.
fn record(
    observed: &Observed,
    transition: &Transition,
    accepted: &Accepted,
    fenced: &FencedMember,
) -> Option<Record> {
    let old = observed.record.primary.as_ref()?;
    let next = accepted.remember(observed.record.next());
    let (epoch, kept) = (next.epoch, accepted.everything());
    let deposed = |uuid: gtid::Uuid, cause: DemotionCause| Deposed {
        uuid,
        epoch,
        kept: kept.clone(),
        strict: false,
        unasked: false,
        why: cause.to_string(),
    };
    let mut all = next.deposed.clone();
    all.push(deposed(old.uuid, DemotionCause::ForcedPromotion { epoch }));
    let to = fenced.member.clone();
    let has_record = next.deposed(to.uuid).is_some();
    if has_record || to.uuid == old.uuid || lacks_something(observed, kept) {
        all.push(deposed(to.uuid, DemotionCause::PromotedWithLoss { epoch }));
    }
    Some(Record {
        k: k_of_the_next_epoch(observed, to.ordinal),
        epoch: epoch + 1,
        transition: Some(Transition {
            step: Step::Promoting,
            kind: Kind::Failover,
            since: next.version,
            to: Some(to.ordinal),
            ..transition.clone()
        }),
        primary: Some(to),
        // Replicas must be compared before they rejoin.
        ackers: Vec::new(),
        watermark: kept.clone(),
        deposed: all,
        // The approval also covers an unverified adoption, none of whose members remain.
        adopted: None,
        ..next
    })
}

/// Restores k after an epoch with k = 0. This is safe because the new primary enforces k before its
/// first write (R3). A surplus primary needs k ≥ 1 to switch over.
fn k_of_the_next_epoch(observed: &Observed, to: Ordinal) -> u32 {
    let one = u32::from(observed.is_extra(to));
    match observed.record.k {
        0 => k_wanted(observed.spec.replicas).max(one),
        k => k,
    }
}

/// Whether the watermark or a reachable instance has transactions outside the approved set.
fn lacks_something(observed: &Observed, kept: &gtid::GtidSet) -> bool {
    let holds_more = |agent: &Agent| {
        agent
            .received()
            .is_some_and(|received| !kept.contains(&received))
    };
    !kept.contains(&observed.record.watermark)
        || observed
            .instances
            .values()
            .filter_map(|instance| instance.agent.present())
            .any(holds_more)
}
