//! A fake three-instance cluster that recreates Pods, fails over and updates its status. It tracks
//! faults that no run recorded before injection.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use fake_api::FakeApi;
use fake_api::store::Place;
use serde_json::{Value, json};
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;
use wire::Fault;

use super::operator::Operator;

pub(crate) const GROUP: &str = "mysql.katazuke.dev/v1alpha1";
pub(crate) const NAMESPACE: &str = "db";
const TICK: Duration = Duration::from_millis(100);
/// An instance's downtime after an instantaneous fault.
const AWAY: Duration = Duration::from_secs(4);
/// The timeout of every wait.
const LONGEST: Duration = Duration::from_hours(2);

/// An instance.
pub(crate) struct Server {
    pub(crate) name: String,
    /// Increases with each mysqld start.
    pub(crate) life: u32,
    pub(crate) back_at: Instant,
    pub(crate) active: Option<(String, Fault, Instant)>,
    pub(crate) over: Vec<String>,
    /// The agent accepts connections but does not respond.
    pub(crate) is_mute: bool,
}

impl Server {
    fn new(ordinal: usize) -> Self {
        Self {
            name: format!("shop-{ordinal}"),
            life: 1,
            back_at: Instant::now(),
            active: None,
            over: Vec::new(),
            is_mute: false,
        }
    }
}

pub(crate) struct Cluster {
    pub(crate) servers: Vec<Server>,
    primary: usize,
    epoch: u64,
    /// Fault requests succeed but have no effect.
    pub(crate) never_bites: bool,
    /// One line per injected fault.
    pub(crate) broken: Vec<String>,
    /// Faults missing from every run's status.
    pub(crate) untold: Vec<String>,
    /// Whether the test tables exist.
    pub(crate) tables: bool,
    /// The IDs of acknowledged, stored rows.
    pub(crate) rows: Vec<u64>,
    /// The application password.
    pub(crate) password: String,
    pub(crate) operator: Operator,
}

impl Cluster {
    pub(crate) fn serves(&self, server: usize) -> bool {
        let server = &self.servers[server];
        server.back_at <= Instant::now() && server.active.is_none()
    }

    /// A write needs the primary and one acknowledging replica.
    pub(crate) fn takes_writes(&self) -> bool {
        let serving = (0..self.servers.len()).filter(|one| self.serves(*one));
        self.serves(self.primary) && serving.count() > 1
    }

    pub(crate) fn primary(&self) -> String {
        self.servers[self.primary].name.clone()
    }

    pub(crate) fn is_broken(&self) -> bool {
        self.servers.iter().any(|server| server.active.is_some())
    }

    fn pass(&mut self) {
        let now = Instant::now();
        for server in &mut self.servers {
            let ended = server.active.take_if(|(_, _, until)| *until <= now);
            server.over.extend(ended.map(|(id, _, _)| id));
        }
        let next = (0..self.servers.len()).find(|one| self.serves(*one));
        if !self.serves(self.primary)
            && let Some(next) = next
        {
            self.primary = next;
            self.epoch += 1;
        }
    }

    /// Restarts mysqld.
    pub(crate) fn restart(&mut self, server: usize) {
        let server = &mut self.servers[server];
        server.life += 1;
        server.back_at = Instant::now() + AWAY;
        server.active = None;
    }

