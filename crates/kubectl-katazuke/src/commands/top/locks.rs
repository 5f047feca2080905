//! Works out which session blocks which. MySQL reports that for row locks only.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// A connection ID, as used by `KILL`. It is 0 for a transaction without a connection.
pub(super) type ConnectionId = u64;

#[derive(Debug, Deserialize)]
pub(super) struct RowWait {
    waiter: ConnectionId,
    blocker: Option<ConnectionId>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct MetadataLock {
    id: ConnectionId,
    /// Equal for all locks on one object.
    object: u64,
    object_type: String,
    name: Option<String>,
    mode: String,
    status: LockStatus,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
enum LockStatus {
    Granted,
    Pending,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Wait {
    pub(super) id: ConnectionId,
    /// `row`, `flush`, or the type of the object with the metadata lock.
    pub(super) lock: String,
    pub(super) object: Option<String>,
    /// `None` if the blocker is unknown.
    pub(super) blocked_by: Option<ConnectionId>,
}

pub(super) fn waits(rows: &[RowWait], locks: &[MetadataLock]) -> Vec<Wait> {
    let rows = rows.iter().map(|row| Wait {
        id: row.waiter,
        lock: "row".to_owned(),
        object: None,
        blocked_by: row.blocker,
    });
    let with_status = |status| locks.iter().filter(move |lock| lock.status == status);
    // A request that conflicts with a granted lock waits for its holder.
    let requests: Vec<_> = with_status(LockStatus::Pending)
        .map(|request| {
            let holder = with_status(LockStatus::Granted).find(|held| conflicts(request, held));
            (request, holder)
        })
        .collect();
    let metadata = requests.iter().map(|&(request, holder)| {
        // Any other request is queued behind one of those, such as a SELECT behind an ALTER TABLE.
        let blocker = holder.or_else(|| {
            let ahead = requests.iter().filter(|(_, holder)| holder.is_some());
            let mut ahead = ahead.map(|&(other, _)| other);
            ahead.find(|other| conflicts(request, other))
        });
        Wait {
            id: request.id,
            lock: match request.object_type.as_str() {
                "TABLE" => "metadata".to_owned(),
                "USER LEVEL LOCK" => "user-level".to_owned(),
                other => other.to_lowercase(),
            },
            object: request.name.clone(),
            blocked_by: blocker.map(|lock| lock.id),
        }
    });
    rows.chain(metadata).collect()
}

/// The server's compatibility matrix for granted metadata locks.
fn conflicts(a: &MetadataLock, b: &MetadataLock) -> bool {
    let excludes = |strong: &str, weak: &str| {
        let is_write = matches!(weak, "SHARED_WRITE" | "SHARED_WRITE_LOW_PRIO");
        match strong {
            "EXCLUSIVE" => true,
            "SHARED_NO_READ_WRITE" => !matches!(weak, "SHARED" | "SHARED_HIGH_PRIO"),
            "SHARED_NO_WRITE" => is_write || weak == strong || weak == "SHARED_UPGRADABLE",
            "SHARED_READ_ONLY" => is_write,
            "SHARED_UPGRADABLE" => weak == strong,
            "SHARED" => weak == "INTENTION_EXCLUSIVE",
            _ => false,
        }
    };
    a.object == b.object
        && a.id != b.id
        && (excludes(&a.mode, &b.mode) || excludes(&b.mode, &a.mode))
}

/// Counts the sessions that wait, directly or not, for each blocker at the head of a chain.
pub(super) fn head_blockers(waits: &[Wait]) -> BTreeMap<ConnectionId, usize> {
    let blocker_of: BTreeMap<_, _> = waits.iter().map(|it| (it.id, it.blocked_by)).collect();
    let head = |waiter: ConnectionId| {
        let mut seen = BTreeSet::new();
        let mut current = waiter;
        while let Some(blocker) = blocker_of.get(&current) {
            // A cycle has no head, and neither has a chain with an unknown blocker.
            current = blocker.filter(|_| seen.insert(current))?;
        }
        Some(current)
    };
    let mut counts = BTreeMap::new();
    for head in blocker_of.keys().copied().filter_map(head) {
        *counts.entry(head).or_default() += 1;
    }
    counts
}
