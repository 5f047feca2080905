//! Clients restart at random while the application's password and the cluster's CA are replaced.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::SeqCst};

use e2e::{ClientConfig, ClusterFixture, Undo, test_bed};
use serde_json::{Value, json};
use testbed::host::{HostError, run_with_stdin, write};
use testbed::object_store::{ObjectStore, SECRET_ACCESS_KEY};
use testbed::workload::wall_micros;

use crate::backup;

const SERVICES: [&str; 3] = ["primary", "replica", "proxy"];
const NEW_PASSWORD: &str = "Rotated-password-2";
const LOGINS_PER_START_MAX: u64 = 8;
const DISTRIBUTED_AT: &str = "mysql.katazuke.dev/ca-distributed-at";
/// The operator gives kubelets 120 s for each phase. The local ones sync every 5 s instead of 60,
/// and mysqld reloads within 10 s, so the test leaves them 25 s.
const SKIPPED_SECONDS: i64 = 95;

#[test]
fn restarting_clients_see_no_failed_login() {
    let _store = ObjectStore::start(&test_bed().cluster).unwrap();
    let cluster = &ClusterFixture::namespace_only("rotation");
    backup::apply_credentials(cluster, SECRET_ACCESS_KEY);
    cluster.apply_spec(&json!({
        "replicas": 2,
        "proxy": {},
        "backup": {"store": backup::store()},
        "password": {"gracePeriod": "1h"},
    }));
    cluster.wait_until_healthy();
    cluster.poll_until("two proxy Pods to be available", || {
        cluster.field("deployment/shop-proxy", "/status/availableReplicas") == 2
    });
    wait_for_logins(cluster);
    let pod_uids = || ["pod/shop-0", "pod/shop-1"].map(|pod| cluster.field(pod, "/metadata/uid"));
    let pods = pod_uids();
    let old_ca = trust_bundle(cluster);
    let old_logins = SERVICES.map(|service| cluster.service_client(service));

    let clients = &Clients::default();
    let seed = wall_micros().to_string();
    println!("seed {seed}");
    std::thread::scope(|scope| {
        let _stop = Undo(|| clients.is_done.store(true, SeqCst));
        for (service, starts) in SERVICES.into_iter().zip(&clients.starts) {
            let seed = &seed;
            scope.spawn(move || clients.run(cluster, service, starts, seed));
        }
        clients.wait_for_restarts(cluster);
        patch_tls(cluster, &json!({"caRotation": 1}));
        shorten_wait(cluster, "next.crt");

        let patch = json!({"stringData": {"password": NEW_PASSWORD}});
        cluster.kubectl(&["patch", "secret/shop-app", "--patch", &patch.to_string()]);
        wait_for_logins(cluster);
        clients.is_password_in_effect.store(true, SeqCst);

        clients.wait_for_restarts(cluster);
        cluster.wait_for_warning(&["CaRotationNeedsConfirmation"]);
        for never_restarted in &old_logins {
            log_in(never_restarted, &old_ca).unwrap();
        }
        patch_tls(cluster, &json!({"caRotationConfirmed": 1}));
        shorten_wait(cluster, "previous.crt");
        for pod in ["shop-0", "shop-1"] {
            cluster.poll_until(&format!("{pod} to lose the old CA"), || {
                let script = "echo \"$(</etc/katazuke/tls/ca.crt)\"";
                let mounted = cluster.kubectl(&["exec", pod, "--", "bash", "-c", script]);
                mounted.matches("BEGIN CERTIFICATE").count() == 1
            });
        }
        assert!(!trust_bundle(cluster).contains(&old_ca));
        clients.wait_for_restarts(cluster);
    });
    println!(
        "{:?} logins after {:?} starts",
        clients.logins, clients.starts
    );
    assert_eq!(*clients.failures.lock().unwrap(), [] as [String; 0]);
    for service in SERVICES {
        let error = log_in(&cluster.service_client(service), &old_ca).unwrap_err();
        assert!(error.to_string().contains("ERROR 2026"), "{error}");
    }

    // A switchover makes the replica and the archiver connect with their new certificates.
    cluster.wait_until("a backup", |it| {
        it.is_condition_true(api::BACKED_UP) && it.is_ready_and_healthy()
    });
    test_bed()
        .switch_over(&cluster.name, "rotation", Some("1"))
        .unwrap();
    cluster.wait_until("shop-0 to replicate from shop-1", |status| {
        status.is_ready_and_healthy() && status.primary() == Some("shop-1")
    });
    cluster.app_sql("CREATE TABLE t (id INT PRIMARY KEY)");
    let executed = cluster.executed_gtids();
    cluster.poll_until("the write to be archived", || {
        backup::archiver_status(cluster)["archived"] == executed
    });
    assert_eq!(pod_uids(), pods);
}

