//! For each fault, `status.why` and `kubectl katazuke explain` must name the cause with the details
//! needed to fix it.

use std::sync::{Mutex, PoisonError};

use e2e::{Field, stage};
use k8s_openapi::api::core::v1::Pod;
use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair, date_time_ymd};
use serde_json::{Value, json};
use testbed::cluster::Cut;
use testbed::stage::{Admin, Passwords, Picture, Signal, consent_in, pod_address};

// Faults that keep a cluster from coming up: one instance each.

/// Creates a cluster, expects `words` in its diagnosis and deletes it.
fn broken(name: &str, spec: &Value, words: &[&str]) {
    let field = Field::with(&format!("why-{name}"), spec);
    field.explains(words);
    ends(&field);
}

fn ends(field: &Field) {
    let uid = field.uid();
    field.delete();
    field.leaves_nothing(&uid, false);
}

#[test]
fn an_image_that_cannot_be_pulled() {
    let image = "localhost/katazuke/no-such:1";
    broken("image", &json!({"image": image}), &["shop-0", image]);
}

#[test]
fn a_setting_that_mysqld_refuses() {
    let spec = json!({"config": {"no_such_setting": "1"}});
    let error = "unknown variable 'no_such_setting=1'";
    broken("my-cnf", &spec, &["shop-0", error, "spec.config"]);
}

#[test]
fn a_secret_that_does_not_exist() {
    let spec = json!({"podTemplate": {"imagePullSecrets": [{"name": "registry"}]}});
    let missing = "spec.podTemplate.imagePullSecrets names Secret registry, which does not exist in namespace e2e-why-secret";
    broken("secret", &spec, &[missing]);
}

/// The Pod reports nothing for ten minutes while the scheduler waits for the volume.
#[test]
fn a_volume_that_is_not_made() {
    let spec = json!({"storage": {"size": "200Mi"}});
    let claim = "claim data-shop-0-0 of storage class local is not bound";
    broken("volume", &spec, &["shop-0", claim, "200Mi is too small"]);
}

#[test]
fn an_authority_that_has_expired() {
    let field = Field::with("why-certificate", &json!({}));
    field.is_healthy();
    let (certificate, key) = expired_authority();
    let patch = json!({"stringData": {"tls.crt": certificate, "tls.key": key}});
    field.kubectl(&["patch", "secret/shop-ca", "--patch", &patch.to_string()]);
    let command = "kubectl -n e2e-why-certificate delete secret shop-ca";
    field.explains(&["Secret shop-ca", "expired on 2021-01-01", command]);
    ends(&field);
}

/// Returns the certificate and key as PEM.
fn expired_authority() -> (String, String) {
    let mut params = CertificateParams::new(Vec::new()).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.not_before = date_time_ymd(2011, 1, 1);
    params.not_after = date_time_ymd(2021, 1, 1);
    let key = KeyPair::generate().unwrap();
    let certificate = params.self_signed(&key).unwrap();
    (certificate.pem(), key.serialize_pem())
}

// Faults that leave a cluster whole: one after the other on the same three instances.

struct Shared {
    cluster: Option<(Field, Passwords)>,
    faults: usize,
}

static SHARED: Mutex<Shared> = Mutex::new(Shared {
    cluster: None,
    faults: 0,
});

/// The last of these tests deletes the shared cluster. After a partial run, the next run reuses it.
fn on_three_in_all() -> usize {
    include_str!("explained.rs")
        .matches("\n    on_three(")
        .count()
}

/// The shared cluster's roles before the fault.
struct Three<'a> {
    field: &'a Field,
    passwords: &'a Passwords,
    primary: String,
    replicas: Vec<String>,
}

fn on_three(fault: impl FnOnce(&Three<'_>)) {
    let mut shared = SHARED.lock().unwrap_or_else(PoisonError::into_inner);
    let Shared { cluster, faults } = &mut *shared;
    let (field, passwords) = cluster.get_or_insert_with(|| {
        // They are heard when servers boot.
        let passwords = Passwords::listen();
        (Field::with("why", &json!({"replicas": 3})), passwords)
    });
    let primary = is_well(field).primary().unwrap().to_owned();
    let pods = field.pods().into_iter().map(|(pod, _)| pod);
    fault(&Three {
        field,
        passwords,
        replicas: pods.filter(|pod| *pod != primary).collect(),
        primary,
    });
    is_well(field);
    *faults += 1;
    if *faults == on_three_in_all() {
        ends(field);
        *cluster = None;
    }
}

fn is_well(field: &Field) -> Picture {
    field.until("nothing to be wrong", |picture| {
        picture.is_settled() && !picture.why().contains(" · ")
    })
}

/// Undoes a fault on drop. A failed undo shows up in the next health check.
struct Undo<F: Fn()>(F);

impl<F: Fn()> Drop for Undo<F> {
    fn drop(&mut self) {
        (self.0)();
    }
}

impl Three<'_> {
    fn admin(&self, pod: &str) -> Admin<'static> {
        let namespace = &self.field.name.namespace;
        stage().admin(namespace, pod, self.passwords).unwrap()
    }

    fn address(&self, pod: &str) -> std::net::Ipv4Addr {
        let pod: Pod = stage().get(&self.field.name.namespace, pod).unwrap();
        pod_address(&pod).unwrap()
    }
}

