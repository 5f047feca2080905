//! An agent's stored copy of the HA record, used to reconstruct a lost record (R4).

use crate::autonomous::StoredTopology;
use crate::record::DurabilityLevel;

/// The contents of the highest record version that an agent has seen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StoredRecord {
    /// Not reported, because the agent or the operator that sent the command is too old.
    NotReported,
    /// The volume and its stored record belong to another cluster.
    OtherCluster,
    /// The record as carried by a command of that version.
    Record {
        topology: Box<StoredTopology>,
        /// The durability level sent to the servers.
        enforce: DurabilityLevel,
    },
}
