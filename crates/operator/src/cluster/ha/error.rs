//! Errors of the HA loop, with their retry policies and metric labels.

use std::time::Duration;

use api::MySQLCluster;
use leader::NotLeader;

use super::requeue::Requeue;
use crate::cluster::pod_admission::AdmissionError;
use crate::context::crd_check::MissingCrdFields;
use crate::k8s::api_error::{api_error_message, is_namespace_terminating};
use crate::model::record::RecordParseError;

#[derive(Debug, thiserror::Error, strum::IntoStaticStr)]
pub(super) enum PassError {
    #[error("failed to read the MySQLCluster: {n}", n = api_error_message(.0))]
    ReadCluster(#[source] kube::Error),
    #[error(transparent)]
    ReadRecord(#[from] RecordParseError),
    #[error("failed to update the status: {n}", n = api_error_message(.0))]
    WriteStatus(#[source] kube::Error),
    #[error(transparent)]
    NotLeading(#[from] NotLeader),
}

impl PassError {
    pub(super) fn requeue(&self) -> Requeue {
        match self {
            Self::ReadCluster(_) | Self::WriteStatus(_) => {
                Requeue::After(Duration::from_millis(500))
            }
            Self::ReadRecord(_) => Requeue::After(Duration::from_secs(10)),
            Self::NotLeading(_) => Requeue::Never,
        }
    }

    /// The `reason` metric label.
    pub(super) fn reason(&self) -> &'static str {
        self.into()
    }

    /// Whether the error requires manual intervention.
    pub(super) fn needs_intervention(&self) -> bool {
        match self {
            Self::ReadRecord(_) => true,
            Self::ReadCluster(_) | Self::WriteStatus(_) | Self::NotLeading(_) => false,
        }
    }
}

/// The failure of one action. The next pass observes the result and plans again.
#[derive(Debug, thiserror::Error)]
pub(super) enum ActionError {
    #[error("the HA record was modified concurrently")]
    RecordConflict,
    #[error("failed to patch status.ha: {n}", n = api_error_message(.0))]
    WriteRecord(#[source] kube::Error),
    #[error(transparent)]
    CrdOutdated(MissingCrdFields),
    /// The stored HA record differs from the one sent. Holds the resulting MySQLCluster.
    #[error(
        "an admission webhook or policy modified status.ha; configure it to skip the \
         MySQLCluster status"
    )]
    RecordMutated(Box<MySQLCluster>),
    #[error("agent request failed: {0}")]
    AgentRequest(#[from] crate::agents::AgentRequestError),
    #[error("failed to patch the Pod labels: {n}", n = api_error_message(.0))]
    SetRole(#[source] kube::Error),
    #[error("API request for the Service failed: {n}", n = api_error_message(.0))]
    PinService(#[source] kube::Error),
    #[error(
        "selector updates are rate limited after too many changes in one minute; to find the \
         conflicting field manager, run: kubectl -n {namespace} get service {name} \
         --show-managed-fields -o yaml"
    )]
    PinRateLimited { namespace: String, name: String },
    #[error(transparent)]
    FallbackEndpoints(#[from] crate::cluster::endpoints::EndpointSliceError),
    #[error("failed to create {object}: {n}", n = api_error_message(source))]
    Create { object: String, source: kube::Error },
    #[error("the Pod keeps running until Kubernetes would admit its replacement: {0}")]
    ReplacementRefused(#[from] AdmissionError),
    #[error("the MySQLCluster has no valid spec")]
    NoValidSpec,
    #[error("API request for the Pod failed: {n}", n = api_error_message(.0))]
    DeletePod(#[source] kube::Error),
    #[error("API request for the PVC failed: {n}", n = api_error_message(.0))]
    PvcRequest(#[source] kube::Error),
    #[error("the PVC is still mounted by a Pod")]
    PvcInUse,
    #[error(
        "PVC {name} belongs to another MySQLCluster or was recreated; use a different cluster \
         name, or delete the PVC if you can afford to lose its data"
    )]
    ForeignPvc { name: String },
    #[error("PVC {name} is being deleted; the instance will be created afterwards")]
    PvcTerminating { name: String },
    #[error(
        "PVC {name} just started terminating, so deleting the Pod would destroy its data; the \
         operator will re-evaluate"
    )]
    PvcNewlyTerminating { name: String },
    #[error(
        "Pod {name} already exists and does not belong to this cluster; delete it or use a \
         different cluster name"
    )]
    ForeignPod { name: String },
    #[error(
        "role label updates are rate limited after too many changes in one minute; to find the \
         conflicting field manager, run: kubectl -n {namespace} get pod {name} \
         --show-managed-fields -o yaml"
    )]
    RoleLabelRateLimited { namespace: String, name: String },
    #[error("the Pod was deleted or replaced")]
    PodReplaced,
}

