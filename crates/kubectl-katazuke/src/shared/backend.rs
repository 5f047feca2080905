//! The I/O interface of the subcommands. Tests substitute an implementation backed by fixtures.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use api::{GameDay, GameDayRun, MySQLBackup, MySQLCluster};
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::jiff::Timestamp;
use serde_json::Value;
use tokio::io::AsyncWrite;
use tokio::time::timeout;

use crate::shared::error::PluginError;

/// The namespace for which [`Backend::list_objects`] lists the whole Kubernetes cluster.
pub const ALL_NAMESPACES: &str = "";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExecResult {
    pub code: u8,
    pub stderr: String,
}

#[derive(Debug, Clone, Copy)]
pub struct NamespacedName<'a> {
    pub namespace: &'a str,
    pub name: &'a str,
}

impl<'a> NamespacedName<'a> {
    pub(crate) fn new(namespace: &'a str, name: &'a str) -> Self {
        Self { namespace, name }
    }
}

#[derive(Debug, Clone, Copy)]
pub struct ContainerRef<'a> {
    pub namespace: &'a str,
    pub pod: &'a str,
    pub name: &'a str,
}

impl<'a> ContainerRef<'a> {
    pub fn pod_ref(&self) -> NamespacedName<'a> {
        NamespacedName::new(self.namespace, self.pod)
    }
}

/// The standard input of a command run in a container.
pub enum ExecInput<'a> {
    /// Standard input is not attached.
    Closed,
    Bytes(&'a [u8]),
    /// Bytes that are produced as the command consumes them.
    Chunks(&'a mut dyn Iterator<Item = Vec<u8>>),
    /// The plugin's own standard input, until end of file.
    Inherit,
    /// A text, and then a line break at this interval, which tells the command that the plugin still runs.
    Heartbeats(&'a str, Duration),
}

/// Selects part of a container's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogOptions {
    /// Read the log of the previous container.
    pub previous: bool,
    /// The maximum age by the node's clock, or `None` for no limit.
    pub since_seconds: Option<i64>,
    /// The maximum number of lines, counted from the end.
    pub max_lines: i64,
}

/// The object kinds that commands list, for example for a support bundle. Secret is deliberately absent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResourceKind {
    Cluster,
    Pod,
    Pvc,
    Service,
    ConfigMap,
    PodDisruptionBudget,
    /// The operator's Deployment.
    Deployment,
    /// Leader election Leases.
    Lease,
    Job,
}

impl ResourceKind {
    /// Returns the group, version, kind and plural resource name.
    pub fn gvk_and_plural(self) -> (&'static str, &'static str, &'static str, &'static str) {
        match self {
            Self::Cluster => (api::GROUP, api::VERSION, api::KIND, "mysqlclusters"),
            Self::Pod => ("", "v1", "Pod", "pods"),
            Self::Pvc => ("", "v1", "PersistentVolumeClaim", "persistentvolumeclaims"),
            Self::Service => ("", "v1", "Service", "services"),
            Self::ConfigMap => ("", "v1", "ConfigMap", "configmaps"),
            Self::PodDisruptionBudget => (
                "policy",
                "v1",
                "PodDisruptionBudget",
                "poddisruptionbudgets",
            ),
            Self::Deployment => ("apps", "v1", "Deployment", "deployments"),
            Self::Job => ("batch", "v1", "Job", "jobs"),
            Self::Lease => ("coordination.k8s.io", "v1", "Lease", "leases"),
        }
    }
}

/// Access to Kubernetes, the terminal, local files and the clock.
pub trait Backend {
    /// The API client, for commands that watch or that change many kinds of objects.
    fn client(&self) -> kube::Client;

    /// The API client of another context in the kubeconfig.
    fn client_for_context(
        &self,
        kubeconfig: Option<&Path>,
        context: &str,
    ) -> Result<kube::Client, PluginError>;

    fn get_cluster(
        &self,
        target: NamespacedName<'_>,
    ) -> impl Future<Output = Result<MySQLCluster, PluginError>>;

    /// Lists the PVCs labeled with this cluster name, sorted by name.
    fn list_pvcs(
        &self,
        target: NamespacedName<'_>,
    ) -> impl Future<Output = Result<Vec<PersistentVolumeClaim>, PluginError>>;

    /// Lists all events in the cluster's namespace.
    fn list_events(
        &self,
        target: NamespacedName<'_>,
    ) -> impl Future<Output = Result<Vec<Event>, PluginError>>;