#[test]
fn a_pause() {
    on_three(|Three { field, .. }| {
        let set = |paused: bool| {
            let patch = json!({"spec": {"paused": paused}});
            stage().change(&field.name, patch).unwrap();
        };
        set(true);
        field.explains(&["spec.paused is true: nothing is done until it is false"]);
        set(false);
    });
}

#[test]
fn a_field_that_another_manager_holds() {
    on_three(|Three { field, .. }| {
        let service = "service/shop-primary";
        field.apply_as("argocd", service, &json!({"spec": {"type": "NodePort"}}));
        field.explains(&["Service shop-primary: .spec.type left to argocd"]);
        field.apply_as("argocd", service, &json!({}));
    });
}

#[test]
fn too_few_that_acknowledge() {
    on_three(|three| {
        let processes = |pod: &String| {
            let namespace = &three.field.name.namespace;
            stage().processes(namespace, pod).unwrap()
        };
        let stopped: Vec<_> = three.replicas.iter().map(processes).collect();
        let signal = |signal: Signal| stopped.iter().try_for_each(|both| both.signal_both(signal));
        let _undo = Undo(|| drop(signal(Signal::SIGCONT)));
        signal(Signal::SIGSTOP).unwrap();
        let [one, other] = [0, 1].map(|of| format!("{}: not reachable", three.replicas[of]));
        let needed = "0 of the 1 ackers that a commit needs are heard";
        three.field.explains(&[needed, &one, &other]);
    });
}

#[test]
fn a_replica_that_does_not_reach_its_primary() {
    on_three(|three| {
        let replica = &three.replicas[0];
        let cuts = Cut::between(three.address(replica), three.address(&three.primary));
        let cluster = &stage().cluster;
        let _undo = Undo(|| cuts.iter().for_each(|cut| drop(cluster.mend(*cut))));
        for cut in cuts {
            cluster.cut(cut).unwrap();
        }
        let who = format!(
            "{replica}: its receiver does not get through to the primary {}",
            three.primary
        );
        three.field.explains(&[&who]);
    });
}

#[test]
fn a_replica_that_lags() {
    on_three(|three| {
        let replica = &three.replicas[0];
        let mut lock = three.admin(replica);
        lock.run("FLUSH TABLES WITH READ LOCK").unwrap();
        let mut primary = three.admin(&three.primary);
        primary.run("CREATE DATABASE waits_for_the_lock").unwrap();
        let lag = "more than 30 s behind";
        let waits = "Waiting for global read lock";
        three.field.explains(&[&format!("{replica}: "), lag, waits]);
        drop(lock);
        primary.run("DROP DATABASE waits_for_the_lock").unwrap();
    });
}

#[test]
fn a_full_volume() {
    on_three(|three| {
        let replica = &three.replicas[0];
        let namespace = &three.field.name.namespace;
        let processes = stage().processes(namespace, replica).unwrap();
        let volume = processes.volume().unwrap();
        let _undo = Undo(|| drop(volume.empty()));
        volume.fill_up_to(0).unwrap();
        let full = format!("{replica}: its volume data-{replica}-0 is full");
        three.field.explains(&[&full, "Enlarge the volume"]);
    });
}

#[test]
fn a_slow_volume() {
    on_three(|three| {
        let namespace = &three.field.name.namespace;
        let processes = stage().processes(namespace, &three.primary).unwrap();
        let device = processes.volume().unwrap().device().unwrap();
        let _undo = Undo(|| drop(processes.throttle_mysqld(&device, 0)));
        processes.throttle_mysqld(&device, 1).unwrap();
        let slow = format!(
            "{0}: a write to its volume data-{0}-0 takes about ",
            three.primary
        );
        let instead = "kubectl katazuke switchover shop --id <an id of your own> --to shop-";
        three.field.explains(&[&slow, instead]);
    });
}

/// Also checks that the suggested discard command works.
#[test]
fn a_replica_that_was_written_to() {
    on_three(|three| {
        let replica = &three.replicas[0];
        let mut admin = three.admin(replica);
        let before = admin.value("SELECT @@gtid_executed").unwrap();
        admin.run("SET GLOBAL super_read_only=0").unwrap();
        admin.run("CREATE DATABASE errant_by_hand").unwrap();
        admin.run("SET GLOBAL super_read_only=1").unwrap();
        let errant = format!("SELECT GTID_SUBTRACT(@@gtid_executed, '{before}')");
        let errant = admin.value(&errant).unwrap();
        let command = "kubectl -n e2e-why annotate mysqlcluster shop --overwrite mysql.katazuke.dev/discard='";
        let holds = format!("{replica}: it holds {errant}");
        let why = three.field.explains(&[&holds, command]);
        let consent = consent_in(&why, "discard").unwrap();
        let words = ["annotate", "mysqlcluster", "shop", "--overwrite", &consent];
        three.field.kubectl(&words);
    });
}
