//! The test harness and its blocking Kubernetes API client.

use std::path::Path;
use std::time::Duration;

use api::MySQLCluster;
use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::api::core::v1::{Pod, Secret, Service};
use kube::api::ListParams;
use kube::config::Kubeconfig;
use kube::{Api, Client, Config, Resource};
use manifests::OPERATOR_NAMESPACE;
use manifests::labels::COMPONENT;
use serde::de::DeserializeOwned;
use tokio::task::JoinHandle;

use super::{HarnessError, MysqlClusterName, StatusSnapshot};
use crate::cluster::{Cluster, TemporaryControlPlane};
use crate::host::Progress;

/// A Kubernetes cluster with Katazuke on it. Methods that need access to the nodes
/// exist only for the local cluster.
pub struct TestHarness<C = Cluster> {
    pub cluster: C,
    client: Client,
    runtime: tokio::runtime::Runtime,
}

impl<C: std::fmt::Debug> std::fmt::Debug for TestHarness<C> {
    fn fmt(&self, to: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        to.debug_struct("TestHarness")
            .field("cluster", &self.cluster)
            .finish_non_exhaustive()
    }
}

impl TestHarness {
    /// Connects to the running local cluster.
    pub fn new(cluster: Cluster) -> Result<Self, HarnessError> {
        let config = load_kubeconfig(&cluster.kubeconfig())?;
        Self::connect(cluster, config)
    }
}

impl TestHarness<TemporaryControlPlane> {
    /// Starts a temporary control plane and connects to it.
    pub fn temporary(progress: &Progress) -> Result<Self, HarnessError> {
        let control_plane = TemporaryControlPlane::start(progress)?;
        let config = load_kubeconfig(&control_plane.kubeconfig())?;
        Self::connect(control_plane, config)
    }
}

impl<C> TestHarness<C> {
    pub fn connect(cluster: C, mut config: Config) -> Result<Self, HarnessError> {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .map_err(|source| HarnessError::Runtime { source })?;
        config.read_timeout = Some(Duration::from_secs(15));
        let client = runtime
            .block_on(async { Client::try_from(config) })
            .map_err(|source| HarnessError::Api {
                operation: "connect to the API server".to_owned(),
                source: Box::new(source),
            })?;
        Ok(Self {
            cluster,
            client,
            runtime,
        })
    }

    /// The underlying Kubernetes client.
    pub fn client(&self) -> Client {
        self.client.clone()
    }

    /// Runs one request.
    pub fn api_request<T>(
        &self,
        operation: impl Into<String>,
        request: impl Future<Output = Result<T, kube::Error>>,
    ) -> Result<T, HarnessError> {
        let operation = operation.into();
        let answer = self.runtime.block_on(request);
        answer.map_err(|source| HarnessError::Api {
            operation,
            source: Box::new(source),
        })
    }

    /// Spawns a background task.
    pub fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
        self.runtime.spawn(task)
    }

    /// Runs a future to completion.
    pub fn block_on<T>(&self, future: impl Future<Output = T>) -> T {
        self.runtime.block_on(future)
    }

    pub(super) fn api<K>(&self, namespace: &str) -> Api<K>
    where
        K: Resource<Scope = NamespaceResourceScope>,
        K::DynamicType: Default,
    {
        Api::namespaced(self.client(), namespace)
    }

    /// Reads a MySQLCluster. Returns `None` if it does not exist.
    pub fn snapshot(
        &self,
        name: &MysqlClusterName,
    ) -> Result<Option<StatusSnapshot>, HarnessError> {
        let clusters: Api<MySQLCluster> = self.api(&name.namespace);
        let found = self.api_request(format!("read {name}"), clusters.get_opt(&name.name))?;
        Ok(found.map(StatusSnapshot::new))
    }

    /// The Pods of a cluster, by name.
    pub fn pods(&self, name: &MysqlClusterName) -> Result<Vec<Pod>, HarnessError> {
        let pods: Api<Pod> = self.api(&name.namespace);
        let label = format!("{}={}", manifests::labels::CLUSTER, name.name);
        let ours = ListParams::default().labels(&label);
        let list = pods.list(&ours);
        let mut pods = self
            .api_request(format!("list the Pods of {name}"), list)?
            .items;
        pods.sort_by(|a, b| a.metadata.name.cmp(&b.metadata.name));
        Ok(pods)
    }

    pub fn operator_pods(&self) -> Result<Vec<Pod>, HarnessError> {
        let pods: Api<Pod> = self.api(OPERATOR_NAMESPACE);
        // Whoever runs game days is there as well.
        let all = ListParams::default().labels(&format!("{COMPONENT}=operator"));
        let list = pods.list(&all);
        Ok(self.api_request("list the operators", list)?.items)
    }

    /// Reads a namespaced object.
    pub fn get<K>(&self, namespace: &str, name: &str) -> Result<K, HarnessError>
    where
        K: Resource<Scope = NamespaceResourceScope> + Clone + std::fmt::Debug + DeserializeOwned,
        K::DynamicType: Default,
    {
        self.api_request(
            format!("read {namespace}/{name}"),
            self.api::<K>(namespace).get(name),
        )
    }

    /// A value of a Secret, as text.
    pub fn secret(
        &self,
        namespace: &str,
        name: &str,
        key: &'static str,
    ) -> Result<String, HarnessError> {
        let secret: Secret = self.get(namespace, name)?;
        let value = secret.data.and_then(|mut data| data.remove(key));
        let lacks = || HarnessError::MissingField {
            what: format!("Secret {namespace}/{name}"),
            field: key,
        };
        String::from_utf8(value.ok_or_else(lacks)?.0).map_err(|_| lacks())
    }

    /// The address of a Service.
    pub fn cluster_ip(
        &self,
        namespace: &str,
        name: &str,
    ) -> Result<std::net::IpAddr, HarnessError> {
        let service: Service = self.get(namespace, name)?;
        let address = service.spec.and_then(|spec| spec.cluster_ip);
        address
            .and_then(|address| address.parse().ok())
            .ok_or_else(|| HarnessError::MissingField {
                what: format!("Service {namespace}/{name}"),
                field: "clusterIP",
            })
    }
}

fn load_kubeconfig(path: &Path) -> Result<Config, HarnessError> {
    Kubeconfig::read_from(path)
        .and_then(|file| kubeconfig::load(&file, None))
        .map_err(|source| HarnessError::Kubeconfig {
            path: path.to_owned(),
            source: Box::new(source),
        })
}
