//! Measures write downtime during a failover or switchover, on the operator's monotonic clock.
//!
//! The gap starts when a freeze began to block writes, or else when the old primary was last known
//! to be writable. It ends when commits can complete on the new primary. That can be seconds after
//! `Open`, because a replica acknowledges nothing until its dump thread has scanned the binary log.
//! Delayed reports make it an overestimate. No gap is reported for a change that a previous leader
//! started.

use std::time::Duration;

use gtid::{GtidSet, Uuid};
use katazuke_core::Observed;
use katazuke_core::observed::{BinlogCoordinates, ClientAccess};
use katazuke_core::record::{Ordinal, Record, TransitionPhase};
use katazuke_core::replication::semisync::attached_ackers;
use tokio::time::Instant;

use super::is_changing_primary;

#[derive(Debug, Default)]
pub(crate) struct WriteGapTimer {
    /// When a recorded primary was last known to accept writes.
    last_writable_at: Option<Instant>,
    /// The gap of the current or latest change of primary.
    gap: Option<WriteGap>,
}

#[derive(Debug, Default)]
struct WriteGap {
    /// `None` while the primary of a switchover still serves.
    started_at: Option<Instant>,
    opened: Option<OpenedPrimary>,
    ended_at: Option<Instant>,
    is_transition_complete: bool,
}

/// The new primary's state before its first client write.
#[derive(Debug)]
struct OpenedPrimary {
    at: Instant,
    uuid: Uuid,
    executed: GtidSet,
    binlog_end: BinlogCoordinates,
}

impl WriteGapTimer {
    pub(super) fn record_writable(&mut self, at: Option<Instant>) {
        self.last_writable_at = self.last_writable_at.max(at);
    }

    pub(super) fn record_update(&mut self, before: &Record, after: &Record) {
        let step = |record: &Record| {
            let transition = record.transition.as_ref();
            transition
                .filter(|_| is_changing_primary(record))
                .map(|it| it.step)
        };
        if step(before).is_none() && step(after).is_some() {
            self.gap = Some(WriteGap::default());
        }
        let Some(gap) = &mut self.gap else { return };
        match (step(before), step(after)) {
            (None, None) | (_, Some(TransitionPhase::Demoting)) => {}
            (_, Some(_)) => gap.started_at = gap.started_at.or(self.last_writable_at),
            (Some(TransitionPhase::Promoting), None) => gap.is_transition_complete = true,
            (Some(_), None) => self.gap = None,
        }
    }

    /// Records a successful freeze. `observed` precedes it, and shows whether a terminating
    /// primary had already stopped writes by itself.
    pub(super) fn record_freeze(&mut self, observed: &Observed, blocked_at: Instant) {
        let primary = observed.primary_server();
        if let Some(gap) = &mut self.gap
            && primary.is_some_and(|it| it.access == ClientAccess::Writes)
        {
            gap.started_at.get_or_insert(blocked_at);
        }
    }

    /// Records a successful `Open`. `observed` precedes it.
    pub(super) fn record_open(&mut self, observed: &Observed, at: Instant) {
        if let (Some(gap), Some(primary)) = (&mut self.gap, observed.primary_server()) {
            gap.opened = Some(OpenedPrimary {
                at,
                uuid: primary.uuid,
                executed: primary.executed.clone(),
                binlog_end: primary.binlog_end,
            });
            self.observe(observed, at);
        }
    }

    pub(super) fn observe(&mut self, observed: &Observed, now: Instant) {
        if let Some(gap) = self.gap.as_mut().filter(|it| it.ended_at.is_none())
            && let Some(opened) = &gap.opened
        {
            gap.ended_at = opened.able_to_commit_at(observed, now);
        }
    }

    /// Whether the new primary is open, but not yet known to complete commits.
    pub(crate) fn awaits_commits(&self) -> bool {
        let gap = self.gap.as_ref();
        gap.is_some_and(|it| it.opened.is_some() && it.ended_at.is_none())
    }

    /// The gap of the latest change of primary, once both have ended.
    pub(crate) fn result(&self) -> Option<Duration> {
        let gap = self.gap.as_ref().filter(|it| it.is_transition_complete)?;
        Some(gap.ended_at?.saturating_duration_since(gap.started_at?))
    }
}

