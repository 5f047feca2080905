//! Compares a live object with its desired state. Fields added by the API server or other
//! controllers are ignored. Quantities are compared by value and list elements by merge key.

use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use manifests::quantity;
use serde_json::{Map, Value};

/// Fields whose values are maps of quantities.
const QUANTITIES: [&str; 3] = ["requests", "limits", "capacity"];
/// A map that is compared as a whole.
const SELECTOR: &str = "selector";
/// Keys that identify a list element.
const NAMES: [&str; 4] = ["uid", "name", "port", "key"];

/// Whether `live` has every field of `desired`, with the same value.
pub(crate) fn has(live: &Value, wanted: &Value) -> bool {
    differences(live, wanted).is_empty()
}

/// Returns the paths of differing fields, such as `.spec.type`. A list or selector counts as one
/// field.
pub(crate) fn differences(live: &Value, wanted: &Value) -> Vec<String> {
    let mut found = Vec::new();
    compare(live, wanted, "", &mut found);
    found
}

fn compare(live: &Value, wanted: &Value, path: &str, found: &mut Vec<String>) {
    let same = match (live, wanted) {
        (Value::Object(live), Value::Object(wanted)) => {
            for (key, wanted) in wanted {
                compare_field(
                    live,
                    (key.as_str(), wanted),
                    &format!("{path}.{key}"),
                    found,
                );
            }
            return;
        }
        (Value::Array(live), Value::Array(wanted)) => has_elements(live, wanted),
        (live, wanted) => live == wanted,
    };
    if !same {
        found.push(path.to_owned());
    }
}

fn compare_field(
    live: &Map<String, Value>,
    (key, wanted): (&str, &Value),
    path: &str,
    found: &mut Vec<String>,
) {
    let Some(live) = live.get(key) else {
        // An empty map or list is not stored.
        let empty = wanted.as_object().is_some_and(Map::is_empty)
            || wanted.as_array().is_some_and(Vec::is_empty)
            || wanted.is_null();
        if !empty {
            found.push(path.to_owned());
        }
        return;
    };
    match (live, wanted) {
        (Value::Object(live), Value::Object(wanted)) if QUANTITIES.contains(&key) => {
            for (name, wanted) in wanted {
                let same = live
                    .get(name)
                    .is_some_and(|live| same_quantity(live, wanted));
                if !same {
                    found.push(format!("{path}.{name}"));
                }
            }
        }
        // An extra key changes what a selector matches.
        (live, wanted) if key == SELECTOR => {
            if live != wanted {
                found.push(path.to_owned());
            }
        }
        (live, wanted) => compare(live, wanted, path, found),
    }
}

fn same_quantity(live: &Value, wanted: &Value) -> bool {
    let quantity = |value: &Value| match value {
        Value::String(text) => Some(Quantity(text.clone())),
        Value::Number(number) => Some(Quantity(number.to_string())),
        Value::Null | Value::Bool(_) | Value::Array(_) | Value::Object(_) => None,
    };
    match (quantity(live), quantity(wanted)) {
        (Some(live), Some(wanted)) => quantity::same(&live, &wanted),
        (Some(_) | None, _) => live == wanted,
    }
}

fn has_elements(live: &[Value], wanted: &[Value]) -> bool {
    let named = |value: &Value| {
        NAMES
            .iter()
            .find_map(|key| value.get(key).map(|name| (*key, name.clone())))
    };
    if wanted.iter().all(|wanted| named(wanted).is_some()) {
        return wanted.iter().all(|wanted| {
            let name = named(wanted);
            live.iter()
                .any(|live| named(live) == name && has(live, wanted))
        });
    }
    live.len() == wanted.len()
        && live
            .iter()
            .zip(wanted)
            .all(|(live, wanted)| has(live, wanted))
}

/// Removes a field by its path in a conflict error: `.spec.type`, `.metadata.labels.team` or
/// `.spec.ports[port=1,protocol="TCP"].name`. Returns false if the field is absent.
pub(crate) fn take_out(object: &mut Value, path: &str) -> bool {
    if let Some(path) = path.strip_prefix('[') {
        return take_out_of_element(object, path);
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
            .is_some_and(|inner| take_out(inner, rest)),
    }
}

