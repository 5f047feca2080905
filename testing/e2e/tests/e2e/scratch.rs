//! Backups under a ResourceQuota, on a StorageClass that retains its volumes.

use api::BACKED_UP;
use e2e::{ClusterFixture, test_bed};
use serde_json::{Value, json};
use testbed::object_store::{ObjectStore, SECRET_ACCESS_KEY};

use crate::backup::{apply_credentials, names, restricted_namespace, store};

const CLASS: &str = "retaining";

fn apply(object: &Value) {
    test_bed().apply_text(&object.to_string()).unwrap();
}

fn set_quota(cluster: &ClusterFixture, pvcs: &str, pods: &str) {
    let hard = json!({"persistentvolumeclaims": pvcs, "pods": pods});
    apply(&json!({
        "apiVersion": "v1", "kind": "ResourceQuota",
        "metadata": {"name": "team", "namespace": cluster.name.namespace},
        "spec": {"hard": hard},
    }));
    cluster.poll_until("the quota to be enforced", || {
        cluster.field("resourcequota/team", "/status/hard") == hard
    });
}

fn wait_for_limit(cluster: &ClusterFixture, limit: &str) {
    cluster.wait_until(&format!("the status to name {limit}"), |status| {
        let text = e2e::status_text(status);
        text.contains("exceeded quota: team")
            && text.contains(&format!("limited: {limit}"))
            && status.is_condition_true("Available")
    });
}

fn volumes(cluster: &ClusterFixture) -> String {
    let path = format!(r#".items[?(@.spec.storageClassName=="{CLASS}")].metadata.name"#);
    cluster.kubectl(&["get", "pv", &format!("--output=jsonpath={{{path}}}")])
}

/// Takes a backup that ends in `phase`. A signal during the copy makes it fail.
fn back_up(cluster: &ClusterFixture, number: u32, phase: &str) {
    let name = format!("manual-{number}");
    apply(&json!({
        "apiVersion": format!("{}/{}", api::GROUP, api::VERSION), "kind": "MySQLBackup",
        "metadata": {"name": name, "namespace": cluster.name.namespace},
        "spec": {"cluster": "shop"},
    }));
    let status = || cluster.field(&format!("mysqlbackup/{name}"), "/status");
    if phase == "Failed" {
        cluster.poll_until(&format!("{name} to copy the instance"), || {
            status()["stage"]
                .as_str()
                .is_some_and(|stage| stage != "Starting")
        });
        let namespace = cluster.name.namespace.as_str();
        let kill = [
            "-n",
            namespace,
            "exec",
            "job/shop-backup",
            "--",
            "sh",
            "-c",
            "kill 1",
        ];
        // The container may end before the shell does.
        if let Err(error) = test_bed().cluster.kubectl(kill) {
            println!("{error}");
        }
    }
    cluster.poll_until(&format!("{name} to end"), || {
        status()["finishedAt"].is_string()
    });
    assert_eq!(status()["phase"], phase, "{}", status());
}

#[test]
fn backups_wait_for_the_quota_and_share_one_retained_volume() {
    let _store = ObjectStore::start(&test_bed().cluster).unwrap();
    let cluster = restricted_namespace("scratch");
    apply(&json!({
        "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": CLASS},
        "provisioner": cluster.field("storageclass/local", "/provisioner"),
        "volumeBindingMode": "WaitForFirstConsumer", "reclaimPolicy": "Retain",
    }));
    apply_credentials(&cluster, SECRET_ACCESS_KEY);
    // Room for the instance and the archiver.
    set_quota(&cluster, "1", "2");
    cluster.apply_spec(&json!({"backup": {
        "store": store(), "schedule": "0 0 1 7 *", "verifyEvery": "7d",
        "scratch": {"storageClassName": CLASS},
    }}));
    cluster.wait_until_healthy();
    let instances = cluster.running_instances();
    wait_for_limit(&cluster, "persistentvolumeclaims=1");
    set_quota(&cluster, "20", "2");
    wait_for_limit(&cluster, "pods=2");
    cluster.app_sql("CREATE TABLE orders (id INT PRIMARY KEY)");
    set_quota(&cluster, "20", "20");
    cluster.wait_until("the first backup", |status| {
        status.is_condition_true(BACKED_UP)
    });

    back_up(&cluster, 2, "Failed");
    let after_two = volumes(&cluster);
    for number in 3..10 {
        back_up(&cluster, number, "Failed");
    }
    back_up(&cluster, 10, "Succeeded");
    assert_eq!(volumes(&cluster), after_two);
    assert_eq!(after_two.split_whitespace().count(), 1, "{after_two}");
    assert_eq!(cluster.running_instances(), instances);

    let release = r#"--patch={"spec":{"persistentVolumeReclaimPolicy":"Delete"}}"#;
    cluster.kubectl(&["patch", "pv", after_two.trim(), release]);
    cluster.apply_spec(&json!({}));
    cluster.poll_until("the scratch PVC to be deleted", || {
        names(&cluster, "pvc") == "persistentvolumeclaim/data-shop-0-0"
    });
    cluster.kubectl(&["delete", "storageclass", CLASS]);
}
