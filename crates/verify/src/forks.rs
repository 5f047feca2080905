//! Detects forks in the append logs. Each append records its predecessor, so two readers saw
//! different logs exactly if two writes took the same position.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::history::WriteHistory;
use super::read::AppendLogEntry;

/// A log position taken by several writes: two servers accepted writes concurrently, or they
/// applied writes in different orders.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct LogFork {
    pub log: u32,
    pub position: u64,
    /// The IDs of the conflicting writes.
    pub writes: Vec<u64>,
}

/// Returns every position at which different writes were acknowledged, read under the log's lock,
/// or found in the final read.
pub fn find_forks<'a>(
    history: &WriteHistory,
    found: impl IntoIterator<Item = &'a AppendLogEntry>,
) -> Vec<LogFork> {
    let mut positions: BTreeMap<(u32, u64), BTreeSet<u64>> = BTreeMap::new();
    let mut record_write = |log, position, id| {
        positions.entry((log, position)).or_default().insert(id);
    };
    for (attempt, _) in history.acknowledged_writes() {
        if let Some(link) = attempt.link {
            record_write(link.log, link.position, attempt.id);
            record_write(link.log, link.position.saturating_sub(1), link.previous);
        }
    }
    for entry in found {
        record_write(entry.log, entry.position, entry.id);
        record_write(entry.log, entry.position.saturating_sub(1), entry.previous);
    }
    let forked = positions
        .into_iter()
        .filter(|(_, writes)| writes.len() > 1)
        .map(|((log, position), writes)| LogFork {
            log,
            position,
            writes: writes.into_iter().collect(),
        });
    forked.collect()
}