    /// The cluster status for this spec generation.
    fn status(&self, generation: &Value) -> Value {
        let is_well = (0..self.servers.len()).all(|one| self.serves(one));
        let (situation, ready) = match is_well {
            true => ("Healthy", "True"),
            false => ("Degraded", "False"),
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
pub(crate) struct World {
    pub(crate) api: FakeApi,
    cluster: Arc<Mutex<Cluster>>,
    pub(crate) begun: Instant,
    _machinery: AbortOnDropHandle<()>,
}

impl World {
    /// Starts a cluster that allows all scenarios.
    pub(crate) fn begin() -> Self {
        let begun = Instant::now();
        let cluster = Cluster {
            servers: (0..3).map(Server::new).collect(),
            primary: 0,
            epoch: 1,
            never_bites: false,
            broken: Vec::new(),
            untold: Vec::new(),
            tables: false,
            rows: Vec::new(),
            password: "app".to_owned(),
            operator: Operator::default(),
        };
        let (api, cluster) = (FakeApi::default(), Arc::new(Mutex::new(cluster)));
        super::agents::allow(&api);
        super::operator::allow(&api);
        let machinery = tokio::spawn(work(api.clone(), cluster.clone(), begun));
        Self {
            api,
            cluster,
            begun,
            _machinery: AbortOnDropHandle::new(machinery),
        }
    }

    pub(crate) fn cluster(&self) -> MutexGuard<'_, Cluster> {
        self.cluster.lock().unwrap()
    }

    pub(crate) fn share(&self) -> Arc<Mutex<Cluster>> {
        self.cluster.clone()
    }

    /// Changes `spec.replicas` and the number of servers.
    pub(crate) fn scale(&self, replicas: usize) {
        let servers = &mut self.cluster().servers;
        servers.truncate(replicas);
        servers.extend((servers.len()..replicas).map(Server::new));
        self.api.change("mysqlclusters", "shop", |cluster| {
            cluster["spec"]["replicas"] = json!(replicas);
        });
    }

    /// Creates a manual run.
    pub(crate) fn run(&self, name: &str, drills: &Value) {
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

    pub(crate) fn is_held(&self, run: &str) -> bool {
        let run = self
            .api
            .get("gamedayruns", NAMESPACE, run)
            .unwrap_or_default();
        let held = run["metadata"]["finalizers"].as_array();
        held.is_some_and(|held| !held.is_empty())
    }

    /// Whether the run has finished and its finalizer is removed.
    pub(crate) fn is_over(&self, run: &str) -> bool {
        self.status(run)["phase"] == "Finished" && !self.is_held(run)
    }

    /// Waits for a condition. On timeout, panics with the runs and events.
    pub(crate) async fn until(&self, what: &str, holds: impl Fn(&Self) -> bool) {
        let begun = Instant::now();
        while !holds(self) {
            assert!(
                begun.elapsed() < LONGEST,
                "waited for: {what}\n{:#?}\n{:#?}",
                self.api.all("gamedayruns"),
                self.told()
            );
            tokio::time::sleep(TICK).await;
        }
    }

    /// Advances virtual time.
    pub(crate) async fn pass(&self, time: Duration) {
        tokio::time::sleep(time).await;
    }

    /// The object, reason and message of every Event, in order.
    pub(crate) fn told(&self) -> Vec<String> {
        self.api.with(|store| {
            let made = store.history.iter();
            let made = made.filter(|it| it.place.plural == "events" && it.kind == "ADDED");
            let line = |event: &Value| {
                let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
                let about = text(&event["regarding"]["name"]);
                format!(
                    "{about} {}: {}",
                    text(&event["reason"]),
                    text(&event["note"])
                )
            };
            made.map(|it| line(&it.object)).collect()
        })
    }
}

/// The wall-clock time at which every test starts.
pub(crate) const MORNING: &str = "2026-01-06T01:00:00Z";

async fn work(api: FakeApi, cluster: Arc<Mutex<Cluster>>, begun: Instant) {
    loop {
        let stored = api.get("mysqlclusters", NAMESPACE, "shop").unwrap();
        let status = {
            let mut cluster = cluster.lock().unwrap();
            cluster.pass();
            cluster.operator.renew(&api, begun.elapsed());
            if let Some((fault, is_told)) = cluster.operator.look(&api) {
                cluster.untold.extend((!is_told).then(|| fault.clone()));
                cluster.broken.push(fault);
            }
            for at in 0..cluster.servers.len() {
                kubelet(&api, &mut cluster, at);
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

/// Replaces a deleted Pod.
fn kubelet(api: &FakeApi, cluster: &mut Cluster, at: usize) {
    let name = cluster.servers[at].name.clone();
    let pod = api.get("pods", NAMESPACE, &name);
    if pod
        .as_ref()
        .is_some_and(|pod| pod["metadata"]["deletionTimestamp"].is_null())
    {
        return;
    }
    if !cluster.operator.makes_a_pod() {
        return;
    }
    if let Some(pod) = pod {
        let uid = pod["metadata"]["uid"].as_str().unwrap();
        let marked = api.with(|store| {
            let place = store.find("pods", &name).cloned().unwrap();
            let marked = store.history.iter().rfind(|change| change.place == place);
            let version = marked.unwrap().version;
            store.remove(&place);
            version
        });
        if !is_told(api, &name, uid, Some(marked)) {
            cluster.untold.push(format!("Pod {name}"));
        }
        cluster.broken.push(format!("delete {name}"));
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
pub(crate) fn is_told(api: &FakeApi, instance: &str, hits: &str, version: Option<u64>) -> bool {
    let runs = Place {
        group_version: GROUP.to_owned(),
        plural: "gamedayruns".to_owned(),
        namespace: String::new(),
        name: String::new(),
    };
    api.with(|store| {
        let then = store.at(version.unwrap_or(store.version()), &runs);
        then.values().any(|run| {
            let drills = run["status"]["drills"].as_array().into_iter().flatten();
            let mut faults = drills.flat_map(|drill| drill["faults"].as_array().unwrap());
            let held = run["metadata"]["finalizers"].as_array();
            held.is_some_and(|held| !held.is_empty())
                && faults.any(|fault| fault["instance"] == instance && fault["hits"] == hits)
        })
    })
}
