//! Reasons about an outdated `status.ha` and its reconstruction (R4).

use gtid::{GtidSet, Uuid};

use crate::observed::UnusedPvc;
use crate::record::{Member, Ordinal, Version};

/// Why an instance cannot report the newest HA record it has seen. Rendered as a predicate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RecordSourceGap {
    Unreachable(String),
    NoVolume,
    NoPod,
    VolumeLocked,
    NoRecord,
    OtherCluster,
    VersionNotStored(Version),
    VolumeUnknown,
}

/// Why the HA record cannot be reconstructed from the agents.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AdoptionBlocker {
    Instance(Ordinal, RecordSourceGap),
    NoAgent,
    NoPrimary {
        version: Version,
    },
    TooFewAckers {
        version: Version,
        required: u32,
    },
    /// The inner blocker applies because this transition was in progress in the newest version.
    Transition(String, Version, Box<Self>),
    ProgressUnknown,
    ReplicaAhead {
        replica: Ordinal,
        primary: Ordinal,
        gtids: GtidSet,
    },
    UnreadVolume(UnusedPvc),
    Conflict {
        instances: Vec<Ordinal>,
        version: Version,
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
    NewerVersion { instance: Ordinal, version: Version },
    NewerVolume { volume: UnusedPvc, is_needed: bool },
    CannotReconstruct(AdoptionBlocker),
    CannotAdopt(AdoptionBlocker),
    Adopting { primary: Ordinal, version: Version },
    Paused { primary: Ordinal, version: Version },
    ListingPvcs,
    AwaitingAgents,
    MissingPvcs(Vec<Ordinal>),
}
