//! For each fault, `status.why` and `kubectl katazuke explain` must name the cause with the details
//! needed to fix it.

use std::sync::{Mutex, PoisonError};

use e2e::{ClusterFixture, test_bed};
use k8s_openapi::api::core::v1::Pod;
use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair, date_time_ymd};
use serde_json::{Value, json};
use testbed::cluster::LinkCut;
use testbed::harness::{
    AdminSession, AgentPasswordWatcher, Signal, StatusSnapshot, extract_approval, pod_address,
};

// Faults that keep a cluster from coming up: one instance each.

/// Creates a cluster, expects `words` in its diagnosis and deletes it.
fn assert_spec_problem(name: &str, spec: &Value, words: &[&str]) {
    let field = ClusterFixture::create(&format!("why-{name}"), spec);
    field.wait_for_explanation(words);
    delete_cluster(&field);
}

fn delete_cluster(field: &ClusterFixture) {
    let uid = field.uid();
    field.delete();
    field.assert_no_leftovers(&uid, false);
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
fn an_expired_ca() {
    let field = ClusterFixture::create("why-certificate", &json!({}));
    field.wait_until_healthy();
    let (certificate, key) = expired_ca();
    let patch = json!({"stringData": {"tls.crt": certificate, "tls.key": key}});
    field.kubectl(&["patch", "secret/shop-ca", "--patch", &patch.to_string()]);
    let command = "kubectl -n e2e-why-certificate delete secret shop-ca";
    field.wait_for_explanation(&["Secret shop-ca", "expired on 2021-01-01", command]);
    delete_cluster(&field);
}

/// Returns the certificate and key as PEM.
fn expired_ca() -> (String, String) {
    let mut params = CertificateParams::new(Vec::new()).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.not_before = date_time_ymd(2011, 1, 1);
    params.not_after = date_time_ymd(2021, 1, 1);
    let key = KeyPair::generate().unwrap();
    let certificate = params.self_signed(&key).unwrap();
    (certificate.pem(), key.serialize_pem())
}

// Faults that leave a cluster whole: one after the other on the same three instances.

struct SharedCluster {
    cluster: Option<(ClusterFixture, AgentPasswordWatcher)>,
    faults: usize,
}

static SHARED: Mutex<SharedCluster> = Mutex::new(SharedCluster {
    cluster: None,
    faults: 0,
});

/// The last of these tests deletes the shared cluster. After a partial run, the next run reuses it.
fn shared_test_count() -> usize {
    include_str!("diagnostics.rs")
        .matches("\n    on_shared_cluster(")
        .count()
}

/// The shared cluster's roles before the fault.
struct Topology<'a> {
    field: &'a ClusterFixture,
    passwords: &'a AgentPasswordWatcher,
    primary: String,
    replicas: Vec<String>,
}

fn on_shared_cluster(fault: impl FnOnce(&Topology<'_>)) {
    let mut shared = SHARED.lock().unwrap_or_else(PoisonError::into_inner);
    let SharedCluster { cluster, faults } = &mut *shared;
    let (field, passwords) = cluster.get_or_insert_with(|| {
        // They are heard when servers boot.
        let passwords = AgentPasswordWatcher::start();
        (
            ClusterFixture::create("why", &json!({"replicas": 3})),
            passwords,
        )
    });
    let primary = wait_until_no_warnings(field).primary().unwrap().to_owned();
    let pods = field.pods().into_iter().map(|(pod, _)| pod);
    fault(&Topology {
        field,
        passwords,
        replicas: pods.filter(|pod| *pod != primary).collect(),
        primary,
    });
    wait_until_no_warnings(field);
    *faults += 1;
    if *faults == shared_test_count() {
        delete_cluster(field);
        *cluster = None;
    }
}

fn wait_until_no_warnings(field: &ClusterFixture) -> StatusSnapshot {
    field.wait_until("nothing to be wrong", |snapshot| {
        snapshot.is_ready_and_healthy() && !snapshot.message().contains(" · ")
    })
}

/// Undoes a fault on drop. A failed undo shows up in the next health check.
struct Undo<F: Fn()>(F);

impl<F: Fn()> Drop for Undo<F> {
    fn drop(&mut self) {
        (self.0)();
    }
}

impl Topology<'_> {
    fn admin(&self, pod: &str) -> AdminSession<'static> {
        let namespace = &self.field.name.namespace;
        test_bed()
            .admin_session(namespace, pod, self.passwords)
            .unwrap()
    }

    fn address(&self, pod: &str) -> std::net::Ipv4Addr {
        let pod: Pod = test_bed().get(&self.field.name.namespace, pod).unwrap();
        pod_address(&pod).unwrap()
    }
}

