//! Misconfiguration, failover and scaling. The tests share one installation and an unrelated
//! cluster that must stay Healthy.

use std::sync::OnceLock;

use e2e::{ClusterFixture, test_bed};
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::Api;
use kube::api::ListParams;
use serde_json::{Value, json};
use testbed::harness::{AgentPasswordWatcher, StatusSnapshot};

/// A cluster that has nothing to do with the others.
fn unrelated_cluster() -> &'static ClusterFixture {
    static NEIGHBOUR: OnceLock<ClusterFixture> = OnceLock::new();
    NEIGHBOUR.get_or_init(|| {
        let cluster = ClusterFixture::create("neighbour", &json!({}));
        cluster.wait_until_healthy();
        cluster
    })
}

#[test]
fn reports_image_pull_failure_and_recovers() {
    unrelated_cluster();
    let cluster =
        ClusterFixture::create("image", &json!({"image": "localhost/katazuke/no-such:1"}));
    cluster.wait_for_problem(&["shop-0", "localhost/katazuke/no-such:1"]);
    let explained = cluster.explain();
    let (snapshot, outcome) = explained.split_once("---\n").unwrap();
    for part in [snapshot, outcome] {
        assert!(part.contains("localhost/katazuke/no-such:1"), "{explained}");
    }
    unrelated_cluster().wait_until_healthy();
    cluster.apply_spec(&json!({}));
    cluster.wait_until_healthy();
}

#[test]
fn reports_missing_pull_secret_and_stays_healthy() {
    unrelated_cluster();
    let pull = |name: &str| json!({"podTemplate": {"imagePullSecrets": [{"name": name}]}});
    let cluster = ClusterFixture::create("pull-secret", &pull("registry"));
    let says = |snapshot: &StatusSnapshot, reason: &str, words: &str| {
        let said = snapshot.condition("ReferencesResolved");
        said.is_some_and(|said| said.reason == reason && said.message.contains(words))
    };
    cluster.wait_until("the missing Secret to be reported", |snapshot| {
        says(
            snapshot,
            "SecretMissing",
            "Secret registry, referenced by spec.podTemplate.imagePullSecrets, does not exist",
        )
    });
    cluster.wait_until_healthy();
    unrelated_cluster().wait_until_healthy();
    let namespace = &cluster.name.namespace;
    test_bed()
        .cluster
        .kubectl([
            "--namespace",
            namespace,
            "create",
            "secret",
            "docker-registry",
            "registry",
            "--docker-server=registry.example",
            "--docker-username=u",
            "--docker-password=p",
        ])
        .unwrap();
    cluster.wait_until("the Secret to be found", |snapshot| {
        says(snapshot, "AllFound", "referenced by the spec exist")
    });
    cluster.wait_until_healthy();
}

#[test]
fn reports_unschedulable_pod() {
    unrelated_cluster();
    let cluster = ClusterFixture::create(
        "unschedulable",
        &json!({"resources": {"requests": {"cpu": "900"}}}),
    );
    cluster.wait_for_problem(&["shop-0", "Insufficient cpu"]);
    unrelated_cluster().wait_until_healthy();
    cluster.apply_spec(&json!({}));
    cluster.wait_until_healthy();
}

#[test]
fn reports_unknown_mysqld_option() {
    unrelated_cluster();
    let cluster = ClusterFixture::create("my-cnf", &json!({"config": {"no_such_setting": "1"}}));
    cluster.wait_for_problem(&["shop-0", "no_such_setting"]);
    unrelated_cluster().wait_until_healthy();
    cluster.apply_spec(&json!({}));
    cluster.wait_until_healthy();
}

#[test]
fn invalid_config_restarts_no_pod() {
    let cluster = ClusterFixture::create("typo", &json!({"replicas": 2}));
    cluster.wait_until_healthy();
    let before = cluster.pods();
    let typo = json!({"replicas": 2, "config": {"bak_log": "50"}});
    cluster.apply_spec(&typo);
    cluster.wait_until("the invalid setting to be reported", |snapshot| {
        let reconciled = snapshot.condition("Reconciled");
        reconciled.is_some_and(|it| it.message.contains("bak_log"))
    });
    assert_eq!(cluster.pods(), before);
    cluster.apply_spec(&json!({"replicas": 2, "config": {"back_log": "50"}}));
    cluster.wait_until_healthy();
    assert!(cluster.pods().iter().all(|pod| !before.contains(pod)));
}