    /// Deletes a MySQLCluster, with its UID as a precondition.
    fn delete_cluster(
        &self,
        resource: &MySQLCluster,
    ) -> impl Future<Output = Result<(), PluginError>>;

    fn patch_cluster(
        &self,
        target: NamespacedName<'_>,
        patch: &Value,
    ) -> impl Future<Output = Result<(), PluginError>>;

    fn lease_holder(
        &self,
        lease: NamespacedName<'_>,
    ) -> impl Future<Output = Result<String, PluginError>>;

    fn exec(
        &self,
        container: ContainerRef<'_>,
        command: &[&str],
        stdin: ExecInput<'_>,
        stdout: &mut (dyn AsyncWrite + Unpin),
    ) -> impl Future<Output = Result<ExecResult, PluginError>>;

    /// Whether both standard input and standard output are terminals.
    fn has_terminal(&self) -> bool;

    /// Prints a message to standard error.
    fn warn(&self, message: &str);

    /// Runs a command in a container, attached to the local terminal.
    fn exec_on_terminal(
        &self,
        container: ContainerRef<'_>,
        command: &[&str],
    ) -> impl Future<Output = Result<ExecResult, PluginError>>;

    /// Gets a Secret's data, decoded as UTF-8.
    fn get_secret(
        &self,
        target: NamespacedName<'_>,
    ) -> impl Future<Output = Result<BTreeMap<String, String>, PluginError>>;

    /// Lists untyped objects by label selector. An empty selector matches all objects.
    fn list_objects(
        &self,
        kind: ResourceKind,
        namespace: &str,
        selector: &str,
    ) -> impl Future<Output = Result<Vec<Value>, PluginError>>;

    /// Gets a container's log, with the node's timestamp at the start of each line.
    fn get_log(
        &self,
        container: ContainerRef<'_>,
        options: LogOptions,
    ) -> impl Future<Output = Result<String, PluginError>>;

    /// Sends an HTTP GET to a Pod through the API server and returns the response body.
    fn http_get(
        &self,
        pod: NamespacedName<'_>,
        port: u16,
        path: &str,
    ) -> impl Future<Output = Result<String, PluginError>>;

    /// Creates a file that only its owner can access. Fails if the file exists.
    fn create_file(&self, path: &str, bytes: &[u8]) -> Result<(), PluginError>;

    fn list_game_days(
        &self,
        namespace: &str,
    ) -> impl Future<Output = Result<Vec<GameDay>, PluginError>>;

    /// Lists the GameDayRuns in a namespace, oldest first.
    fn list_runs(
        &self,
        namespace: &str,
    ) -> impl Future<Output = Result<Vec<GameDayRun>, PluginError>>;

    /// Creates a run and returns the stored object.
    fn create_run(&self, run: &GameDayRun)
    -> impl Future<Output = Result<GameDayRun, PluginError>>;

    /// Sets `spec.stop` on a run, with its UID as a precondition.
    fn stop_run(&self, run: &GameDayRun) -> impl Future<Output = Result<(), PluginError>>;

    /// Creates a MySQLCluster and returns the stored object. Refuses a name that is in use.
    fn create_cluster(
        &self,
        cluster: &MySQLCluster,
    ) -> impl Future<Output = Result<MySQLCluster, PluginError>>;

    /// Creates a MySQLBackup and returns the stored object. Refuses a name that is in use.
    fn create_backup(
        &self,
        backup: &MySQLBackup,
    ) -> impl Future<Output = Result<MySQLBackup, PluginError>>;

    fn get_backup(
        &self,
        target: NamespacedName<'_>,
    ) -> impl Future<Output = Result<MySQLBackup, PluginError>>;

    fn list_backups(
        &self,
        namespace: &str,
    ) -> impl Future<Output = Result<Vec<MySQLBackup>, PluginError>>;

    /// Waits between two reads of an object whose progress is shown.
    fn wait_before_poll(&self) -> impl Future<Output = ()>;

    /// Returns when the user presses Ctrl-C, which from then on no longer ends the process.
    fn interrupted(&self) -> impl Future<Output = ()>;

    fn now(&self) -> Timestamp;

    fn server_version(&self) -> impl Future<Output = Result<String, PluginError>>;
}

/// Fails a request to `peer` that takes longer than `limit`.
pub(crate) async fn within<T>(
    limit: Duration,
    peer: &str,
    request: impl Future<Output = Result<T, PluginError>>,
) -> Result<T, PluginError> {
    timeout(limit, request).await.unwrap_or_else(|_| {
        let seconds = limit.as_secs();
        let message = format!("{peer} did not respond within {seconds} s");
        Err(PluginError::failed(message))
    })
}
