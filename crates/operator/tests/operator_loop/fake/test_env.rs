//! Simulated clusters behind the fake API server, in virtual time. One task runs the kubelets, the
//! garbage collector and the simulator. Tests start operators separately.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use fake_agent::convert::ordinal;
use fake_api::FakeApi;
use fake_api::store::{Change, FOREGROUND_FINALIZER, ObjectKey, StoredObject, mounted_pvcs};
use katazuke_core::observed::Role;
use katazuke_core::record::Ordinal;
use operator::faults::FaultAllowlist;
use serde_json::{Value, json};
use sim::SimulatedCluster;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use super::images;
use super::sql_objects::SqlModel;

/// The sync interval of the simulated kubelets and controllers.
const SYNC_INTERVAL: Duration = Duration::from_millis(25);
/// How long a test waits for a condition, unless it names a limit.
pub(crate) const WAIT_TIMEOUT: Duration = Duration::from_mins(2);
/// The namespace of all test clusters.
pub(crate) const NAMESPACE: &str = "db";
pub(crate) const GROUP: &str = "mysql.katazuke.dev/v1alpha1";
/// An admission hook sets this `schedulerName` to make a Pod unschedulable.
pub(crate) const NO_NODE: &str = "no-node";
/// The annotation of such a Pod that has the scheduler's explanation.
pub(crate) const SCHEDULER_MESSAGE: &str = "test/scheduler-message";

/// Identifies the Pod that has an IP address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PodIdentity {
    pub(crate) cluster: String,
    pub(crate) cluster_uid: String,
    pub(crate) ordinal: Ordinal,
    pub(crate) pod_uid: String,
    pub(crate) image: String,
}

/// Simulated state outside the API server.
#[derive(Clone, Default)]
pub(crate) struct SimulationState {
    pub(crate) models: BTreeMap<String, SimulatedCluster>,
    pub(crate) pods_by_ip: BTreeMap<IpAddr, PodIdentity>,
    pvcs: BTreeSet<String>,
    addresses: u16,
    /// Instances whose agents accept connections but never respond.
    pub(crate) unresponsive: BTreeSet<String>,
    /// The TLS configuration by instance name. An agent without one accepts every connection.
    pub(crate) agent_tls: BTreeMap<String, Arc<rustls::ServerConfig>>,
    /// Added to the operators' time of day.
    pub(crate) clock_offset: jiff::SignedDuration,
    /// Rollback archives by instance name.
    pub(crate) archives: BTreeMap<String, Vec<wire::RollbackArchive>>,
    /// Changes the state that every agent reports.
    pub(crate) adjust_state: Option<fn(&mut wire::AgentState)>,
    /// Disk usage by instance name.
    pub(crate) disks: BTreeMap<String, wire::DiskUsage>,
    /// Agent warnings and repairs by instance name.
    pub(crate) notices: BTreeMap<String, (Vec<wire::AgentWarning>, Vec<wire::AgentRepair>)>,
    /// Clusters whose status was restored from an older copy. The simulator keeps the lost HA
    /// record until a newer one is written.
    pub(crate) status_restored: BTreeSet<String>,
    /// The responses of archivers and Jobs to a status request.
    pub(crate) status_routes: BTreeMap<IpAddr, Value>,
    /// The declared databases and accounts.
    pub(crate) sql: SqlModel,
    /// The instances that do not pass the upgrade check.
    pub(crate) upgrade_answers: BTreeMap<String, super::images::UpgradeAnswer>,
    /// What each agent last received as `spec.proxy.harmlessObjects`.
    pub(crate) harmless_objects: BTreeMap<String, Vec<String>>,
    /// What each agent last received as `spec.password`.
    pub(crate) application_settings: BTreeMap<String, wire::application::Settings>,
    /// The number of upcoming commands to reject.
    pub(crate) refuse_next: u32,
    /// Whether new operators start with game days disabled.
    pub(crate) game_days_disabled: bool,
    /// Clusters whose game days may inject faults into new operators.
    pub(crate) operator_faults: FaultAllowlist,
    /// The image of new operators, if it is not the default.
    pub(crate) operator_image: Option<&'static str>,
}

/// A fake API server and the simulated clusters behind it.
pub(crate) struct TestEnv {
    pub(crate) api: FakeApi,
    pub(crate) simulation: Arc<Mutex<SimulationState>>,
    pub(crate) clock: Clock,
    _controllers: AbortOnDropHandle<()>,
}

