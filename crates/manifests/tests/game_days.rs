//! Tests that the game day controller has minimal permissions, and cannot inject faults until a
//! namespace grants access.

use manifests::game_days;
use serde_json::{Value, json};

fn of_kind(documents: &[Value], kind: &str) -> Vec<Value> {
    let of_kind = documents.iter().filter(|document| document["kind"] == kind);
    of_kind.cloned().collect()
}

/// Lists permissions in the form `delete pods` or `get secrets shop-app`.
fn permissions(role: &Value) -> Vec<String> {
    let list = |value: &Value| -> Vec<String> {
        let texts = value.as_array().into_iter().flatten();
        texts
            .map(|text| text.as_str().unwrap().to_owned())
            .collect()
    };
    let mut granted = Vec::new();
    for rule in role["rules"].as_array().unwrap() {
        for resource in list(&rule["resources"]) {
            for verb in list(&rule["verbs"]) {
                let names = list(&rule["resourceNames"]).join(" ");
                granted.push(format!("{verb} {resource} {names}").trim().to_owned());
            }
        }
    }
    granted
}

#[test]
fn cluster_role_writes_only_game_day_resources() {
    let files = game_days::install("katazuke:1").unwrap();
    let documents: Vec<Value> = files.into_iter().flat_map(|file| file.documents).collect();
    let bindings = of_kind(&documents, "ClusterRoleBinding");
    let [binding] = bindings.as_slice() else {
        panic!("expected one ClusterRoleBinding: {bindings:?}")
    };
    let roles = of_kind(&documents, "ClusterRole");
    let bound = |role: &&Value| role["metadata"]["name"] == binding["roleRef"]["name"];
    let mut writes = permissions(roles.iter().find(bound).unwrap());
    writes.retain(|permission| {
        !["get ", "list ", "watch "]
            .iter()
            .any(|verb| permission.starts_with(verb))
    });
    assert_eq!(
        writes,
        [
            "create gamedayruns",
            "patch gamedayruns",
            "delete gamedayruns",
            "update gamedays/status",
            "update gamedayruns/status",
            "create events",
            "patch events",
        ]
    );
    let all = permissions(roles.iter().find(bound).unwrap());
    assert!(
        !all.iter()
            .any(|permission| permission.contains("secrets") || permission.contains("pods"))
    );
}

#[test]
fn namespace_rbac_grants_pods_and_two_secrets() {
    let documents = game_days::namespace_rbac("db", "shop", manifests::OPERATOR_NAMESPACE).unwrap();
    for document in &documents {
        assert_eq!(document["metadata"]["namespace"], "db");
    }
    let kinds: Vec<&Value> = documents.iter().map(|document| &document["kind"]).collect();
    assert_eq!(kinds, ["RoleBinding", "Role", "RoleBinding"]);
    assert_eq!(
        permissions(&documents[1]),
        ["get secrets shop-gameday shop-app", "create configmaps"]
    );
    let subject = json!([{"kind": "ServiceAccount", "name": "katazuke-gameday", "namespace": "katazuke-system"}]);
    assert_eq!(
        (&documents[0]["subjects"], &documents[2]["subjects"]),
        (&subject, &subject)
    );
}
