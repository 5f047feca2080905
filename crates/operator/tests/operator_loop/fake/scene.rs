//! Simulated clusters behind the fake API server, in virtual time. One task runs the kubelets, the
//! garbage collector and the simulator. Tests start operators separately.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use fake_api::FakeApi;
use fake_api::store::{Change, FOREGROUND, Kept, Place, claims};
use katazuke_core::observed::Role;
use katazuke_core::record::Ordinal;
use operator::faults::Allowed;
use serde_json::{Value, json};
use sim::Stage;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use super::wire::ordinal;

/// The sync interval of the simulated kubelets and controllers.
const TICK: Duration = Duration::from_millis(25);
/// The one namespace of all clusters.
pub(crate) const NAMESPACE: &str = "db";
pub(crate) const GROUP: &str = "mysql.katazuke.dev/v1alpha1";

/// Identifies the Pod that has an IP address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Home {
    pub(crate) cluster: String,
    pub(crate) cluster_uid: String,
    pub(crate) ordinal: Ordinal,
    pub(crate) pod_uid: String,
}

/// Simulated state outside the API server.
#[derive(Clone, Default)]
pub(crate) struct Ground {
    pub(crate) stages: BTreeMap<String, Stage>,
    pub(crate) homes: BTreeMap<IpAddr, Home>,
    claims: BTreeSet<String>,
    addresses: u16,
    /// Instances whose agents accept connections but never respond.
    pub(crate) mute: BTreeSet<String>,
    /// Rollback archives by instance name.
    pub(crate) archives: BTreeMap<String, Vec<wire::Archive>>,
    /// Clusters whose status was restored from an older copy. The simulator keeps the lost HA
    /// record until a newer one is written.
    pub(crate) set_back: BTreeSet<String>,
    /// The number of upcoming commands to reject.
    pub(crate) refuse_next: u32,
    /// Whether new operators start with game days disabled.
    pub(crate) is_disarmed: bool,
    /// Clusters whose game days may inject faults into new operators.
    pub(crate) operator_faults: Allowed,
}

/// A fake API server and the simulated clusters behind it.
pub(crate) struct Scene {
    pub(crate) api: FakeApi,
    pub(crate) ground: Arc<Mutex<Ground>>,
    pub(crate) clock: Clock,
    _machinery: AbortOnDropHandle<()>,
}

/// Converts tokio time to simulator time.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Clock {
    begun: Instant,
    from: u64,
}

impl Clock {
    pub(crate) fn now(self) -> u64 {
        self.from + u64::try_from(self.begun.elapsed().as_millis()).unwrap()
    }
}

/// A saved environment from which several runs can start.
#[derive(Clone)]
pub(crate) struct Picture {
    objects: Vec<Kept>,
    ground: Ground,
    at: u64,
}

impl Scene {
    pub(crate) fn new(seed: u64, clusters: &[(&str, u32)]) -> Self {
        let mut ground = Ground::default();
        for (name, replicas) in clusters {
            ground
                .stages
                .insert((*name).to_owned(), Stage::new(seed, *replicas));
        }
        Self::over(FakeApi::default(), ground, 0)
    }

    fn over(api: FakeApi, ground: Ground, from: u64) -> Self {
        let clock = Clock {
            begun: Instant::now(),
            from,
        };
        let ground = Arc::new(Mutex::new(ground));
        let records = ground.clone();
        api.set_hook(Box::new(move |change| note_record(&records, clock, change)));
        let machinery = tokio::spawn(work(api.clone(), ground.clone(), clock));
        Self {
            api,
            ground,
            clock,
            _machinery: AbortOnDropHandle::new(machinery),
        }
    }

    /// Saves the current state, without watches or history.
    pub(crate) fn picture(&self) -> Picture {
        Picture {
            objects: self.api.with(|store| store.copy()),
            ground: self.ground.lock().unwrap().clone(),
            at: self.clock.now(),
        }
    }

    pub(crate) fn from_picture(picture: &Picture) -> Self {
        let api = FakeApi::default();
        api.with(|store| store.fill(picture.objects.clone()));
        Self::over(api, picture.ground.clone(), picture.at)
    }

    pub(crate) fn stage<T>(&self, cluster: &str, f: impl FnOnce(&mut Stage) -> T) -> T {
        let now = self.clock.now();
        let mut ground = self.ground.lock().unwrap();
        let stage = ground.stages.get_mut(cluster).unwrap();
        stage.run_until(now);
        f(stage)
    }

