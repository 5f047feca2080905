//! Helpers for end-to-end tests. Except for [`api_server`], they fail unless the local cluster is
//! running (`cargo xtask cluster up`).

#![allow(
    clippy::unwrap_used,
    clippy::missing_panics_doc,
    reason = "test helpers panic on failure"
)]

mod alerts;
mod api_server;
mod browser;
mod children;
mod clients;
mod diagnostics;
mod documentation;
mod guide;
mod helm;
mod idle;
mod mysql_objects;
mod shared_cluster;
mod situations;
mod sql;
mod standalone;

pub use alerts::{AlertWatcher, SIMULATED_ALERTS};
pub use api_server::{ApiServer, api_server};
pub use browser::Browser;
pub use clients::{BackgroundClient, ClientConfig, http_get, python_program, scripts_directory};
pub use diagnostics::plugin;
pub use documentation::{documentation_pages, documented_resources};
pub use guide::{Guide, shell_in_checkout, substitute_official_mysql_image};
pub use helm::{Helm, HelmRelease, chart_directory, conda_program, standalone_kubectl};
pub use idle::audit_log_position;
pub use shared_cluster::{SharedCluster, Topology, Undo};
pub use situations::create_unhealthy_clusters;
pub use standalone::StandaloneServer;

use std::sync::{Mutex, OnceLock, PoisonError};

use k8s_openapi::api::core::v1::Namespace;
use kube::api::DeleteParams;
use kube::{Api, CustomResourceExt};
use serde_json::{Value, json};
use testbed::cluster::{CLIENT_NAMESPACE, Cluster};
use testbed::harness::{Leftover, MysqlClusterName, StatusSnapshot, TestHarness, WaitOptions};
use testbed::host::project_root;
use testbed::image::{MysqlImage, Release};
use testbed::profile::Profile;
use testbed::terminal::Terminal;
use testbed::workload::{Probes, RunArguments, WriteHistory, Writer};

/// The timeout for a new cluster to become Healthy while others are running.
const HEALTHY_SECONDS_MAX: u64 = 240;
/// The timeout for a problem to be reported. Replication lag must first exceed 30 s for 30 s.
const REPORT_SECONDS_MAX: u64 = 120;
/// The timeout for all objects to be deleted.
const DELETE_SECONDS_MAX: u64 = 180;
/// The timeout for a namespace to be deleted. Kubernetes first waits for half of the Pods' grace
/// period of 300 s, even if they stop sooner.
pub const NAMESPACE_DELETE_SECONDS_MAX: u64 = 150 + 90;

static TEST_BED: OnceLock<TestHarness> = OnceLock::new();

/// The MySQL image under test.
pub fn mysql_image() -> MysqlImage {
    MysqlImage::from_env().unwrap()
}

/// The settings of every [`ClusterFixture`].
pub fn profile() -> Profile {
    Profile::from_env().unwrap()
}

/// A local Kubernetes, without Katazuke.
pub fn bare_test_bed() -> TestHarness {
    let up = "these tests need the local cluster: cargo xtask cluster up";
    TestHarness::new(Cluster::attach().expect(up)).unwrap()
}

/// A local Kubernetes with Katazuke on it, installed once.
pub fn test_bed() -> &'static TestHarness {
    TEST_BED.get_or_init(|| {
        let harness = bare_test_bed();
        harness.install(&mut Terminal::new()).unwrap();
        harness
    })
}

/// Requires a cluster without Katazuke; [`test_bed`] then does not install this checkout.
pub fn require_fresh_cluster() {
    let harness = bare_test_bed();
    let crd = api::MySQLCluster::crd_name();
    let installed = harness
        .cluster
        .kubectl(["get", "crd", crd, "--ignore-not-found"]);
    assert!(
        installed.unwrap().is_empty() && TEST_BED.set(harness).is_ok(),
        "Katazuke is already installed, but this test must run alone on a fresh cluster: \
         cargo xtask cluster up --fresh"
    );
}

