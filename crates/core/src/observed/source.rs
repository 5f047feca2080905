//! The external source of a standby cluster (section 18).

use gtid::GtidSet;

/// What `spec.source` requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SourceRequest {
    /// Replicate from the source.
    Follow,
    /// Promote once the source is read-only and all its transactions are applied.
    Promote,
    /// Promote regardless of the source.
    ForcePromote,
}

/// What an open standby primary reports about its source.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SourceLink {
    /// The result of the agent's last comparison.
    pub state: SourceState,
    /// The replication lag, rounded down.
    pub lag_seconds: u64,
}

/// The state of replication from the source.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SourceState {
    /// Replication has not started yet.
    Connecting,
    /// The source cannot be queried, with the error.
    Unreachable(String),
    /// The source responds, but replication is not running for this reason.
    Stopped(String),
    /// The standby has applied these transactions, which the source has rolled back.
    Diverged(GtidSet),
    /// Replication is running, and the source can commit more transactions.
    Following,
    /// The source is read-only, but not yet confirmed to have nothing more to send.
    CatchingUp,
    /// The source is read-only, and the standby has committed all its transactions.
    CaughtUp,
}
