//! Tracks whether acknowledged transactions are fsynced in the relay log. Setting
//! `sync_relay_log=1` does not cover transactions received earlier.

use gtid::GtidSet;
use wire::{DurabilityLevel, RelayLogDurability};

use crate::mysqld::settings::sync_relay_log;

#[derive(Debug, Clone, Copy)]
pub(crate) struct SyncSettings {
    pub(crate) sync_relay_log: u32,
    pub(crate) commits_are_synced: bool,
}

#[derive(Debug, Default)]
pub(crate) struct RelayLogSyncTracker {
    pub(crate) sync_relay_log: Option<u32>,
    pub(crate) since: SyncedSince,
    /// Fsync on commit was seen disabled, and the logs have not been flushed since.
    pub(crate) commits_unsynced: bool,
}

impl RelayLogSyncTracker {
    /// Restarts tracking after the relay logs were deleted.
    pub(crate) fn reset(&mut self, poll: u64) {
        self.since = SyncedSince::Poll(poll);
    }

    pub(crate) fn observe(
        &mut self,
        poll: u64,
        now: SyncSettings,
        received: &GtidSet,
        executed: &GtidSet,
    ) -> RelayLogDurability {
        self.sync_relay_log = Some(now.sync_relay_log);
        self.commits_unsynced |= !now.commits_are_synced;
        let fsyncs = now.sync_relay_log == sync_relay_log(DurabilityLevel::Fsynced);
        if !fsyncs || self.commits_unsynced {
            // Fsync can only be re-enabled after this poll.
            self.since = SyncedSince::Poll(poll);
            return RelayLogDurability::Written;
        }
        if let SyncedSince::Poll(earlier) = &self.since
            && poll > *earlier
        {
            self.since = SyncedSince::Received(received.clone());
        }
        match &self.since {
            // Applied transactions are in the binlog, which is fsynced on every commit.
            SyncedSince::Received(before) if executed.contains(before) => {
                RelayLogDurability::Fsynced
            }
            SyncedSince::Received(_) | SyncedSince::Poll(_) => RelayLogDurability::Settling,
        }
    }
}

/// The point after which every relay log write is fsynced.
#[derive(Debug)]
pub(crate) enum SyncedSince {
    /// Before the start of any poll with a higher number.
    Poll(u64),
    /// After these transactions, which may still be only in the page cache.
    Received(GtidSet),
}

/// The level applies from startup. The first poll finds the transactions received before it.
impl Default for SyncedSince {
    fn default() -> Self {
        Self::Poll(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn gtid_set(last: u32) -> GtidSet {
        format!("3e11fa47-71ca-11e1-9e33-c80aa9429562:1-{last}")
            .parse()
            .unwrap()
    }

    const fn sync_settings(sync_relay_log: u32) -> SyncSettings {
        SyncSettings {
            sync_relay_log,
            commits_are_synced: true,
        }
    }

    #[test]
    fn earlier_transactions_are_durable_once_applied() {
        let mut relay = RelayLogSyncTracker::default();
        assert_eq!(
            relay.observe(1, sync_settings(10_000), &gtid_set(5), &gtid_set(3)),
            RelayLogDurability::Written
        );
        // The variable becomes 1 during poll 2, so poll 3 records the received set.
        relay.since = SyncedSince::Poll(2);
        assert_eq!(
            relay.observe(2, sync_settings(1), &gtid_set(6), &gtid_set(6)),
            RelayLogDurability::Settling
        );
        assert_eq!(
            relay.observe(3, sync_settings(1), &gtid_set(8), &gtid_set(6)),
            RelayLogDurability::Settling
        );
        assert_eq!(
            relay.observe(4, sync_settings(1), &gtid_set(12), &gtid_set(8)),
            RelayLogDurability::Fsynced
        );
        assert_eq!(
            relay.observe(5, sync_settings(1), &gtid_set(20), &gtid_set(9)),
            RelayLogDurability::Fsynced
        );
    }

    #[test]
    fn drift_restarts_tracking() {
        let mut relay = RelayLogSyncTracker::default();
        assert_eq!(
            relay.observe(1, sync_settings(1), &gtid_set(5), &gtid_set(5)),
            RelayLogDurability::Fsynced
        );
        assert_eq!(
            relay.observe(2, sync_settings(0), &gtid_set(6), &gtid_set(6)),
            RelayLogDurability::Written
        );
        assert_eq!(
            relay.observe(3, sync_settings(1), &gtid_set(9), &gtid_set(7)),
            RelayLogDurability::Settling
        );
    }

    #[test]
    fn unsynced_commits_require_a_flush() {
        let unsynced = SyncSettings {
            commits_are_synced: false,
            ..sync_settings(1)
        };
        let mut relay = RelayLogSyncTracker::default();
        assert_eq!(
            relay.observe(1, sync_settings(1), &gtid_set(5), &gtid_set(5)),
            RelayLogDurability::Fsynced
        );
        assert_eq!(
            relay.observe(2, unsynced, &gtid_set(6), &gtid_set(6)),
            RelayLogDurability::Written
        );
        // Restoring the variables does not fsync earlier commits.
        assert_eq!(
            relay.observe(3, sync_settings(1), &gtid_set(7), &gtid_set(7)),
            RelayLogDurability::Written
        );
        relay.commits_unsynced = false;
        relay.since = SyncedSince::Poll(3);
        assert_eq!(
            relay.observe(4, sync_settings(1), &gtid_set(8), &gtid_set(8)),
            RelayLogDurability::Fsynced
        );
    }
}
