//! Applies archived transactions as relay logs, with the server's parallel applier. This needs no
//! mysqlbinlog, which the official image lacks.

use std::{
    fs::{self, File},
    io::{self, BufWriter, Read, Write},
    ops::RangeInclusive,
    path::PathBuf,
};

use futures::{StreamExt, TryStreamExt, stream};
use gtid::GtidSet;
use jiff::Timestamp;
use mysql_async::Row;
use wire::quote;

use crate::{
    BackupError, Progress,
    binlog::LogReader,
    format::segment::{Segment, segment_key},
    mysqld::{SYSTEM_SCHEMAS, Server},
    store::{Store, pieces},
};

/// Relay logs are applied and deleted once they exceed this size.
const BATCH_BYTES: u64 = 128 << 20;
const PREFETCHED_SEGMENTS: usize = 4;
/// Polls of one second for which an idle applier may lack transactions.
const IDLE_POLLS_MAX: u32 = 30;
const WORKERS_QUERY: &str = "SELECT last_error_number, applying_transaction \
     FROM performance_schema.replication_applier_status_by_worker";

/// Brings the server's `gtid_executed` to exactly `target`. Returns the commit time of the last
/// replayed transaction.
pub(crate) async fn replay(
    store: &Store,
    server: &mut Server,
    segments: RangeInclusive<u64>,
    target: &GtidSet,
    progress: &Progress,
) -> Result<Option<Timestamp>, BackupError> {
    tolerate_memory_tables(server).await?;
    server.execute("RESET REPLICA ALL").await?;
    // An interrupted replay is discarded, so it needs no crash recovery.
    server
        .execute("ALTER INSTANCE DISABLE INNODB REDO_LOG")
        .await?;
    let wanted = target.subtract(&server.executed_gtids().await?);
    let mut batch = RelayLogs::new(server.relay_dir.clone(), wanted.clone());
    let mut downloads = stream::iter(segments)
        .map(|sequence| {
            let store = store.clone();
            pieces::prefetch(async move { Segment::read(&store, sequence).await })
        })
        .buffered(PREFETCHED_SEGMENTS);
    while !batch.wanted.is_empty()
        && let Some(segment) = downloads.try_next().await?
    {
        let is_needed = !segment.header.gtids.intersect(&batch.wanted).is_empty();
        let Some(body) = segment.header.body.clone().filter(|_| is_needed) else {
            continue;
        };
        let key = segment_key(segment.header.sequence);
        let operation = format!("write the relay log for segment {key}");
        batch = pieces::decompress(segment.into_pieces(store), &operation, move |input| {
            batch.append(input, body.source).map(|()| batch)
        })
        .await?;
        if batch.bytes >= BATCH_BYTES {
            apply(server, &mut batch).await?;
            progress.advance(wanted.count() - batch.wanted.count(), wanted.count());
        }
    }
    apply(server, &mut batch).await?;
    server
        .execute("ALTER INSTANCE ENABLE INNODB REDO_LOG")
        .await?;
    // The applier does not notice a missing transaction.
    let executed = server.executed_gtids().await?;
    if executed != *target {
        return Err(BackupError::Unrestorable(format!(
            "the replay did not reach its target. Missing transactions: [{}]. Unexpected: [{}]",
            target.subtract(&executed),
            executed.subtract(target)
        )));
    }
    Ok(batch.last_commit)
}

/// A backup has no rows of MEMORY tables, so later changes to those rows would stop the applier.
async fn tolerate_memory_tables(server: &mut Server) -> Result<(), BackupError> {
    let statement = format!(
        "SELECT 1 FROM information_schema.tables \
         WHERE engine='MEMORY' AND table_schema NOT IN {SYSTEM_SCHEMAS} LIMIT 1"
    );
    if !server.query::<u8>(&statement).await?.is_empty() {
        server
            .execute("SET GLOBAL replica_exec_mode=IDEMPOTENT")
            .await?;
    }
    Ok(())
}

/// The relay logs of one batch.
struct RelayLogs {
    directory: PathBuf,
    /// The transactions that have not been written yet.
    wanted: GtidSet,
    /// The transactions in `files`.
    written: GtidSet,
    files: Vec<PathBuf>,
    /// The newest file and its source. Each source file needs its own relay log, because the
    /// logical clock restarts there.
    current: Option<(String, BufWriter<File>)>,
    bytes: u64,
    last_commit: Option<Timestamp>,
}

