//! Computes and sends JSON merge patches (RFC 7386).

use kube::api::Patch;
use kube::{Api, Client, ResourceExt};
use leader::api_in_namespace_of;
use manifests::FieldManager;
use serde_json::{Map, Value, json};

use super::Namespaced;
use super::params::patch_params;

/// Returns the patch that turns `from` into `to`, or `None` if they are equal.
pub fn merge_patch(from: &Value, to: &Value) -> Option<Value> {
    match (from, to) {
        (Value::Object(from), Value::Object(to)) => {
            let mut patch = Map::new();
            for key in from.keys().filter(|key| !to.contains_key(*key)) {
                patch.insert(key.clone(), Value::Null);
            }
            for (key, desired) in to {
                let difference = match from.get(key) {
                    None => Some(desired.clone()),
                    Some(present) => merge_patch(present, desired),
                };
                if let Some(difference) = difference {
                    patch.insert(key.clone(), difference);
                }
            }
            (!patch.is_empty()).then_some(Value::Object(patch))
        }
        (from, to) => (from != to).then(|| to.clone()),
    }
}

/// Merges `changes` into the status. Fails with a conflict unless `object` is the current version.
pub(crate) async fn patch_status_if_unchanged<K: Namespaced>(
    client: &Client,
    object: &K,
    manager: FieldManager,
    changes: Value,
) -> kube::Result<K> {
    let api: Api<K> = api_in_namespace_of(client, object);
    let params = patch_params(manager);
    let patch =
        json!({"metadata": {"resourceVersion": object.resource_version()}, "status": changes});
    api.patch_status(&object.name_any(), &params, &Patch::Merge(patch))
        .await
}

#[cfg(test)]
mod tests {
    use super::merge_patch;
    use serde_json::json;

    #[test]
    fn patch_has_changed_fields_and_null_for_removed() {
        let from = json!({"a": 1, "b": {"c": [1], "d": 2}, "e": {}});
        assert_eq!(merge_patch(&from, &from), None);
        assert_eq!(
            merge_patch(&from, &json!({"a": 1, "b": {"c": [2]}, "f": {"g": 1}})),
            Some(json!({"b": {"c": [2], "d": null}, "e": null, "f": {"g": 1}}))
        );
    }
}
