//! Rate limit for slow log entries. They share the container log with the agent's messages, and the
//! kubelet keeps only a few megabytes.

use std::time::{Duration, Instant};

/// Entries forwarded per window.
const ENTRIES_MAX: u32 = 200;
const WINDOW: Duration = Duration::from_secs(10);

/// Counts forwarded and skipped entries in the current window.
#[derive(Debug)]
pub(super) struct Budget {
    began: Instant,
    told: u32,
    skipped: u64,
}

impl Budget {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            began: now,
            told: 0,
            skipped: 0,
        }
    }

    /// Whether another entry may be forwarded. If not, counts it as skipped.
    pub(super) fn admits(&mut self, now: Instant) -> bool {
        if now.duration_since(self.began) >= WINDOW && self.skipped == 0 {
            *self = Self::new(now);
        }
        if self.told < ENTRIES_MAX {
            self.told += 1;
            return true;
        }
        self.skipped += 1;
        false
    }

    /// Returns and resets the skipped count once the window has ended.
    pub(super) fn skipped(&mut self, now: Instant) -> Option<u64> {
        if now.duration_since(self.began) < WINDOW {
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
    fn what_is_too_much_is_counted_and_told_once() {
        let begun = Instant::now();
        let mut budget = Budget::new(begun);
        let admitted = (0..205).filter(|_| budget.admits(begun)).count();
        assert_eq!(admitted, 200);
        assert_eq!(budget.skipped(begun), None, "the window has not ended");
        let later = begun + WINDOW;
        assert!(
            !budget.admits(later),
            "skipped entries must be reported first"
        );
        assert_eq!(budget.skipped(later), Some(6));
        assert_eq!(budget.skipped(later + WINDOW), None);
        assert!(budget.admits(later + WINDOW));
    }
}
