//! Approvals to discard errant transactions or replace a volume. They name a server UUID or PVC UID
//! that is never reused, so an applied approval cannot match again.

use gtid::GtidSet;

use super::{Approval, ApprovedAction, mark_handled, pending_approvals};
use crate::differences::is_marked;
use crate::differences::repair::has_single_replica;
use crate::observed::{Agent, Mysqld, Observed, Volume};
use crate::reason::TargetBlocker;
use crate::record::{Epoch, Ordinal, Record};
use crate::replication::no_op_gtids::allowed_gtids;
use crate::replication::semisync::attached_ackers;
use crate::requests::manual_fence;
use crate::storage::terminating_pvc;

/// Proof that an administrator approved discarding a server's errant transactions (re-4).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DiscardApproval {
    epoch: Epoch,
}

impl DiscardApproval {
    /// The epoch of the rollback, which names the directory of the saved transactions.
    pub fn epoch(&self) -> Epoch {
        self.epoch
    }
}

/// Proof that an administrator approved replacing an instance's volume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RebuildApproval {
    approval: Approval,
    instance: Ordinal,
}

impl RebuildApproval {
    /// The next record, with a new volume generation and the approval marked as handled.
    pub(crate) fn to_record(&self, observed: &Observed) -> Option<Record> {
        let next = observed.record_with_new_volume(self.instance)?;
        Some(mark_handled(next, &self.approval))
    }
}

/// The approval that covers all of `errant` on this instance's server, if any.
pub(crate) fn approved_discard(
    observed: &Observed,
    ordinal: Ordinal,
    errant: &GtidSet,
) -> Option<DiscardApproval> {
    let server_uuid = observed.agent(ordinal).and_then(Agent::command_uuid)?;
    pending_approvals(observed).find_map(|approval| match approval.action.as_ref().ok()? {
        ApprovedAction::Discard {
            instance,
            uuid,
            gtids,
        } => {
            let named = *instance == ordinal && *uuid == server_uuid && gtids.contains(errant);
            (named && blocked_reason(observed, approval).is_none()).then_some(DiscardApproval {
                epoch: observed.record.epoch,
            })
        }
        ApprovedAction::Promote { .. }
        | ApprovedAction::Rebuild { .. }
        | ApprovedAction::Trust { .. }
        | ApprovedAction::Adopt { .. } => None,
    })
}

/// The rebuild approval that applies now, if any.
pub(crate) fn approved_rebuild(observed: &Observed) -> Option<RebuildApproval> {
    pending_approvals(observed).find_map(|approval| match approval.action.as_ref().ok()? {
        ApprovedAction::Rebuild { instance, .. } => blocked_reason(observed, approval)
            .is_none()
            .then(|| RebuildApproval {
                approval: approval.clone(),
                instance: *instance,
            }),
        ApprovedAction::Promote { .. }
        | ApprovedAction::Discard { .. }
        | ApprovedAction::Trust { .. }
        | ApprovedAction::Adopt { .. } => None,
    })
}

/// Marks a discard approval as handled once the instance no longer has the named server UUID.
pub(crate) fn record_completed_discard(observed: &Observed) -> Option<Record> {
    let approval = pending_approvals(observed).find(|approval| match &approval.action {
        Ok(ApprovedAction::Discard { instance, uuid, .. }) => observed
            .agent(*instance)
            .is_some_and(|agent| is_server_replaced(agent, *uuid)),
        Ok(
            ApprovedAction::Promote { .. }
            | ApprovedAction::Rebuild { .. }
            | ApprovedAction::Trust { .. }
            | ApprovedAction::Adopt { .. },
        )
        | Err(_) => false,
    })?;
    Some(mark_handled(observed.record.next(), approval))
}