#[test]
fn a_paused_cluster() {
    on_shared_cluster(|Topology { field, .. }| {
        let set = |paused: bool| {
            let patch = json!({"spec": {"paused": paused}});
            test_bed().patch_cluster(&field.name, patch).unwrap();
        };
        set(true);
        field.wait_for_explanation(&[
            "makes no changes and performs no failover while spec.paused is true",
        ]);
        set(false);
    });
}

#[test]
fn a_field_that_another_manager_holds() {
    on_shared_cluster(|Topology { field, .. }| {
        let service = "service/shop-primary";
        field.apply_as("argocd", service, &json!({"spec": {"type": "NodePort"}}));
        field.wait_for_explanation(&[
            "Service shop-primary has a field conflict with argocd on .spec.type; the operator \
             did not apply its own values",
        ]);
        field.apply_as("argocd", service, &json!({}));
    });
}

#[test]
fn too_few_semi_sync_replicas() {
    on_shared_cluster(|three| {
        let processes = |pod: &String| {
            let namespace = &three.field.name.namespace;
            test_bed().processes(namespace, pod).unwrap()
        };
        let stopped: Vec<_> = three.replicas.iter().map(processes).collect();
        let signal = |signal: Signal| stopped.iter().try_for_each(|both| both.signal_both(signal));
        let _undo = Undo(|| drop(signal(Signal::SIGCONT)));
        signal(Signal::SIGSTOP).unwrap();
        let [one, other] = [0, 1].map(|of| format!("{} is unreachable", three.replicas[of]));
        let needed = "sees 0 semi-sync replicas acknowledging (1 required)";
        three.field.wait_for_explanation(&[needed, &one, &other]);
    });
}

#[test]
fn a_replica_that_does_not_reach_its_primary() {
    on_shared_cluster(|three| {
        let replica = &three.replicas[0];
        let cuts = LinkCut::between(three.address(replica), three.address(&three.primary));
        let cluster = &test_bed().cluster;
        let _undo = Undo(|| cuts.iter().for_each(|cut| drop(cluster.restore_link(*cut))));
        for cut in cuts {
            cluster.cut_link(cut).unwrap();
        }
        let who = format!("{replica} cannot connect to the primary {}", three.primary);
        three.field.wait_for_explanation(&[&who]);
    });
}

#[test]
fn a_replica_that_lags() {
    on_shared_cluster(|three| {
        let replica = &three.replicas[0];
        let mut lock = three.admin(replica);
        lock.run("FLUSH TABLES WITH READ LOCK").unwrap();
        let mut primary = three.admin(&three.primary);
        primary.run("CREATE DATABASE waits_for_the_lock").unwrap();
        let lag = format!("Replication lag on {replica} exceeds 30 s");
        let waits = "Waiting for global read lock";
        three.field.wait_for_explanation(&[&lag, waits]);
        drop(lock);
        primary.run("DROP DATABASE waits_for_the_lock").unwrap();
    });
}

#[test]
fn a_full_volume() {
    on_shared_cluster(|three| {
        let replica = &three.replicas[0];
        let namespace = &three.field.name.namespace;
        let processes = test_bed().processes(namespace, replica).unwrap();
        let volume = processes.volume().unwrap();
        let _undo = Undo(|| drop(volume.remove_filler()));
        volume.fill_leaving(0).unwrap();
        let full = format!("{replica} is out of disk space");
        let action = format!("Expand PVC data-{replica}-0");
        three.field.wait_for_explanation(&[&full, &action]);
    });
}

#[test]
fn a_slow_volume() {
    on_shared_cluster(|three| {
        let namespace = &three.field.name.namespace;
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
        three.field.wait_for_explanation(&[&slow, instead]);
    });
}

/// Also checks that the suggested discard command works.
#[test]
fn an_errant_transaction() {
    on_shared_cluster(|three| {
        let replica = &three.replicas[0];
        let mut admin = three.admin(replica);
        let before = admin.query_value("SELECT @@gtid_executed").unwrap();
        admin.run("SET GLOBAL super_read_only=0").unwrap();
        admin.run("CREATE DATABASE errant_by_hand").unwrap();
        admin.run("SET GLOBAL super_read_only=1").unwrap();
        let errant = format!("SELECT GTID_SUBTRACT(@@gtid_executed, '{before}')");
        let errant = admin.query_value(&errant).unwrap();
        let command = "kubectl -n e2e-why annotate mysqlcluster shop --overwrite mysql.katazuke.dev/discard='";
        let problem = format!("{replica} has errant transactions");
        let gtids = format!("discard the transactions {errant}");
        let why = three
            .field
            .wait_for_explanation(&[&problem, &gtids, command]);
        let approval = extract_approval(&why, "discard").unwrap();
        let words = ["annotate", "mysqlcluster", "shop", "--overwrite", &approval];
        three.field.kubectl(&words);
    });
}
