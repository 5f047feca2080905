//! Decides when a full comparison is due.

use std::collections::BTreeSet;

use gtid::Uuid;

use super::ledger::Ledger;

/// The delay after a change of the members is between these.
const SETTLING_SECONDS_MIN: u64 = 30;
const SETTLING_SECONDS_MAX: u64 = 120;
/// The delay before another attempt with a replica that dropped out of a comparison.
const RETRY_SECONDS: u64 = 6 * 3600;

#[derive(Debug, Clone, Copy)]
#[expect(clippy::struct_field_names, reason = "the suffix is the unit")]
pub(super) struct Schedule {
    pub(super) every_seconds: u64,
    pub(super) now_seconds: u64,
    /// How long the primary and its replicas have been the same servers.
    pub(super) stable_seconds: u64,
}

impl Schedule {
    /// Whether a comparison of the primary with `replicas` is due.
    pub(super) fn is_due(self, ledger: &Ledger, replicas: &BTreeSet<Uuid>) -> bool {
        // Clusters that were created or updated together drift apart.
        let spread = ledger.cluster_uid.bytes().fold(0_u64, |hash, byte| {
            hash.wrapping_mul(31).wrapping_add(byte.into())
        });
        let settling =
            SETTLING_SECONDS_MIN + spread % (SETTLING_SECONDS_MAX - SETTLING_SECONDS_MIN);
        if self.stable_seconds < settling.min(self.every_seconds) {
            return false;
        }
        let Some(last) = &ledger.last else {
            return true;
        };
        // A time in the future came from a wrong clock, and must not suspend the comparisons.
        let since = |seconds| self.now_seconds.abs_diff(seconds);
        let is_uncompared = |server: &Uuid| {
            !last.equal.contains(server)
                && !ledger.differs(*server)
                && (!ledger.attempted.contains(server)
                    || since(last.finished_at_seconds) >= RETRY_SECONDS)
        };
        since(last.finished_at_seconds)
            >= self.every_seconds - spread % (self.every_seconds / 10 + 1)
            || ledger.suspects.is_incomplete
            || replicas.iter().chain(&ledger.primary).any(is_uncompared)
    }
}

#[cfg(test)]
mod tests {
    use wire::comparison::Outcome;

    use super::*;

    #[test]
    fn is_due_after_the_interval_and_for_a_server_that_was_not_compared() {
        const WEEK: u64 = 7 * 86400;
        let [equal, dropped, new] = [1, 2, 3].map(|it| Uuid::from_bytes([it; 16]));
        let ledger = Ledger {
            cluster_uid: "5b1fe0a4".to_owned(),
            last: Some(Outcome {
                equal: vec![equal],
                ..Outcome::default()
            }),
            attempted: [equal, dropped].into(),
            ..Ledger::default()
        };
        for (replica, now_seconds, stable_seconds, expected) in [
            (equal, WEEK * 8 / 10, 120, false),
            (equal, WEEK, 120, true),
            (new, 200, 29, false),
            (new, 200, 120, true),
            (dropped, 200, 120, false),
            (dropped, RETRY_SECONDS, 120, true),
        ] {
            let schedule = Schedule {
                every_seconds: WEEK,
                now_seconds,
                stable_seconds,
            };
            assert_eq!(
                schedule.is_due(&ledger, &[replica].into()),
                expected,
                "{schedule:?}"
            );
        }
    }

    #[test]
    fn a_comparison_that_outlasts_the_interval_is_followed_by_a_whole_interval() {
        const DAY: u64 = 86400;
        let ledger = Ledger {
            last: Some(Outcome {
                finished_at_seconds: 40 * DAY,
                ..Outcome::default()
            }),
            ..Ledger::default()
        };
        let is_due = |day: u64| {
            let schedule = Schedule {
                every_seconds: 7 * DAY,
                now_seconds: day * DAY,
                stable_seconds: DAY,
            };
            schedule.is_due(&ledger, &BTreeSet::new())
        };
        assert_eq!([40, 46, 47].map(is_due), [false, false, true]);
    }
}
