//! Applies the persisted durability level to mysqld and tracks whether acknowledged transactions
//! are fsynced (clustering.md, section 3). Setting `sync_relay_log=1` does not cover transactions
//! received earlier.

use std::{fs::File, path::Path};

use gtid::GtidSet;
use wire::{Acknowledge, RelayLog, layout};

use super::{ActError, Hands};
use crate::{lock, mysqld::settings::sync_relay_log};

/// Sets `sync_relay_log` to match the persisted level. A running receiver uses the new value from
/// its next write.
pub(crate) async fn apply(hands: &mut Hands<'_>) -> Result<(), ActError> {
    let record = hands.agent.record().ok_or_else(ActError::volume_not_ours)?;
    let wanted = sync_relay_log(record.acknowledge);
    if lock(&hands.running.facts).relay.commits_unsynced {
        sync_commits(hands).await?;
    }
    if lock(&hands.running.facts).relay.seen == Some(wanted) {
        return Ok(());
    }
    let statement = format!("SET GLOBAL sync_relay_log={wanted}");
    hands.session.run(&statement).await?;
    let begun = hands.agent.begin_observation(hands.running);
    let mut facts = lock(&hands.running.facts);
    facts.relay.seen = Some(wanted);
    facts.relay.since = Since::Round(begun.number);
    Ok(())
}

/// Restores fsync on commit and flushes what was committed without it. Relay log durability depends
/// on this, because relay logs are purged once applied.
async fn sync_commits(hands: &mut Hands<'_>) -> Result<(), ActError> {
    for statement in [
        "SET GLOBAL sync_binlog=1",
        "SET GLOBAL innodb_flush_log_at_trx_commit=1",
    ] {
        hands.session.run(statement).await?;
    }
    let server = hands.observe().await?;
    if server.is_replica() {
        // Skipped on a primary, where it can block behind waiting commits (fact 8).
        let flush = "FLUSH NO_WRITE_TO_BINLOG ENGINE LOGS";
        hands.session.run(flush).await?;
    }
    let datadir = hands.agent.options.datadir.clone();
    let synced = tokio::task::spawn_blocking(move || sync_logs(&datadir)).await;
    let doing = "fsync the binlogs and the relay logs";
    synced
        .map_err(std::io::Error::other)
        .and_then(|synced| synced)
        .map_err(|source| ActError::Io { doing, source })?;
    let begun = hands.agent.begin_observation(hands.running);
    let mut facts = lock(&hands.running.facts);
    facts.relay.commits_unsynced = false;
    facts.relay.since = Since::Round(begun.number);
    Ok(())
}

/// Fsyncs all binary logs and relay logs.
fn sync_logs(datadir: &Path) -> std::io::Result<()> {
    for entry in std::fs::read_dir(datadir)? {
        let path = entry?.path();
        let stem = path.file_stem().and_then(std::ffi::OsStr::to_str);
        if !matches!(
            stem,
            Some(layout::BINLOG_BASENAME | layout::RELAY_LOG_BASENAME)
        ) {
            continue;
        }
        match File::open(&path) {
            Ok(file) => file.sync_all()?,
            // Purged concurrently.
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// The durability settings read in one poll.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Seen {
    pub(crate) sync_relay_log: u32,
    pub(crate) commits_are_synced: bool,
}

/// Tracks whether the relay log of a running server is fully fsynced.
#[derive(Debug, Default)]
pub(crate) struct Relay {
    /// Last known value of `sync_relay_log`.
    seen: Option<u32>,
    since: Since,
    /// Fsync on commit was seen disabled, and the logs have not been flushed since.
    commits_unsynced: bool,
}

/// The point after which every relay log write is fsynced.
#[derive(Debug)]
enum Since {
    /// Before the start of any poll with a higher number.
    Round(u64),
    /// After these transactions, which may still be only in the page cache.
    Received(GtidSet),
}

/// The level applies from startup. The first poll finds the transactions received before it.
impl Default for Since {
    fn default() -> Self {
        Self::Round(0)
    }
}

impl Relay {
    /// Restarts tracking after the relay logs were deleted.
    pub(crate) fn begin_anew(&mut self, round: u64) {
        self.since = Since::Round(round);
    }

    /// Records a poll and returns the resulting relay log durability.
    pub(crate) fn observe(
        &mut self,
        round: u64,
        now: Seen,
        received: &GtidSet,
        executed: &GtidSet,
    ) -> RelayLog {
        self.seen = Some(now.sync_relay_log);
        self.commits_unsynced |= !now.commits_are_synced;
        let fsyncs = now.sync_relay_log == sync_relay_log(Acknowledge::Fsynced);
        if !fsyncs || self.commits_unsynced {
            // Fsync can only be re-enabled after this poll.
            self.since = Since::Round(round);
            return RelayLog::Written;
        }
        if let Since::Round(earlier) = &self.since
            && round > *earlier
        {
            self.since = Since::Received(received.clone());
        }
        match &self.since {
            // Applied transactions are in the binlog, which is fsynced on every commit.
            Since::Received(before) if executed.contains(before) => RelayLog::Fsynced,
            Since::Received(_) | Since::Round(_) => RelayLog::Settling,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(last: u32) -> GtidSet {
        format!("3e11fa47-71ca-11e1-9e33-c80aa9429562:1-{last}")
            .parse()
            .unwrap()
    }

    const fn at(sync_relay_log: u32) -> Seen {
        Seen {
            sync_relay_log,
            commits_are_synced: true,
        }
    }

    #[test]
    fn what_was_received_before_counts_when_it_is_applied() {
        let mut relay = Relay::default();
        assert_eq!(
            relay.observe(1, at(10_000), &set(5), &set(3)),
            RelayLog::Written
        );
        // The variable becomes 1 during poll 2, so poll 3 records the received set.
        relay.since = Since::Round(2);
        assert_eq!(
            relay.observe(2, at(1), &set(6), &set(6)),
            RelayLog::Settling
        );
        assert_eq!(
            relay.observe(3, at(1), &set(8), &set(6)),
            RelayLog::Settling
        );
        assert_eq!(
            relay.observe(4, at(1), &set(12), &set(8)),
            RelayLog::Fsynced
        );
        assert_eq!(
            relay.observe(5, at(1), &set(20), &set(9)),
            RelayLog::Fsynced
        );
    }

    #[test]
    fn a_value_that_drifted_counts_from_anew() {
        let mut relay = Relay::default();
        assert_eq!(relay.observe(1, at(1), &set(5), &set(5)), RelayLog::Fsynced);
        assert_eq!(relay.observe(2, at(0), &set(6), &set(6)), RelayLog::Written);
        assert_eq!(
            relay.observe(3, at(1), &set(9), &set(7)),
            RelayLog::Settling
        );
    }

    #[test]
    fn commits_that_were_not_fsynced_are_in_doubt_until_they_were() {
        let unsynced = Seen {
            commits_are_synced: false,
            ..at(1)
        };
        let mut relay = Relay::default();
        assert_eq!(relay.observe(1, at(1), &set(5), &set(5)), RelayLog::Fsynced);
        assert_eq!(
            relay.observe(2, unsynced, &set(6), &set(6)),
            RelayLog::Written
        );
        // Restoring the variables does not fsync earlier commits.
        assert_eq!(relay.observe(3, at(1), &set(7), &set(7)), RelayLog::Written);
        relay.commits_unsynced = false;
        relay.since = Since::Round(3);
        assert_eq!(relay.observe(4, at(1), &set(8), &set(8)), RelayLog::Fsynced);
    }
}
