//! The checks of backups across an upgrade.

use e2e::{ClusterFixture, test_bed};
use serde_json::{Value, json};
use testbed::image::KATAZUKE;

use crate::backup;

pub(super) fn newest_id(cluster: &ClusterFixture) -> Value {
    let mut id = Value::Null;
    cluster.poll_until("the status to list the backup", || {
        id = cluster.field("mysqlcluster/shop", "/status/backup/newest/0/id");
        id.is_string()
    });
    id
}

pub(super) fn wait_for_new_archiver(cluster: &ClusterFixture) {
    let selector = "--selector=app.kubernetes.io/component=archiver";
    let images = "--output=jsonpath={.items[*].spec.containers[0].image}";
    cluster.poll_until("only the new archiver to exist", || {
        cluster.kubectl(&["get", "pods", selector, images]) == KATAZUKE
    });
}

/// Waits until the archive has every transaction committed so far. Writes may continue.
pub(super) fn wait_until_archived(cluster: &ClusterFixture) {
    let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
    cluster.poll_until("a round of the archiver", || {
        backup::archiver_status(cluster)["caughtUpAt"].as_u64() > Some(now)
    });
    cluster.wait_until("the archiving condition", |status| {
        status.is_condition_true(api::ARCHIVING)
    });
}

/// The verification restores `old_backup`, and replays what both releases have archived.
pub(super) fn assert_new_backup_is_verified_from(cluster: &ClusterFixture, old_backup: &Value) {
    let request = json!({
        "apiVersion": format!("{}/{}", api::GROUP, api::VERSION), "kind": "MySQLBackup",
        "metadata": {"name": "upgraded", "namespace": cluster.name.namespace},
        "spec": {"cluster": cluster.name.name},
    });
    test_bed().apply_text(&request.to_string()).unwrap();
    let mut status = Value::Null;
    cluster.poll_with_timeout(600, "the new backup to finish", || {
        status = cluster.field("mysqlbackup/upgraded", "/status");
        status["phase"] == "Succeeded" || status["phase"] == "Failed"
    });
    assert_eq!(status["verification"]["result"], "Passed", "{status:#}");
    let mut newest = Value::Null;
    cluster.poll_until("the archiver to list the verification", || {
        newest = backup::archiver_status(cluster)["catalog"]["backups"][0].clone();
        newest["id"] == status["id"] && newest["verification"].is_object()
    });
    let backups = cluster.kubectl(&["get", "mysqlbackups", "--output=yaml"]);
    assert_eq!(
        newest["verification"]["replayedFrom"], *old_backup,
        "{backups}"
    );
}
