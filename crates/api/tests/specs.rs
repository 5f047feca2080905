//! Validates the MySQLCluster cases in `specs/`. The end-to-end tests apply the same cases to a
//! real API server.

use crate::admission;
use crate::table;
use crate::table::{Case, without_nulls};
use api::MySQLCluster;
use serde_json::{Value, json};

fn cases() -> Vec<Case> {
    table::cases("specs")
}

fn schema() -> Value {
    table::schema(&api::crd())
}

#[test]
fn validation_matches_case_headers() {
    table::assert_cases(&schema(), &cases(), |case| {
        let mut documents = case.documents.iter().rev().map(without_nulls);
        admission::denial(&documents.next().unwrap(), documents.next().as_ref())
    });
}

#[test]
fn every_rule_has_a_rejected_case() {
    let uncovered = table::uncovered_messages(&schema(), &cases());
    assert_eq!(uncovered, Vec::<String>::new());
}

#[test]
fn policy_names_every_managed_and_removed_setting() {
    let key = |name: &str| name.replace('*', "x").replace('_', "-").to_uppercase();
    let managed = api::MANAGED_SETTINGS
        .iter()
        .map(|row| (key(row.name), row.message()));
    let removed = api::REMOVED_SETTINGS.iter().map(|row| {
        (
            key(row.name),
            format!("{} {}", key(row.name), row.message()),
        )
    });
    let (keys, mut expected): (Vec<_>, Vec<_>) = managed.chain(removed).unzip();
    let config: Value = keys.into_iter().map(|key| (key, 7)).collect();
    let cluster = json!({"spec": {"image": "mysql:9.7", "config": config}});
    let denial = admission::denial(&cluster, None).unwrap();
    let mut actual: Vec<_> = denial
        .trim_start_matches("spec.config: ")
        .split("; ")
        .collect();
    actual.sort_unstable();
    expected.sort();
    assert_eq!(actual, expected);
}

#[test]
fn policy_allows_other_updates_to_a_resource_admitted_earlier() {
    let mut old = json!({"spec": {"image": "mysql:9.7", "config": {"query_cache_size": "0"}}});
    old["spec"]["resources"] = json!({"limits": {"memory": "2GB"}});
    let mut new = old.clone();
    new["spec"]["replicas"] = 5.into();
    assert_eq!(admission::denial(&new, Some(&old)), None);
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

#[test]
fn backup_validation_matches_case_headers() {
    let schema = table::schema(&api::backup_crd());
    let cases = table::cases("backups");
    table::assert_cases(&schema, &cases, |_| None);
    assert_eq!(table::uncovered_messages(&schema, &cases), [""; 0]);
}

#[test]
fn database_and_user_validation_matches_case_headers() {
    for (crd, folder) in [
        (api::database_crd(), "databases"),
        (api::user_crd(), "users"),
    ] {
        let schema = table::schema(&crd);
        let cases = table::cases(folder);
        table::assert_cases(&schema, &cases, |_| None);
        assert_eq!(table::uncovered_messages(&schema, &cases), [""; 0]);
    }
}

/// Not a case file, because the API server ignores the status of an applied document.
#[test]
fn restore_can_be_removed_only_after_it_succeeded() {
    for (phase, errors) in [("Failed", 1), ("Initializing", 1), ("Succeeded", 0)] {
        let mut cases = cases().into_iter();
        let mut case = cases
            .find(|case| case.file == "restore-removed-early.yaml")
            .unwrap();
        case.documents[0]["status"] = json!({"restore": {"phase": phase}});
        assert_eq!(
            table::validation_errors(&kube_cel::compile_schema(&schema()), &case).len(),
            errors,
            "{phase}"
        );
    }
}
