//! An agent's stored copy of the HA record, used to reconstruct a lost record (R4).

use crate::alone::Told;
use crate::record::Acknowledge;

/// The contents of the highest record version that an agent has seen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Memory {
    /// Not reported, because the agent or the operator that sent the command is too old.
    Nothing,
    /// The volume and its stored record belong to another cluster.
    OfAnotherResource,
    /// The record as carried by a command of that version.
    Record {
        /// The replication topology.
        told: Box<Told>,
        /// The durability level sent to the servers.
        enforce: Acknowledge,
    },
}
