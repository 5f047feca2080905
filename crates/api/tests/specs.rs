//! Validates the MySQLCluster cases in `specs/`. The end-to-end tests apply the same cases to a
//! real API server.

#![allow(clippy::unwrap_used, reason = "a failed step ends the test")]

mod table;

use api::MySQLCluster;
use serde_json::Value;
use table::{Case, complaints, without_nulls};

fn cases() -> Vec<Case> {
    table::cases("specs")
}

fn schema() -> Value {
    table::schema(&api::crd())
}

#[test]
fn a_good_spec_is_accepted_and_a_bad_one_is_told_what_to_write() {
    table::all_as_expected(&schema(), &cases());
}

#[test]
fn every_rule_refuses_something_in_the_table() {
    let mut unseen = table::never_said(&schema(), &cases());
    // Skip the rules generated for each managed setting.
    unseen.retain(|message| !message.starts_with("remove "));
    assert_eq!(unseen, Vec::<String>::new());
}

#[test]
fn the_rules_and_the_function_agree_on_what_is_forced() {
    let schema = schema();
    let mut forced = 0;
    for case in cases() {
        let refused = complaints(&schema, &case)
            .iter()
            .any(|text| text.contains(": remove "));
        let config = case.documents.last().unwrap()["spec"]["config"]
            .as_object()
            .cloned();
        let found = config
            .iter()
            .flat_map(|map| map.keys())
            .any(|key| api::forced(key).is_some());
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
fn every_spec_in_the_table_can_be_read() {
    for case in cases() {
        for document in case.documents.iter().map(without_nulls) {
            serde_json::from_value::<MySQLCluster>(document).expect(&case.file);
        }
    }
}

#[test]
fn the_defaults_of_the_schema_are_those_of_the_types() {
    let least = cases()
        .into_iter()
        .find(|case| case.file == "least.yaml")
        .unwrap();
    let read: MySQLCluster = serde_json::from_value(least.documents[0].clone()).unwrap();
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