/// Installs a release on a fresh cluster.
pub fn install_release(release: Release) {
    require_fresh_cluster();
    if let Err(error) = self::test_bed().install_release(release, &mut Terminal::new()) {
        panic_with(&format!("{error}\n{error:?}"));
    }
}

/// A MySQLCluster in its own namespace, which is deleted on drop.
#[derive(Debug)]
pub struct ClusterFixture {
    pub name: MysqlClusterName,
    terminal: Mutex<Terminal>,
}

impl ClusterFixture {
    /// Creates a cluster. `spec` overrides the single-instance defaults.
    pub fn create(test: &str, spec: &Value) -> Self {
        Self::create_in(&format!("e2e-{test}"), spec)
    }

    /// Creates a cluster in the given namespace, which is also deleted on drop.
    pub fn create_in(namespace: &str, spec: &Value) -> Self {
        let cluster = Self::create_namespace(namespace);
        cluster.apply_spec(spec);
        cluster
    }

    fn create_namespace(namespace: &str) -> Self {
        let cluster = Self {
            name: MysqlClusterName::new(namespace, "shop"),
            terminal: Mutex::new(Terminal::new()),
        };
        test_bed().ensure_namespace(namespace).unwrap();
        if let Some(quota) = profile().resource_quota(namespace) {
            test_bed().apply_text(&quota.to_string()).unwrap();
            // A quota is enforced only once its controller has written the status.
            cluster.poll_until("the quota to be enforced", || {
                let used = cluster.field("resourcequotas", "/items/0/status/used");
                used.is_object()
            });
        }
        cluster
    }

    /// A handle for a cluster that the caller creates in the namespace of `other`.
    pub fn sibling(other: &Self, name: &str) -> Self {
        Self {
            name: MysqlClusterName::new(&other.name.namespace, name),
            terminal: Mutex::new(Terminal::new()),
        }
    }

    /// Creates only the namespace. The caller creates the cluster.
    pub fn namespace_only(test: &str) -> Self {
        Self::create_namespace(&format!("e2e-{test}"))
    }

    /// Applies the default spec and the [`profile`], with these overrides.
    pub fn apply_spec(&self, spec: &Value) {
        let MysqlClusterName { namespace, name } = &self.name;
        let mut wanted = json!({
            "replicas": 1,
            "image": mysql_image().reference(),
            "storage": {"size": "400Mi"},
            "resources": {"requests": {"cpu": "50m", "memory": "256Mi"}},
            "config": {"innodb_buffer_pool_size": "32M", "innodb_redo_log_capacity": "32M"},
            "deletion": {"policy": "Delete"},
        });
        merge(&mut wanted, &profile().spec(mysql_image().reference()));
        merge(&mut wanted, spec);
        let resource = json!({
            "apiVersion": format!("{}/{}", api::GROUP, api::VERSION),
            "kind": api::KIND,
            "metadata": {"name": name, "namespace": namespace},
            "spec": wanted,
        });
        test_bed().apply_text(&resource.to_string()).unwrap();
    }

    /// Waits until the MySQLCluster satisfies the predicate.
    pub fn wait_until(
        &self,
        what: &str,
        predicate: impl FnMut(&StatusSnapshot) -> bool,
    ) -> StatusSnapshot {
        self.wait(what, HEALTHY_SECONDS_MAX, predicate)
    }

    fn wait(
        &self,
        what: &str,
        seconds_max: u64,
        predicate: impl FnMut(&StatusSnapshot) -> bool,
    ) -> StatusSnapshot {
        let mut terminal = self.terminal.lock().unwrap_or_else(PoisonError::into_inner);
        let wait = WaitOptions { what, seconds_max };
        match test_bed().wait_until(&wait, &mut terminal, &self.name, predicate) {
            Ok(snapshot) => snapshot,
            Err(error) => panic_with(&error.to_string()),
        }
    }

    /// Waits for a predicate, whether or not the MySQLCluster exists.
    pub fn poll_until(&self, what: &str, holds: impl FnMut() -> bool) {
        self.poll_with_timeout(REPORT_SECONDS_MAX, what, holds);
    }