#[test]
fn reports_missing_storage_class_and_recovers() {
    unrelated_cluster();
    let class = "e2e-late";
    let cluster = ClusterFixture::create("class", &json!({"storage": {"storageClassName": class}}));
    cluster.wait_for_problem(&["shop-0", &format!("StorageClass {class} does not exist")]);
    unrelated_cluster().wait_until_healthy();
    let harness = test_bed();
    let local = harness
        .cluster
        .kubectl(["get", "storageclass", "local", "--output", "json"]);
    let mut late: serde_json::Value = serde_json::from_str(&local.unwrap()).unwrap();
    late["metadata"] = json!({"name": class});
    harness.apply_text(&late.to_string()).unwrap();
    cluster.wait_until_healthy();
    harness
        .cluster
        .kubectl(["delete", "storageclass", class])
        .unwrap();
}

#[test]
fn operator_crash_during_failover_loses_no_writes() {
    let cluster = ClusterFixture::create("failover", &json!({"replicas": 3}));
    let before = cluster.wait_until_healthy();
    let mut writer = cluster.writer(4);
    cluster.wait_for_writes(&mut writer);
    let primary = before.primary().unwrap().to_owned();
    let leader = test_bed().leader().unwrap().metadata.name.unwrap();
    test_bed()
        .kill_mysqld(&cluster.name.namespace, &primary)
        .unwrap();
    test_bed()
        .force_delete(manifests::OPERATOR_NAMESPACE, &leader)
        .unwrap();
    cluster.wait_until("a new epoch", |snapshot| snapshot.epoch() > before.epoch());
    cluster.wait_until_healthy();
    cluster.stop_and_verify(writer);
}

#[test]
fn scaling_up_and_down_loses_nothing_and_keeps_the_volumes() {
    let passwords = AgentPasswordWatcher::start();
    let cluster = ClusterFixture::create("scale", &on_shared_nodes(3));
    cluster.wait_until_healthy();
    // Five instances share few cores, and a lagging replica cannot be promoted.
    let writer = cluster.throttled_writer(1, 200);
    scale(&cluster, &on_shared_nodes(5), 5);
    switch_over(&cluster, 4);
    scale(&cluster, &on_shared_nodes(3), 3);
    // C7, of what five instances left in three.
    cluster.assert_no_extra_mysql_objects(&passwords, 3, 5);
    assert_eq!(
        retained_pvc_names(&cluster),
        ["data-shop-3-0", "data-shop-4-0"]
    );
    switch_over(&cluster, 2);
    scale(&cluster, &on_shared_nodes(1), 1);
    let all = [1, 2, 3, 4].map(|ordinal| format!("data-shop-{ordinal}-0"));
    assert_eq!(retained_pvc_names(&cluster), all);
    wait_for_retained_volumes(&cluster, &all);
    // As a person or an autoscaler does it; the volumes that were kept go on.
    let namespace = &cluster.name.namespace;
    test_bed()
        .cluster
        .kubectl([
            "--namespace",
            namespace,
            "scale",
            "mysqlcluster/shop",
            "--replicas=3",
        ])
        .unwrap();
    wait_for_instances(&cluster, 3);
    assert_eq!(
        retained_pvc_names(&cluster),
        all[2..],
        "the others are used again"
    );
    assert_eq!(pvc_names(&cluster).len(), 5, "no volume was recreated");
    cluster.stop_and_verify(writer);
    unrelated_cluster().wait_until_healthy();
    let uid = cluster.uid();
    cluster.delete();
    cluster.assert_no_leftovers(&uid, false);
}

