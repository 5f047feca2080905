//! `backup delete-former`: what keeps a former cluster's backups.

use fake_api::fault::{Call, Fault};
use serde_json::{Value, json};

use crate::fake_backend::FakeBackend;
use crate::run_command;

const CONFIRMED: &str = "shop/old --yes --allow-recent";
const DELETED: &str = "Deleted the backups";

/// Without `cluster_wide`, the user may not list Jobs.
async fn check(cluster_wide: Option<Vec<Value>>, arguments: &str, expected: &str) {
    let backend = FakeBackend::default();
    let server = &backend.server;
    server.api.delete("mysqlclusters", "shop");
    if let Some(objects) = &cluster_wide {
        server.add(objects.clone());
    } else {
        let forbid = |call: &Call<'_>| (call.plural == "jobs").then_some(Fault::Reject(403));
        server.api.set_faults(Some(Box::new(forbid)));
    }
    let command = format!("kubectl katazuke backup delete-former {arguments} -n db");
    let (output, code) = run_command(&backend, &command).await;
    let calls = backend.searches.take().concat();
    let is_deleted = calls.contains("--confirm-unused --allow-recent");
    assert!(
        output.contains(expected),
        "{arguments} {cluster_wide:?}: {output}"
    );
    assert_eq!(
        [is_deleted, code == 0],
        [expected == DELETED; 2],
        "{output}"
    );
}

fn object(kind: &str, name: &str, fields: &str) -> Vec<Value> {
    let mut object: Value =
        serde_yaml_ng::from_str(&format!("{{kind: {kind}, {fields}}}")).unwrap();
    let (namespace, name) = name.split_once('/').unwrap();
    object["apiVersion"] = json!(match kind {
        "Job" => "batch/v1",
        _ => "mysql.katazuke.dev/v1alpha1",
    });
    object["metadata"]["namespace"] = json!(namespace);
    object["metadata"]["name"] = json!(name);
    vec![object]
}

#[tokio::test]
async fn a_deletion_needs_the_full_uid_a_confirmation_and_a_view_of_all_namespaces() {
    check(None, CONFIRMED, "cannot rule out a running restore").await;
    for (arguments, expected) in [
        (CONFIRMED, DELETED),
        ("gone/old --yes --allow-recent", DELETED),
        ("shop --yes", "NAME/UID"),
        ("shop/ --yes", "NAME/UID"),
        ("shop/ol --yes", "has no objects"),
        ("shop/old --allow-recent", "with --yes"),
        ("shop/old --yes", "Add --allow-recent"),
        ("shop/old --via depot", "no archiver of MySQLCluster depot"),
        ("shop/old --via shop --store-url s3://b/", "s3://b/v1/db/"),
    ] {
        check(Some(Vec::new()), arguments, expected).await;
    }
}

#[tokio::test]
async fn no_flag_deletes_backups_that_are_in_use() {
    let forced = format!("{CONFIRMED} --allow-replaced");
    let restoring = "has not finished a restore";
    for (name, fields, expected) in [
        (
            "db/shop",
            "metadata: {uid: old}, spec: {offline: true}",
            "still exists",
        ),
        ("db/copy", "spec: {restore: {cluster: shop}}", restoring),
        ("db/copy", "spec: {restore: {cluster: shop/old}}", restoring),
        ("qa/copy", "spec: {restore: {cluster: db/shop}}", restoring),
        ("qa/copy", "spec: {restore: {cluster: shop}}", DELETED),
        ("db/copy", "spec: {restore: {cluster: shop/new}}", DELETED),
        (
            "db/shop",
            "status: {restore: {predecessor: db/shop/old, phase: Failed}}",
            restoring,
        ),
        (
            "db/shop",
            "spec: {backup: {requirePredecessor: true}}",
            restoring,
        ),
    ] {
        check(
            Some(object("MySQLCluster", name, fields)),
            &forced,
            expected,
        )
        .await;
    }
    let spec = "spec: {template: {spec: {containers: [{args: [--cluster=db/shop/old]}]}}}";
    for (end, expected) in [
        ("", "Job qa/j uses"),
        ("{type: Complete, status: 'True'}", DELETED),
    ] {
        let fields = format!("{spec}, status: {{conditions: [{end}]}}");
        check(Some(object("Job", "qa/j", &fields)), &forced, expected).await;
    }
}

#[tokio::test]
async fn the_history_of_a_replaced_cluster_needs_its_own_flag() {
    for fields in [
        "spec: {}",
        "metadata: {annotations: {mysql.katazuke.dev/replaced: 'older,old'}}",
        "status: {restore: {predecessor: db/shop/old, phase: Succeeded}}",
        "status: {backup: {unrestoredPredecessor: db/shop/old}}",
    ] {
        let objects = Some(object("MySQLCluster", "db/shop", fields));
        check(objects.clone(), CONFIRMED, "add --allow-replaced").await;
        check(objects, &format!("{CONFIRMED} --allow-replaced"), DELETED).await;
    }
}
