//! Runs the cluster model in virtual time, and keeps its Pods and status in the fake API server.
//! Tracks faults that no run recorded before injection.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use fake_api::FakeApi;
use fake_api::store::ObjectKey;
use gameday_model::{ClusterModel, START_TIME};
use jiff::Timestamp;
use serde_json::{Value, json};
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use super::database::DatabaseState;
use super::operator::simulate_operator;

pub(crate) const GROUP: &str = "mysql.katazuke.dev/v1alpha1";
pub(crate) const NAMESPACE: &str = "db";
const TICK: Duration = Duration::from_millis(100);
/// The timeout of every wait.
const WAIT_TIMEOUT: Duration = Duration::from_hours(2);

/// What a test shares with the fake agents, operator and database.
pub(crate) struct SharedState {
    pub(crate) api: FakeApi,
    started: Instant,
    cluster: Mutex<ClusterModel>,
    database: Mutex<DatabaseState>,
    unrecorded: Mutex<Vec<String>>,
}

impl SharedState {
    pub(crate) fn now(&self) -> Timestamp {
        START_TIME + self.started.elapsed()
    }

    /// The model, at the current time.
    pub(crate) fn cluster(&self) -> MutexGuard<'_, ClusterModel> {
        let mut cluster = self.cluster.lock().unwrap();
        cluster.now = self.now();
        cluster
    }

    pub(crate) fn database(&self) -> MutexGuard<'_, DatabaseState> {
        self.database.lock().unwrap()
    }

    /// Notes a fault whose exact target no run with a finalizer has recorded, now or at a resource
    /// version.
    pub(crate) fn check_recorded(&self, instance: &str, target_id: &str, version: Option<u64>) {
        if !is_fault_recorded(&self.api, instance, target_id, version) {
            let mut unrecorded = self.unrecorded.lock().unwrap();
            unrecorded.push(format!("{instance} {target_id}"));
        }
    }
}

/// The environment in which the controller runs.
pub(crate) struct TestEnvironment {
    pub(crate) api: FakeApi,
    pub(crate) shared: Arc<SharedState>,
    _task: AbortOnDropHandle<()>,
}

impl TestEnvironment {
    /// Starts a cluster that allows all scenarios.
    pub(crate) fn start() -> Self {
        let api = FakeApi::default();
        let shared = Arc::new(SharedState {
            api: api.clone(),
            started: Instant::now(),
            cluster: Mutex::default(),
            database: Mutex::default(),
            unrecorded: Mutex::default(),
        });
        super::agents::allow_game_days(&api);
        super::operator::allow_operator_faults(&api);
        let task = tokio::spawn(simulate_cluster(shared.clone()));
        Self {
            api,
            shared,
            _task: AbortOnDropHandle::new(task),
        }
    }

    pub(crate) fn cluster(&self) -> MutexGuard<'_, ClusterModel> {
        self.shared.cluster()
    }

    pub(crate) fn database(&self) -> MutexGuard<'_, DatabaseState> {
        self.shared.database()
    }

    /// The faults that were missing from every run's status.
    pub(crate) fn unrecorded(&self) -> Vec<String> {
        self.shared.unrecorded.lock().unwrap().clone()
    }

    /// Changes `spec.replicas` and the number of servers.
    pub(crate) fn scale(&self, replicas: usize) {
        self.cluster().scale(replicas);
        self.api.change("mysqlclusters", "shop", |cluster| {
            cluster["spec"]["replicas"] = json!(replicas);
        });
    }

    /// Creates a manual run.
    pub(crate) fn create_run(&self, name: &str, drills: &Value) {
        let run = json!({"cluster": "shop", "steadyFor": "10s", "drills": drills});
        self.api.put(
            GROUP,
            "gamedayruns",
            json!({
                "apiVersion": GROUP, "kind": "GameDayRun",
                "metadata": {"name": name, "namespace": NAMESPACE},
                "spec": {"gameDay": "weekly", "seed": 1, "endBy": "2026-02-01T00:00:00Z", "run": run},
            }),
        );
    }

    pub(crate) fn status(&self, run: &str) -> Value {
        let run = self.api.get("gamedayruns", NAMESPACE, run);
        run.map_or(Value::Null, |run| run["status"].clone())
    }

    pub(crate) fn has_finalizer(&self, run: &str) -> bool {
        let run = self
            .api
            .get("gamedayruns", NAMESPACE, run)
            .unwrap_or_default();
        let held = run["metadata"]["finalizers"].as_array();
        held.is_some_and(|held| !held.is_empty())
    }

    /// Whether the run has finished and its finalizer is removed.
    pub(crate) fn is_finalized(&self, run: &str) -> bool {
        self.status(run)["phase"] == "Finished" && !self.has_finalizer(run)
    }

    /// Waits for a condition. On timeout, panics with the runs and events.
    pub(crate) async fn wait_until(&self, what: &str, holds: impl Fn(&Self) -> bool) {
        let started = Instant::now();
        while !holds(self) {
            assert!(
                started.elapsed() < WAIT_TIMEOUT,
                "waited for: {what}\n{:#?}\n{:#?}",
                self.api.all("gamedayruns"),
                self.events()
            );
            tokio::time::sleep(TICK).await;
        }
    }

    /// Advances virtual time.
    pub(crate) async fn advance(&self, time: Duration) {
        tokio::time::sleep(time).await;
    }

    /// The object, reason and message of every Event, in order.
    pub(crate) fn events(&self) -> Vec<String> {
        self.api.with_store(|store| {
            let created = store
                .history
                .iter()
                .filter(|it| it.key.plural == "events" && it.kind == "ADDED");
            let line = |event: &Value| {
                let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
                let object = text(&event["regarding"]["name"]);
                format!(
                    "{object} {}: {}",
                    text(&event["reason"]),
                    text(&event["note"])
                )
            };
            created.map(|it| line(&it.object)).collect()
        })
    }
}

