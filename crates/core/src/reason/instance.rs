//! Reasons about individual instances.

use crate::record::Ordinal;
use crate::replication::replica_state::ReplicaState;

/// A state of an instance that normally ends without intervention. Rendered as a predicate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TransientState {
    Job(String),
    Starting,
    VolumeLocked,
    AwaitingPrimary,
    NoPrimary,
    ComparingGtids,
    /// The instance has transactions from the source that the standby primary still lacks.
    AheadOfStandbyPrimary,
    Connecting {
        error: Option<String>,
        logins_blocked: bool,
    },
}

/// Why a Pod is not running, as reported by Kubernetes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PodFailure {
    ImagePull(String),
    Other(String),
}

/// A problem with one instance.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum InstanceReason {
    State(Ordinal, ReplicaState),
    JobFailed(Ordinal, String),
    NoHeartbeat(Ordinal),
    RelayLogFull(Ordinal),
    Lagging {
        instance: Ordinal,
        effect: LagEffect,
        lock: Option<String>,
    },
}

/// What a replica's lag means for readers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LagEffect {
    StaleReads { seconds: u64 },
    OutOfService { limit: u64 },
    OutOfServiceForLock,
    NoFresherReplica { limit: u64 },
}

/// Consecutive starts in which mysqld exited before accepting connections.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailedStarts {
    pub attempts: u32,
    /// The last ERROR line of the error log.
    pub error: Option<String>,
}
