//! Clusters for the tests of the list and the dashboard.

use api::MySQLCluster;
use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};

use super::feed::Objects;

pub(crate) fn now() -> Timestamp {
    "2026-12-24T12:00:00Z".parse().unwrap()
}

/// A healthy cluster with backups. `conditions` (type, status, reason, message) take precedence.
pub(crate) fn cluster(name: &str, situation: &str, conditions: &[[&str; 4]]) -> Value {
    let healthy = [
        "Ready",
        "Available",
        "FailoverPossible",
        "Archiving",
        "Verified",
    ];
    let healthy = healthy.map(|kind| [kind, "True", "Fine", "Fine."]);
    let conditions = conditions
        .iter()
        .chain(&healthy)
        .map(|[kind, status, reason, message]| {
            json!({"type": kind, "status": status, "reason": reason, "message": message,
               "lastTransitionTime": "2026-12-24T11:00:00Z"})
        });
    json!({
        "metadata": {"name": name, "namespace": "db", "generation": 1},
        "spec": {"image": "mysql:9.7", "replicas": 3, "storage": {"size": "1Gi"},
                 "backup": {"store": {"url": "pvc://backups"}}},
        "status": {
            "observedGeneration": 1, "situation": situation, "readyInstances": 3,
            "provenEqualAt": "2026-12-21T02:00:00Z",
            "why": format!("It is {situation}. Details."),
            "conditions": conditions.collect::<Vec<_>>(),
            "backup": {"restorableFrom": "2026-12-24T02:00:00Z", "newest": [
                {"id": "b", "name": "b", "takenAt": "2026-12-24T10:00:00Z", "sizeBytes": 1, "verification": "Skipped"},
                {"id": "a", "name": "a", "takenAt": "2026-12-24T02:00:00Z", "sizeBytes": 1, "verification": "Passed"},
            ]},
        },
    })
}

pub(crate) fn objects(clusters: impl IntoIterator<Item = Value>) -> Objects<MySQLCluster> {
    let entries = clusters.into_iter().map(|cluster| {
        let name = cluster["metadata"]["name"].as_str().unwrap().to_owned();
        (
            ("db".to_owned(), name),
            serde_json::from_value(cluster).unwrap(),
        )
    });
    entries.collect()
}
