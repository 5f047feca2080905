//! Helpers for end-to-end tests. They fail unless the local cluster is running (`cargo xtask
//! cluster up`).

#![allow(
    clippy::unwrap_used,
    clippy::missing_panics_doc,
    reason = "test helpers panic on failure"
)]

mod alerts;
mod children;
mod explained;
mod inside;
mod quiet;
mod situations;

pub use alerts::{Alarms, NOT_CAUSED};
pub use quiet::position;
pub use situations::situations;

use std::sync::{Mutex, OnceLock, PoisonError};

use k8s_openapi::api::core::v1::Namespace;
use kube::api::DeleteParams;
use kube::{Api, CustomResourceExt};
use serde_json::{Value, json};
use testbed::cluster::{CLIENT_NAMESPACE, Cluster};
use testbed::host::project_root;
use testbed::image::MYSQL;
use testbed::stage::{Leftover, Name, Picture, Stage, Wait};
use testbed::terminal::Terminal;
use testbed::workload::{History, RunArguments, Writer};

/// The timeout for a new cluster to become Healthy while others are running.
const HEALTHY_SECONDS_MAX: u64 = 240;
/// The timeout for a problem to be reported. Replication lag must first exceed 30 s for 30 s.
const SAID_SECONDS_MAX: u64 = 120;
/// The timeout for all objects to be deleted.
const GONE_SECONDS_MAX: u64 = 180;

static STAGE: OnceLock<Stage> = OnceLock::new();

/// A local Kubernetes, without Katazuke.
pub fn bare_stage() -> Stage {
    let up = "these tests need the local cluster: cargo xtask cluster up";
    Stage::on(Cluster::attach().expect(up)).unwrap()
}

/// A local Kubernetes with Katazuke on it, installed once.
pub fn stage() -> &'static Stage {
    STAGE.get_or_init(|| {
        let stage = bare_stage();
        stage.install(&mut Terminal::new()).unwrap();
        stage
    })
}

/// Installs the last release; [`stage`] then does not install this checkout.
pub fn install_release() {
    let stage = bare_stage();
    let crd = api::MySQLCluster::crd_name();
    let installed = stage
        .cluster
        .kubectl(["get", "crd", crd, "--ignore-not-found"]);
    assert!(
        installed.unwrap().is_empty() && STAGE.set(stage).is_ok(),
        "Katazuke is already installed, but the upgrade test must run alone on a fresh \
         cluster: cargo xtask test --tier upgrade"
    );
    if let Err(error) = self::stage().install_release(&mut Terminal::new()) {
        panic_with(&format!("{error}\n{error:?}"));
    }
}

/// A MySQLCluster in its own namespace, which is deleted on drop.
#[derive(Debug)]
pub struct Field {
    /// The cluster.
    pub name: Name,
    terminal: Mutex<Terminal>,
}

impl Field {
    /// Creates a cluster. `spec` overrides the single-instance defaults.
    pub fn with(test: &str, spec: &Value) -> Self {
        Self::within(&format!("e2e-{test}"), spec)
    }

    /// Creates a cluster in the given namespace, which is also deleted on drop.
    pub fn within(namespace: &str, spec: &Value) -> Self {
        let field = Self {
            name: Name::new(namespace, "shop"),
            terminal: Mutex::new(Terminal::new()),
        };
        stage().make_namespace(&field.name.namespace).unwrap();
        field.set(spec);
        field
    }

    /// A handle for a cluster that the caller creates in the namespace of `other`.
    pub fn beside(other: &Self, name: &str) -> Self {
        Self {
            name: Name::new(&other.name.namespace, name),
            terminal: Mutex::new(Terminal::new()),
        }
    }

    /// Creates only the namespace. The caller creates the cluster.
    pub fn empty(test: &str) -> Self {
        let name = Name::new(&format!("e2e-{test}"), "shop");
        stage().make_namespace(&name.namespace).unwrap();
        Self {
            name,
            terminal: Mutex::new(Terminal::new()),
        }
    }

    /// Applies the default spec with these overrides.
    pub fn set(&self, spec: &Value) {
        let Name { namespace, name } = &self.name;
        let mut wanted = json!({
            "replicas": 1,
            "image": MYSQL,
            "storage": {"size": "400Mi"},
            "resources": {"requests": {"cpu": "50m", "memory": "256Mi"}},
            "config": {"innodb_buffer_pool_size": "32M", "innodb_redo_log_capacity": "32M"},
            "deletion": {"policy": "Delete"},
        });
        merge(&mut wanted, spec);
        let resource = json!({
            "apiVersion": format!("{}/{}", api::GROUP, api::VERSION),
            "kind": api::KIND,
            "metadata": {"name": name, "namespace": namespace},
            "spec": wanted,
        });
        stage().apply_text(&resource.to_string()).unwrap();
    }

    /// Waits until the MySQLCluster satisfies the predicate.
    pub fn until(&self, what: &str, is_so: impl FnMut(&Picture) -> bool) -> Picture {
        self.wait(what, HEALTHY_SECONDS_MAX, is_so)
    }

    fn wait(&self, what: &str, seconds_max: u64, is_so: impl FnMut(&Picture) -> bool) -> Picture {
        let mut terminal = self.terminal.lock().unwrap_or_else(PoisonError::into_inner);
        let wait = Wait { what, seconds_max };
        match stage().wait_until(&wait, &mut terminal, &self.name, is_so) {
            Ok(picture) => picture,
            Err(error) => panic_with(&error.to_string()),
        }
    }

    /// Waits for a predicate, whether or not the MySQLCluster exists.
    pub fn until_there(&self, what: &str, holds: impl FnMut() -> bool) {
        self.until_there_within(SAID_SECONDS_MAX, what, holds);
    }

