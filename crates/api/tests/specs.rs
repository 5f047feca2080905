//! Validates the MySQLCluster cases in `specs/`. The end-to-end tests apply the same cases to a
//! real API server.

#![allow(clippy::unwrap_used, reason = "a failed step ends the test")]

mod table;

use api::MySQLCluster;
use serde_json::Value;
use table::{Case, validation_errors, without_nulls};

fn cases() -> Vec<Case> {
    table::cases("specs")
}

fn schema() -> Value {
    table::schema(&api::crd())
}

#[test]
fn validation_matches_case_headers() {
    table::assert_cases(&schema(), &cases());
}

#[test]
fn every_rule_has_a_rejected_case() {
    let mut uncovered = table::uncovered_messages(&schema(), &cases());
    // Skip the rules generated for each managed setting.
    uncovered.retain(|message| !message.starts_with("remove "));
    assert_eq!(uncovered, Vec::<String>::new());
}

#[test]
fn cel_and_rust_agree_on_managed_settings() {
    let schema = schema();
    let mut forced = 0;
    for case in cases() {
        let refused = validation_errors(&schema, &case)
            .iter()
            .any(|text| text.contains(": remove "));
        let config = case.documents.last().unwrap()["spec"]["config"]
            .as_object()
            .cloned();
        let found = config
            .iter()
            .flat_map(|map| map.keys())
            .any(|key| api::managed_setting(key).is_some());
        assert_eq!(
            refused,
            found && !case.file.starts_with("key-with-"),
            "{}",
            case.file
        );
        forced += i32::from(refused);
    }
    assert!(forced > 20, "{forced}");
}

/// Includes invalid specs, which an older version may have admitted.
#[test]
fn every_case_deserializes() {
    for case in cases() {
        for document in case.documents.iter().map(without_nulls) {
            serde_json::from_value::<MySQLCluster>(document).expect(&case.file);
        }
    }
}

#[test]
fn schema_defaults_match_serde_defaults() {
    let minimal = cases()
        .into_iter()
        .find(|case| case.file == "least.yaml")
        .unwrap();
    let read: MySQLCluster = serde_json::from_value(minimal.documents[0].clone()).unwrap();
    let written = serde_json::to_value(&read.spec).unwrap();
    let properties = schema()["properties"]["spec"]["properties"].clone();
    for (name, property) in properties.as_object().unwrap() {
        if let Some(default) = property.get("default") {
            assert_eq!(written.get(name), Some(default), "{name}");
        }
    }
    assert_eq!(
        (read.spec.replicas, read.spec.failover.silence_seconds),
        (3, 5)
    );
}
