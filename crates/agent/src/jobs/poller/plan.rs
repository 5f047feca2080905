//! Decides how much of mysqld's state to read in each poll.

use std::time::Duration;

use wire::ServerState;

use crate::util::schedule::TICK;

/// The interval of the checks that no probe or event triggers.
pub(super) const AUDIT_INTERVAL: Duration = TICK.saturating_mul(20);
/// The source sends a heartbeat every 500 ms, so the tick after one was seen cannot see another.
const HEARTBEAT_NOT_DUE: Duration = Duration::from_millis(360);
/// No heartbeat is sent during a transaction. Only a full observation shows its progress.
const HEARTBEAT_OVERDUE: Duration = Duration::from_millis(600);

pub(super) const PAUSE_CHECK_INTERVAL: Duration = Duration::from_millis(30);
const PAUSE_CHECKS_MAX: u32 = 8;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PollStep {
    Observe,
    /// Probe, and observe only if the probe shows a change.
    Probe,
    Skip,
}

/// How fast the server's state may be changing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pace {
    Active,
    /// Steady mode, with recent or unfinished work.
    Busy,
    Idle,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct PollInputs {
    pub(super) pace: Pace,
    pub(super) is_audit_due: bool,
    pub(super) is_replica: bool,
    /// `None` without a replication source.
    pub(super) source_silence: Option<Duration>,
}

pub(super) fn next_step(inputs: PollInputs) -> PollStep {
    if inputs.pace != Pace::Idle || inputs.is_audit_due {
        return PollStep::Observe;
    }
    match inputs.source_silence {
        Some(silence) if inputs.is_replica && silence < HEARTBEAT_NOT_DUE => PollStep::Skip,
        Some(_) | None => PollStep::Probe,
    }
}

pub(super) fn is_heartbeat_overdue(source_silence: Option<Duration>) -> bool {
    source_silence.is_some_and(|silence| silence >= HEARTBEAT_OVERDUE)
}

/// Whether the state can change, or a timer can expire, without a trace in the binlog or a probe.
pub(super) fn has_unfinished_work(server: &ServerState) -> bool {
    server.semi_sync.waiting > 0
        || !server.executed.contains(&server.last_binlog_gtids)
        || !server.executed.contains(&server.received())
        || (server.is_replica() && server.semi_sync.enabled)
}

/// Detects the end of a replica's write load. A switchover waits for the replica's final position
/// after freezing the primary, and sends the replica no command before that.
#[derive(Debug, Default)]
pub(super) struct PauseDetector {
    /// One bit per check, set if the binlog grew. The lowest bit is the latest check.
    history: u64,
    is_growing: bool,
}

impl PauseDetector {
    /// Whether the binlog grew recently enough for a pause to be still unreported.
    pub(super) const fn is_armed(&self) -> bool {
        self.history.trailing_zeros() < PAUSE_CHECKS_MAX
    }

    /// Whether the binlog has grown since the last reported pause.
    pub(super) const fn is_growing(&self) -> bool {
        self.is_growing
    }

    pub(super) const fn record_growth(&mut self) {
        self.is_growing = true;
        self.history = self.history << 1 | 1;
    }

    /// Returns `true` once, when the pause is more than twice as long as the recent ones. A regular
    /// load therefore causes no reports, and the end of a heavy one is reported first.
    pub(super) fn record_no_growth(&mut self) -> bool {
        self.history <<= 1;
        let pause = self.history.trailing_zeros();
        let mut gaps = (!self.history).checked_shr(pause).unwrap_or_default();
        let mut longest_gap = 0;
        while gaps != 0 {
            gaps &= gaps >> 1;
            longest_gap += 1;
        }
        let has_paused = self.is_growing && pause >= (2 * longest_gap + 1).min(PAUSE_CHECKS_MAX);
        self.is_growing &= !has_paused;
        has_paused
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use wire::MysqldState;

    use super::*;
    use crate::state::state_change::tests::{UUID, replica_with};

    #[test]
    fn only_an_idle_server_is_not_observed() {
        use PollStep::{Observe, Probe, Skip};
        for (pace, is_audit_due, is_replica, silent_ticks, expected) in [
            (Pace::Active, false, true, Some(1), Observe),
            (Pace::Busy, false, true, Some(1), Observe),
            (Pace::Idle, true, true, Some(1), Observe),
            (Pace::Idle, false, true, Some(1), Skip),
            (Pace::Idle, false, true, Some(2), Probe),
            (Pace::Idle, false, false, None, Probe),
            // A primary with an external source.
            (Pace::Idle, false, false, Some(1), Probe),
        ] {
            let inputs = PollInputs {
                pace,
                is_audit_due,
                is_replica,
                source_silence: silent_ticks.map(|ticks: u32| TICK * ticks),
            };
            assert_eq!(next_step(inputs), expected, "{inputs:?}");
        }
        assert!(!is_heartbeat_overdue(Some(TICK * 2)));
        assert!(is_heartbeat_overdue(Some(TICK * 3)));
    }

    #[test]
    fn pending_commits_and_unapplied_transactions_are_unfinished() {
        let more = json!(format!("{UUID}:1-6"));
        for (pointer, value, expected) in [
            ("/clients", json!(9), false),
            ("/semi_sync/waiting", json!(1), true),
            ("/semi_sync/enabled", json!(true), true),
            ("/last_binlog_gtids", more.clone(), true),
            ("/replication/retrieved", more, true),
        ] {
            let state = replica_with(&[(pointer, value)]);
            let is_unfinished = matches!(
                &state.mysqld, MysqldState::Running { server } if has_unfinished_work(server)
            );
            assert_eq!(is_unfinished, expected, "{pointer}");
        }
    }

    #[test]
    fn reports_a_pause_once_and_sooner_after_a_heavier_load() {
        for (gap, expected) in [(0, 1), (1, 3), (3, 7), (6, 8)] {
            let mut detector = PauseDetector::default();
            for _ in 0..64 {
                assert!((0..gap).all(|_| !detector.record_no_growth()));
                detector.record_growth();
            }
            let reports: Vec<u32> = (1..100).filter(|_| detector.record_no_growth()).collect();
            assert_eq!(reports, [expected], "gap of {gap}");
            assert!(!detector.is_armed() && !detector.is_growing());
        }
    }
}
