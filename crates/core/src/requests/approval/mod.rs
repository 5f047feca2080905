//! Annotations with which an administrator approves one specific recovery action.
//!
//! An approval that does not match the observed state is rejected. A handled approval is stored in
//! the HA record, so reapplying it has no effect.
//!
//! The proof types [`PromotionApproval`], [`AdoptionApproval`], [`DiscardApproval`] and
//! [`RebuildApproval`] can be constructed only here, from a matching approval.

mod adopt;
mod discard;
mod parse;
mod promotion;
mod suggest;
mod trust;

use gtid::{GtidSet, Uuid};

use crate::observed::Observed;
use crate::reason::{AnnotationProblem, ApprovalBlocker};
use crate::record::{Epoch, Ordinal, Record, Version};
use crate::situation::Situation;

pub use adopt::AdoptionApproval;
pub use discard::{DiscardApproval, RebuildApproval};
pub use parse::parse;
pub use promotion::PromotionApproval;
pub use suggest::suggested_approvals;

pub(crate) use adopt::approved_adoption;
pub(crate) use discard::{
    approved_discard, approved_rebuild, rebuild_blocker, record_completed_discard,
};
pub(crate) use promotion::approved_promotion;
pub(crate) use suggest::{discard_value, suggest_accept_loss, suggest_adopt, suggest_choose};
pub(crate) use trust::{can_take_over, record_approved_trust};

/// The approval annotations. A cluster has at most one of each.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ApprovalKind {
    /// Promote an instance and accept losing the transactions it lacks. Applies to `Blocked`,
    /// `AckedDataMissing` and `AckedDataUncertain`.
    AcceptLoss,
    /// Choose which of the diverged instances to promote. Applies to `Diverged`.
    Choose,
    /// Save and roll back errant transactions that may have been acknowledged (re-4).
    Discard,
    /// Re-clone an instance onto a new PVC and retain the old one.
    Rebuild,
    /// Reconstruct the HA record from the agents' state. Applies to `StatusBehind`.
    Adopt,
    /// Declare the rows of an instance correct, where the instances differ.
    Trust,
}

impl ApprovalKind {
    /// Every kind of approval.
    pub const ALL: [ApprovalKind; 6] = [
        ApprovalKind::AcceptLoss,
        ApprovalKind::Choose,
        ApprovalKind::Discard,
        ApprovalKind::Rebuild,
        ApprovalKind::Adopt,
        ApprovalKind::Trust,
    ];

    /// The annotation key without the `mysql.katazuke.dev/` prefix.
    pub fn as_str(self) -> &'static str {
        match self {
            ApprovalKind::AcceptLoss => "accept-loss",
            ApprovalKind::Choose => "choose",
            ApprovalKind::Discard => "discard",
            ApprovalKind::Rebuild => "rebuild",
            ApprovalKind::Adopt => "adopt",
            ApprovalKind::Trust => "trust",
        }
    }
}

/// An approval annotation on the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Approval {
    /// The annotation key.
    pub kind: ApprovalKind,
    /// The annotation value, as stored in the HA record once handled.
    pub text: String,
    /// The parsed value, or the parse error.
    pub action: Result<ApprovedAction, String>,
}

/// The action that an approval allows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ApprovedAction {
    /// Promote an instance that has exactly the given GTIDs.
    Promote {
        /// The epoch that the promotion ends.
        epoch: Epoch,
        instance: Ordinal,
        /// The instance's entire GTID set.
        gtids: GtidSet,
    },
    /// Roll back errant transactions.
    Discard {
        /// The instance that has them.
        instance: Ordinal,
        uuid: Uuid,
        /// The largest set that may be rolled back.
        gtids: GtidSet,
    },
    /// Replace an instance's volume.
    Rebuild {
        instance: Ordinal,
        /// The UID of its current PVC.
        pvc_uid: String,
    },
    /// Declare an instance's rows correct.
    Trust {
        instance: Ordinal,
        /// The UID of its current PVC.
        pvc_uid: String,
    },
    /// Reconstruct the HA record.
    Adopt {
        /// The newest version that any agent has seen.
        version: Version,
        /// The primary in that version.
        primary: Ordinal,
        /// The primary's server UUID, which must be unchanged.
        uuid: Uuid,
    },
}

/// The kinds of request annotation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum AnnotationKind {
    /// Approval of a recovery action.
    Approval(ApprovalKind),
    /// A manual fence.
    Fence,
    /// A switchover request.
    Switchover,
    /// A request to adopt the volumes of an earlier cluster.
    AdoptVolumes,
    /// An unrecognized key.
    Unknown,
}

impl AnnotationKind {
    /// Every recognized annotation.
    pub fn known() -> impl Iterator<Item = AnnotationKind> {
        let approvals = ApprovalKind::ALL.map(AnnotationKind::Approval);
        [AnnotationKind::Switchover, AnnotationKind::Fence]
            .into_iter()
            .chain(approvals)
            .chain([AnnotationKind::AdoptVolumes])
    }

    /// The annotation key without the `mysql.katazuke.dev/` prefix.
    pub fn as_str(self) -> &'static str {
        match self {
            AnnotationKind::Approval(kind) => kind.as_str(),
            AnnotationKind::Fence => "fenced",
            AnnotationKind::Switchover => "switchover",
            AnnotationKind::AdoptVolumes => "adopt-volumes",
            AnnotationKind::Unknown => "unknown",
        }
    }
}

/// A rejected annotation, or a rejected entry of one.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct RejectedAnnotation {
    /// The annotation key.
    pub kind: AnnotationKind,
    pub reason: String,
}

/// The approvals that have not been handled yet.
fn pending_approvals(observed: &Observed) -> impl Iterator<Item = &Approval> {
    let handled = &observed.record.handled_consents;
    observed
        .approvals
        .iter()
        .filter(move |approval| !handled.contains(&handled_entry(approval)))
}

fn handled_entry(approval: &Approval) -> String {
    format!("{} {}", approval.kind.as_str(), approval.text)
}

/// Marks the approval as handled. The record keeps the latest of each kind.
fn mark_handled(next: Record, approval: &Approval) -> Record {
    let prefix = format!("{} ", approval.kind.as_str());
    let handled_consents = next
        .handled_consents
        .iter()
        .filter(|handled| !handled.starts_with(&prefix))
        .cloned()
        .chain([handled_entry(approval)])
        .collect();
    Record {
        handled_consents,
        ..next
    }
}

/// The pending approvals that cannot be applied. One that is in progress is not rejected.
pub(crate) fn rejected_approvals(
    observed: &Observed,
    situation: Situation,
) -> Vec<AnnotationProblem> {
    pending_approvals(observed)
        .filter_map(|approval| {
            let blocker = match &approval.action {
                Err(error) => ApprovalBlocker::Malformed(error.clone()),
                Ok(ApprovedAction::Promote { .. }) => {
                    promotion::blocked_reason(observed, situation, approval)?
                }
                Ok(ApprovedAction::Discard { .. } | ApprovedAction::Rebuild { .. }) => {
                    let (instance, blocker) = discard::blocked_reason(observed, approval)?;
                    ApprovalBlocker::Target(instance, blocker)
                }
                Ok(ApprovedAction::Trust { instance, pvc_uid }) => {
                    let blocker = trust::blocked_reason(observed, *instance, pvc_uid)?;
                    ApprovalBlocker::Target(*instance, blocker)
                }
                Ok(ApprovedAction::Adopt { .. }) => {
                    adopt::blocked_reason(observed, situation, approval)?
                }
            };
            Some(AnnotationProblem::Approval(approval.kind, blocker))
        })
        .collect()
}
