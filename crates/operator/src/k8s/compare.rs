//! Compares a live object with its desired state. Fields added by the API server or other
//! controllers are ignored. Quantities are compared by value and list elements by merge key.

use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use manifests::quantity;
use serde_json::{Map, Value};

/// Fields whose values are maps of quantities.
const QUANTITY_FIELDS: [&str; 3] = ["requests", "limits", "capacity"];
/// A map that is compared as a whole.
const SELECTOR: &str = "selector";
/// Keys that identify a list element.
const MERGE_KEYS: [&str; 4] = ["uid", "name", "port", "key"];

/// Whether `live` has every field of `desired`, with the same value.
pub(crate) fn matches_desired(live: &Value, desired: &Value) -> bool {
    differences(live, desired).is_empty()
}

/// Returns the paths of differing fields, such as `.spec.type`. A list or selector counts as one
/// field.
pub(crate) fn differences(live: &Value, desired: &Value) -> Vec<String> {
    let mut found = Vec::new();
    compare(live, desired, "", &mut found);
    found
}

fn compare(live: &Value, desired: &Value, path: &str, found: &mut Vec<String>) {
    let same = match (live, desired) {
        (Value::Object(live), Value::Object(desired)) => {
            for (key, desired) in desired {
                compare_field(live, key, desired, &format!("{path}.{key}"), found);
            }
            return;
        }
        (Value::Array(live), Value::Array(desired)) => has_elements(live, desired),
        (live, desired) => live == desired,
    };
    if !same {
        found.push(path.to_owned());
    }
}

fn compare_field(
    live: &Map<String, Value>,
    key: &str,
    desired: &Value,
    path: &str,
    found: &mut Vec<String>,
) {
    let Some(live) = live.get(key) else {
        // An empty map or list is not stored.
        let empty = desired.as_object().is_some_and(Map::is_empty)
            || desired.as_array().is_some_and(Vec::is_empty)
            || desired.is_null();
        if !empty {
            found.push(path.to_owned());
        }
        return;
    };
    match (live, desired) {
        (Value::Object(live), Value::Object(desired)) if QUANTITY_FIELDS.contains(&key) => {
            for (name, desired) in desired {
                let same = live
                    .get(name)
                    .is_some_and(|live| same_quantity(live, desired));
                if !same {
                    found.push(format!("{path}.{name}"));
                }
            }
        }
        // An extra key changes what a selector matches.
        (live, desired) if key == SELECTOR => {
            if live != desired {
                found.push(path.to_owned());
            }
        }
        (live, desired) => compare(live, desired, path, found),
    }
}

fn same_quantity(live: &Value, desired: &Value) -> bool {
    let quantity = |value: &Value| match value {
        Value::String(text) => Some(Quantity(text.clone())),
        Value::Number(number) => Some(Quantity(number.to_string())),
        Value::Null | Value::Bool(_) | Value::Array(_) | Value::Object(_) => None,
    };
    match (quantity(live), quantity(desired)) {
        (Some(live), Some(desired)) => quantity::is_equal(&live, &desired),
        (Some(_) | None, _) => live == desired,
    }
}

fn has_elements(live: &[Value], desired: &[Value]) -> bool {
    let named = |value: &Value| {
        MERGE_KEYS
            .iter()
            .find_map(|key| value.get(key).map(|name| (*key, name.clone())))
    };
    if desired.iter().all(|desired| named(desired).is_some()) {
        return desired.iter().all(|desired| {
            let name = named(desired);
            live.iter()
                .any(|live| named(live) == name && matches_desired(live, desired))
        });
    }
    live.len() == desired.len()
        && live
            .iter()
            .zip(desired)
            .all(|(live, desired)| matches_desired(live, desired))
}

/// Removes a field by its path in a conflict error: `.spec.type`, `.metadata.labels.team` or
/// `.spec.ports[port=1,protocol="TCP"].name`. Returns false if the field is absent.
pub(crate) fn remove_field(object: &mut Value, path: &str) -> bool {
    if let Some(path) = path.strip_prefix('[') {
        return remove_from_list(object, path);
    }
    let path = path.strip_prefix('.').unwrap_or(path);
    let Some(fields) = object.as_object_mut() else {
        return false;
    };
    // Keys may contain dots, so use the longest match.
    let fits = |key: &str| {
        let rest = path.strip_prefix(key);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
    };
    let fitting = fields.keys().filter(|key| fits(key));
    let Some(key) = fitting.max_by_key(|key| key.len()).cloned() else {
        return false;
    };
    match &path[key.len()..] {
        "" => fields.remove(&key).is_some(),
        rest => fields
            .get_mut(&key)
            .is_some_and(|inner| remove_field(inner, rest)),
    }
}

