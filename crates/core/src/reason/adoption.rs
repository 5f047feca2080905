//! Reasons about an outdated `status.ha` and its reconstruction (R4).

use gtid::{GtidSet, Uuid};

use crate::observed::UnusedPvc;
use crate::record::{Member, Ordinal};

/// Why an instance cannot report the newest HA record it has seen. Rendered as a predicate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RecordSourceGap {
    Unreachable(String),
    NoVolume,
    NoPod,
    VolumeLocked,
    NoRecord,
    OtherCluster,
    VersionNotStored(u64),
    VolumeUnknown,
}

/// Why the HA record cannot be reconstructed from the agents.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AdoptionBlocker {
    Instance(Ordinal, RecordSourceGap),
    NoAgent,
    NoPrimary {
        version: u64,
    },
    TooFewAckers {
        version: u64,
        required: u32,
    },
    Transition(String, u64, Box<Self>),
    ProgressUnknown,
    ReplicaAhead {
        replica: Ordinal,
        primary: Ordinal,
        gtids: GtidSet,
    },
    UnreadVolume(UnusedPvc),
    Conflict {
        instances: Vec<Ordinal>,
        version: u64,
    },
    PrimaryReplaced(Member, Uuid),
    PrimaryUuidUnknown(Member),
    PvcsUnknown,
    NewerVolume {
        instance: Ordinal,
        used: u32,
        newer: u32,
    },
}

/// The volumes contain a newer HA record than `status.ha`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AdoptionReason {
    ForeignPvcs,
    ForeignVolume(Ordinal),
    UnexpectedData(Ordinal),
    NewerVersion { instance: Ordinal, version: u64 },
    NewerVolume { volume: UnusedPvc, is_needed: bool },
    CannotReconstruct(AdoptionBlocker),
    CannotAdopt(AdoptionBlocker),
    Adopting { primary: Ordinal, version: u64 },
    Paused { primary: Ordinal, version: u64 },
    ListingPvcs,
    AwaitingAgents,
    MissingPvcs(Vec<Ordinal>),
}
