//! Classifies the free space on a data volume. On a full volume, mysqld keeps running, but writes
//! fail or hang and nothing is acknowledged. Levels replace byte counts so that the status does not
//! change on every pass.

/// Headroom for tablespace growth (up to 4 MiB at a time), whole binlog transactions and saved
/// rolled-back transactions.
const FULL_BYTES_MAX: u64 = 32 * 1024 * 1024;
/// Lowers the threshold for small volumes, which would otherwise count as full too early.
const FULL_PERCENT_MAX: u64 = 2;

/// The level of free space on a volume.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Room {
    /// Enough, or not known.
    #[default]
    Enough,
    /// Less than twice the `Full` threshold is free. The server works, but is not admitted or
    /// chosen for a switchover, which prevents flapping.
    Scarce,
    /// Statements fail or wait, or soon will.
    Full,
}

impl Room {
    /// Classifies the free space. A total of 0 means unknown.
    pub fn of(total_bytes: u64, free_bytes: u64) -> Room {
        let full_below = (total_bytes / 100 * FULL_PERCENT_MAX).min(FULL_BYTES_MAX);
        if free_bytes < full_below {
            Room::Full
        } else if free_bytes < 2 * full_below {
            Room::Scarce
        } else {
            Room::Enough
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1024 * 1024;

    #[test]
    fn a_small_volume_is_full_by_its_share_and_a_large_one_by_bytes() {
        assert_eq!(Room::of(1000 * MIB, 19 * MIB), Room::Full);
        assert_eq!(Room::of(1000 * MIB, 21 * MIB), Room::Scarce);
        assert_eq!(Room::of(1000 * MIB, 41 * MIB), Room::Enough);
        assert_eq!(Room::of(1_000_000 * MIB, 31 * MIB), Room::Full);
        assert_eq!(Room::of(1_000_000 * MIB, 65 * MIB), Room::Enough);
    }

    #[test]
    fn what_is_not_known_is_no_reason_for_anything() {
        assert_eq!(Room::of(0, 0), Room::Enough);
    }
}
