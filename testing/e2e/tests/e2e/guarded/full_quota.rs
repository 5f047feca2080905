//! Under a full ResourceQuota, work that needs more of it stops no instance, names the quota, and
//! finishes once the quota is raised.

use e2e::{ClusterFixture, test_bed};
use serde_json::{Value, json};
use testbed::object_store::ObjectStore;

use super::{PLANNED_WORK_SECONDS_MAX, guarded_cluster, wait_for_planned_work};
use crate::backup::names;
use crate::storage::create_class;

const QUOTA: &str = "resourcequota/full";
const EXCEEDED: &str = "exceeded quota: full";

#[test]
fn work_waits_for_the_quota_and_stops_no_instance() {
    let _store = ObjectStore::start(&test_bed().cluster).unwrap();
    let cluster = &guarded_cluster("full-quota");
    let patch = |spec: Value| {
        test_bed()
            .patch_cluster(&cluster.name, json!({"spec": spec}))
            .unwrap();
    };
    cluster.app_sql("CREATE TABLE t (id INT PRIMARY KEY, v INT); INSERT INTO t VALUES (1, 1)");
    // Only replicas that were proven equal can outvote another one.
    cluster.run_plugin("compare --instances");
    let wait_for_value = |value: &str| {
        cluster.wait_for_rows(&cluster.pod_client("shop-2"), "SELECT v FROM t", value);
    };
    wait_for_value("1");
    let writer = cluster.throttled_writer(1, 100);

    with_full_quota(cluster, || {
        patch(json!({
            "resources": {"requests": {"memory": "300Mi"}},
            "podTemplate": {"annotations": {"rollout": "quota"}},
        }));
        wait_for_why(cluster, &["ResourceQuota full limits requests.memory"]);

        cluster.run_plugin("backup create --no-wait --name=quota");
        cluster.wait_until("the backup to name the quota", |status| {
            let condition = status.condition(api::BACKED_UP);
            condition.is_some_and(|it| it.message.contains(EXCEEDED))
        });

        // Each replica evaluates a logged statement for itself.
        cluster.admin_sql(
            "SET transaction_isolation='REPEATABLE-READ'; SET binlog_format=STATEMENT; \
             UPDATE app.t SET v = v + IF(@@hostname = 'shop-2', 2, 1)",
        );
        wait_for_value("3");
        let compared = cluster.plugin_command("compare --instances").status();
        assert_eq!(compared.unwrap().code(), Some(7));
        wait_for_why(cluster, &["PVC data-shop-2-1", EXCEEDED]);
    });
    wait_for_planned_work(cluster, "quota");
    wait_for_value("2");

    create_class("after-quota");
    with_full_quota(cluster, || {
        patch(json!({"storage": {"storageClassName": "after-quota", "replaceVolumes": true}}));
        wait_for_why(cluster, &["replacing the PVCs", EXCEEDED]);
        patch(json!({"replicas": 4}));
        wait_for_why(cluster, &["PVC data-shop-3-0", EXCEEDED]);
    });
    let classes = "--output=jsonpath={.items[*].spec.storageClassName}";
    let served = format!("--selector={}", manifests::labels::ROLE);
    cluster.poll_with_timeout(
        PLANNED_WORK_SECONDS_MAX,
        "four instances on new PVCs",
        || {
            cluster
                .kubectl(&["get", "pvc", &served, classes])
                .matches("after-quota")
                .count()
                == 4
        },
    );
    cluster.wait_until_healthy();
    assert!(!names(cluster, "pods").contains("volume-check"));
    cluster.stop_and_verify(writer);
}

/// Runs `request` while the quota equals its usage, checks the instances, and raises the quota.
fn with_full_quota(cluster: &ClusterFixture, request: impl FnOnce()) {
    let raised = json!({"persistentvolumeclaims": "20", "requests.memory": "16Gi"});
    // A backup that ended later would leave room.
    cluster.poll_until("the backup to release its share of the quota", || {
        let pods = names(cluster, "jobs,pods");
        let pvcs = cluster.kubectl(&["get", "pvc"]);
        // The instances and the archiver remain.
        pods.lines().count() == 4 && !pvcs.contains("Terminating")
    });
    // The usage of a new quota is counted afresh.
    cluster.kubectl(&["delete", QUOTA, "--ignore-not-found"]);
    set_quota(cluster, &raised);
    let mut full = cluster.field(QUOTA, "/status/used");
    // A scratch volume may still be deleted.
    full["persistentvolumeclaims"] =
        json!(names(cluster, "pvc").matches("/data-").count().to_string());
    set_quota(cluster, &full);

    let pods = cluster.pods();
    request();
    assert_eq!(cluster.pods(), pods);
    for pod in ["shop-0", "shop-1", "shop-2"] {
        cluster.wait_for_rows(&cluster.pod_client(pod), "SELECT @@hostname", pod);
    }
    cluster.app_sql(
        "CREATE TABLE IF NOT EXISTS ticks (id SERIAL PRIMARY KEY); INSERT INTO ticks VALUES ()",
    );
    set_quota(cluster, &raised);
}

fn set_quota(cluster: &ClusterFixture, hard: &Value) {
    let quota = json!({
        "apiVersion": "v1", "kind": "ResourceQuota",
        "metadata": {"name": "full", "namespace": cluster.name.namespace},
        "spec": {"hard": hard},
    });
    test_bed().apply_text(&quota.to_string()).unwrap();
    cluster.poll_until("the quota to take effect", || {
        cluster.field(QUOTA, "/status/hard") == *hard
    });
}

fn wait_for_why(cluster: &ClusterFixture, words: &[&str]) {
    cluster.wait_until(&format!("the status to contain {words:?}"), |status| {
        words.iter().all(|word| status.message().contains(word))
    });
}
