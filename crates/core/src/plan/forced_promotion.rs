//! Plans an approved forced promotion (section 6, override). Every reachable instance is fenced
//! first. This is the only change that can lower the watermark.

use super::{PlanBuilder, failover};
use crate::action::AgentCommand;
use crate::observed::{Agent, Mysqld, Observed};
use crate::reason::DemotionCause;
use crate::record::{
    FormerPrimary, Member, Ordinal, Record, Transition, TransitionPhase, TransitionType,
};
use crate::replication::semisync::{FencedMember, desired_acks, fenced_member, replica_ordinals};
use crate::requests::approval::PromotionApproval;

pub(super) fn plan(
    observed: &Observed,
    transition: &Transition,
    approval: &PromotionApproval,
    steps: &mut PlanBuilder,
) {
    let all = reachable_replicas(observed);
    failover::fence_all(observed, transition, &all, steps);
    if !steps.actions.is_empty() {
        return;
    }
    let fenced_all = all
        .iter()
        .all(|member| fenced_member(observed, member, transition.since).is_ok());
    let Some(fenced) = approval
        .fenced_candidate(observed, transition.since)
        .filter(|_| fenced_all)
    else {
        return;
    };
    let to = approval.member().ordinal;
    if fenced.version.is_none() {
        steps.send(observed, to, AgentCommand::Boot);
    } else if fenced.executed.contains(approval.gtids()) {
        steps.set_record(record_new_primary(observed, transition, approval, &fenced));
    } else if observed.agent(to).is_some_and(|agent| agent.job.is_none()) {
        steps.send(observed, to, AgentCommand::CatchUp);
    }
}

/// Every reachable replica with data, in its current incarnation. Any of them could acknowledge.
fn reachable_replicas(observed: &Observed) -> Vec<Member> {
    replica_ordinals(observed)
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
fn record_new_primary(
    observed: &Observed,
    transition: &Transition,
    approval: &PromotionApproval,
    fenced: &FencedMember,
) -> Option<Record> {
    let old = observed.record.primary.as_ref()?;
    let next = approval.record_as_handled(observed.record.next());
    let epoch = next.epoch;
    let kept = approval.gtids();
    let former = |uuid: gtid::Uuid, cause: DemotionCause| FormerPrimary {
        uuid,
        epoch,
        kept: kept.clone(),
        strict: false,
        unasked: false,
        why: cause.to_string(),
    };
    let mut all = next.deposed.clone();
    all.push(former(old.uuid, DemotionCause::ForcedPromotion { epoch }));
    let to = fenced.member.clone();
    let has_record = next.former_primary(to.uuid).is_some();
    if has_record || to.uuid == old.uuid || loses_known_gtids(observed, kept) {
        all.push(former(to.uuid, DemotionCause::PromotedWithLoss { epoch }));
    }
    Some(Record {
        k: next_epoch_acks(observed, to.ordinal),
        epoch: epoch.next(),
        transition: Some(Transition {
            step: TransitionPhase::Promoting,
            kind: TransitionType::Failover,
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
fn next_epoch_acks(observed: &Observed, to: Ordinal) -> u32 {
    let minimum = u32::from(observed.is_surplus(to));
    match observed.record.k {
        0 => desired_acks(observed.spec.replicas).max(minimum),
        k => k,
    }
}

/// Whether the watermark or a reachable instance has transactions outside the approved set.
fn loses_known_gtids(observed: &Observed, kept: &gtid::GtidSet) -> bool {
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