async fn simulate_cluster(shared: Arc<SharedState>) {
    let api = &shared.api;
    loop {
        let stored = api.get("mysqlclusters", NAMESPACE, "shop").unwrap();
        let status = {
            let mut cluster = shared.cluster();
            cluster.tick();
            simulate_operator(&shared, &mut cluster);
            for at in 0..cluster.servers.len() {
                replace_deleted_pod(&shared, &mut cluster, at);
            }
            cluster_status(&cluster, &stored["metadata"]["generation"])
        };
        if stored["status"] != status {
            api.change("mysqlclusters", "shop", |cluster| {
                cluster["status"] = status;
            });
        }
        tokio::time::sleep(TICK).await;
    }
}

/// The cluster status for this spec generation.
fn cluster_status(cluster: &ClusterModel, generation: &Value) -> Value {
    let (situation, ready) = if cluster.is_healthy() {
        ("Healthy", "True")
    } else {
        ("Degraded", "False")
    };
    let at = "2026-01-01T00:00:00Z";
    json!({
        "observedGeneration": generation, "situation": situation, "why": "An instance is down.",
        "primary": cluster.primary(),
        "conditions": [{"type": "Ready", "status": ready, "reason": situation,
            "message": "", "lastTransitionTime": at}],
        "ha": {"version": cluster.epoch, "epoch": cluster.epoch, "k": 1, "acknowledge": "Received"},
    })
}

fn replace_deleted_pod(shared: &SharedState, cluster: &mut ClusterModel, at: usize) {
    let api = &shared.api;
    let name = cluster.servers[at].name.clone();
    let pod = api.get("pods", NAMESPACE, &name);
    if pod
        .as_ref()
        .is_some_and(|pod| pod["metadata"]["deletionTimestamp"].is_null())
    {
        return;
    }
    if !cluster.operator.can_write() {
        return;
    }
    if let Some(pod) = pod {
        let uid = pod["metadata"]["uid"].as_str().unwrap();
        let marked = api.with_store(|store| {
            let place = store.find("pods", &name).cloned().unwrap();
            let marked = store.history.iter().rfind(|change| change.key == place);
            let version = marked.unwrap().version;
            store.remove(&place);
            version
        });
        shared.check_recorded(&name, uid, Some(marked));
        cluster.replace_pod(at);
    }
    let labels = json!({
        manifests::labels::CLUSTER: "shop", manifests::labels::COMPONENT: "instance",
    });
    api.put(
        "v1",
        "pods",
        json!({
            "apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": name, "namespace": NAMESPACE, "labels": labels},
            "status": {"podIP": format!("10.0.0.{}", at + 1), "phase": "Running"},
        }),
    );
}

fn is_fault_recorded(api: &FakeApi, instance: &str, target_id: &str, version: Option<u64>) -> bool {
    let runs = ObjectKey {
        group_version: GROUP.to_owned(),
        plural: "gamedayruns".to_owned(),
        namespace: String::new(),
        name: String::new(),
    };
    api.with_store(|store| {
        let then = store.objects_at(version.unwrap_or(store.version()), &runs);
        then.values().any(|run| {
            let drills = run["status"]["drills"].as_array().into_iter().flatten();
            let mut faults = drills.flat_map(|drill| drill["faults"].as_array().unwrap());
            let held = run["metadata"]["finalizers"].as_array();
            held.is_some_and(|held| !held.is_empty())
                && faults.any(|fault| fault["instance"] == instance && fault["hits"] == target_id)
        })
    })
}
