//! Measures write downtime during a failover or switchover.
//!
//! The gap starts when the old primary was last known to be writable (the time of a frame minus the
//! age of mysqld's last response) and ends when the new primary confirms `Open`. It is measured on
//! the operator's monotonic clock and overestimates by at most one 250 ms heartbeat. No gap is
//! reported for a change that a previous leader started.

use std::time::Duration;

use tokio::time::Instant;

#[derive(Debug, Default)]
pub(crate) struct WriteGapTimer {
    /// When a recorded primary was last known to accept writes.
    last_writable_at: Option<Instant>,
    /// The start of the current gap.
    started_at: Option<Instant>,
    /// Set once writes are enabled again.
    duration: Option<Duration>,
}

impl WriteGapTimer {
    pub(crate) fn record_writable(&mut self, at: Option<Instant>) {
        self.last_writable_at = self.last_writable_at.max(at);
    }

    /// Starts the gap when a failover or switchover is recorded.
    pub(crate) fn start(&mut self) {
        self.started_at = self.last_writable_at;
        self.duration = None;
    }

    /// Stops the timer when writes are first enabled during a transition.
    pub(crate) fn stop(&mut self, at: Instant) {
        if self.duration.is_none() {
            self.duration = self
                .started_at
                .map(|started_at| at.saturating_duration_since(started_at));
        }
    }

    /// Returns the gap and resets the timer at the end of a transition.
    pub(crate) fn take_duration(&mut self) -> Option<Duration> {
        self.started_at = None;
        self.duration.take()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn measures_from_last_writable_to_first_open() {
        let start = Instant::now();
        let at = |ms| start + Duration::from_millis(ms);
        let mut gap = WriteGapTimer::default();
        gap.record_writable(Some(at(0)));
        gap.record_writable(Some(at(100)));
        gap.record_writable(None);
        gap.start();
        gap.record_writable(Some(at(900)));
        gap.stop(at(1100));
        gap.stop(at(5000));
        assert_eq!(gap.take_duration(), Some(Duration::from_secs(1)));
        assert_eq!(gap.take_duration(), None);
    }

    #[test]
    fn reports_no_gap_without_start_time() {
        let mut gap = WriteGapTimer::default();
        gap.start();
        gap.stop(Instant::now());
        assert_eq!(gap.take_duration(), None);
    }
}