/// Handles a path that starts with a list element's keys: `port=1,protocol="TCP"].name`.
fn take_out_of_element(list: &mut Value, path: &str) -> bool {
    let (Some((keys, rest)), Some(list)) = (path.split_once(']'), list.as_array_mut()) else {
        return false;
    };
    let is = |element: &Value, text: &str| {
        serde_json::from_str::<Value>(text).is_ok_and(|value| *element == value)
    };
    let is_meant = |element: &Value| {
        keys.split(',').all(|pair| match pair.split_once('=') {
            // A scalar element.
            Some(("", text)) => is(element, text),
            Some((key, text)) => element.get(key).is_some_and(|part| is(part, text)),
            None => false,
        })
    };
    let Some(at) = list.iter().position(is_meant) else {
        return false;
    };
    match rest {
        "" => {
            list.remove(at);
            true
        }
        rest => list
            .get_mut(at)
            .is_some_and(|element| take_out(element, rest)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn what_others_add_is_no_difference_and_what_we_want_differently_is() {
        let live = json!({
            "metadata": {"labels": {"a": "1", "team": "x"}, "uid": "u"},
            "spec": {
                "clusterIP": "10.0.0.1", "type": "ClusterIP",
                "ports": [{"name": "other", "port": 1}, {"name": "mysql", "port": 3306, "nodePort": 30000}],
            },
        });
        assert!(has(
            &live,
            &json!({"metadata": {"labels": {"a": "1"}}, "spec": {"ports": [{"name": "mysql", "port": 3306}]}})
        ));
        assert!(!has(&live, &json!({"spec": {"type": "NodePort"}})));
        assert!(!has(
            &live,
            &json!({"spec": {"ports": [{"name": "mysql", "port": 3307}]}})
        ));
        assert!(!has(&live, &json!({"metadata": {"labels": {"b": "1"}}})));
        assert!(has(&live, &json!({"metadata": {"annotations": {}}})));
    }

    #[test]
    fn a_selector_with_one_key_more_is_another_selector() {
        let live = json!({"spec": {"selector": {"a": "1", "evil": "1"}}});
        assert!(!has(&live, &json!({"spec": {"selector": {"a": "1"}}})));
        assert!(has(
            &live,
            &json!({"spec": {"selector": {"a": "1", "evil": "1"}}})
        ));
    }

    #[test]
    fn what_differs_is_named_by_its_path() {
        let live = json!({
            "metadata": {"labels": {"a": "1"}},
            "spec": {"type": "NodePort", "selector": {"a": "1"}, "ports": [{"port": 1}]},
        });
        let wanted = json!({
            "metadata": {"labels": {"a": "2", "team.x/y": "1"}, "annotations": {"b": "1"}},
            "spec": {"type": "NodePort", "selector": {"b": "1"}, "ports": [{"port": 2}]},
        });
        let mut fields = differences(&live, &wanted);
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
    fn quantities_are_the_same_however_written() {
        let live = json!({"resources": {"requests": {"storage": "6G", "cpu": "500m"}}});
        assert!(has(
            &live,
            &json!({"resources": {"requests": {"storage": "6000M", "cpu": "0.5"}}})
        ));
        assert!(!has(
            &live,
            &json!({"resources": {"requests": {"storage": "6Gi"}}})
        ));
    }

    #[test]
    fn a_field_is_taken_out_by_the_path_of_a_conflict() {
        let mut object = json!({
            "metadata": {"labels": {"team.x/y": "1", "b": "2"}},
            "spec": {
                "type": "ClusterIP",
                "ports": [{"port": 1, "name": "b"}, {"port": 2, "protocol": "TCP", "name": "a"}],
            },
        });
        assert!(take_out(&mut object, ".metadata.labels.team.x/y"));
        let name = r#".spec.ports[port=2,protocol="TCP"].name"#;
        assert!(take_out(&mut object, name));
        assert!(take_out(&mut object, ".spec.ports[port=1]"));
        assert!(!take_out(&mut object, ".spec.ports[port=3].name"));
        assert!(take_out(&mut object, ".spec.type"));
        assert!(!take_out(&mut object, ".spec.other"));
        assert_eq!(
            object,
            json!({
                "metadata": {"labels": {"b": "2"}},
                "spec": {"ports": [{"port": 2, "protocol": "TCP"}]},
            })
        );
    }
}
