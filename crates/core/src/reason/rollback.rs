//! Reasons about the rollback of errant transactions.

use gtid::{GtidSet, Uuid};

use crate::record::{Epoch, Ordinal};

/// Why errant transactions cannot be proven to be unacknowledged (re-3).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RollbackBlocker {
    WrittenOnReplica,
    NotFromFormerPrimary(Uuid),
    FromExternalServer(Uuid),
    KeptAtFailover { uuid: Uuid, gtids: GtidSet },
    EpochNotStrict { uuid: Uuid, epoch: Epoch },
    ReportedByOwnAgent { epoch: Epoch },
    ReportedByAgent { instance: Ordinal, epoch: Epoch },
    InstanceRemoved { epoch: Epoch },
    AgentUnreachable { instance: Ordinal, epoch: Epoch },
    InOlderBinlogs,
    CleanShutdown,
}

/// Why errant transactions cannot be removed by truncating the binary log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TruncationBlocker {
    NoBinlog,
    OnlyInRelayLogs,
    Replicated(GtidSet),
    OutsideLastBinlog(GtidSet),
    AlreadyRecovered,
    TaggedGtids,
    OrderUnknown,
    NotAtEnd,
    RecloneStarted,
    StartFailed(super::FailedStarts),
    AgentError(String),
}
