//! Errors of the HA loop, with their retry policies and metric labels.

use std::time::Duration;

use api::MySQLCluster;
use leader::NotLeading;

use super::record::Unreadable;
use crate::definition::Unknown;
use crate::resources::{namespace_ends, words};

/// An error that aborts a pass.
#[derive(Debug, thiserror::Error)]
pub(super) enum PassError {
    #[error("failed to read the MySQLCluster: {n}", n = words(.0))]
    ReadCluster(#[source] kube::Error),
    /// The stored HA record is corrupt, so no decision can be made.
    #[error(transparent)]
    ReadRecord(#[from] Unreadable),
    #[error("failed to update the status: {n}", n = words(.0))]
    WriteStatus(#[source] kube::Error),
    #[error(transparent)]
    NotLeading(#[from] NotLeading),
}

/// When to retry a failed pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Retry {
    /// After this delay, or earlier on a change.
    After(Duration),
    /// Not during this leadership term.
    Never,
}

impl PassError {
    pub(super) fn retry(&self) -> Retry {
        match self {
            Self::ReadCluster(_) | Self::WriteStatus(_) => Retry::After(Duration::from_millis(500)),
            Self::ReadRecord(_) => Retry::After(Duration::from_secs(10)),
            Self::NotLeading(_) => Retry::Never,
        }
    }

    /// The `reason` metric label.
    pub(super) fn reason(&self) -> &'static str {
        match self {
            Self::ReadCluster(_) => "ReadCluster",
            Self::ReadRecord(_) => "ReadRecord",
            Self::WriteStatus(_) => "WriteStatus",
            Self::NotLeading(_) => "NotLeading",
        }
    }

    /// Whether the error requires manual intervention.
    pub(super) fn needs_human(&self) -> bool {
        match self {
            Self::ReadRecord(_) => true,
            Self::ReadCluster(_) | Self::WriteStatus(_) | Self::NotLeading(_) => false,
        }
    }
}

/// The failure of one action. The next pass observes the result and plans again.
#[derive(Debug, thiserror::Error)]
pub(super) enum ActError {
    /// The compare-and-swap on the HA record failed (R1).
    #[error("the HA record was modified concurrently")]
    RecordConflict,
    #[error("failed to patch status.ha: {n}", n = words(.0))]
    WriteRecord(#[source] kube::Error),
    /// The installed CRD lacks fields that this operator writes.
    #[error(transparent)]
    RecordNotWhole(Unknown),
    /// The stored HA record differs from the one sent. Holds the resulting MySQLCluster.
    #[error(
        "an admission webhook or policy modified status.ha; configure it to skip the \
         MySQLCluster status"
    )]
    RecordRewritten(Box<MySQLCluster>),
    #[error("agent request failed: {0}")]
    Order(#[from] crate::agents::OrderError),
    #[error("failed to patch the Pod labels: {n}", n = words(.0))]
    SetRole(#[source] kube::Error),
    /// The fallback EndpointSlice could not be updated.
    #[error(transparent)]
    LeadWriters(#[from] crate::endpoints::LeadError),
    #[error("failed to create {object}: {n}", n = words(source))]
    Create {
        /// The kind and name of the Pod or PVC.
        object: String,
        source: kube::Error,
    },
    #[error("the MySQLCluster has no valid spec")]
    NoValidSpec,
    #[error("API request for the Pod failed: {n}", n = words(.0))]
    Delete(#[source] kube::Error),
    /// A PVC could not be read, annotated or deleted.
    #[error("API request for the PVC failed: {n}", n = words(.0))]
    Volume(#[source] kube::Error),
    #[error("the PVC is still mounted by a Pod")]
    VolumeInUse,
    #[error(
        "PVC {name} belongs to another MySQLCluster or was recreated; use a different cluster \
         name, or delete the PVC if you can afford to lose its data"
    )]
    AnotherClaim { name: String },
    #[error("PVC {name} is being deleted; the instance will be created afterwards")]
    ClaimEnds { name: String },
    /// The PVC started terminating after the snapshot was taken.
    #[error(
        "PVC {name} just started terminating, so deleting the Pod would destroy its data; the \
         operator will re-evaluate"
    )]
    ClaimEndsUnseen { name: String },
    #[error(
        "Pod {name} already exists and does not belong to this cluster; delete it or use a \
         different cluster name"
    )]
    ForeignPod { name: String },
    /// Another client keeps changing the role label.
    #[error(
        "role label updates are rate limited after too many changes in one minute; to find the \
         conflicting field manager, run: kubectl -n {namespace} get pod {name} \
         --show-managed-fields -o yaml"
    )]
    LabelledTooOften { namespace: String, name: String },
    #[error("the Pod was deleted or replaced")]
    AnotherPod,
}

impl ActError {
    /// Whether an object could not be created because its namespace is terminating.
    pub(super) fn is_namespace_ending(&self) -> bool {
        match self {
            Self::Create { source, .. } => namespace_ends(source),
            Self::RecordConflict
            | Self::WriteRecord(_)
            | Self::RecordNotWhole(_)
            | Self::RecordRewritten(_)
            | Self::Order(_)
            | Self::SetRole(_)
            | Self::LeadWriters(_)
            | Self::NoValidSpec
            | Self::Delete(_)
            | Self::Volume(_)
            | Self::VolumeInUse
            | Self::AnotherClaim { .. }
            | Self::ClaimEnds { .. }
            | Self::ClaimEndsUnseen { .. }
            | Self::ForeignPod { .. }
            | Self::LabelledTooOften { .. }
            | Self::AnotherPod => false,
        }
    }

    /// Whether an immediate retry would probably fail again, as after an API error.
    pub(super) fn is_refused_by_api(&self) -> bool {
        match self {
            Self::WriteRecord(_)
            | Self::RecordNotWhole(_)
            | Self::RecordRewritten(_)
            | Self::SetRole(_)
            | Self::LeadWriters(_)
            | Self::Create { .. }
            | Self::Delete(_)
            | Self::Volume(_)
            | Self::VolumeInUse
            | Self::AnotherClaim { .. }
            | Self::ClaimEnds { .. }
            | Self::ForeignPod { .. }
            | Self::LabelledTooOften { .. } => true,
            Self::RecordConflict
            | Self::Order(_)
            | Self::NoValidSpec
            | Self::AnotherPod
            | Self::ClaimEndsUnseen { .. } => false,
        }
    }

    /// The `reason` metric label.
    pub(super) fn reason(&self) -> &'static str {
        match self {
            Self::RecordConflict => "RecordConflict",
            Self::WriteRecord(_) | Self::RecordNotWhole(_) | Self::RecordRewritten(_) => {
                "WriteRecord"
            }
            Self::Order(_) => "Order",
            Self::SetRole(_) => "SetRole",
            Self::LeadWriters(_) => "LeadWriters",
            Self::Create { .. } => "Create",
            Self::NoValidSpec => "NoValidSpec",
            Self::Delete(_) => "Delete",
            Self::AnotherPod => "AnotherPod",
            Self::Volume(_) => "Volume",
            Self::VolumeInUse => "VolumeInUse",
            Self::AnotherClaim { .. } => "AnotherClaim",
            Self::ClaimEnds { .. } => "ClaimEnds",
            Self::ClaimEndsUnseen { .. } => "ClaimEndsUnseen",
            Self::ForeignPod { .. } => "ForeignPod",
            Self::LabelledTooOften { .. } => "LabelledTooOften",
        }
    }
}
