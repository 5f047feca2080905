//! Errors of the test Prometheus server.

use std::collections::BTreeSet;

use crate::host::HostError;

/// Prometheus could not be configured, started or queried.
#[derive(Debug, thiserror::Error)]
pub enum PrometheusError {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error("failed to read the rules")]
    Yaml(#[from] serde_yaml_ng::Error),
    #[error("failed to read JSON")]
    Json(#[from] serde_json::Error),
    #[error("failed to {operation}")]
    Io {
        operation: &'static str,
        source: std::io::Error,
    },
    #[error("invalid duration `{text}`: expected a number and one unit (s, m, h, d)")]
    Duration { text: String },
    #[error("Prometheus was not ready within {seconds} s; log:\n{output}")]
    NotReady { seconds: u64, output: String },
    #[error("timed out after {seconds} s waiting for {what}; firing alerts: {firing:?}")]
    Timeout {
        what: String,
        seconds: u64,
        firing: BTreeSet<String>,
    },
}
