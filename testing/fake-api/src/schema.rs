//! CRD schema pruning. Unknown status fields are dropped, or rejected under strict field
//! validation. The schema comes from an OpenAPI document that the test stores; without one, all
//! fields are accepted.

use serde_json::Value;

use super::store::{ObjectKey, Store};

/// The pseudo-resource under which OpenAPI documents are stored.
pub const PLURAL: &str = "openapi";

/// Removes unknown status fields and returns their paths.
pub(crate) fn prune(store: &Store, key: &ObjectKey, object: &mut Value) -> Vec<String> {
    let mut unknown = Vec::new();
    let published = store.all().find(|(key, _)| key.plural == PLURAL);
    if let Some((_, document)) = published.filter(|_| key.plural == "mysqlclusters") {
        let schema = &document["components"]["schemas"]["MySQLCluster"]["properties"]["status"];
        prune_value(&mut object["status"], schema, "status", &mut unknown);
    }
    unknown
}

fn prune_value(value: &mut Value, schema: &Value, path: &str, unknown: &mut Vec<String>) {
    if let Some(items) = value.as_array_mut() {
        for (at, item) in items.iter_mut().enumerate() {
            prune_value(item, &schema["items"], &format!("{path}[{at}]"), unknown);
        }
    }
    let (Some(fields), Some(known)) = (value.as_object_mut(), schema["properties"].as_object())
    else {
        return;
    };
    fields.retain(|name, value| {
        let path = format!("{path}.{name}");
        match known.get(name) {
            Some(schema) => prune_value(value, schema, &path, unknown),
            None => unknown.push(path),
        }
        known.contains_key(name)
    });
}
