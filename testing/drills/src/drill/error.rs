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
    #[error("{}", with_causes(.0))]
    Stage(#[from] HarnessError),
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    #[error("{}", with_causes(.0))]
    Stale(#[from] StaleApiError),
    #[error(transparent)]
    Workload(#[from] WorkloadError),
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    Setup(#[from] DemoError),
    #[error("unknown drill {number}; available drills: {numbers}")]
    Unknown { number: u16, numbers: String },
    #[error("{0}")]
    Assertion(String),
    #[error(
        "data verification failed: {} writes acknowledged, {} lost: {:?}; unexpected rows: {:?}",
        .0.acknowledged, .0.lost.len(), .0.lost, .0.unexpected
    )]
    VerificationFailed(Box<DurabilityCheck>),
    #[error(
        "possible split-brain: the write history shows {terms} primary terms, but the primary \
         changed only {changes} times"
    )]
    TwoPrimaries { terms: usize, changes: u64 },
    #[error("PVCs were deleted unexpectedly: {0}")]
    PvcsDeleted(String),
    #[error(
        "the operator made {count} API writes in {seconds} s while idle, starting with: {what}"
    )]
    NotIdle {
        count: usize,
        seconds: u64,
        what: String,
    },
    #[error("signal checks failed (timeline: {}):\n{}", .timeline.display(), .violations.join("\n"))]
    Signals {
        violations: Vec<String>,
        timeline: PathBuf,
    },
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
