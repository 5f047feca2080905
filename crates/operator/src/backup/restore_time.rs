//! Derives the restore estimate in the status, and the time that a Job gets for its test replay.

use wire::backup::{BackupSummary, CatalogStatus};

/// The estimate grows with every archived segment. Few distinct values limit status writes.
const ESTIMATE_STEPS_MINUTES: [u64; 14] =
    [1, 2, 5, 10, 15, 30, 45, 60, 120, 180, 240, 360, 480, 720];
/// About a quarter of the rate of `cargo xtask bench backup` on two cores.
const SLOW_REPLAY_BYTES_PER_SECOND: u64 = 600_000;
/// A verification may replay from three backups in turn, and more slowly than the last one did.
const ESTIMATE_FACTOR: u64 = 4;

/// Rounds up to a step, or to a multiple of 12 hours.
pub(super) fn coarse_estimate(seconds: u64) -> String {
    let exact = seconds.div_ceil(60);
    let step = ESTIMATE_STEPS_MINUTES
        .into_iter()
        .find(|step| *step >= exact);
    match step.unwrap_or_else(|| exact.next_multiple_of(12 * 60)) {
        minutes @ ..60 => format!("{minutes}m"),
        minutes => format!("{}h", minutes / 60),
    }
}

/// A verification replays the logs since the last verified backup. Their size is known only if that
/// is the newest backup. Otherwise they get as long as they took to write. A generous deadline is
/// safe, because a Job that stops working ends itself.
pub(super) fn replay_allowance_seconds(catalog: &CatalogStatus, now: i64) -> u32 {
    let is_verified = |backup: &&BackupSummary| {
        let verification = backup.verification.as_ref();
        verification.is_some_and(|it| it.problem.is_none())
    };
    let backups = &catalog.backups;
    let base = backups.iter().find(is_verified).or(backups.last());
    let bytes = catalog.log_bytes_since_backup;
    let by_size = bytes.map(|bytes| bytes / SLOW_REPLAY_BYTES_PER_SECOND);
    let estimate = catalog.restore_estimate_seconds;
    let by_estimate = estimate.map(|it| it.saturating_mul(ESTIMATE_FACTOR));
    let by_age = base
        .filter(|_| bytes.is_none() || base != backups.first())
        .and_then(|it| u64::try_from(now.saturating_sub(it.taken_at)).ok());
    let seconds = by_size.max(by_estimate).max(by_age).unwrap_or_default();
    u32::try_from(seconds).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use wire::backup::Verification;

    use super::*;
    use crate::backup::fixtures::{HOUR, summary};

    #[test]
    fn the_estimate_is_rounded_up() {
        let rounded = [0, 60, 61, 2701, 3601, 43_201, 100_000].map(coarse_estimate);
        assert_eq!(rounded, ["1m", "1m", "2m", "1h", "2h", "24h", "36h"]);
    }

    #[test]
    fn a_week_of_logs_extends_the_deadline() {
        let hours = |backups: &[BackupSummary], bytes, estimate| {
            let catalog = CatalogStatus {
                backups: backups.to_vec(),
                log_bytes_since_backup: bytes,
                restore_estimate_seconds: estimate,
                ..CatalogStatus::default()
            };
            replay_allowance_seconds(&catalog, 168 * HOUR) / 3600
        };
        let mut all = [summary(167 * HOUR), summary(0)];
        all[1].verification = Some(Verification::default());
        let verified = &all[1..];
        assert_eq!(hours(&[], None, None), 0);
        assert_eq!(hours(verified, Some(1), Some(1)), 0);
        assert_eq!(hours(verified, Some(28 << 30), None), 13);
        assert_eq!(hours(verified, Some(28 << 30), Some(36_000)), 40);
        assert_eq!(hours(verified, None, None), 168);
        assert_eq!(hours(&all, Some(1), Some(1)), 168);
        assert_eq!(
            hours(verified, Some(u64::MAX), Some(u64::MAX)),
            u32::MAX / 3600
        );
    }
}
