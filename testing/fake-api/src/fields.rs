//! Simplified field ownership for server-side apply. Maps merge by key; all other values, including
//! lists, are atomic. An apply conflicts with fields that another manager set to a different value,
//! and removes fields that its manager no longer specifies.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

type Path = Vec<String>;

#[derive(Debug, Clone, Default)]
pub struct ManagedFields(BTreeMap<String, BTreeSet<Path>>);

/// Metadata fields that no field manager owns.
const UNMANAGED_METADATA: [&str; 8] = [
    "name",
    "namespace",
    "uid",
    "resourceVersion",
    "generation",
    "creationTimestamp",
    "deletionTimestamp",
    "managedFields",
];

impl ManagedFields {
    /// Records the ownership changes of a create, update or merge patch.
    pub(crate) fn update(&mut self, previous: &Value, object: &Value, manager: &str) {
        let before = leaf_fields(previous);
        let after = leaf_fields(object);
        let touched = |path: &Path| before.get(path) != after.get(path);
        for owned in self.0.values_mut() {
            owned.retain(|path| !touched(path));
        }
        let own = self.0.entry(manager.to_owned()).or_default();
        own.extend(after.keys().filter(|path| touched(path)).cloned());
    }

    /// Returns the applied object, or the conflicting fields and their managers.
    pub(crate) fn apply(
        &mut self,
        previous: &Value,
        patch: &Value,
        manager: &str,
        force: bool,
    ) -> Result<Value, Vec<(String, String)>> {
        let current = leaf_fields(previous);
        let set = leaf_fields(patch);
        let mut conflicts = Vec::new();
        for (path, value) in set
            .iter()
            .filter(|(path, value)| current.get(*path) != Some(*value))
        {
            let others = self.0.iter_mut().filter(|(other, _)| *other != manager);
            for (other, owned) in others.filter(|(_, owned)| owned.contains(path)) {
                if force {
                    owned.remove(path);
                } else {
                    conflicts.push((format!(".{}", path.join(".")), other.clone()));
                }
            }
            let _ = value;
        }
        if !conflicts.is_empty() {
            return Err(conflicts);
        }
        let names: BTreeSet<Path> = set.keys().cloned().collect();
        let previous_names = self
            .0
            .insert(manager.to_owned(), names.clone())
            .unwrap_or_default();
        let mut object = previous.clone();
        for path in previous_names.difference(&names) {
            if !self.0.values().any(|owned| owned.contains(path)) {
                remove_field(&mut object, path);
            }
        }
        merge(&mut object, patch, false);
        Ok(object)
    }
}

fn leaf_fields(object: &Value) -> BTreeMap<Path, &Value> {
    let mut found = BTreeMap::new();
    collect_leaf_fields(object, &mut Vec::new(), &mut found);
    found
}

fn collect_leaf_fields<'v>(
    value: &'v Value,
    path: &mut Path,
    found: &mut BTreeMap<Path, &'v Value>,
) {
    let Value::Object(fields) = value else {
        if !value.is_null() {
            found.insert(path.clone(), value);
        }
        return;
    };
    for (key, inner) in fields {
        let is_unmanaged = match path.as_slice() {
            [] => ["apiVersion", "kind"].contains(&key.as_str()),
            [one] => one == "metadata" && UNMANAGED_METADATA.contains(&key.as_str()),
            _ => false,
        };
        if !is_unmanaged {
            path.push(key.clone());
            collect_leaf_fields(inner, path, found);
            path.pop();
        }
    }
}

fn remove_field(object: &mut Value, path: &[String]) {
    match path {
        [] => {}
        [last] => {
            if let Some(fields) = object.as_object_mut() {
                fields.remove(last);
            }
        }
        [first, rest @ ..] => {
            if let Some(inner) = object.get_mut(first) {
                remove_field(inner, rest);
            }
        }
    }
}

/// JSON merge patch (RFC 7386). Nulls are ignored unless `removes` is set.
pub(crate) fn merge(into: &mut Value, patch: &Value, removes: bool) {
    let Value::Object(patch) = patch else {
        *into = patch.clone();
        return;
    };
    if !into.is_object() {
        *into = Value::Object(serde_json::Map::new());
    }
    let Some(fields) = into.as_object_mut() else {
        return;
    };
    for (key, value) in patch {
        match (value.is_null(), removes) {
            (true, true) => {
                fields.remove(key);
            }
            (true, false) => {}
            (false, _) => merge(
                fields.entry(key.clone()).or_insert(Value::Null),
                value,
                removes,
            ),
        }
    }
}
