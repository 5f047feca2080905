//! What series are told apart by. Never holds a text that was not quoted, unless it
//! is a name of Kubernetes or a word of ours.

use prometheus_client::encoding::{EncodeLabelSet, EncodeLabelValue, LabelValueEncoder};

/// One cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet)]
pub struct ClusterLabels {
    /// Namespace.
    pub namespace: String,
    /// Name.
    pub cluster: String,
}

/// One condition with one status.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, EncodeLabelSet)]
pub struct ConditionLabels {
    /// `Ready`, `Available`, …
    pub condition: String,
    /// `True`, `False` or `Unknown`.
    pub status: &'static str,
}

/// One instance.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, EncodeLabelSet)]
pub struct InstanceLabels {
    /// `<cluster>-<ordinal>`.
    pub instance: String,
}

/// One instance in one role.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, EncodeLabelSet)]
pub struct RoleLabels {
    /// `<cluster>-<ordinal>`.
    pub instance: String,
    /// `Primary` or `Replica`.
    pub role: RoleLabel,
}

/// Role of an instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RoleLabel {
    /// Takes writes.
    Primary,
    /// Takes reads.
    Replica,
}

impl EncodeLabelValue for RoleLabel {
    fn encode(&self, encoder: &mut LabelValueEncoder<'_>) -> std::fmt::Result {
        let value = match self {
            Self::Primary => "Primary",
            Self::Replica => "Replica",
        };
        EncodeLabelValue::encode(&value, encoder)
    }
}

/// One step of a kind of transition.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, EncodeLabelSet)]
pub struct StepLabels {
    /// `Failover`, `Switchover` or `Reconfigure`.
    pub transition: String,
    /// `Fencing`, `Demoting`, `Promoting` or `Removing`.
    pub step: String,
}

/// A refused order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, EncodeLabelSet)]
pub struct RefusalLabels {
    /// Which act.
    pub act: &'static str,
    /// Which precondition held it back.
    pub gate: &'static str,
}

/// A write to the API server.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct WriteLabels {
    /// HTTP method.
    pub verb: String,
    /// Kind of object.
    pub resource: String,
}

/// One kind of order to an agent.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct ActLabels {
    /// Which act.
    pub act: &'static str,
}

/// An order to an agent.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct OrderLabels {
    /// Which act.
    pub act: &'static str,
    /// `done`, `started`, `refused`, `failed`, or `unreachable`.
    pub outcome: &'static str,
}

/// Errors of a step, by the variant's name.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct ErrorLabels {
    /// `clustering`, `act` or `resources`.
    pub step: &'static str,
    /// Variant of the step's error.
    pub reason: &'static str,
}

/// A field that another manager holds.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct ConflictLabels {
    /// Kind of the object.
    pub kind: &'static str,
    /// The field, one that we write.
    pub field: String,
    /// The other manager.
    pub manager: String,
    /// `taken` or `left`.
    pub decision: &'static str,
}

/// A text that somebody else chose, as it may stand in a label: the encoder writes
/// it as it is, and one mark in it would spoil the whole page.
pub(super) fn quoted(text: &str) -> String {
    text.replace('\\', "\\\\")
        .replace('"', "\\\"")
        .replace('\n', "\\n")
}

/// The part of the operator in which an error occurred.
#[derive(Debug, Clone, Copy)]
pub(crate) enum ErrorStep {
    Lead,
    Resources,
    Clustering,
    Act,
}

impl ErrorStep {
    /// The value of the `step` label.
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Lead => "lead",
            Self::Resources => "resources",
            Self::Clustering => "clustering",
            Self::Act => "act",
        }
    }
}
