//! Reasons about an agent's decisions while no operator is connected.

use gtid::{GtidSet, Uuid};

use crate::record::Ordinal;

/// Why a semi-sync replica does not count toward resuming the primary.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PeerDefect {
    Unreachable,
    UuidChanged,
    Restarted,
    NotReplicating,
    OtherSource(Uuid),
    ReceiverStopped,
    SemiSyncDisabled,
    NotConnected,
    MissingGtids(GtidSet),
    GtidsUnknown,
}

/// What enough semi-sync replicas must do before the primary proceeds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PeerRequirement {
    Replicating,
    CaughtUp,
}

/// Why an agent keeps its instance closed to clients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AutonomousBlocker {
    Local(String),
    NoRecord,
    NotMember {
        version: u64,
    },
    Transition {
        id: String,
    },
    SelfFenced {
        version: u64,
    },
    SemiSyncDisabled {
        instances: u32,
    },
    MissingAcknowledged(GtidSet),
    PeerAhead {
        peer: Ordinal,
        gtids: GtidSet,
    },
    StillReplica {
        source: String,
    },
    NewerRecord {
        peer: Ordinal,
        version: u64,
        local: u64,
    },
    TooFewPeers {
        requirement: PeerRequirement,
        required: u32,
        total: usize,
        defects: Vec<(Ordinal, PeerDefect)>,
    },
}