/// Converts tokio time to simulator time.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Clock {
    started_at: Instant,
    offset_millis: u64,
}

impl Clock {
    /// Every test starts at 2027-01-01T00:00:00Z.
    pub(crate) fn time_of_day(self) -> jiff::Timestamp {
        jiff::Timestamp::constant(1_798_761_600, 0) + Duration::from_millis(self.now())
    }

    pub(crate) fn now(self) -> u64 {
        self.offset_millis + u64::try_from(self.started_at.elapsed().as_millis()).unwrap()
    }
}

/// A saved environment from which several runs can start.
#[derive(Clone)]
pub(crate) struct EnvSnapshot {
    objects: Vec<StoredObject>,
    simulation: SimulationState,
    at: u64,
}

impl TestEnv {
    pub(crate) fn new(seed: u64, clusters: &[(&str, u32)]) -> Self {
        let mut simulation = SimulationState::default();
        for (name, replicas) in clusters {
            simulation
                .models
                .insert((*name).to_owned(), SimulatedCluster::new(seed, *replicas));
        }
        Self::from_parts(FakeApi::default(), simulation, 0)
    }

    fn from_parts(api: FakeApi, simulation: SimulationState, offset_millis: u64) -> Self {
        let clock = Clock {
            started_at: Instant::now(),
            offset_millis,
        };
        let simulation = Arc::new(Mutex::new(simulation));
        let hook_state = simulation.clone();
        api.set_hook(Box::new(move |change| {
            sync_ha_record(&hook_state, clock, change);
        }));
        let controllers = tokio::spawn(run_controllers(api.clone(), simulation.clone(), clock));
        Self {
            api,
            simulation,
            clock,
            _controllers: AbortOnDropHandle::new(controllers),
        }
    }

    /// Saves the current state, without watches or history.
    pub(crate) fn snapshot(&self) -> EnvSnapshot {
        EnvSnapshot {
            objects: self.api.with_store(|store| store.snapshot()),
            simulation: self.simulation().clone(),
            at: self.clock.now(),
        }
    }

    pub(crate) fn from_snapshot(snapshot: &EnvSnapshot) -> Self {
        let api = FakeApi::default();
        api.with_store(|store| store.restore(snapshot.objects.clone()));
        Self::from_parts(api, snapshot.simulation.clone(), snapshot.at)
    }

