//! Errors of the workload process. Failed writes are recorded in the history instead.

use std::path::PathBuf;

use verify::{HistoryFileError, InvalidHistoryError, MysqlRequestError};

use crate::host::HostError;

/// The writer or reader failed.
#[derive(Debug, thiserror::Error)]
pub enum WorkloadError {
    /// The asynchronous runtime did not start.
    #[error("failed to start the runtime")]
    Runtime {
        /// The underlying error.
        source: std::io::Error,
    },
    /// The record could not be written or read.
    #[error("failed to access {path}")]
    File {
        /// Which.
        path: PathBuf,
        /// The underlying error.
        source: std::io::Error,
    },
    /// The record does not parse.
    #[error("invalid write history")]
    ParseHistory(#[from] InvalidHistoryError),
    /// The record could not be kept.
    #[error(transparent)]
    WriteHistory(#[from] HistoryFileError),
    /// The server refused, or did not answer.
    #[error(transparent)]
    Query(#[from] MysqlRequestError),
    /// A host operation failed.
    #[error(transparent)]
    Host(#[from] HostError),
    /// The tests' own program has not been built.
    #[error("{path} is missing; build it with `cargo build --workspace --bin xtask`")]
    NoProgram {
        /// Where it should be.
        path: PathBuf,
    },
    /// The writing process ended before it was told to.
    #[error("the writer exited early ({status}); see {log}")]
    ExitedEarly {
        /// How.
        status: std::process::ExitStatus,
        /// Its standard error.
        log: PathBuf,
    },
    /// It did not stop when told to.
    #[error("the writer did not stop within {seconds} s and was killed; see {log}")]
    StopTimeout {
        /// The timeout.
        seconds: u64,
        /// Its standard error.
        log: PathBuf,
    },
}
