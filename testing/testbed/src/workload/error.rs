//! Errors of the workload process. Failed writes are recorded in the history instead.

use std::path::PathBuf;

use verify::{HistoryFileError, InvalidHistoryError, MysqlRequestError};

use crate::host::HostError;

/// The writer or reader failed.
#[derive(Debug, thiserror::Error)]
pub enum WorkloadError {
    #[error("failed to start the runtime")]
    Runtime { source: std::io::Error },
    #[error("failed to access {path}")]
    File {
        path: PathBuf,
        source: std::io::Error,
    },
    #[error("invalid write history")]
    ParseHistory(#[from] InvalidHistoryError),
    #[error(transparent)]
    WriteHistory(#[from] HistoryFileError),
    #[error(transparent)]
    Query(#[from] MysqlRequestError),
    #[error(transparent)]
    Host(#[from] HostError),
    #[error("{path} is missing; build it with `cargo build --workspace --bin xtask`")]
    NoProgram { path: PathBuf },
    #[error("the writer exited early ({status}); see {log}")]
    ExitedEarly {
        status: std::process::ExitStatus,
        log: PathBuf,
    },
    #[error("the writer did not stop within {seconds} s and was killed; see {log}")]
    StopTimeout { seconds: u64, log: PathBuf },
}
