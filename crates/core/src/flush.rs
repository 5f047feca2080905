//! Detects volumes with high fsync latency.
//!
//! A slow primary is reported but not replaced: writes still succeed, the replicas often share the
//! storage, and the delay may pass before a switchover finishes.

use crate::by_hand;
use crate::observed::Observed;
use crate::reason::StorageReason;
use crate::record::Ordinal;
use crate::semisync::acknowledging;
use crate::waits::is_slow_for_long;

/// The fsync latency that an agent measured over the last few seconds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Flush {
    /// The approximate latency.
    pub milliseconds: u64,
    /// When the latency reached this level, formatted for messages.
    pub since: String,
}

/// Reported if it persists. A healthy disk needs a tenth of this, even under load.
const SLOW_MILLISECONDS: u64 = 100;
/// Reported immediately, because a commit needs several sequential fsyncs.
const BAD_MILLISECONDS: u64 = 200;
/// From this latency on, commits count as stalled.
const HANGS_MILLISECONDS: u64 = 1_000;

fn takes(observed: &Observed, of: Ordinal) -> Option<&Flush> {
    observed.agent(of)?.flush.as_ref()
}

/// Whether the latest measurement is slow, however briefly.
pub(crate) fn is_slow(observed: &Observed, of: Ordinal) -> bool {
    takes(observed, of).is_some_and(|flush| flush.milliseconds >= SLOW_MILLISECONDS)
}

/// Whether the primary's fsync latency stalls commits.
pub(crate) fn commits_hang(observed: &Observed) -> bool {
    let primary = observed.record.primary_ordinal();
    let flush = primary.and_then(|primary| takes(observed, primary));
    flush.is_some_and(|flush| flush.milliseconds >= HANGS_MILLISECONDS)
}

/// Reports a slow volume; `None` if it is fast, only briefly slow or unmeasured.
pub(crate) fn slow(observed: &Observed, of: Ordinal) -> Option<StorageReason> {
    let is_primary = observed.record.primary_ordinal() == Some(of);
    let bound = match is_slow_for_long(observed, of) {
        true => SLOW_MILLISECONDS,
        false => BAD_MILLISECONDS,
    };
    let flush = takes(observed, of).filter(|flush| flush.milliseconds >= bound)?;
    Some(match is_primary {
        true => StorageReason::SlowPrimary {
            instance: of,
            latency: flush.clone(),
            alternative: acker_with_fast_volume(observed),
        },
        false => StorageReason::SlowReplica {
            instance: of,
            latency: flush.clone(),
        },
    })
}

fn acker_with_fast_volume(observed: &Observed) -> Option<Ordinal> {
    let is_quick = |of: &Ordinal| takes(observed, *of).is_some() && !is_slow(observed, *of);
    acknowledging(observed).into_iter().find(is_quick)
}

/// Reports the slow volumes of all instances that are in service.
pub(crate) fn sentences(observed: &Observed) -> impl Iterator<Item = StorageReason> {
    let instances = observed.instances.keys().copied();
    let in_service = instances.filter(|of| !by_hand::is_out(observed, *of));
    in_service.filter_map(|of| slow(observed, of))
}
