//! Reasons about failure detection and restart of the primary.

use gtid::{GtidSet, Uuid};

use crate::record::Ordinal;

/// Why the state of an instance's mysqld is unknown.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ContactFailure {
    Error(String),
    NoPod,
    NoAgent,
    VolumeLocked,
    MysqldUnresponsive,
}

/// Evidence that the primary has failed, or may have (fo-0).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PrimaryFailure {
    MysqldExited,
    ContainerKilled,
    SlowStart,
    StoppingUnopened,
    DataLost(Uuid),
    Unresponsive,
    Unreachable(ContactFailure),
    WithinTimeout(Box<Self>),
    Unconfirmed(Box<Self>),
    Confirmed {
        symptom: Box<Self>,
        by: Vec<Ordinal>,
    },
    DiskFull {
        seconds: u64,
    },
    Partitioned {
        seconds: u64,
    },
    Isolated {
        seconds: u64,
    },
    StaleVolume {
        replica: Ordinal,
        missing: GtidSet,
    },
}

/// Why the primary cannot be restarted in place (re-1). Rendered as a clause.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ResumeBlocker {
    NotStoppedWithData,
    DataLost(Uuid),
    MissingAcknowledged(GtidSet),
    ReplicaAhead { replica: Ordinal, missing: GtidSet },
}

/// The state of a primary that is not running or cannot be reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PrimaryReason {
    NotObserved,
    AllUnreachable(Vec<(Ordinal, ContactFailure)>),
    AwaitingReplica(Ordinal),
    Starting,
    ResumingAfterShutdown,
    ResumingWithoutFailover,
    ResumingBeforeReplicas { lag_seconds: u64 },
    ResumingWithoutCandidate,
    CannotResume(ResumeBlocker),
}
