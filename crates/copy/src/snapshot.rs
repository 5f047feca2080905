//! Opens snapshots whose GTID set is known exactly, if possible without a lock.
//!
//! A transaction owns its GTID from before its commit in InnoDB until that GTID is in
//! `gtid_executed`. If `gtid_executed` is the same before and after a snapshot, and no GTID is
//! owned in between, the snapshot therefore has exactly those transactions. Most servers have such
//! a moment every second. The others need the global read lock.

use std::time::Duration;

use futures::future::try_join_all;
use gtid::GtidSet;
use mysql_async::{Row, prelude::Queryable};
use session::texts;
use tokio::time::{Instant, sleep, timeout};

use crate::connection::{Connection, Error, Peer};
use crate::{Options, Progress};

const PROBE: &str = "SELECT @@global.gtid_executed; \
     START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY; SAVEPOINT chunk; \
     SELECT @@global.gtid_owned";
/// Releases a reader's metadata locks, and keeps its snapshot.
pub(crate) const RELEASE_LOCKS: &str = "ROLLBACK TO SAVEPOINT chunk";
const PROBE_INTERVAL: Duration = Duration::from_millis(1);
/// After this, a snapshot that only some connections share is accepted.
const ALL_READERS_TIMEOUT: Duration = Duration::from_secs(1);
/// The time for attempts without a lock, before and between those with it.
const ROUND_DURATION: Duration = Duration::from_secs(10);
/// Limits the wait for the lock. Writes are blocked meanwhile.
const LOCK_TIMEOUT: Duration = Duration::from_secs(1);
const LOCKED_PROBE_TIMEOUT: Duration = Duration::from_millis(500);
/// The lock closes every table, and a table that is in use stays blocked even after the lock has
/// timed out. This query also returns itself, unless the Performance Schema is off.
const BLOCKERS_QUERY: &str = "SELECT processlist_id, processlist_user, LEFT(digest_text, 100) \
     FROM performance_schema.threads JOIN performance_schema.events_statements_current \
     USING (thread_id) WHERE processlist_id = CONNECTION_ID() \
     OR (end_event_id IS NULL AND timer_wait > 1e11 AND processlist_command NOT LIKE 'Binlog%') \
     OR thread_id IN (SELECT owner_thread_id FROM performance_schema.metadata_locks \
     WHERE lock_type IN ('SHARED_READ_ONLY', 'SHARED_NO_READ_WRITE')) \
     ORDER BY processlist_id = CONNECTION_ID(), timer_wait DESC LIMIT 1";
const BUSY: &str = "a commit is always in progress on the source";
const PAUSE_WRITES: &str = "Pause the writes for a moment, or copy from a replica whose applier \
     is stopped for a moment";

/// Transactions that see the same data.
pub(crate) struct Snapshot {
    pub(crate) gtids: GtidSet,
    /// At least one.
    pub(crate) readers: Vec<Connection>,
    pub(crate) probe: Probe,
}

/// Starts transactions.
pub(crate) struct Probe(String);

/// What a new transaction sees.
#[derive(PartialEq, Eq)]
enum Sight {
    Exactly(String),
    /// Exact if the global read lock is held. An applier owns its GTID before it commits.
    UnlessCommitting(String),
    Unknown,
    /// A snapshot lacks the rows of a prepared XA transaction, but has its GTID.
    PreparedTransaction,
}

impl Probe {
    async fn run(&self, reader: &mut Connection) -> Result<Sight, Error> {
        let read = async {
            let mut results = reader.conn.query_iter(self.0.as_str()).await?;
            let mut values = Vec::new();
            while !results.is_empty() {
                let rows: Vec<Row> = results.collect().await?;
                values.extend(rows.iter().flat_map(texts::<1>));
            }
            // Returns the error of a later statement.
            results.drop_result().await?;
            Ok(values)
        };
        Ok(
            match <[String; 3]>::try_from(Peer::SOURCE.wait(read).await?) {
                Ok([before, _, after]) if before != after => Sight::Unknown,
                Ok([gtids, owned, _]) if owned.is_empty() => Sight::Exactly(gtids),
                Ok([gtids, ..]) => Sight::UnlessCommitting(gtids),
                Err(_) => Sight::PreparedTransaction,
            },
        )
    }

    /// Replaces a lost reader, if the source has committed nothing since the snapshot.
    pub(crate) async fn rejoin(
        &self,
        options: &Options<'_>,
        gtids: &GtidSet,
    ) -> Option<Connection> {
        let mut reader = Connection::to_source(options).await.ok()?;
        let Sight::Exactly(seen) = self.run(&mut reader).await.ok()? else {
            return None;
        };
        (seen.parse().ok().as_ref() == Some(gtids)).then_some(reader)
    }
}