/// One client for each of [`SERVICES`].
#[derive(Default)]
struct Clients {
    is_done: AtomicBool,
    is_password_in_effect: AtomicBool,
    starts: [AtomicU32; 3],
    logins: AtomicU32,
    failures: Mutex<Vec<String>>,
}

impl Clients {
    /// Reads the Secret only at each start, and restarts after a random number of logins.
    fn run(&self, cluster: &ClusterFixture, service: &str, starts: &AtomicU32, seed: &str) {
        let address = cluster.service_address(service);
        let hasher = BuildHasherDefault::<DefaultHasher>::default();
        while !self.is_done.load(SeqCst) {
            let random = hasher.hash_one((seed, service, starts.fetch_add(1, SeqCst)));
            let account = test_bed().app_credentials(&cluster.name).unwrap();
            let trusted = trust_bundle(cluster);
            let client = ClientConfig::new(address, &account);
            for _ in 0..=random % LOGINS_PER_START_MAX {
                let is_early =
                    account.password == NEW_PASSWORD && !self.is_password_in_effect.load(SeqCst);
                self.logins.fetch_add(1, SeqCst);
                if let Err(error) = log_in(&client, &trusted)
                    && !(is_early && error.to_string().contains("ERROR 1045"))
                {
                    self.failures
                        .lock()
                        .unwrap()
                        .push(format!("{service}: {error}"));
                }
            }
        }
    }

    /// Waits until each client has read the current Secret and logged in with it.
    fn wait_for_restarts(&self, cluster: &ClusterFixture) {
        let targets = self.starts.each_ref().map(|it| (it, it.load(SeqCst) + 2));
        cluster.poll_until("every client to restart", || {
            targets
                .iter()
                .all(|(starts, target)| starts.load(SeqCst) >= *target)
        });
    }
}

/// The statement limits the rate of logins.
fn log_in(client: &ClientConfig, trusted: &str) -> Result<String, HostError> {
    let file = tempfile::NamedTempFile::new().unwrap();
    write(file.path(), trusted).unwrap();
    let command = &mut client.mysql();
    command
        .args(["--ssl-mode=VERIFY_CA", "--ssl-ca"])
        .arg(file.path());
    run_with_stdin(command, "DO SLEEP(0.2)")
}

fn wait_for_logins(cluster: &ClusterFixture) {
    for service in SERVICES {
        cluster.wait_for_rows(&cluster.service_client(service), "SELECT 1", "1");
    }
}

fn trust_bundle(cluster: &ClusterFixture) -> String {
    test_bed()
        .secret(&cluster.name.namespace, "shop-app", "ca.crt")
        .unwrap()
}

fn patch_tls(cluster: &ClusterFixture, tls: &Value) {
    let patch = json!({"spec": {"tls": tls}});
    test_bed().patch_cluster(&cluster.name, patch).unwrap();
}

/// Backdates the start of the wait in the phase in which the CA Secret has `key`.
fn shorten_wait(cluster: &ClusterFixture, key: &str) {
    let mut start = None;
    cluster.poll_until(&format!("the agents to be checked with {key}"), || {
        let secret = cluster.json("secret/shop-ca");
        let annotation = secret["metadata"]["annotations"][DISTRIBUTED_AT].as_str();
        start = annotation.map(|time| time.parse::<i64>().unwrap());
        start.is_some() && secret["data"][key].is_string()
    });
    let annotation = format!("{DISTRIBUTED_AT}={}", start.unwrap() - SKIPPED_SECONDS);
    cluster.kubectl(&["annotate", "--overwrite", "secret/shop-ca", &annotation]);
}
