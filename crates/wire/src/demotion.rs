//! The demotion of a cluster to a standby (sb-5).

use gtid::Uuid;
use serde::{Deserialize, Serialize};

/// The key of an instance's TLS Secret that holds the ID of the requested demotion.
pub const REQUEST_FILE: &str = "demotion";

/// The demotions in the HA record.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Demotion {
    /// The latest handled request IDs, oldest first.
    pub ids: Vec<String>,
    /// The standby has not replicated since its demotion.
    pub awaits_peer: bool,
    /// The instances at the last demotion.
    pub servers: Vec<Uuid>,
}

impl Demotion {
    /// Whether the cluster has never been demoted.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// What a writable primary has found out about its future source.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerCheck {
    /// The request that was checked, or empty.
    pub id: String,
    /// The result for that request.
    pub verdict: PeerVerdict,
}

/// Whether writes may stop.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum PeerVerdict {
    /// There is no result yet.
    #[default]
    Unchecked,
    /// The peer can take over, or already accepts writes.
    Ready,
    /// It can take over, but its comparison has not finished.
    Comparing,
    /// It can take over, but its comparison has skipped objects.
    Incomplete,
    /// The data shows that the ID has been used.
    Handled,
    /// It cannot take over, for this reason.
    Blocked(String),
}
