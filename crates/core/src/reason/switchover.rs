//! Reasons about switchover.

use gtid::GtidSet;

use super::FailoverBlocker;
use crate::record::Ordinal;

/// Why a switchover is started.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SwitchoverTrigger {
    Request(String),
    Shutdown,
    ScaleDown,
    ManualFence,
    DiskFull,
    RollingUpdate,
    VolumeReplacement,
    Trust,
}

/// Why a replica cannot be the target of a switchover (so-1).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CandidateDefect {
    Disconnected,
    ScalingDown,
    ManuallyFenced,
    Restarting,
    LowDiskSpace,
    RelayLogsDamaged,
    MissingRows,
    BinlogFiltered,
    RowsDiffer,
    ErrantTransactions,
    MissingUnlogged(GtidSet),
    NotReplicating,
    ApplierStopped,
    Lagging { seconds: u64 },
}

/// Why a switchover cannot start. Rendered as a clause, followed by details.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SwitchoverBlocker {
    RetryBackoff { seconds: u64 },
    Unsafe(FailoverBlocker),
    TargetNotAcker(Ordinal),
    NoAckers,
    FilteredWrites,
    ReceiveBacklog(Vec<Ordinal>),
    Warming(Ordinal),
    NoCandidate(Vec<(Ordinal, CandidateDefect)>),
}

/// What a read-only primary is waiting for. Rendered to follow "waiting for".
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SwitchoverWait {
    ReceiversToStop(Vec<Ordinal>),
    TargetToApply {
        target: Ordinal,
        lock: Option<String>,
    },
}

/// The progress of a switchover.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SwitchoverReason {
    Blocked {
        id: String,
        blocker: SwitchoverBlocker,
    },
    InProgress {
        id: String,
        from: Option<Ordinal>,
        to: Option<Ordinal>,
    },
    Waiting(SwitchoverWait),
    WaitingUpTo {
        seconds: u64,
        wait: SwitchoverWait,
    },
    TimedOut {
        seconds: u64,
        wait: SwitchoverWait,
    },
    Unsafe(FailoverBlocker),
    TargetUnreachable(Ordinal),
    TargetNotReplicating(Ordinal),
}
