//! Errors of the demo and the benchmark.

use super::ContextError;
use testbed::cluster::ClusterError;
use testbed::harness::{ErrorLine, HarnessError, Leftover};
use testbed::host::HostError;
use testbed::image::ImageError;
use testbed::workload::{DurabilityCheck, WorkloadError};

/// A setup error or a failed check.
#[derive(Debug, thiserror::Error)]
pub enum DemoError {
    /// The stage.
    #[error(transparent)]
    Stage(#[from] HarnessError),
    /// The local cluster.
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    /// The images.
    #[error(transparent)]
    Image(#[from] ImageError),
    /// The machine.
    #[error(transparent)]
    Host(#[from] HostError),
    /// The writer.
    #[error(transparent)]
    Workload(#[from] WorkloadError),
    /// The existing cluster.
    #[error(transparent)]
    Context(#[from] ContextError),
    /// The example manifest does not parse.
    #[error("examples/shop.yaml is not a valid MySQLCluster")]
    Example(#[from] serde_yaml_ng::Error),
    /// The primary did not change, so there is no switchover to measure.
    #[error("the operator refused {requests} switchover requests:\n{details}")]
    SwitchoverRefused {
        /// How many were made.
        requests: u32,
        /// The cluster's status and events.
        details: String,
    },
    /// A step needs a running writer.
    #[error("cannot measure a step after the writer has stopped")]
    WriterStopped,
    /// There is no other instance to go to.
    #[error("no switchover target: {cluster} has no instance {wanted}")]
    NoInstance {
        /// Which.
        cluster: String,
        /// What was looked for.
        wanted: String,
    },
    /// No node is down.
    #[error("cannot restart a node because none is down")]
    NoNodeDown,
    /// No probe was answered on both sides of the fault.
    #[error(
        "cannot measure the write gap of \"{step}\": it needs an acknowledged write both before \
         and after the fault"
    )]
    NoGap {
        /// The step.
        step: String,
    },
    /// Acknowledged writes are missing, or unexpected rows exist.
    #[error(
        "data verification failed (acknowledged writes: {acknowledged}, lost: {}, unexpected \
         rows: {}); the write history is in {record}",
        format_ids(.verdict.lost.iter()), format_ids(.verdict.unexpected.iter()), acknowledged = .verdict.acknowledged
    )]
    VerificationFailed {
        /// What was found.
        verdict: Box<DurabilityCheck>,
        /// The record.
        record: String,
    },
    /// The restored table is not as it was.
    #[error("the restored table has the rows {found:?} instead of {expected:?}")]
    RestoredRowsDiffer {
        /// The rows before the table was dropped.
        expected: String,
        /// The rows after the restore.
        found: String,
    },
    /// Two servers acknowledged writes at once.
    #[error(
        "possible split-brain: the write history shows {terms} primary terms, but the primary \
         changed only {changes} times"
    )]
    TwoPrimaries {
        /// Certain terms of acknowledging servers.
        terms: usize,
        /// Changes of primary that were seen.
        changes: u64,
    },
    /// Something that should be gone.
    #[error("resources remain after deleting the cluster:\n{}", format_leftovers(.found))]
    LeftBehind {
        /// What.
        found: Vec<Leftover>,
    },
    /// Lines that a person should look at.
    #[error("unexpected errors in the logs:\n{}", format_log_errors(.found))]
    LogErrors {
        /// Which.
        found: Vec<ErrorLine>,
    },
    /// The local cluster did not go without a trace.
    #[error("the local cluster was not fully removed; still present: {}", .found.join(", "))]
    HostLeftovers {
        /// What.
        found: Vec<String>,
    },
}

const LISTED_ITEMS_MAX: usize = 20;

fn format_ids<'a>(all: impl ExactSizeIterator<Item = &'a u64>) -> String {
    let count = all.len();
    let shown: Vec<String> = all
        .take(LISTED_ITEMS_MAX)
        .map(ToString::to_string)
        .collect();
    if count == 0 {
        "0".to_owned()
    } else {
        format!("{count} ({})", shown.join(", "))
    }
}

fn format_leftovers(found: &[Leftover]) -> String {
    found
        .iter()
        .map(|leftover| format!("    {leftover}"))
        .collect::<Vec<_>>()
        .join("\n")
}

fn format_log_errors(found: &[ErrorLine]) -> String {
    let shown = found.iter().take(LISTED_ITEMS_MAX);
    let lines = shown.map(|line| format!("    {}: {}", line.log.display(), line.text));
    lines.collect::<Vec<_>>().join("\n")
}
