//! Errors of the proxy itself. API server errors are forwarded to the client.

use std::net::SocketAddr;
use std::path::PathBuf;

use crate::host::HostError;
use crate::workload::WorkloadError;

/// The proxy could not be started or controlled.
#[derive(Debug, thiserror::Error)]
pub enum StaleApiError {
    /// The asynchronous runtime did not start.
    #[error("failed to start the runtime")]
    Runtime {
        /// The underlying error.
        source: std::io::Error,
    },
    /// A certificate, a key or an address is of no use.
    #[error("cannot prepare TLS with {path}: {why}")]
    Tls {
        /// The file.
        path: PathBuf,
        /// The underlying error.
        why: String,
    },
    /// The client of the API server could not be made.
    #[error("failed to create a client for {address}: {why}")]
    Client {
        /// The API server.
        address: String,
        /// The underlying error.
        why: String,
    },
    /// The port could not be taken.
    #[error("cannot listen on {address}")]
    Listen {
        /// Where.
        address: SocketAddr,
        /// The underlying error.
        source: std::io::Error,
    },
    /// Standard input or output.
    #[error("I/O error on the proxy's control channel")]
    Pipe {
        /// The underlying error.
        source: std::io::Error,
    },
    /// An order or an answer that is none.
    #[error("invalid JSON on the proxy's control channel")]
    Json(#[from] serde_json::Error),
    /// A host operation failed.
    #[error(transparent)]
    Host(#[from] HostError),
    /// The program that is the proxy was not found.
    #[error(transparent)]
    Program(#[from] WorkloadError),
    /// It ended, or hangs.
    #[error("the proxy did not reply within {seconds} s; see {log}")]
    Timeout {
        /// The timeout.
        seconds: u64,
        /// Its standard error.
        log: PathBuf,
    },
}