impl OpenedPrimary {
    /// When a commit had completed, or k semi-sync replicas had reached the end of the binary log.
    /// Equal GTID sets are no evidence, because they are equal throughout the scan.
    fn able_to_commit_at(&self, observed: &Observed, now: Instant) -> Option<Instant> {
        let primary = observed
            .primary_server()
            .filter(|it| it.uuid == self.uuid)?;
        // The previous pass may have been busy when the report arrived.
        let reported_at = |ordinal: Ordinal| {
            let age = Duration::from_millis(observed.agent(ordinal)?.unchanged_milliseconds);
            Some(now.checked_sub(age).map_or(self.at, |at| at.max(self.at)))
        };
        let reached_end_at = |ordinal| {
            let replication = observed.server(ordinal)?.replication_from(self.uuid)?;
            reported_at(ordinal).filter(|_| replication.position >= self.binlog_end)
        };
        // Entry k is the time from which k replicas could acknowledge.
        let mut times = vec![self.at];
        times.extend(
            attached_ackers(observed)
                .into_iter()
                .filter_map(reached_end_at),
        );
        times.sort_unstable();
        let acknowledging_at = times.get(observed.record.k as usize).copied();
        let committed_at = reported_at(observed.record.primary_ordinal()?)
            .filter(|_| !self.executed.contains(&primary.executed));
        acknowledging_at.into_iter().chain(committed_at).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DEMOTING: &str = "transition=switchover/demoting/7/1/0";
    const FENCING: &str = "transition=failover/fencing/7/1/-";
    const PROMOTING: &str = "transition=failover/promoting/7/1/0";

    fn update(timer: &mut WriteGapTimer, before: &str, after: &str) {
        let [before, after] = [before, after].map(|transition| {
            let text = format!("record: v=7 e=2 primary=0/a k=1 {transition}");
            scenario::parse_snapshot(&text).unwrap().record
        });
        timer.record_update(&before, &after);
    }

    /// The primary's binary log ends at position 500.
    fn cluster(commits: u32, replica: &str) -> Observed {
        scenario::parse_snapshot(&format!(
            "record: v=7 e=2 primary=0/a k=1 ackers=1/b\n\
             shop-0: running=a executed=a:1-{commits} writes k=1 end=2:500 settled=0ms\n\
             shop-1: running=b executed=a:1-10 reads from=a settled=0ms {replica}"
        ))
        .unwrap()
    }

    #[test]
    fn ends_when_commits_can_complete() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        for (at_open, later, expected) in [
            ("acks pos=2:500", cluster(10, "acks pos=2:500"), Some(1)),
            ("acks pos=2:4", cluster(10, "acks pos=2:500"), Some(4)),
            ("acks pos=2:4", cluster(11, "acks pos=2:4"), Some(4)),
            ("acks pos=2:4", cluster(10, "acks pos=2:4"), None),
            ("acks pos=2:4", cluster(10, "pos=2:500"), None),
        ] {
            let mut timer = WriteGapTimer::default();
            timer.record_writable(Some(at(0)));
            update(&mut timer, "", FENCING);
            // An isolated primary still reports itself as writable.
            timer.record_writable(Some(at(1)));
            update(&mut timer, FENCING, PROMOTING);
            timer.record_open(&cluster(10, at_open), at(1));
            update(&mut timer, PROMOTING, "");
            timer.observe(&later, at(4));
            assert_eq!(timer.result(), expected.map(Duration::from_secs));
        }
    }

    #[test]
    fn switchover_excludes_the_time_in_which_the_primary_served() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let observed = cluster(10, "acks pos=2:500");
        for (frozen_at, expected) in [(Some(60), 3), (None, 1)] {
            let mut timer = WriteGapTimer::default();
            timer.record_writable(Some(at(0)));
            update(&mut timer, "", DEMOTING);
            if let Some(seconds) = frozen_at {
                timer.record_freeze(&observed, at(seconds));
            }
            timer.record_writable(Some(at(62)));
            update(&mut timer, DEMOTING, PROMOTING);
            timer.record_open(&observed, at(63));
            update(&mut timer, PROMOTING, "");
            assert_eq!(timer.result(), Some(Duration::from_secs(expected)));
        }
    }

    #[test]
    fn reports_no_gap_for_a_change_that_another_leader_started() {
        let mut timer = WriteGapTimer::default();
        timer.record_writable(Some(Instant::now()));
        update(&mut timer, FENCING, PROMOTING);
        timer.record_open(&cluster(10, "acks pos=2:500"), Instant::now());
        update(&mut timer, PROMOTING, "");
        assert_eq!(timer.result(), None);
    }
}
