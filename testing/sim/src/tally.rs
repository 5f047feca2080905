//! What happened, counted: each `always` needs a `sometimes` beside it. A run
//! in which nothing happened proves nothing.

use std::collections::BTreeMap;

use katazuke_core::Situation;

/// What must be seen at least once over a default run.
pub const WANTED: [&str; 53] = [
    "acknowledged writes",
    "nudges",
    "commits that waited long",
    "failovers",
    "failovers aborted",
    "switchovers",
    "switchovers undone",
    "resumed in place",
    "resumed alone",
    "stayed closed alone",
    "cold starts",
    "rejoined by trim",
    "undoing cut short",
    "recoveries cut short",
    "trims that the look after the boot refused",
    "rejoined by re-clone (Discard)",
    "relay logs discarded",
    "new volume generations",
    "clones done",
    "clones broken",
    "ackers replaced (R5)",
    "ackers fenced at the source (R5)",
    "scale ups",
    "scale downs",
    "fences by hand",
    "passes beside a fenced instance",
    "ackers admitted",
    "levels raised",
    "levels lowered",
    "went on alone (k := 0)",
    "unprotected (Continue)",
    "reads let through (Available)",
    "blocked",
    "writes waiting",
    "disk full",
    "given up since full",
    "errant, unproven",
    "acknowledged data uncertain (named)",
    "losses accepted",
    "tails let go",
    "consents that fit nothing",
    "late orders refused",
    "orders refused",
    "late actions of a paused operator",
    "record conflicts",
    "answers lost",
    "OKs without acknowledgement",
    "mysqld killed",
    "power lost",
    "unsynced relay logs lost",
    "disks lost",
    "Pods force-deleted",
    "volume locked by a predecessor",
];

/// Under which name a situation is counted.
pub(crate) fn word(situation: Situation) -> &'static str {
    match situation {
        Situation::Blocked => "blocked",
        Situation::DiskFull => "disk full",
        Situation::WritesWaiting => "writes waiting",
        Situation::Unprotected => "unprotected (Continue)",
        Situation::AckedDataMissing => "acknowledged data missing (named)",
        Situation::AckedDataUncertain => "acknowledged data uncertain (named)",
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

/// Counts by name, in order of the names.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Tally {
    counts: BTreeMap<String, u64>,
}

impl Tally {
    /// One more.
    pub(crate) fn count(&mut self, what: &str) {
        *self.counts.entry(what.to_owned()).or_default() += 1;
    }

    /// How often.
    pub fn of(&self, what: &str) -> u64 {
        self.counts.get(what).copied().unwrap_or(0)
    }

    /// Everything of another run.
    pub fn add(&mut self, other: &Tally) {
        for (what, count) in &other.counts {
            *self.counts.entry(what.clone()).or_default() += count;
        }
    }

    /// What was wanted and never seen.
    pub fn missing(&self) -> Vec<&'static str> {
        WANTED
            .into_iter()
            .filter(|what| self.of(what) == 0)
            .collect()
    }

    /// A line each.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        self.counts
            .iter()
            .map(|(what, count)| format!("{count:>9}  {what}"))
    }
}
