//! An in-memory API server with the cluster `shop`, and the controllers that a replacement waits for.

use fake_api::crash::CrashInjector;
use fake_api::{ApiConnection, FakeApi};
use k8s_openapi::jiff::Timestamp;
use manifests::backup::{ArchiverMode, archiver_deployment};
use manifests::labels::{CLUSTER_UID, FENCED, ROLE};
use manifests::replacement::REPLACED;
use manifests::{InstanceGeneration, ValidatedCluster};
use serde_json::{Value, json};

use crate::fake_backend::FakeBackend;

pub(super) const CLUSTERS: &str = "mysqlclusters";
pub(super) const PVCS: &str = "persistentvolumeclaims";
pub(super) const VOLUMES: &str = "persistentvolumes";
const GROUP: &str = "mysql.katazuke.dev/v1alpha1";

pub(super) struct World {
    pub api: FakeApi,
    /// `None` if the Job gets no Pod.
    pub job_result: Option<Value>,
    /// The operator's time.
    pub now: Timestamp,
}

pub(super) fn manifest() -> Value {
    json!({
        "apiVersion": GROUP, "kind": "MySQLCluster",
        "metadata": {"name": "shop", "namespace": "db", "labels": {"team": "a"}},
        "spec": {
            "image": "mysql:9.7", "replicas": 2, "storage": {"size": "1Gi"},
            "deletion": {"policy": "Delete"}, "backup": {"store": {"url": "s3://backups"}},
            "fieldOfALaterRelease": 1,
        },
    })
}

fn conditions() -> Value {
    json!(["Reconciled", "UpToDate"].map(|kind| json!({
        "type": kind, "status": "True", "reason": "Applied", "message": "",
        "lastTransitionTime": "2026-01-01T00:00:00Z",
    })))
}

impl World {
    pub(super) fn new() -> Self {
        let world = Self {
            api: FakeApi::default(),
            now: "2026-01-01T00:00:00Z".parse().unwrap(),
            job_result: Some(
                json!({"restored": {"backup": "b1", "warnings": ["Events are off."]}}),
            ),
        };
        let mut old = manifest();
        old["metadata"]["uid"] = json!("old");
        old["metadata"]["annotations"] = json!({REPLACED: "older", FENCED: "shop-1"});
        old["status"] = json!({"observedGeneration": 1, "conditions": conditions()});
        world.create_cluster(old);
        let spec = world.spec();
        for ordinal in 0..2 {
            let instance = InstanceGeneration {
                ordinal,
                generation: 0,
            };
            world.create_pvc(instance);
            world.api.put(
                "v1",
                "pods",
                json!(manifests::pod(&spec, instance, "agent")),
            );
        }
        let backup = spec.backup.as_ref().unwrap();
        let archiver = archiver_deployment(&spec, backup, ArchiverMode::Running, "agent");
        world.api.put("apps/v1", "deployments", json!(archiver));
        world.create_pod(&world.api.all("deployments")[0], &json!({"running": {}}));
        world
    }

    pub(super) fn create_cluster(&self, manifest: Value) {
        self.api.put(GROUP, CLUSTERS, manifest);
    }

    pub(super) fn cluster(&self) -> Value {
        self.api.get(CLUSTERS, "db", "shop").unwrap_or_default()
    }

    fn spec(&self) -> ValidatedCluster {
        manifests::validate(&serde_json::from_value(self.cluster()).unwrap()).unwrap()
    }

    /// Creates a PVC that has served and has been expanded.
    pub(super) fn create_pvc(&self, instance: InstanceGeneration) {
        let mut pvc = json!(manifests::persistent_volume_claim(&self.spec(), instance));
        pvc["metadata"]["labels"][ROLE] = json!("replica");
        pvc["spec"]["resources"]["requests"]["storage"] = json!("3Gi");
        self.api.put("v1", PVCS, pvc);
    }

    fn create_pod(&self, owner: &Value, state: &Value) {
        let name = &owner["metadata"]["name"];
        let mut metadata = owner["spec"]["template"]["metadata"].clone();
        metadata["name"] = name.clone();
        metadata["namespace"] = json!("db");
        metadata["ownerReferences"] =
            json!([{"uid": owner["metadata"]["uid"], "controller": true}]);
        let status = json!({"containerStatuses": [{"name": "katazuke", "state": state}]});
        if self.api.get("pods", "db", name.as_str().unwrap()).is_none() {
            self.api.put(
                "v1",
                "pods",
                json!({"metadata": metadata, "status": status}),
            );
        }
    }

