//! Coverage counters, which show that the runs exercised the behavior that the invariants check.

use std::collections::BTreeMap;

use katazuke_core::Situation;

/// Events that must occur at least once in a default run.
pub const REQUIRED_COUNTERS: [&str; 114] = [
    "acknowledged writes",
    "writes to unblock waiting commits",
    "writes blocked by waiting commits",
    "failovers",
    "failovers aborted",
    "empty transactions committed",
    "primaries changed with unreconciled no-op GTIDs",
    "slow failovers aborted",
    "switchovers",
    "switchovers aborted",
    "resumed in place",
    "autonomous resumes",
    "autonomous resumes declined",
    "cold starts",
    "rejoined by binlog truncation",
    "rollbacks interrupted",
    "crash recoveries interrupted",
    "binlog truncations that failed verification",
    "rejoined by re-clone (Discard)",
    "relay logs discarded",
    "new volume generations",
    "clones completed",
    "clones failed",
    "automatic repairs",
    "semi-sync replicas replaced",
    "semi-sync replicas fenced at the source",
    "scale ups",
    "scale downs",
    "manual fences",
    "passes with a fenced instance",
    "semi-sync replicas added",
    "durability level raised",
    "durability level lowered",
    "semi-sync disabled (k = 0)",
    "unprotected (Continue)",
    "reads enabled early (Available)",
    "blocked",
    "writes waiting",
    "disk full",
    "failovers due to a full disk",
    "errant transactions possibly acknowledged",
    "acknowledged data uncertain",
    "data loss approvals",
    "discard approvals",
    "stale approvals",
    "stale commands rejected",
    "commands rejected",
    "actions delayed by operator pause",
    "HA record conflicts",
    "responses lost",
    "API writes refused",
    "API writes delayed",
    "primary Service pinned or released",
    "failovers after a container kill",
    "failovers before the kubelet's report",
    "failovers from a dying primary",
    "appliers deferred",
    "commits without acknowledgement",
    "commits acknowledged externally",
    "marks cleared",
    "signals passed to the agent",
    "shutdowns without a guard",
    "shutdowns interrupted by a kill",
    "agents that exited in a lasting Pod",
    "nodes shut down",
    "mysqld killed",
    "power lost",
    "unsynced relay logs lost",
    "disks lost",
    "Pods force-deleted",
    "volume locked by a previous agent",
    "first starts (Corrected)",
    "first starts (Restored)",
    "first starts (CorrectedRestore)",
    "first starts (RestoredBesidePvcs)",
    "first starts (Replaced)",
    "first starts (Adopted)",
    "first starts (AdoptedWithoutBackup)",
    "first starts (StatusLost)",
    "standbys promoted",
    "standby failovers",
    "demotions (Planned)",
    "demotions (StaleForce)",
    "demotions (UnreadyPeer)",
    "demotions (ForcedPeer)",
    "demotions (Returned)",
    "demotions (Cancelled)",
    "demotions (ForcedCancel)",
    "cancellations (Cancelled)",
    "cancellations (ForcedCancel)",
    "moves back declined",
    "moves back (PeerCancels)",
    "moves back (MoveBack)",
    "moves back (StaleDemote)",
    "peers that lacked transactions",
    "primaries changed during a demotion",
    "slow crash recoveries",
    "slow shutdowns",
    "long statements committed",
    "blocking sessions ended",
    "appliers blocked by clients",
    "appliers unblocked",
    "passes with a receive backlog",
    "evictions",
    "evictions refused during a hold",
    "evictions after the hold limit",
    "Pods kept away by a cordon",
    "rollouts",
    "buffer pools warmed",
    "freezes refused in advance",
    "failovers after an orderly stop",
    "failovers from a starting primary",
    "outages ended within the bound",
    "replicas attached with acknowledgements",
];

/// Returns the counter name for a situation.
pub(crate) fn situation_counter(situation: Situation) -> &'static str {
    match situation {
        Situation::Blocked => "blocked",
        Situation::DiskFull => "disk full",
        Situation::WritesWaiting => "writes waiting",
        Situation::Unprotected => "unprotected (Continue)",
        Situation::AckedDataMissing => "acknowledged data missing",
        Situation::AckedDataUncertain => "acknowledged data uncertain",
        Situation::Diverged => "diverged",
        Situation::PrimaryUnclear => "primary unclear",
        Situation::Resuming => "resumed in place",
        Situation::Deleting
        | Situation::StatusBehind
        | Situation::Paused
        | Situation::Offline
        | Situation::Bootstrapping
        | Situation::FailingOver
        | Situation::SwitchingOver
        | Situation::Promoting
        | Situation::ApplierBroken
        | Situation::Opening
        | Situation::Degraded
        | Situation::Healthy => "other changes of situation",
    }
}

/// Event counts, sorted by name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EventCounters {
    counts: BTreeMap<String, u64>,
}

impl EventCounters {
    pub(crate) fn increment(&mut self, name: &str) {
        *self.counts.entry(name.to_owned()).or_default() += 1;
    }

    /// Returns the value of a counter.
    pub fn get(&self, name: &str) -> u64 {
        self.counts.get(name).copied().unwrap_or(0)
    }

    /// Adds the counts of another run.
    pub fn merge(&mut self, other: &EventCounters) {
        for (name, count) in &other.counts {
            *self.counts.entry(name.clone()).or_default() += count;
        }
    }

    /// Returns the required events that never occurred.
    pub fn missing(&self) -> Vec<&'static str> {
        REQUIRED_COUNTERS
            .into_iter()
            .filter(|name| self.get(name) == 0)
            .collect()
    }

    /// Formats one line per counter.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        self.counts
            .iter()
            .map(|(name, count)| format!("{count:>9}  {name}"))
    }
}
