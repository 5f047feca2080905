//! For each fault, `status.why` and `kubectl katazuke explain` must name the cause with the details
//! needed to fix it.

use e2e::{ClusterFixture, SharedCluster, Topology, Undo, plugin, test_bed};
use fixtures::{Credentials, TestCa};
use serde_json::{Value, json};
use testbed::cluster::LinkCut;
use testbed::harness::{Signal, extract_approval};
use testbed::host::run;

use crate::standby::{cluster_as_source, create_account};

// Faults that keep a cluster from coming up: one instance each.

/// Creates a cluster, expects `words` in its diagnosis and deletes it.
fn assert_spec_problem(name: &str, spec: &Value, words: &[&str]) {
    let cluster = ClusterFixture::create(&format!("why-{name}"), spec);
    cluster.wait_for_explanation(words);
    delete_cluster(&cluster);
}

fn delete_cluster(cluster: &ClusterFixture) {
    let uid = cluster.uid();
    cluster.delete();
    cluster.assert_no_leftovers(&uid, false);
}

#[test]
fn an_image_that_cannot_be_pulled() {
    let image = "localhost/katazuke/no-such:1";
    assert_spec_problem("image", &json!({"image": image}), &["shop-0", image]);
}

#[test]
fn a_setting_that_mysqld_refuses() {
    let spec = json!({"config": {"no_such_setting": "1"}});
    let error = "unknown variable 'no_such_setting=1'";
    assert_spec_problem("my-cnf", &spec, &["shop-0", error, "spec.config"]);
}

#[test]
fn a_collation_that_does_not_fit_the_character_set_of_a_new_standby() {
    let source = ClusterFixture::create("why-source", &json!({}));
    source.wait_until_healthy();
    source.admin_sql(&create_account(
        ", BACKUP_ADMIN, RELOAD, SHOW VIEW, TRIGGER, EVENT",
    ));
    let standby = ClusterFixture::namespace_only("why-collation");
    standby.apply_spec(&json!({
        "source": cluster_as_source(&source, &standby),
        "config": {"character_set_server": "utf8mb4", "collation_server": "latin1_bin"},
    }));
    let cause = "'latin1_bin' is not valid for CHARACTER SET 'utf8mb4'";
    let why = standby.wait_for_explanation(&[cause, "spec.config"]);
    assert!(!why.contains("unusable"), "{why}");
}

#[test]
fn creation_and_the_deletion_of_the_namespace_are_notices() {
    let cluster = ClusterFixture::create("why-progress", &json!({"replicas": 2}));
    let namespace = cluster.name.namespace.as_str();
    let list = || {
        let output = run(plugin().args(["status", "-n", namespace, "-o", "json"])).unwrap();
        serde_json::from_str::<Value>(&output).unwrap()["clusters"][0].clone()
    };
    cluster.wait_until("the cluster to be available", |_| {
        let listed = list();
        let is_available = listed["primary"].is_string();
        assert!(is_available || listed["level"] == "Notice", "{listed}");
        is_available
    });
    cluster.kubectl(&["delete", "namespace", namespace, "--wait=false"]);
    let timeout = e2e::NAMESPACE_DELETE_SECONDS_MAX;
    cluster.poll_with_timeout(timeout, "the cluster to be deleted", || {
        let listed = list();
        assert!(listed.is_null() || listed["level"] == "Notice", "{listed}");
        listed.is_null()
    });
}

#[test]
fn a_secret_that_does_not_exist() {
    let spec = json!({"podTemplate": {"imagePullSecrets": [{"name": "registry"}]}});
    let missing = "Secret registry, referenced by spec.podTemplate.imagePullSecrets, does not \
                   exist in namespace e2e-why-secret";
    assert_spec_problem("secret", &spec, &[missing]);
}

/// The Pod reports nothing for ten minutes while the scheduler waits for the volume.
#[test]
fn an_unbound_pvc() {
    let spec = json!({"storage": {"size": "200Mi"}});
    let claim = "PVC data-shop-0-0 with storage class local is not bound";
    assert_spec_problem("volume", &spec, &["shop-0", claim, "200Mi is too small"]);
}

#[test]
fn a_storage_class_that_does_not_exist() {
    let spec = json!({"storage": {"size": "1Gi", "storageClassName": "fsat"}});
    let cluster = ClusterFixture::create("why-class", &spec);
    cluster.poll_with_timeout(60, "a warning that names the class", || {
        let list = run(plugin().args(["status", "-n", "e2e-why-class"])).unwrap();
        list.contains(" Warning ") && list.contains("StorageClass fsat does not exist")
    });
    delete_cluster(&cluster);
}

#[test]
fn an_expired_ca() {
    let cluster = ClusterFixture::create("why-certificate", &json!({}));
    cluster.wait_until_healthy();
    let Credentials { certificate, key } = TestCa::expired();
    let patch = json!({"stringData": {"tls.crt": certificate, "tls.key": key}});
    cluster.kubectl(&["patch", "secret/shop-ca", "--patch", &patch.to_string()]);
    let command = "kubectl -n e2e-why-certificate delete secret shop-ca";
    cluster.wait_for_explanation(&["Secret shop-ca", "expired on 2021-01-01", command]);
    delete_cluster(&cluster);
}

// Faults that leave a cluster whole: one after the other on the same three instances.

