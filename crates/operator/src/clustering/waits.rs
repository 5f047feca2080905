//! Supplies monotonic time to `katazuke_core::waits`. The timers restart on a leader change.

use tokio::time::Instant;

use katazuke_core::Observed;
use katazuke_core::observed::Waits;
use katazuke_core::waits::Since;

/// Tracks how long each timed condition has held.
#[derive(Debug)]
pub(crate) struct Clock {
    began: Instant,
    since: Since,
}

impl Clock {
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            began: now,
            since: Since::default(),
        }
    }

    /// Starts and stops timers according to a snapshot.
    pub(crate) fn count(&mut self, observed: &Observed, now: Instant) {
        self.since.count(observed, self.milliseconds(now));
    }

    pub(crate) fn so_far(&self, now: Instant) -> Waits {
        self.since.so_far(self.milliseconds(now))
    }

    fn milliseconds(&self, now: Instant) -> u64 {
        let elapsed = now.saturating_duration_since(self.began).as_millis();
        u64::try_from(elapsed).unwrap_or(u64::MAX)
    }
}