    /// Like `poll_until`, with a custom timeout.
    pub fn until_there_within(
        &self,
        seconds_max: u64,
        what: &str,
        mut holds: impl FnMut() -> bool,
    ) {
        let wait = Wait { what, seconds_max };
        let mut terminal = self.terminal.lock().unwrap_or_else(PoisonError::into_inner);
        let there = |_: &Stage| Ok(holds().then_some(()));
        stage()
            .wait(&wait, &mut terminal, &self.name, there)
            .unwrap();
    }

    /// Waits until the cluster is Healthy and matches its spec.
    pub fn is_healthy(&self) -> Picture {
        self.until(&format!("{} to be Healthy", self.name), Picture::is_settled)
    }

    /// Waits until the cluster is not Ready and its status contains all `words`.
    pub fn says(&self, words: &[&str]) {
        self.wait(
            &format!("{} to report {words:?}", self.name),
            SAID_SECONDS_MAX,
            |picture| {
                let text = everything_said(picture);
                words.iter().all(|word| text.contains(word)) && !picture.is("Ready")
            },
        );
    }

    /// Waits until the namespace no longer exists.
    pub fn namespace_ends(&self, seconds_max: u64) {
        let namespaces: Api<Namespace> = Api::all(stage().client());
        let name = &self.name.namespace;
        let what = format!("namespace {name} to be gone");
        let wait = Wait {
            what: &what,
            seconds_max,
        };
        let mut terminal = self.terminal.lock().unwrap_or_else(PoisonError::into_inner);
        let gone = |stage: &Stage| {
            let there = stage.ask("read the namespace", namespaces.get_opt(name))?;
            Ok(there.is_none().then_some(()))
        };
        stage()
            .wait(&wait, &mut terminal, &self.name, gone)
            .unwrap();
    }

    /// Deletes the namespace and does not wait.
    pub fn delete_namespace(&self) {
        let namespaces: Api<Namespace> = Api::all(stage().client());
        let now = DeleteParams::default();
        let deleted = namespaces.delete(&self.name.namespace, &now);
        stage().ask("delete the namespace", deleted).unwrap();
    }

    /// Runs `katazuke explain` in the operator leader's Pod.
    pub fn explained(&self) -> String {
        let leader = stage().leader().unwrap().metadata.name.unwrap();
        let Name { namespace, name } = &self.name;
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
        stage().cluster.kubectl(words).unwrap()
    }

    /// The UID of the MySQLCluster.
    pub fn uid(&self) -> String {
        stage()
            .look(&self.name)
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
        stage().cluster.kubectl(all).unwrap()
    }

    /// Deletes the resource and does not wait.
    pub fn delete(&self) {
        let clusters: Api<api::MySQLCluster> =
            Api::namespaced(stage().client(), &self.name.namespace);
        let parameters = DeleteParams::default();
        stage()
            .ask("delete", clusters.delete(&self.name.name, &parameters))
            .unwrap();
    }

    /// Waits until nothing of the cluster is left, except retained volumes.
    pub fn leaves_nothing(&self, uid: &str, retained: bool) {
        let mut left: Vec<Leftover> = Vec::new();
        let mut terminal = self.terminal.lock().unwrap_or_else(PoisonError::into_inner);
        let wait = Wait {
            what: "all objects to be deleted",
            seconds_max: GONE_SECONDS_MAX,
        };
        let waited = stage().wait(&wait, &mut terminal, &self.name, |stage| {
            left = stage.leftovers(&self.name, uid, retained)?;
            left.extend(stage.stray_mysqlds()?);
            Ok(left.is_empty().then_some(()))
        });
        assert!(waited.is_ok(), "left behind: {left:#?}\n{waited:?}");
    }

    /// Starts a writer on the primary Service. Keep `clients` low enough for the replicas to keep
    /// up, because lag blocks switchovers.
    pub fn writer(&self, clients: u32) -> Writer {
        self.writer_that_pauses(clients, 10)
    }

    /// Starts a writer whose clients pause between writes.
    pub fn writer_that_pauses(&self, clients: u32, pause_milliseconds: u64) -> Writer {
        let record = project_root().join(format!("target/e2e/{}.jsonl", self.name.namespace));
        let arguments = RunArguments {
            target: stage().primary(&self.name, TABLE).unwrap(),
            record,
            clients,
            pause_milliseconds,
            seconds_max: 900,
        };
        Writer::start(CLIENT_NAMESPACE, &arguments).unwrap()
    }

    /// Stops the writer and verifies its history.
    pub fn keeps_its_promises(&self, writer: Writer) {
        self.holds(&writer.stop().unwrap());
    }

    /// Asserts that all instances are identical and have every acknowledged write.
    pub fn holds(&self, history: &History) {
        assert!(
            history.acknowledged().count() > 100,
            "too few acknowledged writes"
        );
        let mut terminal = self.terminal.lock().unwrap_or_else(PoisonError::into_inner);
        let agreement = stage()
            .agreement(&self.name, TABLE, history, &mut terminal)
            .unwrap();
        assert!(agreement.verdict.holds(), "{:#?}", agreement.verdict);
    }
}

/// The table that writers fill.
pub const TABLE: &str = "katazuke_writes";

impl Drop for Field {
    fn drop(&mut self) {
        let namespaces: Api<Namespace> = Api::all(stage().client());
        let name = &self.name.namespace;
        // A failed test must not fail those after it.
        let _ = stage().ask("delete the namespace", async {
            namespaces.delete(name, &DeleteParams::background()).await
        });
    }
}

/// All reasons and messages in the status.
pub fn everything_said(picture: &Picture) -> String {
    let mut text = picture.sentence();
    let status = picture.resource.status.clone().unwrap_or_default();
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
