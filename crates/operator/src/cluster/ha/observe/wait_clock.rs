//! Supplies monotonic time to `katazuke_core::waits`. The timers restart on a leader change.

use tokio::time::Instant;

use katazuke_core::Observed;
use katazuke_core::observed::WaitDurations;
use katazuke_core::waits::WaitTimers;

/// Tracks how long each timed condition has held.
#[derive(Debug)]
pub(crate) struct WaitClock {
    started_at: Instant,
    timers: WaitTimers,
}

impl WaitClock {
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            started_at: now,
            timers: WaitTimers::default(),
        }
    }

    /// Starts and stops timers according to a snapshot.
    pub(crate) fn update(&mut self, observed: &Observed, now: Instant) {
        self.timers
            .update(observed, self.milliseconds_since_start(now));
    }

    pub(crate) fn elapsed(&self, now: Instant) -> WaitDurations {
        self.timers.elapsed(self.milliseconds_since_start(now))
    }

    fn milliseconds_since_start(&self, now: Instant) -> u64 {
        let elapsed = now.saturating_duration_since(self.started_at).as_millis();
        u64::try_from(elapsed).unwrap_or(u64::MAX)
    }
}
