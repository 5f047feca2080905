//! Reasons about a standby cluster and its source.

use gtid::GtidSet;

use crate::record::Ordinal;

/// The state of a standby.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StandbyReason {
    Seeding {
        instance: Ordinal,
        job: Option<String>,
    },
    Healthy,
    Connecting,
    Unreachable(String),
    Stopped(String),
    Diverged(GtidSet),
    /// The lag in seconds, rounded down.
    Lagging(u64),
    PromotionAwaitsReadOnlySource,
    PromotionAwaitsTransactions,
    PromotionNeedsForce,
    Promoting,
}