#[test]
fn scaling_down_with_policy_delete_removes_only_unused_pvcs() {
    let spec = |replicas: u32| json!({"replicas": replicas, "deletion": {"onScaleDown": "Delete"}});
    let cluster = ClusterFixture::create("scale-delete", &spec(3));
    cluster.wait_until_healthy();
    // Both switchovers wait without a time limit until their target lags by at most 1 s.
    let writer = cluster.throttled_writer(4, 80);
    switch_over(&cluster, 2);
    scale(&cluster, &spec(1), 1);
    cluster.wait_until("the volumes to be gone", |_| {
        pvc_names(&cluster) == ["data-shop-0-0"]
    });
    let secrets = |ordinal: u32| {
        let name = manifests::names::tls_secret("shop", ordinal);
        test_bed().secret(&cluster.name.namespace, &name, "tls.crt")
    };
    assert!(secrets(0).is_ok() && secrets(1).is_err() && secrets(2).is_err());
    scale(&cluster, &spec(3), 3);
    let new_pvcs = ["data-shop-0-0", "data-shop-1-1", "data-shop-2-1"];
    assert_eq!(pvc_names(&cluster), new_pvcs, "on new generations");
    wait_for_retained_volumes(&cluster, &[]);
    cluster.stop_and_verify(writer);
    let uid = cluster.uid();
    cluster.delete();
    cluster.assert_no_leftovers(&uid, false);
}

/// Applies the spec and waits for exactly this many instances.
/// The local cluster has only three nodes.
fn on_shared_nodes(replicas: u32) -> Value {
    json!({"replicas": replicas, "podTemplate": {"affinity": testbed::profile::shared_nodes()}})
}

fn scale(cluster: &ClusterFixture, spec: &Value, instances: usize) {
    cluster.apply_spec(spec);
    wait_for_instances(cluster, instances);
}

fn wait_for_instances(cluster: &ClusterFixture, instances: usize) {
    cluster.wait_until(&format!("{instances} instances"), |snapshot| {
        snapshot.is_ready_and_healthy() && pods(cluster).len() == instances
    });
}

/// Requests a switchover and waits for it to complete.
fn switch_over(cluster: &ClusterFixture, ordinal: u32) {
    let namespace = &cluster.name.namespace;
    let request = format!("mysql.katazuke.dev/switchover=to-{ordinal} to={ordinal}");
    test_bed()
        .cluster
        .kubectl([
            "--namespace",
            namespace,
            "annotate",
            "--overwrite",
            "mysqlcluster/shop",
            &request,
        ])
        .unwrap();
    let primary = format!("shop-{ordinal}");
    cluster.wait_until(&format!("{primary} to be the primary"), |snapshot| {
        snapshot.primary() == Some(&primary) && snapshot.is_ready_and_healthy()
    });
}

/// The PVCs annotated as retained. Asserts that each records its GTID set.
fn retained_pvc_names(cluster: &ClusterFixture) -> Vec<String> {
    let mut names = Vec::new();
    for claim in list_pvcs(cluster) {
        let annotations = claim.metadata.annotations.unwrap_or_default();
        if annotations.contains_key("mysql.katazuke.dev/kept-since") {
            assert!(
                annotations.contains_key("mysql.katazuke.dev/kept-gtids"),
                "{annotations:?}"
            );
            names.extend(claim.metadata.name);
        }
    }
    names.sort();
    names
}

/// Waits until the status lists exactly these volumes.
fn wait_for_retained_volumes(cluster: &ClusterFixture, names: &[String]) {
    cluster.wait_until(
        &format!("status.retainedVolumes to be {names:?}"),
        |snapshot| {
            let status = snapshot.resource.status.clone().unwrap_or_default();
            let listed = status.retained_volumes.into_iter();
            listed.map(|volume| volume.name).collect::<Vec<_>>() == names
        },
    );
}

/// Names and uids of the cluster's Pods.
fn pods(cluster: &ClusterFixture) -> Vec<(String, String)> {
    cluster.pods()
}

fn pvc_names(cluster: &ClusterFixture) -> Vec<String> {
    list_pvcs(cluster)
        .into_iter()
        .filter_map(|claim| claim.metadata.name)
        .collect()
}

fn list_pvcs(cluster: &ClusterFixture) -> Vec<PersistentVolumeClaim> {
    let claims: Api<PersistentVolumeClaim> =
        Api::namespaced(test_bed().client(), &cluster.name.namespace);
    let all = ListParams::default();
    let list = test_bed()
        .api_request("list PVCs", claims.list(&all))
        .unwrap();
    list.items
}
