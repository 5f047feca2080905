//! What can go wrong with the proxy itself. An answer of the API server that is an
//! error is none: it is passed on.

use std::net::SocketAddr;
use std::path::PathBuf;

use crate::host::HostError;
use crate::workload::WorkloadError;

/// The proxy could not be started, told or asked.
#[derive(Debug, thiserror::Error)]
pub enum StaleError {
    /// The asynchronous runtime did not start.
    #[error("could not start the runtime")]
    Runtime {
        /// Why.
        source: std::io::Error,
    },
    /// A certificate, a key or an address is of no use.
    #[error("cannot prepare TLS with {path}: {why}")]
    Tls {
        /// The file.
        path: PathBuf,
        /// Why.
        why: String,
    },
    /// The client of the API server could not be made.
    #[error("cannot make a client of {address}: {why}")]
    Client {
        /// The API server.
        address: String,
        /// Why.
        why: String,
    },
    /// The port could not be taken.
    #[error("cannot listen on {address}")]
    Listen {
        /// Where.
        address: SocketAddr,
        /// Why.
        source: std::io::Error,
    },
    /// Standard input or output.
    #[error("cannot read an order or write an answer")]
    Pipe {
        /// Why.
        source: std::io::Error,
    },
    /// An order or an answer that is none.
    #[error("an order or an answer does not parse")]
    Words(#[from] serde_json::Error),
    /// A program of the machine.
    #[error(transparent)]
    Host(#[from] HostError),
    /// The program that is the proxy was not found.
    #[error(transparent)]
    Program(#[from] WorkloadError),
    /// It ended, or hangs.
    #[error("the proxy did not answer within {seconds} s; its messages are in {log}")]
    Silent {
        /// How long it was given.
        seconds: u64,
        /// Its standard error.
        log: PathBuf,
    },
}
