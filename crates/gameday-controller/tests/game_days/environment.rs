//! A fake three-instance cluster that recreates Pods, fails over and updates its status. It tracks
//! faults that no run recorded before injection.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use fake_api::FakeApi;
use fake_api::store::ObjectKey;
use serde_json::{Value, json};
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;
use wire::AgentFault;

use super::operator::FakeOperator;

pub(crate) const GROUP: &str = "mysql.katazuke.dev/v1alpha1";
pub(crate) const NAMESPACE: &str = "db";
const TICK: Duration = Duration::from_millis(100);
/// An instance's downtime after an instantaneous fault.
const RESTART_DURATION: Duration = Duration::from_secs(4);
/// The timeout of every wait.
const WAIT_TIMEOUT: Duration = Duration::from_hours(2);

pub(crate) struct FakeInstance {
    pub(crate) name: String,
    /// Increases with each mysqld start.
    pub(crate) process_generation: u32,
    pub(crate) available_at: Instant,
    pub(crate) active: Option<(String, AgentFault, Instant)>,
    pub(crate) ended: Vec<String>,
    /// The agent accepts connections but does not respond.
    pub(crate) is_unresponsive: bool,
}

impl FakeInstance {
    fn new(ordinal: usize) -> Self {
        Self {
            name: format!("shop-{ordinal}"),
            process_generation: 1,
            available_at: Instant::now(),
            active: None,
            ended: Vec::new(),
            is_unresponsive: false,
        }
    }
}

pub(crate) struct FakeCluster {
    pub(crate) servers: Vec<FakeInstance>,
    primary: usize,
    epoch: u64,
    /// Fault requests succeed but have no effect.
    pub(crate) ignores_faults: bool,
    /// One line per injected fault.
    pub(crate) injected: Vec<String>,
    /// Faults missing from every run's status.
    pub(crate) unrecorded: Vec<String>,
    /// Whether the test tables exist.
    pub(crate) tables: bool,
    /// The IDs of acknowledged, stored rows.
    pub(crate) rows: Vec<u64>,
    /// The application password.
    pub(crate) password: String,
    pub(crate) operator: FakeOperator,
}

impl FakeCluster {
    pub(crate) fn is_serving(&self, server: usize) -> bool {
        let server = &self.servers[server];
        server.available_at <= Instant::now() && server.active.is_none()
    }

    /// A write needs the primary and one acknowledging replica.
    pub(crate) fn is_writable(&self) -> bool {
        let serving = (0..self.servers.len()).filter(|ordinal| self.is_serving(*ordinal));
        self.is_serving(self.primary) && serving.count() > 1
    }

    pub(crate) fn primary(&self) -> String {
        self.servers[self.primary].name.clone()
    }

    pub(crate) fn has_active_fault(&self) -> bool {
        self.servers.iter().any(|server| server.active.is_some())
    }

    fn tick(&mut self) {
        let now = Instant::now();
        for server in &mut self.servers {
            let ended = server.active.take_if(|(_, _, until)| *until <= now);
            server.ended.extend(ended.map(|(id, _, _)| id));
        }
        let next = (0..self.servers.len()).find(|ordinal| self.is_serving(*ordinal));
        if !self.is_serving(self.primary)
            && let Some(next) = next
        {
            self.primary = next;
            self.epoch += 1;
        }
    }

    /// Restarts mysqld.
    pub(crate) fn restart(&mut self, server: usize) {
        let server = &mut self.servers[server];
        server.process_generation += 1;
        server.available_at = Instant::now() + RESTART_DURATION;
        server.active = None;
    }

    /// The cluster status for this spec generation.
    fn status(&self, generation: &Value) -> Value {
        let is_healthy = (0..self.servers.len()).all(|ordinal| self.is_serving(ordinal));
        let (situation, ready) = if is_healthy {
            ("Healthy", "True")
        } else {
            ("Degraded", "False")
        };
        let at = "2026-01-01T00:00:00Z";
        json!({
            "observedGeneration": generation, "situation": situation, "why": "An instance is down.",
            "primary": self.primary(),
            "conditions": [{"type": "Ready", "status": ready, "reason": situation,
                "message": "", "lastTransitionTime": at}],
            "ha": {"version": self.epoch, "epoch": self.epoch, "k": 1, "acknowledge": "Received"},
        })
    }
}

