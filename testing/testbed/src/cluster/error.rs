//! Errors of the local cluster.

use std::path::PathBuf;

use crate::host::HostError;
use crate::image::ImageError;
use crate::workload::WorkloadError;

/// An operation on the local cluster failed.
#[derive(Debug, thiserror::Error)]
pub enum ClusterError {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    Workload(#[from] WorkloadError),
    #[error(transparent)]
    Image(#[from] ImageError),
    /// `cargo xtask cgroup-v2-test` failed.
    #[error("the cgroup v2 test failed: {problem}")]
    GuestTest { problem: String },
    /// Names and addresses are the same for all clusters, so there can be one.
    #[error(
        "the local cluster of {folder} is running on this machine; take it down there first (cargo xtask cluster down)"
    )]
    OwnedByOtherCheckout { folder: PathBuf },
    #[error("another `cargo xtask cluster` command is running in {folder}")]
    Busy { folder: PathBuf },
    #[error("no local cluster is running; start one with `cargo xtask cluster up`")]
    NotUp,
    /// `up` was interrupted or something died.
    #[error(
        "the local cluster is broken ({what}); recreate it with `cargo xtask cluster up \
         --fresh`"
    )]
    Damaged { what: String },
    #[error("{address} is in use by another program")]
    PortInUse { address: &'static str },
    #[error("a local cluster has 1 to {max} nodes, not {requested}")]
    NodeCount { requested: u8, max: u8 },
    #[error("node {name} does not exist; available nodes: {names}")]
    UnknownNode { name: String, names: String },
    #[error("node {node} is down; start it with `cargo xtask cluster node {node} start`")]
    NodeDown { node: String },
    #[error("node {node} is already running")]
    NodeRunning { node: String },
    #[error("{what} is not running")]
    NotRunning { what: String },
    #[error("failed to generate the certificate for {subject}")]
    Certificate {
        subject: String,
        source: rcgen::Error,
    },
    /// A manifest of the cluster's own does not parse: a fault of this project.
    #[error("a built-in manifest is invalid")]
    Manifest(#[from] serde_yaml_ng::Error),
    #[error("API request failed: {operation}")]
    Api {
        operation: &'static str,
        #[source]
        source: Box<kube::Error>,
    },
    #[error("the kubeconfig {path} is not usable")]
    Kubeconfig {
        path: PathBuf,
        source: kube::config::KubeconfigError,
    },
    #[error("timed out after {seconds} s waiting for {what}; see the logs in {logs}")]
    Timeout {
        what: String,
        seconds: u64,
        logs: PathBuf,
    },
    #[error("failed to {operation} for the temporary control plane")]
    TemporarySetup {
        operation: &'static str,
        source: std::io::Error,
    },
    #[error("the temporary control plane did not start: {problem}\n{logs}")]
    TemporaryStartup { problem: String, logs: String },
    #[error("invalid JSON in the audit log or a cluster state file")]
    Audit(#[from] serde_json::Error),
    #[error("failed to remove {what}")]
    CleanupFailed { what: String },
}
