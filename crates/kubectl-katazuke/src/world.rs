//! The I/O interface of the subcommands. Tests substitute an implementation backed by fixtures.

use std::collections::BTreeMap;

use api::{GameDay, GameDayRun, MySQLCluster};
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::jiff::Timestamp;
use serde_json::Value;
use tokio::io::AsyncWrite;

use crate::Problem;

/// The result of a command run in a container.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ended {
    /// The exit code.
    pub code: u8,
    /// The standard error output.
    pub stderr: String,
}

/// A reference to a namespaced object.
#[derive(Debug, Clone, Copy)]
pub struct Named<'a> {
    /// The object's namespace.
    pub namespace: &'a str,
    /// The object's name.
    pub name: &'a str,
}

/// A reference to a container in a Pod.
#[derive(Debug, Clone, Copy)]
pub struct Container<'a> {
    /// The Pod's namespace.
    pub namespace: &'a str,
    /// The Pod's name.
    pub pod: &'a str,
    /// The container's name.
    pub name: &'a str,
}

impl<'a> Container<'a> {
    /// Returns a reference to the container's Pod.
    pub fn in_pod(&self) -> Named<'a> {
        Named {
            namespace: self.namespace,
            name: self.pod,
        }
    }
}

/// The standard input of a command run in a container.
#[derive(Debug, Clone, Copy)]
pub enum Input<'a> {
    /// Standard input is not attached.
    Nothing,
    /// The given bytes.
    Bytes(&'a [u8]),
    /// The plugin's own standard input, until end of file.
    Ours,
}

/// Selects part of a container's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogAsked {
    /// Read the log of the previous container.
    pub previous: bool,
    /// The maximum age by the node's clock, or `None` for no limit.
    pub since_seconds: Option<i64>,
    /// The maximum number of lines, counted from the end.
    pub lines_max: i64,
}

/// The object kinds in a support bundle. Secret is deliberately absent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// MySQLClusters.
    Cluster,
    /// Pods.
    Pod,
    /// PVCs.
    Claim,
    /// Services.
    Service,
    /// ConfigMaps.
    ConfigMap,
    /// Pod disruption budgets.
    Budget,
    /// The operator's Deployment.
    Deployment,
    /// Leader election Leases.
    Lease,
}

impl Kind {
    /// Returns the group, version, kind and plural resource name.
    pub fn words(self) -> (&'static str, &'static str, &'static str, &'static str) {
        match self {
            Self::Cluster => (api::GROUP, api::VERSION, api::KIND, "mysqlclusters"),
            Self::Pod => ("", "v1", "Pod", "pods"),
            Self::Claim => ("", "v1", "PersistentVolumeClaim", "persistentvolumeclaims"),
            Self::Service => ("", "v1", "Service", "services"),
            Self::ConfigMap => ("", "v1", "ConfigMap", "configmaps"),
            Self::Budget => (
                "policy",
                "v1",
                "PodDisruptionBudget",
                "poddisruptionbudgets",
            ),
            Self::Deployment => ("apps", "v1", "Deployment", "deployments"),
            Self::Lease => ("coordination.k8s.io", "v1", "Lease", "leases"),
        }
    }
}

/// Access to Kubernetes, the terminal, local files and the clock.
pub trait World {
    /// Gets a MySQLCluster.
    fn cluster(&self, of: Named<'_>) -> impl Future<Output = Result<MySQLCluster, Problem>>;

    /// Lists the PVCs labeled with this cluster name, sorted by name.
    fn claims(
        &self,
        of: Named<'_>,
    ) -> impl Future<Output = Result<Vec<PersistentVolumeClaim>, Problem>>;

    /// Lists all events in the cluster's namespace.
    fn events(&self, of: Named<'_>) -> impl Future<Output = Result<Vec<Event>, Problem>>;

    /// Deletes a MySQLCluster, with its UID as a precondition.
    fn delete(&self, resource: &MySQLCluster) -> impl Future<Output = Result<(), Problem>>;

    /// Applies a merge patch to a MySQLCluster.
    fn patch(&self, of: Named<'_>, patch: &Value) -> impl Future<Output = Result<(), Problem>>;

    /// Returns the holder of a Lease.
    fn leader(&self, lease: Named<'_>) -> impl Future<Output = Result<String, Problem>>;

    /// Runs a command in a container.
    fn exec(
        &self,
        container: Container<'_>,
        command: &[&str],
        stdin: Input<'_>,
        stdout: &mut (dyn AsyncWrite + Unpin),
    ) -> impl Future<Output = Result<Ended, Problem>>;

    /// Whether both standard input and standard output are terminals.
    fn has_terminal(&self) -> bool;

    /// Prints a message to standard error.
    fn warn(&self, sentence: &str);

    /// Runs a command in a container, attached to the local terminal.
    fn exec_on_terminal(
        &self,
        container: Container<'_>,
        command: &[&str],
    ) -> impl Future<Output = Result<Ended, Problem>>;

    /// Gets a Secret's data, decoded as UTF-8.
    fn secret(
        &self,
        of: Named<'_>,
    ) -> impl Future<Output = Result<BTreeMap<String, String>, Problem>>;

    /// Lists untyped objects by label selector. An empty selector matches all objects.
    fn objects(
        &self,
        kind: Kind,
        namespace: &str,
        selector: &str,
    ) -> impl Future<Output = Result<Vec<Value>, Problem>>;

    /// Gets a container's log, with the node's timestamp at the start of each line.
    fn log(
        &self,
        container: Container<'_>,
        asked: LogAsked,
    ) -> impl Future<Output = Result<String, Problem>>;

    /// Sends an HTTP GET to a Pod through the API server and returns the response body.
    fn http(
        &self,
        pod: Named<'_>,
        port: u16,
        path: &str,
    ) -> impl Future<Output = Result<String, Problem>>;

    /// Creates a file that only its owner can access. Fails if the file exists.
    fn write_new(&self, path: &str, bytes: &[u8]) -> Result<(), Problem>;

    /// Lists the GameDays in a namespace.
    fn game_days(&self, namespace: &str) -> impl Future<Output = Result<Vec<GameDay>, Problem>>;

    /// Lists the GameDayRuns in a namespace, oldest first.
    fn runs(&self, namespace: &str) -> impl Future<Output = Result<Vec<GameDayRun>, Problem>>;

    /// Creates a run and returns the stored object.
    fn make(&self, run: &GameDayRun) -> impl Future<Output = Result<GameDayRun, Problem>>;

    /// Sets `spec.stop` on a run, with its UID as a precondition.
    fn stop(&self, run: &GameDayRun) -> impl Future<Output = Result<(), Problem>>;

    /// Returns the current time.
    fn now(&self) -> Timestamp;

    /// Gets the API server's version.
    fn server_version(&self) -> impl Future<Output = Result<String, Problem>>;
}