impl Snapshot {
    pub(crate) async fn open(options: &Options<'_>) -> Result<Self, Error> {
        (options.report)(Progress::Step("opening a snapshot"));
        let connect = (0..options.readers.max(1)).map(|_| Connection::to_source(options));
        let mut readers = try_join_all(connect).await?;
        // Without XA_RECOVER_ADMIN, the later XA COMMIT stops replication instead.
        let recover = match readers[0].run("XA RECOVER").await {
            Ok(()) => "XA RECOVER;",
            Err(error) if error.code().is_some() => "",
            Err(error) => return Err(error),
        };
        let probe = Probe(format!("{PROBE}; {recover} SELECT @@global.gtid_executed"));
        let mut round = Instant::now();
        loop {
            let mut sights = probe_all(&probe, &mut readers).await?;
            if round.elapsed() >= ROUND_DURATION {
                round = Instant::now();
                let locked = if sights.contains(&Sight::PreparedTransaction) {
                    Err(
                        "the source has prepared XA transactions. End those that XA RECOVER \
                         lists for long"
                            .to_owned(),
                    )
                } else {
                    probe_under_lock(options, &probe, &mut readers).await?
                };
                match locked {
                    Ok(locked) => sights = locked,
                    Err(cause) => {
                        (options.report)(Progress::Waiting(cause));
                        continue;
                    }
                }
            }
            let is_exact = |it: &&Sight| matches!(it, Sight::Exactly(_));
            let count = |sight: &&Sight| sights.iter().filter(|it| it == sight).count();
            let best = sights.iter().filter(is_exact).max_by_key(count);
            if let Some(best @ Sight::Exactly(gtids)) = best
                && (count(&best) == readers.len() || round.elapsed() >= ALL_READERS_TIMEOUT)
            {
                let invalid = |_| Error::Unexpected("the source's gtid_executed is invalid".into());
                let mut is_kept = sights.iter().map(|it| it == best);
                readers.retain(|_| is_kept.next() == Some(true));
                return Ok(Self {
                    gtids: gtids.parse().map_err(invalid)?,
                    readers,
                    probe,
                });
            }
            sleep(PROBE_INTERVAL).await;
        }
    }
}

async fn probe_all(probe: &Probe, readers: &mut [Connection]) -> Result<Vec<Sight>, Error> {
    try_join_all(readers.iter_mut().map(|reader| probe.run(reader))).await
}

/// The inner error says why the lock was not taken.
async fn probe_under_lock(
    options: &Options<'_>,
    probe: &Probe,
    readers: &mut [Connection],
) -> Result<Result<Vec<Sight>, String>, Error> {
    let mut locker = Connection::to_source(options).await?;
    // The server also ends the lock by itself if this process stalls.
    locker
        .run("SET lock_wait_timeout=1, wait_timeout=1")
        .await?;
    let own_id = locker.conn.id();
    let blockers = locker.query(BLOCKERS_QUERY).await?;
    match blockers.first().map(texts) {
        None => {
            return Ok(Err(format!(
                "{BUSY}, and without the Performance Schema a lock is not safe. {PAUSE_WRITES}"
            )));
        }
        Some([id, user, statement]) if id != own_id.to_string() => {
            return Ok(Err(format!(
                "{BUSY}, and a lock would block its writes until connection {id} of {user} has \
                 finished: {statement}"
            )));
        }
        Some(_) => {}
    }
    let lock = locker.run("FLUSH NO_WRITE_TO_BINLOG TABLES WITH READ LOCK");
    let cause = match timeout(LOCK_TIMEOUT, lock).await {
        Ok(Ok(())) => None,
        Ok(Err(error)) => Some(error.to_string()),
        Err(_) => Some("it timed out".to_owned()),
    };
    if let Some(cause) = cause {
        // The connection may have ended already.
        let _ = readers[0].run(format!("KILL {own_id}")).await;
        return Ok(Err(format!(
            "{BUSY}, and the global read lock is not available ({cause}). {PAUSE_WRITES}"
        )));
    }
    let (sights, unlocked) = {
        let mut probes = std::pin::pin!(probe_all(probe, readers));
        let sights = timeout(LOCKED_PROBE_TIMEOUT, &mut probes).await;
        let unlocked = locker.run("UNLOCK TABLES").await;
        match sights {
            Ok(sights) => (sights?, unlocked.is_ok()),
            Err(_) => (probes.await?, false),
        }
    };
    let confirm = |sight| match sight {
        Sight::UnlessCommitting(gtids) if unlocked => Sight::Exactly(gtids),
        Sight::UnlessCommitting(_)
        | Sight::Exactly(_)
        | Sight::Unknown
        | Sight::PreparedTransaction => sight,
    };
    Ok(Ok(sights.into_iter().map(confirm).collect()))
}