    pub(crate) fn simulation(&self) -> MutexGuard<'_, SimulationState> {
        self.simulation.lock().unwrap()
    }

    pub(crate) fn with_model<T>(
        &self,
        cluster: &str,
        f: impl FnOnce(&mut SimulatedCluster) -> T,
    ) -> T {
        let now = self.clock.now();
        let mut simulation = self.simulation();
        let model = simulation.models.get_mut(cluster).unwrap();
        model.run_until(now);
        f(model)
    }

    pub(crate) fn create_cluster(&self, name: &str, uid: &str, spec: &Value) {
        let mut full_spec = json!({
            "image": "mysql:9.7", "storage": {"size": "1Gi"}, "resources": {"requests": {"memory": "1Gi"}},
        });
        for (key, value) in spec.as_object().unwrap() {
            full_spec[key] = value.clone();
        }
        self.api.put(
            GROUP,
            "mysqlclusters",
            json!({
                "apiVersion": GROUP, "kind": "MySQLCluster",
                "metadata": {"name": name, "namespace": NAMESPACE, "uid": uid},
                "spec": full_spec,
            }),
        );
    }

    pub(crate) fn cluster(&self, name: &str) -> Value {
        let cluster = self.api.get("mysqlclusters", NAMESPACE, name);
        cluster.unwrap_or_default()
    }

    pub(crate) fn status(&self, name: &str) -> Value {
        self.cluster(name)["status"].clone()
    }

    pub(crate) fn is_healthy(&self, name: &str) -> bool {
        let status = self.status(name);
        status["situation"] == "Healthy"
    }

    /// Returns a status condition, or null if it is absent.
    pub(crate) fn condition(&self, name: &str, kind: &str) -> Value {
        let status = self.status(name);
        let mut conditions = status["conditions"].as_array().into_iter().flatten();
        let found = conditions.find(|condition| condition["type"] == kind);
        found.cloned().unwrap_or_default()
    }

    /// Returns the ordinal of `status.primary`.
    pub(crate) fn primary(&self, name: &str) -> Option<Ordinal> {
        self.status(name)["primary"].as_str().map(ordinal)
    }

    pub(crate) fn has_role_on_every_pod(&self, cluster: &str) -> bool {
        let pods = self.api.all("pods");
        let mut cluster_pods = pods
            .iter()
            .filter(|pod| pod["metadata"]["labels"][manifests::labels::CLUSTER] == cluster);
        cluster_pods.all(|pod| pod["metadata"]["labels"][manifests::labels::ROLE].is_string())
    }

    /// Deletes a cluster with foreground propagation.
    pub(crate) fn delete_foreground(&self, name: &str) {
        self.api.change("mysqlclusters", name, |cluster| {
            cluster["metadata"]["finalizers"] = json!([FOREGROUND_FINALIZER]);
        });
        self.api.delete("mysqlclusters", name);
    }

    /// Advances virtual time.
    pub(crate) async fn advance(&self, time: Duration) {
        let elapsed = Instant::now() + time;
        tokio::time::sleep_until(elapsed).await;
    }

    /// Waits at most [`WAIT_TIMEOUT`] for a condition.
    pub(crate) async fn wait_for(&self, description: &str, holds: impl Fn(&Self) -> bool) {
        self.wait_until(description, WAIT_TIMEOUT, holds).await;
    }

    pub(crate) async fn wait_for_healthy(&self, name: &str) {
        let description = format!("{name} is Healthy");
        self.wait_for(&description, |env| env.is_healthy(name))
            .await;
    }

    /// Waits for a condition. Panics with the cluster state on a timeout or invariant violation.
    pub(crate) async fn wait_until(
        &self,
        description: &str,
        timeout: Duration,
        holds: impl Fn(&Self) -> bool,
    ) {
        let started_at = Instant::now();
        while !holds(self) {
            let has_failed = started_at.elapsed() > timeout || self.violation().is_some();
            assert!(
                !has_failed,
                "waited for: {description}\n{:?}\n{:#?}\n{:#?}",
                self.violation(),
                self.api.all("mysqlclusters"),
                self.api.writes().iter().rev().take(20).collect::<Vec<_>>()
            );
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// Runs a forced server-side apply as `manager`.
    pub(crate) fn apply_as(&self, manager: &str, plural: &str, name: &str, patch: &Value) {
        self.api.with_store(|store| {
            let key = store.find(plural, name).cloned().unwrap();
            store.apply(&key, patch, manager, true).unwrap();
        });
    }

    /// Returns the Pods and PVCs whose deletion was requested, in order.
    pub(crate) fn deleted(&self) -> Vec<String> {
        self.api.with_store(|store| {
            let is_pod_or_pvc = |description: &&String| {
                description.starts_with("pods/")
                    || description.starts_with("persistentvolumeclaims/")
            };
            store
                .deleted
                .iter()
                .filter(is_pod_or_pvc)
                .cloned()
                .collect()
        })
    }

    /// Hashes the sequence of stored changes, excluding events.
    pub(crate) fn history_hash(&self) -> u64 {
        use std::hash::{DefaultHasher, Hash, Hasher};
        self.api.with_store(|store| {
            let mut hasher = DefaultHasher::new();
            for change in store
                .history
                .iter()
                .filter(|change| change.key.plural != "events")
            {
                (
                    change.version,
                    &change.key.plural,
                    &change.key.name,
                    change.kind,
                )
                    .hash(&mut hasher);
            }
            hasher.finish()
        })
    }

    /// Returns the first invariant violation in any simulated cluster.
    pub(crate) fn violation(&self) -> Option<String> {
        let simulation = self.simulation();
        let violation = simulation
            .models
            .values()
            .find_map(SimulatedCluster::violation);
        violation.map(str::to_owned)
    }
}

/// Passes the HA record to the simulator as it is written, before any command based on it can
/// arrive.
fn sync_ha_record(simulation: &Mutex<SimulationState>, clock: Clock, change: &Change) {
    if change.key.plural != "mysqlclusters" {
        return;
    }
    let mut simulation = simulation.lock().unwrap();
    let simulation = &mut *simulation;
    let Some(model) = simulation.models.get_mut(&change.key.name) else {
        return;
    };
    model.run_until(clock.now());
    if change.kind != "MODIFIED" {
        return model.delete_record();
    }
    let Ok(cluster) = serde_json::from_value(change.object.clone()) else {
        return;
    };
    let is_older = |record: &katazuke_core::Record| record.version < model.recorded_version();
    // Skip an HA record that a test has corrupted.
    if let Ok(record) = operator::model::record::read_ha_record(&cluster) {
        if simulation.status_restored.contains(&change.key.name) && is_older(&record) {
            return;
        }
        model.write_record(record);
    }
}

async fn run_controllers(api: FakeApi, simulation: Arc<Mutex<SimulationState>>, clock: Clock) {
    let started = Instant::now();
    // The store version at which the controllers last had no pending work.
    let mut synced_version = None;
    loop {
        {
            let mut simulation = simulation.lock().unwrap();
            for model in simulation.models.values_mut() {
                model.run_until(clock.now());
            }
        }
        let version = api.with_store(|store| store.version());
        if synced_version != Some(version) {
            let busy = sync_pods(&api, &simulation);
            wipe_deleted_volumes(&api, &simulation);
            api.with_store(fake_api::store::Store::collect_garbage);
            synced_version = (!busy).then_some(version);
        }
        // Dropping the `TestEnv` aborts this task. The limit stops a test that hangs in virtual
        // time.
        let elapsed = started.elapsed();
        assert!(
            elapsed < Duration::from_hours(24 * 30),
            "the test is still running after 30 days of virtual time"
        );
        tokio::time::sleep(SYNC_INTERVAL).await;
    }
}

/// Syncs all Pods. Returns true while any is starting or terminating.
fn sync_pods(api: &FakeApi, simulation: &Mutex<SimulationState>) -> bool {
    let pods: Vec<(ObjectKey, Value)> = api.with_store(|store| {
        let pods = store.all().filter(|(key, _)| key.plural == "pods");
        pods.map(|(key, pod)| (key.clone(), pod.clone())).collect()
    });
    let mut busy = false;
    for (key, pod) in pods {
        if images::sync_pod(api, &key, &pod)
            || sync_unschedulable_pod(api, &key, &pod)
            || sync_volume_check(api, &key, &pod)
        {
            continue;
        }
        let mut simulation = simulation.lock().unwrap();
        let step = sync_pod(api, &mut simulation, &key, &pod);
        drop(simulation);
        match step {
            PodTransition::Unchanged => {}
            PodTransition::Pending => busy = true,
            PodTransition::Terminated => api.with_store(|store| store.remove(&key)),
            PodTransition::Started(ip) => api.change("pods", &key.name, |pod| {
                let ip = ip.to_string();
                pod["status"] = json!({"podIP": ip, "podIPs": [{"ip": ip}], "phase": "Running"});
            }),
        }
    }
    busy
}

/// Acts as the scheduler for a new Pod whose PVC is pending, or that has [`NO_NODE`] as its
/// scheduler. Returns false for other Pods.
fn sync_unschedulable_pod(api: &FakeApi, key: &ObjectKey, pod: &Value) -> bool {
    let is_pending = |name| {
        let pvc = api.get("persistentvolumeclaims", NAMESPACE, name);
        pvc.is_some_and(|pvc| pvc["status"]["phase"] == "Pending")
    };
    let has_no_node = pod["spec"]["schedulerName"] == NO_NODE || mounted_pvcs(pod).any(is_pending);
    if !pod["status"]["podIP"].is_null() || !has_no_node {
        return false;
    }
    if pod["metadata"]["deletionTimestamp"].is_null() {
        api.change("pods", &key.name, |pod| {
            let mut condition = json!({"type": "PodScheduled", "status": "False"});
            if let Some(message) = pod["metadata"]["annotations"].get(SCHEDULER_MESSAGE) {
                condition["message"] = message.clone();
            }
            pod["status"]["conditions"] = json!([condition]);
        });
    } else {
        api.with_store(|store| store.remove(key));
    }
    true
}

/// Binds the PVC of a volume check Pod and gives the Pod a node. Returns false for other Pods.
fn sync_volume_check(api: &FakeApi, key: &ObjectKey, pod: &Value) -> bool {
    if pod["metadata"]["labels"][manifests::volume_check::LABEL].is_null() {
        return false;
    }
    if pod["metadata"]["deletionTimestamp"].is_null() {
        let name = mounted_pvcs(pod).next().unwrap();
        api.change("persistentvolumeclaims", name, |pvc| {
            pvc["status"]["phase"] = json!("Bound");
        });
        api.change("pods", &key.name, |pod| {
            pod["spec"]["nodeName"] = json!("node");
        });
    } else {
        api.with_store(|store| store.remove(key));
    }
    true
}

enum PodTransition {
    Unchanged,
    Pending,
    Terminated,
    Started(IpAddr),
}

fn sync_pod(
    api: &FakeApi,
    simulation: &mut SimulationState,
    key: &ObjectKey,
    pod: &Value,
) -> PodTransition {
    // Tests run backup Pods themselves.
    if pod["metadata"]["labels"][manifests::backup::POD_LABEL].is_string() {
        return if pod["metadata"]["deletionTimestamp"].is_null() {
            PodTransition::Unchanged
        } else {
            PodTransition::Terminated
        };
    }
    let (cluster, _) = key.name.rsplit_once('-').unwrap();
    let pod_ordinal = ordinal(&key.name);
    let Some(model) = simulation.models.get_mut(cluster) else {
        return PodTransition::Unchanged;
    };
    if !pod["metadata"]["deletionTimestamp"].is_null() {
        model.delete_pod(pod_ordinal);
        return if model.has_pod(pod_ordinal) {
            PodTransition::Pending
        } else {
            PodTransition::Terminated
        };
    }
    let labels = &pod["metadata"]["labels"];
    let reads = labels[manifests::labels::READS] == "true";
    let role = match labels[manifests::labels::ROLE].as_str() {
        Some(manifests::labels::ROLE_PRIMARY) if reads => Some(Role::Promoted),
        Some(manifests::labels::ROLE_PRIMARY) => Some(Role::Primary),
        _ => reads.then_some(Role::Replica),
    };
    model.set_role_label(pod_ordinal, role);
    if !model.has_pod(pod_ordinal) {
        if can_start(api, cluster, pod_ordinal, pod) {
            let pvc = mounted_pvcs(pod).next().unwrap();
            let generation = pvc.rsplit_once('-').unwrap().1.parse().unwrap();
            model.create_pod(pod_ordinal, generation);
        }
        return PodTransition::Pending;
    }
    if !pod["status"]["podIP"].is_null() {
        return PodTransition::Unchanged;
    }
    if model.process(pod_ordinal).is_none() {
        return PodTransition::Pending;
    }
    simulation.addresses += 1;
    let [high, low] = simulation.addresses.to_be_bytes();
    let ip = IpAddr::V4(Ipv4Addr::new(10, 0, high, low));
    let identity = PodIdentity {
        cluster: cluster.to_owned(),
        cluster_uid: owner_uid(pod),
        ordinal: pod_ordinal,
        image: images::image(pod).to_owned(),
        pod_uid: pod["metadata"]["uid"]
            .as_str()
            .unwrap_or_default()
            .to_owned(),
    };
    simulation.pods_by_ip.insert(ip, identity);
    PodTransition::Started(ip)
}

fn owner_uid(pod: &Value) -> String {
    let owner = &pod["metadata"]["ownerReferences"][0]["uid"];
    owner.as_str().unwrap_or_default().to_owned()
}

/// Whether all objects that the Pod mounts exist.
fn can_start(api: &FakeApi, cluster: &str, pod_ordinal: Ordinal, pod: &Value) -> bool {
    let exists = |plural: &str, name: &str| api.get(plural, NAMESPACE, name).is_some();
    exists("secrets", &format!("{cluster}-tls-{pod_ordinal}"))
        && exists("secrets", &format!("{cluster}-app"))
        && exists("configmaps", &format!("{cluster}-config"))
        && mounted_pvcs(pod).all(|pvc| exists("persistentvolumeclaims", pvc))
}

/// Wipes the simulated volumes of deleted PVCs.
fn wipe_deleted_volumes(api: &FakeApi, simulation: &Mutex<SimulationState>) {
    let current: BTreeSet<String> = api.with_store(|store| {
        let pvcs = store
            .all()
            .filter(|(key, _)| key.plural == "persistentvolumeclaims");
        pvcs.map(|(key, _)| key.name.clone()).collect()
    });
    let mut simulation = simulation.lock().unwrap();
    let deleted: Vec<String> = simulation.pvcs.difference(&current).cloned().collect();
    for pvc in deleted {
        let Some(name) = pvc.strip_prefix("data-") else {
            continue;
        };
        let (instance, generation) = name.rsplit_once('-').unwrap();
        let (cluster, _) = instance.rsplit_once('-').unwrap();
        if let Some(model) = simulation.models.get_mut(cluster) {
            model.delete_volume(ordinal(instance), generation.parse().unwrap());
        }
    }
    simulation.pvcs = current;
}
