//! Why a drill failed.

use std::path::PathBuf;

use crate::demo::DemoError;
use testbed::cluster::ClusterError;
use testbed::host::HostError;
use testbed::stage::{ErrorLine, StageError};
use testbed::stale::StaleError;
use testbed::workload::{Verdict, WorkloadError};

/// It could not go on, or a promise was broken.
#[derive(Debug, thiserror::Error)]
pub enum DrillError {
    /// The stage.
    #[error("{}", with_causes(.0))]
    Stage(#[from] StageError),
    /// The local cluster.
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    /// The proxy before the API server.
    #[error("{}", with_causes(.0))]
    Stale(#[from] StaleError),
    /// The writer.
    #[error(transparent)]
    Workload(#[from] WorkloadError),
    /// A file.
    #[error(transparent)]
    Host(#[from] HostError),
    /// Bringing the cluster up.
    #[error(transparent)]
    Curtain(#[from] DemoError),
    /// There is no such drill.
    #[error("there is no drill {number}; there are {numbers}")]
    Unknown {
        /// What was asked for.
        number: u16,
        /// What there is.
        numbers: String,
    },
    /// Something is not as the drill needs it.
    #[error("{0}")]
    NotSo(String),
    /// Acknowledged writes are gone, or rows that nobody wrote are there.
    #[error(
        "of {} acknowledged writes {} are lost: {:?}; rows that nobody wrote: {:?}",
        .0.acknowledged, .0.lost.len(), .0.lost, .0.unexpected
    )]
    Lost(Box<Verdict>),
    /// Two servers acknowledged at once.
    #[error(
        "{terms} servers acknowledged one after another, with {changes} changes of the primary: two acknowledged at once"
    )]
    TwoPrimaries {
        /// Terms that the record proves.
        terms: usize,
        /// Changes of epoch.
        changes: u64,
    },
    /// A claim that was there is not.
    #[error("claims that were there are gone: {0}")]
    ClaimsGone(String),
    /// It is not quiet afterwards.
    #[error("at rest the operator wrote {count} times in {seconds} s: {what}")]
    NotQuiet {
        /// Writes.
        count: usize,
        /// In this time.
        seconds: u64,
        /// The first of them.
        what: String,
    },
    /// What was said of it is not what has to be said, or not so.
    #[error("what was heard is not as it has to be (all of it is in {}):\n{}", .story.display(), .amiss.join("\n"))]
    Voice {
        /// A sentence each.
        amiss: Vec<String>,
        /// All that was heard, in order.
        story: PathBuf,
    },
    /// Somebody should look at these.
    #[error("unexpected ERROR lines: {0:#?}")]
    Errors(Vec<ErrorLine>),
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
