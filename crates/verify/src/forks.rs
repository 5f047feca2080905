//! Detects forks in the append logs. Each append records its predecessor, so two readers saw
//! different logs exactly if two writes took the same position.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::read::Entry;
use super::record::History;

/// A log position taken by several writes: two servers accepted writes concurrently, or they
/// applied writes in different orders.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Fork {
    /// The log number.
    pub log: u32,
    /// The position in the log.
    pub position: u64,
    /// The IDs of the conflicting writes.
    pub writes: Vec<u64>,
}

/// Returns every position at which different writes were acknowledged, read under the log's lock,
/// or found in the final read.
pub fn forks<'a>(history: &History, found: impl IntoIterator<Item = &'a Entry>) -> Vec<Fork> {
    let mut places: BTreeMap<(u32, u64), BTreeSet<u64>> = BTreeMap::new();
    let mut there = |log, position, id| {
        places.entry((log, position)).or_default().insert(id);
    };
    for (attempt, _) in history.acknowledged() {
        if let Some(link) = attempt.link {
            there(link.log, link.position, attempt.id);
            there(link.log, link.position.saturating_sub(1), link.previous);
        }
    }
    for entry in found {
        there(entry.log, entry.position, entry.id);
        there(entry.log, entry.position.saturating_sub(1), entry.previous);
    }
    let forked = places.into_iter().filter(|(_, writes)| writes.len() > 1);
    let forked = forked.map(|((log, position), writes)| Fork {
        log,
        position,
        writes: writes.into_iter().collect(),
    });
    forked.collect()
}
