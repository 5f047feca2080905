//! What Argo CD and Flux require of the installation manifests.

use serde_json::Value;

fn crds() -> Vec<Value> {
    let files = [
        manifests::install("katazuke:1").unwrap(),
        manifests::game_days::install("katazuke:1").unwrap(),
    ];
    let objects = files.into_iter().flatten().flat_map(|file| file.documents);
    let crds: Vec<Value> = objects
        .filter(|object| object["kind"] == "CustomResourceDefinition")
        .collect();
    assert_ne!(crds.len(), 0);
    crds
}

#[test]
fn every_crd_fits_in_the_annotation_of_client_side_apply() {
    const ANNOTATION_BYTES_MAX: usize = 256 * 1024;
    const OTHER_ANNOTATION_BYTES: usize = 4 * 1024;
    for crd in crds() {
        let text = crd.to_string();
        // Go escapes these characters with six bytes.
        let size = text.len() + 5 * text.matches(['<', '>', '&']).count();
        assert!(
            size + OTHER_ANNOTATION_BYTES <= ANNOTATION_BYTES_MAX,
            "{} has {size} bytes",
            crd["metadata"]["name"]
        );
    }
}

#[test]
fn flux_prunes_no_crd() {
    for crd in crds() {
        let prune = &crd["metadata"]["annotations"]["kustomize.toolkit.fluxcd.io/prune"];
        assert_eq!(prune, "disabled", "{}", crd["metadata"]["name"]);
    }
}

fn defaults_in_atomic_lists(schema: &Value, path: &str, is_atomic: bool) -> Vec<String> {
    let mut found = Vec::new();
    if is_atomic && !schema["default"].is_null() {
        found.push(path.to_owned());
    }
    for (name, property) in schema["properties"].as_object().into_iter().flatten() {
        let path = format!("{path}.{name}");
        found.extend(defaults_in_atomic_lists(property, &path, is_atomic));
    }
    if let Some(items) = schema.get("items") {
        let is_atomic = is_atomic || schema["x-kubernetes-list-type"] != "map";
        found.extend(defaults_in_atomic_lists(items, path, is_atomic));
    }
    found
}

/// With server-side apply, Argo CD predicts that such a list is replaced by the manifest's, without
/// the default. The resource would stay OutOfSync.
#[test]
fn no_spec_has_a_default_inside_an_atomic_list() {
    for crd in crds() {
        let schema = &crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"];
        let kind = crd["spec"]["names"]["kind"].as_str().unwrap();
        let found = defaults_in_atomic_lists(&schema["properties"]["spec"], kind, false);
        assert_eq!(found, Vec::<String>::new());
    }
}