    /// Like `poll_until`, with a custom timeout.
    pub fn poll_with_timeout(&self, seconds_max: u64, what: &str, mut holds: impl FnMut() -> bool) {
        let wait = WaitOptions { what, seconds_max };
        let mut terminal = self.terminal.lock().unwrap_or_else(PoisonError::into_inner);
        let there = |_: &TestHarness| Ok(holds().then_some(()));
        test_bed()
            .wait(&wait, &mut terminal, &self.name, there)
            .unwrap();
    }

    /// Waits until the cluster is Healthy and matches its spec.
    pub fn wait_until_healthy(&self) -> StatusSnapshot {
        self.wait_until(
            &format!("{} to be Healthy", self.name),
            StatusSnapshot::is_ready_and_healthy,
        )
    }

    /// Waits until the cluster is not Ready and its status contains all `words`.
    pub fn wait_for_problem(&self, words: &[&str]) {
        self.wait(
            &format!("{} to report {words:?}", self.name),
            REPORT_SECONDS_MAX,
            |snapshot| {
                let text = status_text(snapshot);
                words.iter().all(|word| text.contains(word)) && !snapshot.is_condition_true("Ready")
            },
        );
    }

    /// Waits until the namespace no longer exists.
    pub fn wait_for_namespace_deletion(&self) {
        let namespaces: Api<Namespace> = Api::all(test_bed().client());
        let name = &self.name.namespace;
        let what = format!("namespace {name} to be gone");
        let wait = WaitOptions {
            what: &what,
            seconds_max: NAMESPACE_DELETE_SECONDS_MAX,
        };
        let mut terminal = self.terminal.lock().unwrap_or_else(PoisonError::into_inner);
        let gone = |harness: &TestHarness| {
            let there = harness.api_request("read the namespace", namespaces.get_opt(name))?;
            Ok(there.is_none().then_some(()))
        };
        test_bed()
            .wait(&wait, &mut terminal, &self.name, gone)
            .unwrap();
    }

    /// Deletes the namespace and does not wait.
    pub fn delete_namespace(&self) {
        let namespaces: Api<Namespace> = Api::all(test_bed().client());
        let now = DeleteParams::default();
        let deleted = namespaces.delete(&self.name.namespace, &now);
        test_bed()
            .api_request("delete the namespace", deleted)
            .unwrap();
    }

    /// Runs `katazuke explain` in the operator leader's Pod.
    pub fn explain(&self) -> String {
        let leader = test_bed().leader().unwrap().metadata.name.unwrap();
        let MysqlClusterName { namespace, name } = &self.name;
        let words = [
            "--namespace",
            manifests::OPERATOR_NAMESPACE,
            "exec",
            &leader,
            "--",
            "/usr/bin/katazuke",
            "explain",
            namespace,
            name,
        ];
        test_bed().cluster.kubectl(words).unwrap()
    }

    /// The UID of the MySQLCluster.
    pub fn uid(&self) -> String {
        test_bed()
            .snapshot(&self.name)
            .unwrap()
            .unwrap()
            .resource
            .metadata
            .uid
            .unwrap()
    }

    /// Runs kubectl in the cluster's namespace and returns its output.
    pub fn kubectl(&self, words: &[&str]) -> String {
        let mut all = vec!["--namespace", self.name.namespace.as_str()];
        all.extend(words);
        test_bed().cluster.kubectl(all).unwrap()
    }

    /// Deletes the resource and does not wait.
    pub fn delete(&self) {
        let clusters: Api<api::MySQLCluster> =
            Api::namespaced(test_bed().client(), &self.name.namespace);
        let parameters = DeleteParams::default();
        test_bed()
            .api_request("delete", clusters.delete(&self.name.name, &parameters))
            .unwrap();
    }

