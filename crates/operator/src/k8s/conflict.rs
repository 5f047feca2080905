//! Parses and describes server-side apply conflicts with other field managers.

use kube::core::response::Status;
use manifests::{ConflictPolicy, FieldManager};

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ManagedFieldsEntry;

/// Stands in for the manager name, because `managedFields` does not record admission.
pub(crate) const ADMISSION_MANAGER: &str = "a mutating admission webhook or policy";

/// A field owned by another field manager.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ConflictingField {
    /// The field path, such as `.spec.type`.
    pub field: String,
    pub manager: String,
}

impl ConflictingField {
    /// Returns the conflict policy, or `None` if the manager is another operator version's.
    pub(crate) fn decision(&self, kind: &str) -> Option<ConflictPolicy> {
        let is_operator = FieldManager::is_katazuke_manager(&self.manager);
        (!is_operator).then(|| ConflictPolicy::for_field(kind, &self.field))
    }
}

/// Conflicting fields of one object that were resolved the same way.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ApplyConflict {
    pub kind: &'static str,
    pub name: String,
    pub fields: Vec<ConflictingField>,
    /// Whether the operator took over the fields or yielded them.
    pub decision: ConflictPolicy,
}

impl ApplyConflict {
    pub(crate) fn message(&self) -> String {
        let resolution = match self.decision {
            ConflictPolicy::Take => "took over ownership and applied its own values",
            ConflictPolicy::Yield => "did not apply its own values",
        };
        let fields = join_sorted_unique(self.fields.iter().map(|it| it.field.as_str()));
        let managers = join_sorted_unique(self.fields.iter().map(|it| it.manager.as_str()));
        let kind = self.kind;
        let name = &self.name;
        format!(
            "{kind} {name} has a field conflict with {managers} on {fields}; the operator {resolution}."
        )
    }
}

fn join_sorted_unique<'a>(items: impl Iterator<Item = &'a str>) -> String {
    let mut items: Vec<&str> = items.collect();
    items.sort_unstable();
    items.dedup();
    items.join(", ")
}

/// Returns the conflicting fields in an apply error. Empty for other kinds of conflict.
pub(crate) fn conflicting_fields(status: &Status) -> Vec<ConflictingField> {
    let causes = status.details.iter().flat_map(|details| &details.causes);
    let quoted = |message: &str| message.split('"').nth(1).map(str::to_owned);
    causes
        .filter(|cause| cause.reason == "FieldManagerConflict")
        .map(|cause| ConflictingField {
            field: cause.field.clone(),
            manager: quoted(&cause.message).unwrap_or_else(|| "another manager".to_owned()),
        })
        .collect()
}

/// Returns the conflicting managers in an apply error. Empty for other kinds of conflict.
pub(crate) fn conflicting_managers(status: &Status) -> Vec<String> {
    let mut managers: Vec<String> = conflicting_fields(status)
        .into_iter()
        .map(|conflicting| conflicting.manager)
        .collect();
    managers.sort();
    managers.dedup();
    managers
}

/// Returns a sentence to append to a message, naming the last external field manager if known.
pub(crate) fn last_manager_sentence(manager: Option<&str>) -> String {
    match manager {
        Some(manager) => format!(" The last external field manager was {manager}."),
        None => String::new(),
    }
}

/// Returns the most recent field manager other than Katazuke and Kubernetes components. This is
/// only a hint at the source of a change, because a removed field has no manager.
pub(crate) fn last_external_manager(fields: &[ManagedFieldsEntry]) -> Option<&str> {
    let other = |entry: &&ManagedFieldsEntry| {
        let manager = entry.manager.as_deref().unwrap_or_default();
        let kubernetes = manager.starts_with("kube-") && !manager.starts_with("kubectl");
        !FieldManager::is_katazuke_manager(manager) && !kubernetes && entry.subresource.is_none()
    };
    let others = fields.iter().filter(other);
    let last = others.max_by_key(|entry| entry.time.as_ref().map(|time| time.0))?;
    last.manager.as_deref()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn status() -> Status {
        serde_json::from_value(json!({
            "status": "Failure", "code": 409, "reason": "Conflict", "message": "Apply failed",
            "details": {"causes": [
                {"reason": "FieldManagerConflict", "message": "conflict with \"argocd\" using v1", "field": ".spec.type"},
                {"reason": "FieldManagerConflict", "message": "conflict with \"katazuke/all\" using v1", "field": ".spec.ports"},
                {"reason": "FieldManagerConflict", "message": "conflict with \"argocd\" using v1", "field": ".spec.selector"},
            ]},
        }))
        .unwrap()
    }

    #[test]
    fn conflict_names_fields_and_managers() {
        let fields = conflicting_fields(&status());
        let decisions: Vec<_> = fields
            .iter()
            .map(|fields| fields.decision("Service"))
            .collect();
        let left = Some(ConflictPolicy::Yield);
        let taken = Some(ConflictPolicy::Take);
        assert_eq!(decisions, [left, None, taken]);
        assert_eq!(conflicting_managers(&status()), ["argocd", "katazuke/all"]);
        let conflict = ApplyConflict {
            kind: "Service",
            name: "shop".into(),
            fields,
            decision: ConflictPolicy::Yield,
        };
        assert_eq!(
            conflict.message(),
            "Service shop has a field conflict with argocd, katazuke/all on .spec.ports, \
             .spec.selector, .spec.type; the operator did not apply its own values."
        );
    }

    #[test]
    fn last_external_manager_skips_operator_and_kubernetes() {
        let entry = |manager: &str, time: &str| json!({"manager": manager, "operation": "Update", "time": time});
        let fields: Vec<ManagedFieldsEntry> = serde_json::from_value(json!([
            entry("kubectl-edit", "2026-01-02T00:00:00Z"),
            entry("helm", "2026-01-01T00:00:00Z"),
            entry("katazuke/services", "2026-01-03T00:00:00Z"),
            entry("kube-controller-manager", "2026-01-03T00:00:00Z"),
        ]))
        .unwrap();
        assert_eq!(last_external_manager(&fields), Some("kubectl-edit"));
        assert_eq!(last_external_manager(&fields[2..]), None);
    }
}
