//! Parses and describes server-side apply conflicts with other field managers.

use kube::core::response::Status;
use manifests::{FieldManager, OnConflict};

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ManagedFieldsEntry;

/// Stands in for the manager name, because `managedFields` does not record admission.
pub(crate) const ADMISSION: &str = "a mutating admission webhook or policy";

/// A field owned by another field manager.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Held {
    /// The field path, such as `.spec.type`.
    pub field: String,
    /// The other manager.
    pub manager: String,
}

impl Held {
    /// Returns the conflict policy, or `None` if the manager is another operator version's.
    pub(crate) fn decision(&self, kind: &str) -> Option<OnConflict> {
        let ours = FieldManager::is_ours(&self.manager);
        (!ours).then(|| OnConflict::of(kind, &self.field))
    }
}

/// Conflicting fields of one object that were resolved the same way.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Conflict {
    /// Kind of the object.
    pub kind: &'static str,
    /// Name of the object.
    pub name: String,
    /// The fields.
    pub held: Vec<Held>,
    /// Whether the operator took over the fields or yielded them.
    pub decision: OnConflict,
}

impl Conflict {
    /// Describes the conflict in one sentence.
    pub(crate) fn sentence(&self) -> String {
        let what = match self.decision {
            OnConflict::Take => "took over ownership and applied its own values",
            OnConflict::Yield => "did not apply its own values",
        };
        let fields = each(self.held.iter().map(|held| held.field.as_str()));
        let managers = each(self.held.iter().map(|held| held.manager.as_str()));
        let (kind, name) = (self.kind, &self.name);
        format!(
            "{kind} {name} has a field conflict with {managers} on {fields}; the operator {what}."
        )
    }
}

fn each<'a>(words: impl Iterator<Item = &'a str>) -> String {
    let mut words: Vec<&str> = words.collect();
    words.sort_unstable();
    words.dedup();
    words.join(", ")
}

/// Returns the conflicting fields in an apply error. Empty for other kinds of conflict.
pub(crate) fn held(status: &Status) -> Vec<Held> {
    let causes = status.details.iter().flat_map(|details| &details.causes);
    let quoted = |message: &str| message.split('"').nth(1).map(str::to_owned);
    causes
        .filter(|cause| cause.reason == "FieldManagerConflict")
        .map(|cause| Held {
            field: cause.field.clone(),
            manager: quoted(&cause.message).unwrap_or_else(|| "another manager".to_owned()),
        })
        .collect()
}

/// Returns the conflicting managers in an apply error. Empty for other kinds of conflict.
pub(crate) fn managers_in_the_way(status: &Status) -> Vec<String> {
    let mut managers: Vec<String> = held(status).into_iter().map(|held| held.manager).collect();
    managers.sort();
    managers.dedup();
    managers
}

/// Returns a sentence to append to a message, naming the last external field manager if known.
pub(crate) fn last_written_by(manager: Option<&str>) -> String {
    match manager {
        Some(manager) => format!(" The last external field manager was {manager}."),
        None => String::new(),
    }
}

/// Returns the most recent field manager other than Katazuke and Kubernetes components. This is
/// only a hint at the source of a change, because a removed field has no manager.
pub(crate) fn last_other(fields: &[ManagedFieldsEntry]) -> Option<&str> {
    let other = |entry: &&ManagedFieldsEntry| {
        let manager = entry.manager.as_deref().unwrap_or_default();
        let kubernetes = manager.starts_with("kube-") && !manager.starts_with("kubectl");
        !FieldManager::is_ours(manager) && !kubernetes && entry.subresource.is_none()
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
    fn a_conflict_names_fields_and_managers() {
        let held = held(&status());
        let decisions: Vec<_> = held.iter().map(|held| held.decision("Service")).collect();
        let (left, taken) = (Some(OnConflict::Yield), Some(OnConflict::Take));
        assert_eq!(decisions, [left, None, taken]);
        assert_eq!(managers_in_the_way(&status()), ["argocd", "katazuke/all"]);
        let conflict = Conflict {
            kind: "Service",
            name: "shop".into(),
            held,
            decision: OnConflict::Yield,
        };
        assert_eq!(
            conflict.sentence(),
            "Service shop has a field conflict with argocd, katazuke/all on .spec.ports, \
             .spec.selector, .spec.type; the operator did not apply its own values."
        );
    }

    #[test]
    fn the_last_writer_is_the_newest_that_is_neither_ours_nor_of_kubernetes() {
        let entry = |manager: &str, time: &str| json!({"manager": manager, "operation": "Update", "time": time});
        let fields: Vec<ManagedFieldsEntry> = serde_json::from_value(json!([
            entry("kubectl-edit", "2026-01-02T00:00:00Z"),
            entry("helm", "2026-01-01T00:00:00Z"),
            entry("katazuke/services", "2026-01-03T00:00:00Z"),
            entry("kube-controller-manager", "2026-01-03T00:00:00Z"),
        ]))
        .unwrap();
        assert_eq!(last_other(&fields), Some("kubectl-edit"));
        assert_eq!(last_other(&fields[2..]), None);
    }
}