static SHARED: SharedCluster = SharedCluster::new("why", include_str!("diagnostics.rs"));

#[test]
fn a_paused_cluster() {
    SHARED.run(|Topology { cluster, .. }| {
        let set = |paused: bool| {
            let patch = json!({"spec": {"paused": paused}});
            test_bed().patch_cluster(&cluster.name, patch).unwrap();
        };
        set(true);
        cluster.wait_for_explanation(&[
            "makes no changes and performs no failover while spec.paused is true",
        ]);
        set(false);
    });
}

#[test]
fn a_field_that_another_manager_holds() {
    SHARED.run(|Topology { cluster, .. }| {
        let service = "service/shop-primary";
        cluster.apply_as("argocd", service, &json!({"spec": {"type": "NodePort"}}));
        cluster.wait_for_explanation(&[
            "Service shop-primary has a field conflict with argocd on .spec.type; the operator \
             did not apply its own values",
        ]);
        cluster.apply_as("argocd", service, &json!({}));
    });
}

#[test]
fn too_few_semi_sync_replicas() {
    SHARED.run(|three| {
        let processes = |pod: &String| {
            let namespace = &three.cluster.name.namespace;
            test_bed().processes(namespace, pod).unwrap()
        };
        let stopped: Vec<_> = three.replicas.iter().map(processes).collect();
        let signal = |signal: Signal| stopped.iter().try_for_each(|both| both.signal_both(signal));
        let _undo = Undo(|| drop(signal(Signal::SIGCONT)));
        signal(Signal::SIGSTOP).unwrap();
        let [one, other] = [0, 1].map(|of| format!("{} is unreachable", three.replicas[of]));
        let needed = "sees 0 semi-sync replicas acknowledging (1 required)";
        three.cluster.wait_for_explanation(&[needed, &one, &other]);
    });
}

#[test]
fn a_replica_that_does_not_reach_its_primary() {
    SHARED.run(|three| {
        let replica = &three.replicas[0];
        let cuts = LinkCut::between(three.address(replica), three.address(&three.primary));
        let cluster = &test_bed().cluster;
        let _undo = Undo(|| cuts.iter().for_each(|cut| drop(cluster.restore_link(*cut))));
        for cut in cuts {
            cluster.cut_link(cut).unwrap();
        }
        let who = format!("{replica} cannot connect to the primary {}", three.primary);
        three.cluster.wait_for_explanation(&[&who]);
    });
}

#[test]
fn a_replica_that_lags() {
    SHARED.run(|three| {
        let replica = &three.replicas[0];
        let mut lock = three.admin(replica);
        lock.run("FLUSH TABLES WITH READ LOCK").unwrap();
        let mut primary = three.admin(&three.primary);
        primary.run("CREATE DATABASE waits_for_the_lock").unwrap();
        let lag = format!("{replica} is out of the replica Service until its replication lag");
        let waits = "Waiting for global read lock";
        three.cluster.wait_for_explanation(&[&lag, waits]);
        drop(lock);
        primary.run("DROP DATABASE waits_for_the_lock").unwrap();
    });
}

#[test]
fn a_full_volume() {
    SHARED.run(|three| {
        let replica = &three.replicas[0];
        let namespace = &three.cluster.name.namespace;
        let processes = test_bed().processes(namespace, replica).unwrap();
        let volume = processes.volume().unwrap();
        let _undo = Undo(|| drop(volume.remove_filler()));
        volume.fill_leaving(0).unwrap();
        let full = format!("{replica} is out of disk space");
        let action = format!("Expand PVC data-{replica}-0");
        three.cluster.wait_for_explanation(&[&full, &action]);
    });
}

#[test]
fn a_slow_volume() {
    SHARED.run(|three| {
        let namespace = &three.cluster.name.namespace;
        let processes = test_bed().processes(namespace, &three.primary).unwrap();
        let device = processes.volume().unwrap().device().unwrap();
        let _undo = Undo(|| drop(processes.throttle_mysqld(&device, 0)));
        processes.throttle_mysqld(&device, 1).unwrap();
        let slow = format!(
            "primary {0} is slow, which delays every commit. The fsync latency of PVC \
             data-{0}-0 has been about ",
            three.primary
        );
        let instead = "kubectl katazuke switchover shop --id manual-$(date +%s) --to shop-";
        three.cluster.wait_for_explanation(&[&slow, instead]);
    });
}

/// Also checks that the suggested discard command works.
#[test]
fn an_errant_transaction() {
    SHARED.run(|three| {
        let replica = &three.replicas[0];
        let mut admin = three.admin(replica);
        let before = admin.query_value("SELECT @@gtid_executed").unwrap();
        admin.commit_errant_transaction().unwrap();
        let errant = format!("SELECT GTID_SUBTRACT(@@gtid_executed, '{before}')");
        let errant = admin.query_value(&errant).unwrap();
        let command = "kubectl -n e2e-why annotate mysqlclusters.mysql.katazuke.dev shop --overwrite mysql.katazuke.dev/discard='";
        let problem = format!("{replica} has errant transactions");
        let gtids = format!("discard the transactions {errant}");
        let why = three
            .cluster
            .wait_for_explanation(&[&problem, &gtids, command]);
        let approval = extract_approval(&why, "discard").unwrap();
        let words = ["annotate", "mysqlcluster", "shop", "--overwrite", &approval];
        three.cluster.kubectl(&words);
    });
}