    pub(crate) fn create_cluster(&self, name: &str, uid: &str, spec: &Value) {
        let mut all = json!({"image": "mysql:9.7", "storage": {"size": "1Gi"}});
        for (key, value) in spec.as_object().unwrap() {
            all[key] = value.clone();
        }
        self.api.put(
            GROUP,
            "mysqlclusters",
            json!({
                "apiVersion": GROUP, "kind": "MySQLCluster",
                "metadata": {"name": name, "namespace": NAMESPACE, "uid": uid},
                "spec": all,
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
        let mut ours = pods
            .iter()
            .filter(|pod| pod["metadata"]["labels"][manifests::labels::CLUSTER] == cluster);
        ours.all(|pod| pod["metadata"]["labels"][manifests::labels::ROLE].is_string())
    }

    /// Deletes a cluster with foreground propagation.
    pub(crate) fn delete_foreground(&self, name: &str) {
        self.api.change("mysqlclusters", name, |cluster| {
            cluster["metadata"]["finalizers"] = json!([FOREGROUND]);
        });
        self.api.delete("mysqlclusters", name);
    }

    /// Advances virtual time.
    pub(crate) async fn pass(&self, time: Duration) {
        let elapsed = Instant::now() + time;
        tokio::time::sleep_until(elapsed).await;
    }

    /// Waits for a condition. Panics with the cluster state on a timeout or invariant violation.
    pub(crate) async fn until(&self, what: &str, longest: Duration, holds: impl Fn(&Self) -> bool) {
        let begun = Instant::now();
        while !holds(self) {
            let late = begun.elapsed() > longest || self.violation().is_some();
            assert!(
                !late,
                "waited for: {what}\n{:?}\n{:#?}\n{:#?}",
                self.violation(),
                self.api.all("mysqlclusters"),
                self.api.writes().iter().rev().take(20).collect::<Vec<_>>()
            );
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// Runs a forced server-side apply as `manager`.
    pub(crate) fn apply_as(&self, manager: &str, plural: &str, name: &str, wanted: &Value) {
        self.api.with(|store| {
            let place = store.find(plural, name).cloned().unwrap();
            store.apply(&place, wanted, manager, true).unwrap();
        });
    }

    /// Returns the Pods and PVCs whose deletion was requested, in order.
    pub(crate) fn deleted(&self) -> Vec<String> {
        self.api.with(|store| {
            let ours = |what: &&String| {
                what.starts_with("pods/") || what.starts_with("persistentvolumeclaims/")
            };
            store.deleted.iter().filter(ours).cloned().collect()
        })
    }

    /// Hashes the sequence of stored changes, excluding events.
    pub(crate) fn trace(&self) -> u64 {
        use std::hash::{DefaultHasher, Hash, Hasher};
        self.api.with(|store| {
            let mut hasher = DefaultHasher::new();
            for change in store
                .history
                .iter()
                .filter(|change| change.place.plural != "events")
            {
                (
                    change.version,
                    &change.place.plural,
                    &change.place.name,
                    change.kind,
                )
                    .hash(&mut hasher);
            }
            hasher.finish()
        })
    }

    /// Returns the first invariant violation in any simulated cluster.
    pub(crate) fn violation(&self) -> Option<String> {
        let ground = self.ground.lock().unwrap();
        let broken = ground.stages.values().find_map(Stage::violation);
        broken.map(str::to_owned)
    }
}

/// Passes the HA record to the simulator as it is written, before any command based on it can
/// arrive.
fn note_record(ground: &Mutex<Ground>, clock: Clock, change: &Change) {
    if change.place.plural != "mysqlclusters" {
        return;
    }
    let mut ground = ground.lock().unwrap();
    let ground = &mut *ground;
    let Some(stage) = ground.stages.get_mut(&change.place.name) else {
        return;
    };
    stage.run_until(clock.now());
    if change.kind != "MODIFIED" {
        return stage.forget_record();
    }
    let cluster = serde_json::from_value(change.object.clone()).unwrap();
    let older = |record: &katazuke_core::Record| record.version < stage.recorded_version();
    // One that cannot be read was damaged by a test.
    if let Ok(record) = operator::clustering::record_of(&cluster) {
        if ground.set_back.contains(&change.place.name) && older(&record) {
            return;
        }
        stage.record(record);
    }
}

async fn work(api: FakeApi, ground: Arc<Mutex<Ground>>, clock: Clock) {
    let started = Instant::now();
    // The version of the store at which all was done, once it was.
    let mut settled = None;
    loop {
        {
            let mut ground = ground.lock().unwrap();
            for stage in ground.stages.values_mut() {
                stage.run_until(clock.now());
            }
        }
        let version = api.with(|store| store.version());
        if settled != Some(version) {
            let busy = kubelets(&api, &ground);
            volumes(&api, &ground);
            api.with(fake_api::store::Store::collect);
            settled = (!busy).then_some(version);
        }
        // Ends with its scene; the runtime's time is virtual.
        let elapsed = started.elapsed();
        assert!(
            elapsed < Duration::from_hours(24 * 30),
            "nobody ended this scene"
        );
        tokio::time::sleep(TICK).await;
    }
}

/// Syncs all Pods. Returns true while any is starting or terminating.
fn kubelets(api: &FakeApi, ground: &Mutex<Ground>) -> bool {
    let pods: Vec<(Place, Value)> = api.with(|store| {
        let pods = store.all().filter(|(place, _)| place.plural == "pods");
        pods.map(|(place, pod)| (place.clone(), pod.clone()))
            .collect()
    });
    let mut busy = false;
    for (place, pod) in pods {
        let mut ground = ground.lock().unwrap();
        let step = kubelet(api, &mut ground, &place, &pod);
        drop(ground);
        match step {
            Step::Nothing => {}
            Step::Waits => busy = true,
            Step::Gone => api.with(|store| store.remove(&place)),
            Step::Runs(ip) => api.change("pods", &place.name, |pod| {
                let ip = ip.to_string();
                pod["status"] = json!({"podIP": ip, "podIPs": [{"ip": ip}], "phase": "Running"});
            }),
        }
    }
    busy
}

enum Step {
    Nothing,
    Waits,
    Gone,
    Runs(IpAddr),
}

fn kubelet(api: &FakeApi, ground: &mut Ground, place: &Place, pod: &Value) -> Step {
    let (cluster, _) = place.name.rsplit_once('-').unwrap();
    let of = ordinal(&place.name);
    let Some(stage) = ground.stages.get_mut(cluster) else {
        return Step::Nothing;
    };
    if !pod["metadata"]["deletionTimestamp"].is_null() {
        stage.delete_pod(of);
        return if stage.has_pod(of) {
            Step::Waits
        } else {
            Step::Gone
        };
    }
    let labels = &pod["metadata"]["labels"];
    let reads = labels[manifests::labels::READS] == "true";
    let role = match labels[manifests::labels::ROLE].as_str() {
        Some(manifests::labels::ROLE_PRIMARY) if reads => Some(Role::Promoted),
        Some(manifests::labels::ROLE_PRIMARY) => Some(Role::Primary),
        _ => reads.then_some(Role::Replica),
    };
    stage.label(of, role);
    if !stage.has_pod(of) {
        if can_start(api, cluster, of, pod) {
            let claim = claims(pod).next().unwrap();
            let generation = claim.rsplit_once('-').unwrap().1.parse().unwrap();
            stage.create_pod(of, generation);
        }
        return Step::Waits;
    }
    if !pod["status"]["podIP"].is_null() {
        return Step::Nothing;
    }
    if stage.process(of).is_none() {
        return Step::Waits;
    }
    ground.addresses += 1;
    let [high, low] = ground.addresses.to_be_bytes();
    let ip = IpAddr::V4(Ipv4Addr::new(10, 0, high, low));
    let home = Home {
        cluster: cluster.to_owned(),
        cluster_uid: owner(pod),
        ordinal: of,
        pod_uid: pod["metadata"]["uid"]
            .as_str()
            .unwrap_or_default()
            .to_owned(),
    };
    ground.homes.insert(ip, home);
    Step::Runs(ip)
}

fn owner(pod: &Value) -> String {
    let owner = &pod["metadata"]["ownerReferences"][0]["uid"];
    owner.as_str().unwrap_or_default().to_owned()
}

/// Whether all objects that the Pod mounts exist.
fn can_start(api: &FakeApi, cluster: &str, of: Ordinal, pod: &Value) -> bool {
    let there = |plural: &str, name: &str| api.get(plural, NAMESPACE, name).is_some();
    there("secrets", &format!("{cluster}-tls-{of}"))
        && there("secrets", &format!("{cluster}-app"))
        && there("configmaps", &format!("{cluster}-config"))
        && claims(pod).all(|claim| there("persistentvolumeclaims", claim))
}

/// Wipes the simulated volumes of deleted PVCs.
fn volumes(api: &FakeApi, ground: &Mutex<Ground>) {
    let now: BTreeSet<String> = api.with(|store| {
        let claims = store
            .all()
            .filter(|(place, _)| place.plural == "persistentvolumeclaims");
        claims.map(|(place, _)| place.name.clone()).collect()
    });
    let mut ground = ground.lock().unwrap();
    let gone: Vec<String> = ground.claims.difference(&now).cloned().collect();
    for claim in gone {
        let name = claim.strip_prefix("data-").unwrap();
        let (instance, generation) = name.rsplit_once('-').unwrap();
        let (cluster, _) = instance.rsplit_once('-').unwrap();
        if let Some(stage) = ground.stages.get_mut(cluster) {
            stage.wipe(ordinal(instance), generation.parse().unwrap());
        }
    }
    ground.claims = now;
}
