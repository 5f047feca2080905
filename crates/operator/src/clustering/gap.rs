//! Measures write downtime during a failover or switchover.
//!
//! The gap starts when the old primary was last known to be writable (the time of a frame minus the
//! age of mysqld's last response) and ends when the new primary confirms `Open`. It is measured on
//! the operator's monotonic clock and overestimates by at most one 250 ms heartbeat. No gap is
//! reported for a change that a previous leader started.

use std::time::Duration;

use tokio::time::Instant;

/// Measures the write gaps of one cluster.
#[derive(Debug, Default)]
pub(crate) struct Gap {
    /// When a recorded primary was last known to accept writes.
    serving: Option<Instant>,
    /// The start of the current gap.
    began: Option<Instant>,
    /// Set once writes are enabled again.
    length: Option<Duration>,
}

impl Gap {
    pub(crate) fn serving(&mut self, at: Option<Instant>) {
        self.serving = self.serving.max(at);
    }

    /// Starts the gap when a failover or switchover is recorded.
    pub(crate) fn leave(&mut self) {
        self.began = self.serving;
        self.length = None;
    }

    /// Stops the timer when writes are first enabled during a transition.
    pub(crate) fn open(&mut self, at: Instant) {
        if self.length.is_none() {
            self.length = self.began.map(|began| at.saturating_duration_since(began));
        }
    }

    /// Returns the gap and resets the timer at the end of a transition.
    pub(crate) fn end(&mut self) -> Option<Duration> {
        self.began = None;
        self.length.take()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_runs_from_the_last_word_of_the_old_primary_to_the_first_opening() {
        let start = Instant::now();
        let at = |ms| start + Duration::from_millis(ms);
        let mut gap = Gap::default();
        gap.serving(Some(at(0)));
        gap.serving(Some(at(100)));
        gap.serving(None);
        gap.leave();
        gap.serving(Some(at(900)));
        gap.open(at(1100));
        gap.open(at(5000));
        assert_eq!(gap.end(), Some(Duration::from_secs(1)));
        assert_eq!(gap.end(), None);
    }

    #[test]
    fn without_a_begin_there_is_no_gap() {
        let mut gap = Gap::default();
        gap.leave();
        gap.open(Instant::now());
        assert_eq!(gap.end(), None);
    }
}
