//! Annotations with which an administrator approves one specific recovery action.
//!
//! An approval that does not match the observed state is rejected. A handled approval is stored in
//! the HA record, so reapplying it has no effect.
//!
//! The proof types [`PromotionApproval`], [`AdoptionApproval`], [`DiscardApproval`] and
//! [`RebuildApproval`] can be constructed only here, from a matching approval.

mod accepted;
mod adopted;
mod let_go;
mod offer;
mod parse;

use gtid::{GtidSet, Uuid};

use crate::observed::Observed;
use crate::reason::{AnnotationProblem, ApprovalBlocker};
use crate::record::{Ordinal, Record};
use crate::situation::Situation;

pub use accepted::Accepted;
pub use adopted::Adopted;
pub use let_go::{GivenUp, LetGo};
pub use offer::offers;
pub use parse::parse;

pub(crate) use accepted::accepted;
pub(crate) use adopted::adopted;
pub(crate) use let_go::{done, given_up, let_go};
pub(crate) use offer::{discard_value, to_accept, to_adopt, to_choose};

/// The approval annotations. A cluster has at most one of each.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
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
}

impl Kind {
    /// Every kind of approval.
    pub const ALL: [Kind; 5] = [
        Kind::AcceptLoss,
        Kind::Choose,
        Kind::Discard,
        Kind::Rebuild,
        Kind::Adopt,
    ];

    /// The annotation key without the `mysql.katazuke.dev/` prefix.
    pub fn word(self) -> &'static str {
        match self {
            Kind::AcceptLoss => "accept-loss",
            Kind::Choose => "choose",
            Kind::Discard => "discard",
            Kind::Rebuild => "rebuild",
            Kind::Adopt => "adopt",
        }
    }
}

/// An approval annotation on the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Consent {
    /// The annotation key.
    pub kind: Kind,
    /// The annotation value, as stored in the HA record once handled.
    pub text: String,
    /// The parsed value, or the parse error.
    pub subject: Result<Subject, String>,
}

/// The action that an approval allows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Subject {
    /// Promote an instance that has exactly the given GTIDs.
    Primary {
        /// The epoch that the promotion ends.
        epoch: u64,
        /// The instance to promote.
        instance: Ordinal,
        /// The instance's entire GTID set.
        gtids: GtidSet,
    },
    /// Roll back errant transactions.
    Tail {
        /// The instance that has them.
        instance: Ordinal,
        /// The instance's server UUID.
        uuid: Uuid,
        /// The largest set that may be rolled back.
        gtids: GtidSet,
    },
    /// Replace an instance's volume.
    Volume {
        /// The instance to rebuild.
        instance: Ordinal,
        /// The UID of its current PVC.
        claim: String,
    },
    /// Reconstruct the HA record.
    Record {
        /// The newest version that any agent has seen.
        version: u64,
        /// The primary in that version.
        primary: Ordinal,
        /// The primary's server UUID, which must be unchanged.
        uuid: Uuid,
    },
}

/// The kinds of request annotation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Asked {
    /// Approval of a recovery action.
    Consent(Kind),
    /// A manual fence.
    Fence,
    /// A switchover request.
    Switchover,
    /// An unrecognized key.
    Unknown,
}

impl Asked {
    /// Every recognized annotation.
    pub fn known() -> impl Iterator<Item = Asked> {
        let consents = Kind::ALL.map(Asked::Consent);
        [Asked::Switchover, Asked::Fence]
            .into_iter()
            .chain(consents)
    }

    /// The annotation key without the `mysql.katazuke.dev/` prefix.
    pub fn word(self) -> &'static str {
        match self {
            Asked::Consent(kind) => kind.word(),
            Asked::Fence => "fenced",
            Asked::Switchover => "switchover",
            Asked::Unknown => "unknown",
        }
    }
}

/// A rejected annotation, or a rejected entry of one.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Refused {
    /// The annotation key.
    pub asked: Asked,
    /// The reason for the rejection.
    pub why: String,
}

/// The approvals that have not been handled yet.
fn open(observed: &Observed) -> impl Iterator<Item = &Consent> {
    let handled = &observed.record.handled_consents;
    observed
        .consents
        .iter()
        .filter(move |consent| !handled.contains(&remembered(consent)))
}

fn remembered(consent: &Consent) -> String {
    format!("{} {}", consent.kind.word(), consent.text)
}

/// Marks the approval as handled. The record keeps the latest of each kind.
fn handled(next: Record, consent: &Consent) -> Record {
    let same = format!("{} ", consent.kind.word());
    let others = next.handled_consents.iter();
    let handled_consents = others
        .filter(|handled| !handled.starts_with(&same))
        .cloned()
        .chain([remembered(consent)])
        .collect();
    Record {
        handled_consents,
        ..next
    }
}

/// The pending approvals that cannot be applied. One that is in progress is not rejected.
pub(crate) fn refused(observed: &Observed, situation: Situation) -> Vec<AnnotationProblem> {
    open(observed)
        .filter_map(|consent| {
            let blocker = match &consent.subject {
                Err(error) => ApprovalBlocker::Malformed(error.clone()),
                Ok(Subject::Primary { .. }) => accepted::hindrance(observed, situation, consent)?,
                Ok(Subject::Tail { .. } | Subject::Volume { .. }) => {
                    let (instance, blocker) = let_go::hindrance(observed, consent)?;
                    ApprovalBlocker::Target(instance, blocker)
                }
                Ok(Subject::Record { .. }) => adopted::hindrance(observed, situation, consent)?,
            };
            Some(AnnotationProblem::Approval(consent.kind, blocker))
        })
        .collect()
}