fn is_server_replaced(agent: &Agent, uuid: gtid::Uuid) -> bool {
    match (&agent.mysqld, &agent.volume) {
        (Mysqld::Running(server), _) => server.uuid != uuid,
        (Mysqld::Starting | Mysqld::Dying(_), _)
        | (Mysqld::Stopped { .. }, Volume::Locked | Volume::Unreadable(_) | Volume::PartialClone) => {
            false
        }
        (Mysqld::Stopped { .. }, Volume::Empty | Volume::PartialInitialize) => true,
        (Mysqld::Stopped { .. }, Volume::Data(data)) => {
            data.rollback.is_none() && data.uuid.is_some_and(|other| other != uuid)
        }
    }
}

pub(super) fn blocked_reason(
    observed: &Observed,
    approval: &Approval,
) -> Option<(Ordinal, TargetBlocker)> {
    match approval.action.as_ref().ok()? {
        ApprovedAction::Discard { instance, .. } => target_blocker(observed, *instance)
            .or_else(|| unapproved_gtids_reason(observed, *instance, approval))
            .map(|blocker| (*instance, blocker)),
        ApprovedAction::Rebuild { instance, pvc_uid } => {
            Some((*instance, rebuild_blocker(observed, *instance, pvc_uid)?))
        }
        ApprovedAction::Promote { .. }
        | ApprovedAction::Trust { .. }
        | ApprovedAction::Adopt { .. } => None,
    }
}

fn target_blocker(observed: &Observed, instance: Ordinal) -> Option<TargetBlocker> {
    if !observed.instances.contains_key(&instance) {
        return Some(TargetBlocker::NotFound);
    }
    if observed.record.primary_ordinal() == Some(instance) {
        return Some(TargetBlocker::IsPrimary);
    }
    manual_fence::is_active_or_imminent(observed, instance).then_some(TargetBlocker::ManuallyFenced)
}

/// Why the instance cannot leave this PVC for a new one, whoever asks for it.
pub(crate) fn rebuild_blocker(
    observed: &Observed,
    instance: Ordinal,
    pvc_uid: &str,
) -> Option<TargetBlocker> {
    if let Some(blocker) = target_blocker(observed, instance) {
        return Some(blocker);
    }
    let acknowledging = attached_ackers(observed);
    let others = acknowledging.iter().filter(|other| **other != instance);
    // No other replica will ever stand in, and the status has warned of the downtime.
    let is_only_way = is_marked(observed, instance) && has_single_replica(observed);
    if !is_only_way
        && acknowledging.contains(&instance)
        && others.count() < observed.record.k as usize
    {
        let required = observed.record.k;
        return Some(TargetBlocker::NeededAsAcker { required });
    }
    let present = observed.instances.get(&instance)?.pvc.present()?;
    if present.uid != pvc_uid {
        let actual = present.uid.clone();
        let approved = pvc_uid.to_owned();
        return Some(TargetBlocker::PvcMismatch { actual, approved });
    }
    if let Some(extra) =
        terminating_pvc::gtids_missing_on_primary(observed, instance).filter(|_| present.deleting)
    {
        return Some(TargetBlocker::OnlyCopy(extra));
    }
    let known = present.generation == observed.record.generation(instance);
    (!known).then_some(TargetBlocker::AlreadyRebuilding)
}

/// Reports errant transactions that the approval does not cover. Having none is not an error: they
/// may be rolled back already, or not yet compared.
fn unapproved_gtids_reason(
    observed: &Observed,
    instance: Ordinal,
    approval: &Approval,
) -> Option<TargetBlocker> {
    let Ok(ApprovedAction::Discard { uuid, gtids, .. }) = &approval.action else {
        return None;
    };
    let agent = observed.agent(instance)?;
    if agent.command_uuid() != Some(*uuid) {
        return None;
    }
    let primary = observed.primary_server()?;
    let extra = agent
        .received()?
        .subtract(&allowed_gtids(observed, primary));
    // The primary's own transactions may be newer than its last report.
    let errant = extra.subtract(&extra.only(primary.uuid));
    let unapproved = errant.subtract(gtids);
    (!unapproved.is_empty()).then_some(TargetBlocker::UnlistedGtids(unapproved))
}