/// The environment in which the controller runs.
pub(crate) struct TestEnvironment {
    pub(crate) api: FakeApi,
    cluster: Arc<Mutex<FakeCluster>>,
    pub(crate) started: Instant,
    _task: AbortOnDropHandle<()>,
}

impl TestEnvironment {
    /// Starts a cluster that allows all scenarios.
    pub(crate) fn start() -> Self {
        let started = Instant::now();
        let cluster = FakeCluster {
            servers: (0..3).map(FakeInstance::new).collect(),
            primary: 0,
            epoch: 1,
            ignores_faults: false,
            injected: Vec::new(),
            unrecorded: Vec::new(),
            tables: false,
            rows: Vec::new(),
            password: "app".to_owned(),
            operator: FakeOperator::default(),
        };
        let api = FakeApi::default();
        let cluster = Arc::new(Mutex::new(cluster));
        super::agents::allow_game_days(&api);
        super::operator::allow_operator_faults(&api);
        let task = tokio::spawn(simulate_cluster(api.clone(), cluster.clone(), started));
        Self {
            api,
            cluster,
            started,
            _task: AbortOnDropHandle::new(task),
        }
    }

    pub(crate) fn cluster(&self) -> MutexGuard<'_, FakeCluster> {
        self.cluster.lock().unwrap()
    }

    pub(crate) fn shared_cluster(&self) -> Arc<Mutex<FakeCluster>> {
        self.cluster.clone()
    }

    /// Changes `spec.replicas` and the number of servers.
    pub(crate) fn scale(&self, replicas: usize) {
        let servers = &mut self.cluster().servers;
        servers.truncate(replicas);
        servers.extend((servers.len()..replicas).map(FakeInstance::new));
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

/// The wall-clock time at which every test starts.
pub(crate) const START_TIME: &str = "2026-01-06T01:00:00Z";

async fn simulate_cluster(api: FakeApi, cluster: Arc<Mutex<FakeCluster>>, started: Instant) {
    loop {
        let stored = api.get("mysqlclusters", NAMESPACE, "shop").unwrap();
        let status = {
            let mut cluster = cluster.lock().unwrap();
            cluster.tick();
            cluster.operator.renew_lease(&api, started.elapsed());
            if let Some((fault, recorded)) = cluster.operator.poll_fault_request(&api) {
                cluster
                    .unrecorded
                    .extend((!recorded).then(|| fault.clone()));
                cluster.injected.push(fault);
            }
            for at in 0..cluster.servers.len() {
                replace_deleted_pod(&api, &mut cluster, at);
            }
            cluster.status(&stored["metadata"]["generation"])
        };
        if stored["status"] != status {
            api.change("mysqlclusters", "shop", |cluster| {
                cluster["status"] = status;
            });
        }
        tokio::time::sleep(TICK).await;
    }
}

fn replace_deleted_pod(api: &FakeApi, cluster: &mut FakeCluster, at: usize) {
    let name = cluster.servers[at].name.clone();
    let pod = api.get("pods", NAMESPACE, &name);
    if pod
        .as_ref()
        .is_some_and(|pod| pod["metadata"]["deletionTimestamp"].is_null())
    {
        return;
    }
    if !cluster.operator.try_create_pod() {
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
        if !is_fault_recorded(api, &name, uid, Some(marked)) {
            cluster.unrecorded.push(format!("Pod {name}"));
        }
        cluster.injected.push(format!("delete {name}"));
        cluster.restart(at);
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

/// Whether a run with a finalizer recorded this exact target, now or at a resource version.
pub(crate) fn is_fault_recorded(
    api: &FakeApi,
    instance: &str,
    target_id: &str,
    version: Option<u64>,
) -> bool {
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
