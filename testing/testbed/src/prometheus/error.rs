//! Errors of the test Prometheus server.

use std::collections::BTreeSet;

use crate::host::HostError;

/// Prometheus could not be configured, started or queried.
#[derive(Debug, thiserror::Error)]
pub enum PrometheusError {
    /// A program failed, or a file.
    #[error(transparent)]
    Host(#[from] HostError),
    /// The rules are no YAML.
    #[error("failed to read the rules")]
    Yaml(#[from] serde_yaml_ng::Error),
    /// An answer, or the dashboard, is not what it has to be.
    #[error("failed to read JSON")]
    Json(#[from] serde_json::Error),
    /// A file or a socket of this machine.
    #[error("failed to {operation}")]
    Io {
        /// The operation that failed.
        operation: &'static str,
        /// The underlying error.
        source: std::io::Error,
    },
    /// Such a duration is in no rule so far.
    #[error("invalid duration `{text}`: expected a number and one unit (s, m, h, d)")]
    Duration {
        /// As it is written.
        text: String,
    },
    /// It ended, or never answered.
    #[error("Prometheus was not ready within {seconds} s; log:\n{output}")]
    NotReady {
        /// The timeout.
        seconds: u64,
        /// Its log.
        output: String,
    },
    /// A wait timed out.
    #[error("timed out after {seconds} s waiting for {what}; firing alerts: {firing:?}")]
    Timeout {
        /// What was waited for.
        what: String,
        /// The timeout.
        seconds: u64,
        /// The alerts.
        firing: BTreeSet<String>,
    },
}
