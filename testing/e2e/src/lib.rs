//! What the tests against a real Kubernetes share: words short enough that each
//! test is a picture. Needs the local cluster to be up (`cargo xtask cluster
//! up`) and says so when it is not. Never skips, never tries again.

#![allow(
    clippy::unwrap_used,
    clippy::missing_panics_doc,
    reason = "a test stops where its picture is wrong"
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

/// From nothing to Healthy, with other clusters beside it.
const HEALTHY_SECONDS_MAX: u64 = 240;
/// Until what is wrong is told: of a replica that is 30 s behind, when it was so for 30 s.
const SAID_SECONDS_MAX: u64 = 120;
/// Until nothing is left.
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

/// One MySQLCluster in a namespace of its own, both gone after the test.
#[derive(Debug)]
pub struct Field {
    /// The cluster.
    pub name: Name,
    terminal: Mutex<Terminal>,
}

impl Field {
    /// One instance, with these fields of the spec instead.
    pub fn with(test: &str, spec: &Value) -> Self {
        Self::within(&format!("e2e-{test}"), spec)
    }

    /// The same, in a namespace that may hold other things; it is deleted all the same.
    pub fn within(namespace: &str, spec: &Value) -> Self {
        let field = Self {
            name: Name::new(namespace, "shop"),
            terminal: Mutex::new(Terminal::new()),
        };
        stage().make_namespace(&field.name.namespace).unwrap();
        field.set(spec);
        field
    }

    /// One that somebody else makes, in the same namespace.
    pub fn beside(other: &Self, name: &str) -> Self {
        Self {
            name: Name::new(&other.name.namespace, name),
            terminal: Mutex::new(Terminal::new()),
        }
    }

    /// One that somebody else makes, in a namespace of its own.
    pub fn empty(test: &str) -> Self {
        let name = Name::new(&format!("e2e-{test}"), "shop");
        stage().make_namespace(&name.namespace).unwrap();
        Self {
            name,
            terminal: Mutex::new(Terminal::new()),
        }
    }

    /// Applies the spec anew; a field that is not named has its usual value.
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

    /// Waits until the cluster is so.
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

    /// Waits for what is there whether the resource is or not.
    pub fn until_there(&self, what: &str, holds: impl FnMut() -> bool) {
        self.until_there_within(SAID_SECONDS_MAX, what, holds);
    }

    /// The same, for what takes its time.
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

    /// Waits until all is as the spec says.
    pub fn is_healthy(&self) -> Picture {
        self.until(&format!("{} to be Healthy", self.name), Picture::is_settled)
    }

    /// Waits until a condition that is not True, with a reason, and the words
    /// around it tell all of this.
    pub fn says(&self, words: &[&str]) {
        self.wait(
            &format!("{} to say {words:?}", self.name),
            SAID_SECONDS_MAX,
            |picture| {
                let text = everything_said(picture);
                words.iter().all(|word| text.contains(word)) && !picture.is("Ready")
            },
        );
    }

    /// Waits until the namespace, which somebody deletes, is gone.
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

    /// What the operator that leads sees of it and makes of it.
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

    /// Its uid.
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

    /// kubectl in its namespace; what it says.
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
            what: "nothing to be left",
            seconds_max: GONE_SECONDS_MAX,
        };
        let waited = stage().wait(&wait, &mut terminal, &self.name, |stage| {
            left = stage.leftovers(&self.name, uid, retained)?;
            left.extend(stage.stray_mysqlds()?);
            Ok(left.is_empty().then_some(()))
        });
        assert!(waited.is_ok(), "left behind: {left:#?}\n{waited:?}");
    }

    /// A writer through the primary's Service, with a probe beside its clients. As
    /// many clients as the machine's cores let the replicas of the test follow:
    /// nobody is handed over to who is behind, and that would be waited for in vain.
    pub fn writer(&self, clients: u32) -> Writer {
        self.writer_that_pauses(clients, 10)
    }

    /// The same, with a pause of each client between two writes.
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

    /// Stops the writer; every instance holds the same, and every promise.
    pub fn keeps_its_promises(&self, writer: Writer) {
        self.holds(&writer.stop().unwrap());
    }

    /// Every instance holds the same, and all that was ever acknowledged.
    pub fn holds(&self, history: &History) {
        assert!(
            history.acknowledged().count() > 100,
            "hardly anything was written"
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

/// Words of the status: what a user sees with `kubectl describe`.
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

#[allow(clippy::panic, reason = "prints the picture with its line breaks")]
fn panic_with(text: &str) -> ! {
    panic!("{text}")
}
