//! Errors of the proxy itself. API server errors are forwarded to the client.

use std::net::SocketAddr;
use std::path::PathBuf;

use crate::host::HostError;
use crate::workload::WorkloadError;

/// The proxy could not be started or controlled.
#[derive(Debug, thiserror::Error)]
pub enum StaleApiError {
    #[error("failed to start the runtime")]
    Runtime { source: std::io::Error },
    #[error("cannot prepare TLS with {path}: {why}")]
    Tls { path: PathBuf, why: String },
    #[error("failed to create a client for {address}: {why}")]
    Client { address: String, why: String },
    #[error("cannot listen on {address}")]
    Listen {
        address: SocketAddr,
        source: std::io::Error,
    },
    #[error("I/O error on the proxy's control channel")]
    Pipe { source: std::io::Error },
    #[error("invalid JSON on the proxy's control channel")]
    Json(#[from] serde_json::Error),
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    Program(#[from] WorkloadError),
    #[error("the proxy did not reply within {seconds} s; see {log}")]
    Timeout { seconds: u64, log: PathBuf },
}