    /// Waits until nothing of the cluster is left, except retained volumes.
    pub fn assert_no_leftovers(&self, uid: &str, retained: bool) {
        let mut left: Vec<Leftover> = Vec::new();
        let mut terminal = self.terminal.lock().unwrap_or_else(PoisonError::into_inner);
        let wait = WaitOptions {
            what: "all objects to be deleted",
            seconds_max: DELETE_SECONDS_MAX,
        };
        let waited = test_bed().wait(&wait, &mut terminal, &self.name, |harness| {
            left = harness.leftovers(&self.name, uid, retained)?;
            left.extend(harness.orphaned_mysqlds()?);
            Ok(left.is_empty().then_some(()))
        });
        assert!(waited.is_ok(), "left behind: {left:#?}\n{waited:?}");
    }

    /// Starts a writer on the primary Service. Keep `clients` low enough for the replicas to keep
    /// up, because lag blocks switchovers.
    pub fn writer(&self, clients: u32) -> Writer {
        self.throttled_writer(clients, 10)
    }

    /// Starts a writer whose clients pause between writes.
    pub fn throttled_writer(&self, clients: u32, pause_milliseconds: u64) -> Writer {
        self.start_writer(clients, pause_milliseconds, Probes::Concurrent)
    }

    /// Starts a writer that opens no further sessions while a write waits, for a saturated machine.
    pub fn patient_writer(&self, pause_milliseconds: u64) -> Writer {
        self.start_writer(1, pause_milliseconds, Probes::Patient)
    }

    pub fn start_writer(&self, clients: u32, pause_milliseconds: u64, probes: Probes) -> Writer {
        let record = project_root().join(format!("target/e2e/{}.jsonl", self.name.namespace));
        let arguments = RunArguments {
            target: test_bed().primary_target(&self.name, TABLE).unwrap(),
            record,
            clients,
            pause_milliseconds,
            seconds_max: 1800,
            probes,
        };
        Writer::start(CLIENT_NAMESPACE, &arguments).unwrap()
    }

    /// Stops the writer and verifies its history.
    pub fn stop_and_verify(&self, writer: Writer) {
        self.verify_history(&writer.stop().unwrap());
    }

    /// Asserts that all instances are identical and have every acknowledged write.
    pub fn verify_history(&self, history: &WriteHistory) {
        assert!(
            history.acknowledged_writes().count() > 100,
            "too few acknowledged writes"
        );
        let mut terminal = self.terminal.lock().unwrap_or_else(PoisonError::into_inner);
        let agreement = test_bed()
            .check_consistency(&self.name, TABLE, history, &mut terminal)
            .unwrap();
        assert!(
            agreement.verdict.is_consistent(),
            "{:#?}",
            agreement.verdict
        );
    }
}

/// The table that writers fill.
pub const TABLE: &str = "katazuke_writes";

impl Drop for ClusterFixture {
    fn drop(&mut self) {
        let namespaces: Api<Namespace> = Api::all(test_bed().client());
        let name = &self.name.namespace;
        // A failed test must not fail those after it.
        let _ = test_bed().api_request("delete the namespace", async {
            namespaces.delete(name, &DeleteParams::background()).await
        });
    }
}

/// All reasons and messages in the status.
pub fn status_text(snapshot: &StatusSnapshot) -> String {
    let mut text = snapshot.summary();
    let status = snapshot.resource.status.clone().unwrap_or_default();
    for condition in status.conditions {
        text = format!("{text}\n{} {}", condition.reason, condition.message);
    }
    for instance in status.instances {
        let message = instance.message.unwrap_or_default();
        text = format!("{text}\n{} {message}", instance.situation);
    }
    text
}

/// Later values win; maps are merged, all else is replaced.
fn merge(into: &mut Value, from: &Value) {
    match (into, from) {
        (Value::Object(into), Value::Object(from)) => {
            for (key, value) in from {
                merge(into.entry(key.clone()).or_insert(Value::Null), value);
            }
        }
        (into, from) => into.clone_from(from),
    }
}

#[allow(clippy::panic, reason = "preserves line breaks in the message")]
fn panic_with(text: &str) -> ! {
    panic!("{text}")
}
