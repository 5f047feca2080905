//! Why a drill failed.

use std::path::PathBuf;

use crate::demo::DemoError;
use testbed::cluster::ClusterError;
use testbed::harness::{ErrorLine, HarnessError};
use testbed::host::HostError;
use testbed::stale_api::StaleApiError;
use testbed::workload::{DurabilityCheck, WorkloadError};

/// A setup error or a failed check.
#[derive(Debug, thiserror::Error)]
pub enum DrillError {
    /// The stage.
    #[error("{}", with_causes(.0))]
    Stage(#[from] HarnessError),
    /// The local cluster.
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    /// The proxy before the API server.
    #[error("{}", with_causes(.0))]
    Stale(#[from] StaleApiError),
    /// The writer.
    #[error(transparent)]
    Workload(#[from] WorkloadError),
    /// A file.
    #[error(transparent)]
    Host(#[from] HostError),
    /// Bringing the cluster up.
    #[error(transparent)]
    Setup(#[from] DemoError),
    /// There is no such drill.
    #[error("unknown drill {number}; available drills: {numbers}")]
    Unknown {
        /// What was asked for.
        number: u16,
        /// What there is.
        numbers: String,
    },
    /// Something is not as the drill needs it.
    #[error("{0}")]
    Assertion(String),
    /// Acknowledged writes are missing, or unexpected rows exist.
    #[error(
        "data verification failed: {} writes acknowledged, {} lost: {:?}; unexpected rows: {:?}",
        .0.acknowledged, .0.lost.len(), .0.lost, .0.unexpected
    )]
    VerificationFailed(Box<DurabilityCheck>),
    /// Two servers acknowledged at once.
    #[error(
        "possible split-brain: the write history shows {terms} primary terms, but the primary \
         changed only {changes} times"
    )]
    TwoPrimaries {
        /// Terms that the record proves.
        terms: usize,
        /// Changes of epoch.
        changes: u64,
    },
    /// A claim that was there is not.
    #[error("PVCs were deleted unexpectedly: {0}")]
    PvcsDeleted(String),
    /// It is not quiet afterwards.
    #[error(
        "the operator made {count} API writes in {seconds} s while idle, starting with: {what}"
    )]
    NotIdle {
        /// Writes.
        count: usize,
        /// In this time.
        seconds: u64,
        /// The first of them.
        what: String,
    },
    /// Status, events, metrics or logs are missing or wrong.
    #[error("signal checks failed (timeline: {}):\n{}", .timeline.display(), .violations.join("\n"))]
    Signals {
        /// One message per failed check.
        violations: Vec<String>,
        /// The file with all recorded signals.
        timeline: PathBuf,
    },
    /// An operator or agent logged unexpected errors.
    #[error("unexpected errors in the logs:\n{}", format_log_errors(.0))]
    LogErrors(Vec<ErrorLine>),
}

fn format_log_errors(lines: &[ErrorLine]) -> String {
    let format_line = |line: &ErrorLine| format!("    {}: {}", line.log.display(), line.text);
    lines.iter().map(format_line).collect::<Vec<_>>().join("\n")
}

fn with_causes(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        text = format!("{text}: {error}");
        cause = error.source();
    }
    text
}
