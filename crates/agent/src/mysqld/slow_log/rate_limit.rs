//! Rate limit for slow log entries. They share the container log with the agent's messages, and the
//! kubelet keeps only a few megabytes.

use std::time::{Duration, Instant};

const ENTRIES_MAX: u32 = 200;
const WINDOW: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(super) struct RateLimiter {
    window_start: Instant,
    forwarded: u32,
    skipped: u64,
}

impl RateLimiter {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            window_start: now,
            forwarded: 0,
            skipped: 0,
        }
    }

    /// Whether another entry may be forwarded. If not, counts it as skipped.
    pub(super) fn try_acquire(&mut self, now: Instant) -> bool {
        if now.duration_since(self.window_start) >= WINDOW && self.skipped == 0 {
            *self = Self::new(now);
        }
        if self.forwarded < ENTRIES_MAX {
            self.forwarded += 1;
            return true;
        }
        self.skipped += 1;
        false
    }

    /// Returns and resets the skipped count once the window has ended.
    pub(super) fn take_skipped(&mut self, now: Instant) -> Option<u64> {
        if now.duration_since(self.window_start) < WINDOW {
            return None;
        }
        let skipped = self.skipped;
        *self = Self::new(now);
        (skipped > 0).then_some(skipped)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_skipped_entries_once() {
        let start = Instant::now();
        let mut limiter = RateLimiter::new(start);
        let admitted = (0..205).filter(|_| limiter.try_acquire(start)).count();
        assert_eq!(admitted, 200);
        assert_eq!(
            limiter.take_skipped(start),
            None,
            "the window has not ended"
        );
        let later = start + WINDOW;
        assert!(
            !limiter.try_acquire(later),
            "skipped entries must be reported first"
        );
        assert_eq!(limiter.take_skipped(later), Some(6));
        assert_eq!(limiter.take_skipped(later + WINDOW), None);
        assert!(limiter.try_acquire(later + WINDOW));
    }
}
