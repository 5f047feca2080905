//! Errors of the local cluster.

use std::path::PathBuf;

use crate::host::HostError;
use crate::image::ImageError;
use crate::workload::WorkloadError;

/// An operation on the local cluster failed.
#[derive(Debug, thiserror::Error)]
pub enum ClusterError {
    /// A host operation failed.
    #[error(transparent)]
    Host(#[from] HostError),
    /// A program of the tests is not there.
    #[error(transparent)]
    Workload(#[from] WorkloadError),
    /// An image could not be made or loaded.
    #[error(transparent)]
    Image(#[from] ImageError),
    /// Neither cgroup version is mounted.
    #[error(
        "the local cluster needs cgroups; mount cgroup v2 at /sys/fs/cgroup, or the cgroup v1 freezer at /sys/fs/cgroup/freezer"
    )]
    CgroupNotMounted,
    /// Typical of an unprivileged container.
    #[error(
        "{path} is not writable, so the local cluster cannot create cgroups; run it on the host or in a privileged container"
    )]
    CgroupReadOnly {
        /// The root of the hierarchy.
        path: PathBuf,
    },
    /// Controllers are disabled in the kernel or not delegated.
    #[error(
        "the kubelet cannot start because the cgroup controllers {missing} are not available in /sys/fs/cgroup; enable them in the kernel, or delegate them to this container"
    )]
    CgroupControllers {
        /// Their names.
        missing: String,
    },
    /// The no-internal-processes rule applies to the root of a cgroup namespace.
    #[error(
        "the root of this cgroup namespace contains processes, so controllers cannot be enabled for the nodes; move the processes in /sys/fs/cgroup/cgroup.procs to a child cgroup, or start the container with --cgroupns=host"
    )]
    CgroupRootPopulated,
    /// `modprobe` failed.
    #[error("the local cluster needs the kernel module {module}; install and load it")]
    KernelModule {
        /// Its name.
        module: &'static str,
        /// The error of `modprobe`.
        source: HostError,
    },
    /// `cargo xtask cgroup-v2-test` failed.
    #[error("the cgroup v2 test failed: {problem}")]
    GuestTest {
        /// The failed check or step.
        problem: String,
    },
    /// Names and addresses are the same for all clusters, so there can be one.
    #[error(
        "the local cluster of {folder} is running on this machine; take it down there first (cargo xtask cluster down)"
    )]
    OwnedByOtherCheckout {
        /// The state folder of the other one.
        folder: PathBuf,
    },
    /// Another command is working on the same cluster.
    #[error("another `cargo xtask cluster` command is running in {folder}")]
    Busy {
        /// The state folder.
        folder: PathBuf,
    },
    /// There is no cluster to work on.
    #[error("no local cluster is running; start one with `cargo xtask cluster up`")]
    NotUp,
    /// `up` was interrupted or something died.
    #[error(
        "the local cluster is broken ({what}); recreate it with `cargo xtask cluster up \
         --fresh`"
    )]
    Damaged {
        /// What is missing.
        what: String,
    },
    /// The host port of the API server is in use.
    #[error("{address} is in use by another program")]
    PortInUse {
        /// The loopback address.
        address: &'static str,
    },
    /// Outside of what the addresses allow.
    #[error("a local cluster has 1 to {max} nodes, not {requested}")]
    NodeCount {
        /// What was asked for.
        requested: u8,
        /// How many there can be.
        max: u8,
    },
    /// No node has this name.
    #[error("node {name} does not exist; available nodes: {names}")]
    UnknownNode {
        /// What was asked for.
        name: String,
        /// What there is.
        names: String,
    },
    /// The node is not running, so it cannot be broken further.
    #[error("node {node} is down; start it with `cargo xtask cluster node {node} start`")]
    NodeDown {
        /// The node.
        node: String,
    },
    /// The node runs already.
    #[error("node {node} is already running")]
    NodeRunning {
        /// The node.
        node: String,
    },
    /// There is no such process.
    #[error("{what} is not running")]
    NotRunning {
        /// Which.
        what: String,
    },
    /// Certificates could not be made.
    #[error("failed to generate the certificate for {subject}")]
    Certificate {
        /// Whose.
        subject: String,
        /// The underlying error.
        source: rcgen::Error,
    },
    /// A manifest of the cluster's own does not parse: a fault of this project.
    #[error("a built-in manifest is invalid")]
    Manifest(#[from] serde_yaml_ng::Error),
    /// The API server could not be reached or refused.
    #[error("API request failed: {operation}")]
    Api {
        /// The operation that failed.
        operation: &'static str,
        /// The underlying error.
        #[source]
        source: Box<kube::Error>,
    },
    /// The kubeconfig of the cluster could not be used.
    #[error("the kubeconfig {path} is not usable")]
    Kubeconfig {
        /// The file.
        path: PathBuf,
        /// The underlying error.
        source: kube::config::KubeconfigError,
    },
    /// Something took longer than it ever should.
    #[error("timed out after {seconds} s waiting for {what}; see the logs in {logs}")]
    Timeout {
        /// What was waited for.
        what: String,
        /// The timeout.
        seconds: u64,
        /// Where the reason may be found.
        logs: PathBuf,
    },
    /// A line of the audit log is not what the API server writes.
    #[error("invalid JSON in the audit log or a cluster state file")]
    Audit(#[from] serde_json::Error),
    /// Something survived its removal.
    #[error("failed to remove {what}")]
    CleanupFailed {
        /// What.
        what: String,
    },
}