impl RelayLogs {
    fn new(directory: PathBuf, wanted: GtidSet) -> Self {
        Self {
            directory,
            wanted,
            written: GtidSet::default(),
            files: Vec::new(),
            current: None,
            bytes: 0,
            last_commit: None,
        }
    }

    fn append(&mut self, input: &mut dyn Read, source: String) -> io::Result<()> {
        let mut reader = LogReader::open(input)?;
        let mut file = match self.current.take() {
            Some((current, file)) if current == source => file,
            Some(_) | None => {
                let path = self
                    .directory
                    .join(format!("relay.{:06}", self.files.len() + 1));
                let mut file = BufWriter::with_capacity(256 << 10, File::create(&path)?);
                file.write_all(&reader.preamble)?;
                self.files.push(path);
                file
            }
        };
        while let Some(transaction) = reader.next_transaction()? {
            if self.wanted.contains_gtid(&transaction.gtid) {
                reader.copy(&transaction, &mut file)?;
                self.bytes += transaction.gtid_event.len() as u64 + transaction.remaining_bytes;
                self.last_commit = Some(transaction.committed_at);
                self.written.insert(transaction.gtid);
            } else {
                reader.copy(&transaction, &mut io::sink())?;
            }
        }
        file.flush()?;
        self.wanted = self.wanted.subtract(&self.written);
        self.current = Some((source, file));
        Ok(())
    }
}

/// Applies and deletes the batch's files.
async fn apply(server: &mut Server, batch: &mut RelayLogs) -> Result<(), BackupError> {
    (batch.current, batch.bytes) = (None, 0);
    let files = std::mem::take(&mut batch.files);
    let files: Vec<_> = files.iter().map(|path| path.to_string_lossy()).collect();
    let Some(first) = files.first() else {
        return Ok(());
    };
    let index = batch.directory.join("relay.index");
    fs::write(&index, files.join("\n") + "\n").map_err(BackupError::file("write", &index))?;
    let configure = format!(
        "CHANGE REPLICATION SOURCE TO SOURCE_HOST='unused.invalid', RELAY_LOG_FILE={}, \
         RELAY_LOG_POS=4",
        quote::literal(first)
    );
    server.execute(&configure).await?;
    server.execute("START REPLICA SQL_THREAD").await?;
    wait_for_applier(server, &std::mem::take(&mut batch.written)).await?;
    server.execute("STOP REPLICA").await?;
    server.execute("RESET REPLICA ALL").await
}

async fn wait_for_applier(server: &mut Server, gtids: &GtidSet) -> Result<(), BackupError> {
    let set = quote::literal(&gtids.to_string());
    let wait = format!("SELECT WAIT_FOR_EXECUTED_GTID_SET({set}, 1)");
    let (mut idle_polls, mut last_missing) = (0, GtidSet::default());
    while server.query::<u8>(&wait).await? != [0] {
        let status: Vec<Row> = server.query("SHOW REPLICA STATUS").await?;
        let column = |name: &str| -> String {
            let value = status.first().and_then(|row| row.get_opt(name)?.ok());
            value.unwrap_or_default()
        };
        let workers: Vec<(u32, String)> = server.query(WORKERS_QUERY).await?;
        let missing = gtids.subtract(&server.executed_gtids().await?);
        let is_idle = column("Replica_SQL_Running_State").contains("has read all relay log")
            && workers.iter().all(|(_, applying)| applying.is_empty())
            && missing == last_missing;
        idle_polls = if is_idle { idle_polls + 1 } else { 0 };
        if column("Replica_SQL_Running") != "Yes" || idle_polls > IDLE_POLLS_MAX {
            // MySQL's message is left out, because it can quote rows and password hashes.
            let cause = match workers.iter().find(|(number, _)| *number != 0) {
                Some((number, gtid)) => format!("error {number} in transaction {gtid}"),
                None => format!("error {} before {missing}", column("Last_SQL_Errno")),
            };
            return Err(BackupError::Unrestorable(format!(
                "the replay stopped with MySQL {cause}. Restore to an earlier point or from a \
                 later backup"
            )));
        }
        last_missing = missing;
    }
    Ok(())
}