/// Handles a path that starts with a list element's keys: `port=1,protocol="TCP"].name`.
fn remove_from_list(list: &mut Value, path: &str) -> bool {
    let (Some((keys, rest)), Some(list)) = (path.split_once(']'), list.as_array_mut()) else {
        return false;
    };
    let equals = |element: &Value, text: &str| {
        serde_json::from_str::<Value>(text).is_ok_and(|value| *element == value)
    };
    let matches_keys = |element: &Value| {
        keys.split(',').all(|pair| match pair.split_once('=') {
            // A scalar element.
            Some(("", text)) => equals(element, text),
            Some((key, text)) => element.get(key).is_some_and(|part| equals(part, text)),
            None => false,
        })
    };
    let Some(at) = list.iter().position(matches_keys) else {
        return false;
    };
    match rest {
        "" => {
            list.remove(at);
            true
        }
        rest => list
            .get_mut(at)
            .is_some_and(|element| remove_field(element, rest)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn ignores_extra_fields_and_detects_changed_ones() {
        let live = json!({
            "metadata": {"labels": {"a": "1", "team": "x"}, "uid": "u"},
            "spec": {
                "clusterIP": "10.0.0.1", "type": "ClusterIP",
                "ports": [{"name": "other", "port": 1}, {"name": "mysql", "port": 3306, "nodePort": 30000}],
            },
        });
        assert!(matches_desired(
            &live,
            &json!({"metadata": {"labels": {"a": "1"}}, "spec": {"ports": [{"name": "mysql", "port": 3306}]}})
        ));
        assert!(!matches_desired(
            &live,
            &json!({"spec": {"type": "NodePort"}})
        ));
        assert!(!matches_desired(
            &live,
            &json!({"spec": {"ports": [{"name": "mysql", "port": 3307}]}})
        ));
        assert!(!matches_desired(
            &live,
            &json!({"metadata": {"labels": {"b": "1"}}})
        ));
        assert!(matches_desired(
            &live,
            &json!({"metadata": {"annotations": {}}})
        ));
    }

    #[test]
    fn extra_selector_key_is_a_difference() {
        let live = json!({"spec": {"selector": {"a": "1", "evil": "1"}}});
        assert!(!matches_desired(
            &live,
            &json!({"spec": {"selector": {"a": "1"}}})
        ));
        assert!(matches_desired(
            &live,
            &json!({"spec": {"selector": {"a": "1", "evil": "1"}}})
        ));
    }

    #[test]
    fn reports_differences_by_path() {
        let live = json!({
            "metadata": {"labels": {"a": "1"}},
            "spec": {"type": "NodePort", "selector": {"a": "1"}, "ports": [{"port": 1}]},
        });
        let desired = json!({
            "metadata": {"labels": {"a": "2", "team.x/y": "1"}, "annotations": {"b": "1"}},
            "spec": {"type": "NodePort", "selector": {"b": "1"}, "ports": [{"port": 2}]},
        });
        let mut fields = differences(&live, &desired);
        fields.sort();
        assert_eq!(
            fields,
            [
                ".metadata.annotations",
                ".metadata.labels.a",
                ".metadata.labels.team.x/y",
                ".spec.ports",
                ".spec.selector",
            ]
        );
    }

    #[test]
    fn compares_quantities_by_value() {
        let live = json!({"resources": {"requests": {"storage": "6G", "cpu": "500m"}}});
        assert!(matches_desired(
            &live,
            &json!({"resources": {"requests": {"storage": "6000M", "cpu": "0.5"}}})
        ));
        assert!(!matches_desired(
            &live,
            &json!({"resources": {"requests": {"storage": "6Gi"}}})
        ));
    }

    #[test]
    fn removes_field_by_conflict_path() {
        let mut object = json!({
            "metadata": {"labels": {"team.x/y": "1", "b": "2"}},
            "spec": {
                "type": "ClusterIP",
                "ports": [{"port": 1, "name": "b"}, {"port": 2, "protocol": "TCP", "name": "a"}],
            },
        });
        assert!(remove_field(&mut object, ".metadata.labels.team.x/y"));
        let name = r#".spec.ports[port=2,protocol="TCP"].name"#;
        assert!(remove_field(&mut object, name));
        assert!(remove_field(&mut object, ".spec.ports[port=1]"));
        assert!(!remove_field(&mut object, ".spec.ports[port=3].name"));
        assert!(remove_field(&mut object, ".spec.type"));
        assert!(!remove_field(&mut object, ".spec.other"));
        assert_eq!(
            object,
            json!({
                "metadata": {"labels": {"b": "2"}},
                "spec": {"ports": [{"port": 2, "protocol": "TCP"}]},
            })
        );
    }
}
