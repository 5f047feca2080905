//! Errors of the test harness.

use std::path::PathBuf;

use crate::cluster::ClusterError;
use crate::host::HostError;
use crate::image::ImageError;
use crate::prometheus::PrometheusError;
use crate::workload::WorkloadError;

/// A harness operation failed or timed out.
#[derive(Debug, thiserror::Error)]
pub enum HarnessError {
    /// The local cluster.
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    /// The machine.
    #[error(transparent)]
    Host(#[from] HostError),
    /// The images.
    #[error(transparent)]
    Image(#[from] ImageError),
    /// Prometheus.
    #[error(transparent)]
    Prometheus(#[from] PrometheusError),
    /// The writer or the reader.
    #[error(transparent)]
    Workload(#[from] WorkloadError),
    /// An object could not be written.
    #[error("failed to write an object as JSON")]
    Json(#[from] serde_json::Error),
    /// The asynchronous runtime did not start.
    #[error("failed to start the runtime")]
    Runtime {
        /// The underlying error.
        source: std::io::Error,
    },
    /// The kubeconfig could not be used.
    #[error("failed to load the kubeconfig {path}")]
    Kubeconfig {
        /// Which.
        path: PathBuf,
        /// The underlying error.
        source: Box<kube::config::KubeconfigError>,
    },
    /// The API server refused or could not be reached.
    #[error("API request failed: {operation}")]
    Api {
        /// The operation that failed.
        operation: String,
        /// The underlying error.
        source: Box<kube::Error>,
    },
    /// An object is not what it has to be.
    #[error("{what} has no {field}")]
    MissingField {
        /// The object.
        what: String,
        /// What it lacks.
        field: &'static str,
    },
    /// No process of a Pod is what was looked for.
    #[error("no {program} process in Pod {pod} on {node}")]
    NoProcess {
        /// What was looked for.
        program: &'static str,
        /// The Pod.
        pod: String,
        /// Its node.
        node: String,
    },
    /// A signal could not be sent.
    #[error("failed to kill process {pid}")]
    Kill {
        /// Which.
        pid: i32,
        /// The underlying error.
        source: nix::errno::Errno,
    },
    /// A server refused a statement.
    #[error("MySQL request failed: {operation}")]
    Mysql {
        /// The operation that failed.
        operation: String,
        /// The underlying error.
        source: Box<mysql_async::Error>,
    },
    /// A server did not answer.
    #[error("{operation}: timed out after {seconds} s")]
    QueryTimeout {
        /// The operation that failed.
        operation: String,
        /// The timeout.
        seconds: u64,
    },
    /// A Pod could not start, or its command failed.
    #[error("Pod {pod}: {problem}")]
    Pod {
        /// The Pod's name.
        pod: String,
        /// What went wrong.
        problem: String,
    },
    /// The user asked to stop.
    #[error("interrupted by a signal")]
    Interrupted,
    /// A wait timed out.
    #[error("timed out after {seconds} s waiting for {what}\n{diagnostics}")]
    Timeout {
        /// What was waited for.
        what: String,
        /// The timeout.
        seconds: u64,
        /// Situation, why, instances, events, and where the logs are.
        diagnostics: String,
    },
}