impl ActionError {
    /// Whether an object could not be created because its namespace is terminating.
    pub(super) fn is_namespace_terminating(&self) -> bool {
        matches!(self, Self::Create { source, .. } if is_namespace_terminating(source))
    }

    /// Whether a quota, an admission policy or validation rejected a new object.
    pub(super) fn is_creation_rejected(&self) -> bool {
        if matches!(self, Self::ReplacementRefused(_)) {
            return true;
        }
        matches!(self, Self::Create { source: kube::Error::Api(status), .. }
            if matches!(status.code, 400 | 403 | 422))
            && !self.is_namespace_terminating()
    }

    /// Whether admission rejected a role label. A webhook that does not answer gives status 500.
    pub(super) fn is_label_rejected(&self) -> bool {
        matches!(self, Self::SetRole(kube::Error::Api(status))
            if matches!(status.code, 400 | 403 | 422 | 500))
    }

    /// Whether an immediate retry would probably fail again, as after an API error.
    pub(super) fn needs_retry_delay(&self) -> bool {
        match self {
            Self::WriteRecord(_)
            | Self::CrdOutdated(_)
            | Self::RecordMutated(_)
            | Self::SetRole(_)
            | Self::PinService(_)
            | Self::PinRateLimited { .. }
            | Self::FallbackEndpoints(_)
            | Self::Create { .. }
            | Self::ReplacementRefused(_)
            | Self::DeletePod(_)
            | Self::PvcRequest(_)
            | Self::PvcInUse
            | Self::ForeignPvc { .. }
            | Self::PvcTerminating { .. }
            | Self::ForeignPod { .. }
            | Self::RoleLabelRateLimited { .. } => true,
            Self::RecordConflict
            | Self::AgentRequest(_)
            | Self::NoValidSpec
            | Self::PodReplaced
            | Self::PvcNewlyTerminating { .. } => false,
        }
    }

    /// The `reason` metric label.
    pub(super) fn reason(&self) -> &'static str {
        match self {
            Self::RecordConflict => "RecordConflict",
            Self::WriteRecord(_) | Self::CrdOutdated(_) | Self::RecordMutated(_) => "WriteRecord",
            Self::AgentRequest(_) => "Order",
            Self::SetRole(_) => "SetRole",
            Self::PinService(_) | Self::PinRateLimited { .. } | Self::FallbackEndpoints(_) => {
                "LeadWriters"
            }
            Self::Create { .. } | Self::ReplacementRefused(_) => "Create",
            Self::NoValidSpec => "NoValidSpec",
            Self::DeletePod(_) => "Delete",
            Self::PodReplaced => "AnotherPod",
            Self::PvcRequest(_) => "Volume",
            Self::PvcInUse => "VolumeInUse",
            Self::ForeignPvc { .. } => "AnotherClaim",
            Self::PvcTerminating { .. } => "ClaimEnds",
            Self::PvcNewlyTerminating { .. } => "ClaimEndsUnseen",
            Self::ForeignPod { .. } => "ForeignPod",
            Self::RoleLabelRateLimited { .. } => "LabelledTooOften",
        }
    }
}