    fn provision_copies(&self) {
        for pvc in self.api.all(PVCS) {
            let name = pvc["metadata"]["name"].as_str().unwrap();
            if name.contains("-copy-") && pvc["spec"]["volumeName"].is_null() {
                let claim = json!({"namespace": "db", "name": name, "uid": pvc["metadata"]["uid"]});
                let volume = json!({"metadata": {"name": "pv-1", "namespace": ""}, "spec": {"claimRef": claim}});
                self.api.put("v1", VOLUMES, volume);
                self.api
                    .change(PVCS, name, |it| it["spec"]["volumeName"] = json!("pv-1"));
            }
        }
    }

    /// Acts as the kubelet, the garbage collector, the Job controller and the operator's HA task.
    fn reconcile(&self) {
        let is_started = self.cluster()["metadata"]["annotations"][REPLACED]
            .to_string()
            .contains(",old");
        let pods = self.api.all("pods");
        assert!(!is_started || pods.is_empty(), "started beside old Pods");
        let has_instance = self.api.get("pods", "db", "shop-0").is_some();
        assert!(
            !has_instance || !self.api.all("deployments").is_empty(),
            "the archiver stopped first"
        );
        self.api.with_store(|store| {
            for pod in pods.iter().map(|it| &it["metadata"]) {
                if !pod["deletionTimestamp"].is_null() {
                    let key = store.find("pods", pod["name"].as_str().unwrap()).cloned();
                    store.remove(&key.unwrap());
                }
            }
            store.collect_garbage();
        });
        self.provision_copies();
        if let (Some(job), Some(result)) = (self.api.all("jobs").first(), &self.job_result) {
            self.create_pod(job, &json!({"terminated": {"message": result.to_string()}}));
        }
        self.api.change(CLUSTERS, "shop", |cluster| {
            cluster["status"]["situation"] = json!("Degraded");
            cluster["status"]["conditions"] = conditions();
            if cluster["spec"]["image"] != "unchecked" {
                cluster["status"]["observedGeneration"] = cluster["metadata"]["generation"].clone();
            }
            if is_started {
                cluster["status"]["ha"] = json!({
                    "version": 1, "epoch": 0, "k": 0, "watermark": "",
                    "acknowledge": "Received", "enforce": "Received",
                });
            }
        });
    }

    /// One round of all controllers, with a step of the operator's part in the replacement.
    pub(super) async fn run_controllers(&self) {
        self.reconcile();
        let connection = ApiConnection {
            api: self.api.clone(),
            server: 0,
            crash_injector: CrashInjector::default(),
        };
        let client = kube::Client::new(connection, "db");
        // The command polls again meanwhile, and the operator retries after a conflict.
        let _retried = Box::pin(replacement::advance(&client, "db", "shop", self.now)).await;
    }

    pub(super) async fn run(&self, flags: &str) -> (String, u8) {
        self.run_until(flags, &CrashInjector::default())
            .await
            .unwrap()
    }

    /// Returns `None` if the command was interrupted. The controllers act whenever it waits.
    pub(super) async fn run_until(
        &self,
        flags: &str,
        crash: &CrashInjector,
    ) -> Option<(String, u8)> {
        let arguments = format!("shop --replace {flags}");
        self.restore_until(&arguments, crash).await
    }

    pub(super) async fn restore_until(
        &self,
        arguments: &str,
        crash: &CrashInjector,
    ) -> Option<(String, u8)> {
        let connection = ApiConnection {
            api: self.api.clone(),
            server: 0,
            crash_injector: crash.clone(),
        };
        let backend = FakeBackend {
            client: Some(kube::Client::new(connection, "db")),
            ..FakeBackend::default()
        };
        let command = format!("kubectl katazuke restore {arguments} --no-wait -n db");
        let controllers = async {
            let mut polls = 0;
            while !crash.is_terminated() {
                if polls < backend.polls.get() {
                    polls = backend.polls.get();
                    self.run_controllers().await;
                }
                tokio::task::yield_now().await;
            }
        };
        tokio::select! {
            biased;
            () = controllers => None,
            result = Box::pin(crate::run_command(&backend, &command)) => Some(result),
        }
    }

    /// Lists what remains after garbage collection, with each object's cluster and size.
    pub(super) fn objects(&self) -> Vec<String> {
        // A ConfigMap owns a Job, which owns a Pod, which takes one more round to stop.
        for _ in 0..3 {
            self.reconcile();
        }
        let current = self.cluster()["metadata"]["uid"].clone();
        let describe = |object: Value| {
            let name = object["metadata"]["name"].as_str().unwrap();
            let cluster = match object["metadata"]["labels"][CLUSTER_UID].as_str() {
                Some("old") => "old",
                Some(uid) if current == uid => "current",
                Some(_) => "replaced",
                None => "none",
            };
            let size = object["spec"]["resources"]["requests"]["storage"].as_str();
            format!("{name} {cluster} {}", size.unwrap_or("-"))
        };
        let kinds = [PVCS, "pods", "jobs", "deployments", "configmaps"];
        kinds
            .iter()
            .flat_map(|it| self.api.all(it))
            .map(describe)
            .collect()
    }
}
