//! Builds the conditions and Event messages about owned objects.

use katazuke_core::conditions::Condition;

use manifests::field_manager;

use super::apply::PutBack;
use super::conflict::{Conflict, last_written_by};
use super::error::ReconcileError;
use crate::events::Reason;

/// The state of the owned objects when the spec is valid and no error occurred.
pub(super) enum Standing {
    /// All objects match the spec.
    AsWanted,
    /// All objects match, except for the oversized PVCs that the message lists.
    VolumesLarger(String),
    /// Reconciliation is paused, so manual changes are kept.
    Paused,
}

impl Standing {
    fn condition(self) -> Condition {
        let (status, reason, message) = match self {
            Self::AsWanted => (
                Some(true),
                "AsWanted",
                "All owned objects match the spec.".to_owned(),
            ),
            Self::VolumesLarger(sentence) => (Some(true), "VolumesLarger", sentence),
            Self::Paused => (
                None,
                "Paused",
                "Reconciliation is paused by spec.paused. Only the cluster's Secrets are kept \
                 up to date."
                    .to_owned(),
            ),
        };
        Condition {
            kind: "Reconciled",
            status,
            reason,
            message,
        }
    }
}

/// Builds the `Reconciled` and `FieldConflict` conditions.
pub(super) fn conditions<'a>(
    refused: &[String],
    errors: &[ReconcileError],
    standing: Standing,
    conflicts: impl Iterator<Item = &'a Conflict>,
) -> Vec<Condition> {
    let conflicts: Vec<String> = conflicts.map(Conflict::sentence).collect();
    let reconciled = if !refused.is_empty() {
        condition("Reconciled", false, "SpecRefused", refused.join("; "))
    } else if let Some(first) = errors.first() {
        let all: Vec<String> = errors.iter().map(capitalized_message).collect();
        condition("Reconciled", false, first.reason(), all.join("; "))
    } else {
        standing.condition()
    };
    let conflict = if conflicts.is_empty() {
        let message = "There are no conflicts with other field managers.".to_owned();
        condition("FieldConflict", false, "NoConflict", message)
    } else {
        let message = format!(
            "{} To use the values from the MySQLCluster, remove these fields from the other \
             manager's configuration.",
            conflicts.join(" ")
        );
        condition("FieldConflict", true, "Yielded", message)
    };
    vec![reconciled, conflict]
}

/// Describes a reverted change and where to configure the object instead.
pub(super) fn put_back(kind: &str, name: &str, put_back: &PutBack) -> String {
    let fields = put_back.fields.join(", ");
    let by = last_written_by(put_back.by.as_deref());
    let set_in = match field_manager::set_in(kind) {
        Some(set_in) => format!(" This object is configured in {set_in}."),
        None => String::new(),
    };
    format!("Reverted an external change to {fields} of {kind} {name}.{by}{set_in}")
}

fn capitalized_message(error: &ReconcileError) -> String {
    let mut message = error.to_string();
    if let Some(first) = message.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    message
}

/// Returns the Event reason for a condition that indicates a problem.
pub(super) fn event(condition: &Condition) -> Option<Reason> {
    match (condition.kind, condition.status, condition.reason) {
        ("Reconciled", Some(false), "SpecRefused") => Some(Reason::SpecRefused),
        ("Reconciled", Some(false), _) => Some(Reason::ReconcileFailed),
        ("ReferencesResolved", Some(false), _) => Some(Reason::ReferenceMissing),
        ("ReconcileUnstable", Some(true), _) => Some(Reason::ReconcileUnstable),
        _ => None,
    }
}

fn condition(kind: &'static str, status: bool, reason: &'static str, message: String) -> Condition {
    Condition {
        kind,
        status: Some(status),
        reason,
        message,
    }
}

#[cfg(test)]
mod tests {
    use super::super::conflict::Held;
    use super::*;
    use manifests::OnConflict;

    #[test]
    fn a_refused_spec_is_said_with_every_field() {
        let said = conditions(
            &["spec.image: a".into(), "spec.reads: b".into()],
            &[],
            Standing::AsWanted,
            [].iter(),
        );
        assert_eq!(said[0].reason, "SpecRefused");
        assert_eq!(said[0].message, "spec.image: a; spec.reads: b");
        assert_eq!(event(&said[0]), Some(Reason::SpecRefused));
        assert_eq!(event(&said[1]), None);
    }

    #[test]
    fn a_conflict_is_said_with_object_field_and_manager() {
        let conflict = Conflict {
            kind: "Service",
            name: "shop-primary".into(),
            held: vec![Held {
                field: ".spec.type".into(),
                manager: "kubectl".into(),
            }],
            decision: OnConflict::Yield,
        };
        let said = conditions(&[], &[], Standing::AsWanted, [conflict].iter());
        assert_eq!(said[0].status, Some(true));
        assert_eq!(
            said[1].message,
            "Service shop-primary has a field conflict with kubectl on .spec.type; the operator \
             did not apply its own values. To use the values from the MySQLCluster, remove these \
             fields from the other manager's configuration."
        );
    }
}
