//! Default bounds for the numbers, strings, lists and maps in a CRD. Older API servers do not
//! enforce `format: int32`, and would store a number that the Rust type cannot hold.

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::JSONSchemaProps;

use super::{schema_at, visit_schemas};

struct DefaultLimits {
    characters: i64,
    entries: i64,
}

const SPEC_LIMITS: DefaultLimits = DefaultLimits {
    characters: 65_536,
    entries: 256,
};

/// A rejected status write would block failover, so a string may fill etcd's 1.5 MiB request limit.
const STATUS_LIMITS: DefaultLimits = DefaultLimits {
    characters: 1_572_864,
    entries: 65_536,
};

/// 0.1.0 did not bound these fields, and a node affinity can list thousands of nodes.
const LONG_LISTS: [&str; 4] = [
    "spec.podTemplate.affinity",
    "spec.podTemplate.imagePullSecrets",
    "spec.podTemplate.tolerations",
    "spec.podTemplate.topologySpreadConstraints",
];

const LONG_LIST_LIMITS: DefaultLimits = DefaultLimits {
    entries: 65_536,
    ..SPEC_LIMITS
};

/// Adds the bounds that `spec` and `status` lack. Must run while the schema still has its unsigned
/// formats. Kubernetes does not allow bounds on `metadata`.
pub(super) fn add_default_bounds(root: &mut JSONSchemaProps) {
    let long_lists = LONG_LISTS.map(|path| (path, LONG_LIST_LIMITS));
    let others = [("spec", SPEC_LIMITS), ("status", STATUS_LIMITS)];
    for (path, limits) in long_lists.into_iter().chain(others) {
        if let Some(schema) = schema_at(root, path) {
            visit_schemas(schema, &|schema| add_bounds(schema, &limits));
        }
    }
}

fn add_bounds(schema: &mut JSONSchemaProps, limits: &DefaultLimits) {
    if let Some((minimum, maximum)) = schema.format.as_deref().and_then(integer_range) {
        schema.minimum.get_or_insert(minimum);
        schema.maximum = schema.maximum.or(maximum);
    }
    if is_free_text(schema) {
        schema.max_length.get_or_insert(limits.characters);
    }
    if schema.items.is_some() {
        schema.max_items.get_or_insert(limits.entries);
    }
    if is_map(schema) {
        schema.max_properties.get_or_insert(limits.entries);
    }
}

/// The API server accepts only integers that fit into `i64`. That limit is not repeated, because
/// `maximum` is a float and cannot represent it.
fn integer_range(format: &str) -> Option<(f64, Option<f64>)> {
    match format {
        "int32" => Some((i32::MIN.into(), Some(i32::MAX.into()))),
        "uint8" => Some((0.0, Some(u8::MAX.into()))),
        "uint16" => Some((0.0, Some(u16::MAX.into()))),
        "uint32" => Some((0.0, Some(u32::MAX.into()))),
        "uint64" | "uint" => Some((0.0, None)),
        _ => None,
    }
}

/// The integer form of an int-or-string keeps its 64 bits, because it may be a size in bytes.
fn is_free_text(schema: &JSONSchemaProps) -> bool {
    let is_string = schema.type_.as_deref() == Some("string");
    (is_string && schema.enum_.is_none()) || schema.x_kubernetes_int_or_string == Some(true)
}

fn is_map(schema: &JSONSchemaProps) -> bool {
    let is_open = schema.additional_properties.is_some()
        || schema.x_kubernetes_preserve_unknown_fields == Some(true);
    is_open && schema.type_.as_deref() == Some("object")
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    fn find_unbounded(schema: &Value, path: &str, found: &mut Vec<String>) {
        let has = |key: &str| !schema[key].is_null();
        let is_bounded = match schema["type"].as_str() {
            Some("integer") if schema["format"] == "int64" => true,
            Some("integer" | "number") => has("minimum") && has("maximum"),
            Some("array") => has("maxItems"),
            Some("object") => has("properties") || has("maxProperties"),
            Some("boolean") => true,
            Some(_) | None => has("enum") || has("maxLength"),
        };
        if !is_bounded {
            found.push(path.to_owned());
        }
        for (name, child) in schema["properties"].as_object().into_iter().flatten() {
            find_unbounded(child, &format!("{path}.{name}"), found);
        }
        for key in ["items", "additionalProperties"] {
            if schema[key].is_object() {
                find_unbounded(&schema[key], &format!("{path}.*"), found);
            }
        }
    }

    #[test]
    fn nothing_is_unbounded() {
        let [day, run] = crate::game_day_crds();
        let mut found = Vec::new();
        let database = crate::database_crd();
        let user = crate::user_crd();
        for crd in [crate::crd(), crate::backup_crd(), day, run, database, user] {
            let schema = json!(crd.spec.versions[0].schema);
            for name in ["spec", "status"] {
                let path = format!("{}.{name}", crd.spec.names.kind);
                let schema = &schema["openAPIV3Schema"]["properties"][name];
                find_unbounded(schema, &path, &mut found);
            }
        }
        assert_eq!(found, Vec::<String>::new());
    }

    #[test]
    fn integers_are_limited_to_their_rust_type() {
        let schema = json!(crate::crd().spec.versions[0].schema);
        let range = |path: &str| {
            let path = format!("/openAPIV3Schema{}", path.replace('.', "/properties/"));
            let field = schema.pointer(&path).unwrap();
            (field["minimum"].as_f64(), field["maximum"].as_f64())
        };
        let int32 = (Some(-2_147_483_648.0), Some(2_147_483_647.0));
        assert_eq!(range(".spec.replicas"), int32);
        assert_eq!(range(".status.ha.k"), (Some(0.0), Some(4_294_967_295.0)));
        assert_eq!(range(".status.ha.version"), (Some(0.0), None));
    }
}
