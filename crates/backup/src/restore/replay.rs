//! Applies archived transactions as relay logs, with the server's parallel applier. This needs no
//! mysqlbinlog, which the official image lacks.

use std::{
    collections::BTreeSet,
    fs,
    time::{Duration, Instant},
};

use gtid::GtidSet;
use jiff::Timestamp;
use mysql_async::Row;
use wire::quote;

use super::{build::Build, relay_logs::RelayLogs};
use crate::{
    BackupError, Progress,
    error::is_resource_error,
    format::segment::{Segment, segment_key},
    mysqld::{Server, Workspace},
    segments::Prefetcher,
    store::pieces,
};

/// Relay logs are applied and deleted once they exceed this size.
const BATCH_BYTES: u64 = 128 << 20;
/// Room for four full segments. More would risk request timeouts on a slow link.
const PREFETCH_BYTES: u64 = 36 << 20;
/// The time to fetch a segment up to this size depends on latency, not on bandwidth.
const SMALL_SEGMENT_BYTES: u64 = 64 << 10;
/// Polls of one second for which an idle applier may lack transactions.
const IDLE_POLLS_MAX: u32 = 30;
const WORKERS_QUERY: &str = "SELECT last_error_number, applying_transaction \
     FROM performance_schema.replication_applier_status_by_worker";

/// A server whose `gtid_executed` is exactly the target.
pub(super) struct Replayed {
    pub(super) server: Server,
    /// The commit time of the last replayed transaction.
    pub(super) last_commit: Option<Timestamp>,
    /// The MEMORY tables that lacked rows at some point.
    pub(super) memory_tables: BTreeSet<String>,
    pub(super) effort: ReplayEffort,
}

/// What a replay processed and how long that took, without the starts of its server.
#[derive(Default)]
pub(crate) struct ReplayEffort {
    pub(crate) log_bytes: u64,
    /// Excludes `small_segment_time`.
    pub(crate) log_time: Duration,
    pub(crate) small_segments: u64,
    pub(crate) small_segment_time: Duration,
}

/// Starts the downloaded backup and replays the segments. The server restarts whenever a segment
/// comes from a server with other settings.
pub(super) async fn replay(
    build: &Build<'_>,
    mut workspace: Workspace<'_>,
    progress: &Progress,
) -> Result<Replayed, BackupError> {
    let wanted = build.gtids.subtract(&build.backup.gtids);
    let mut logs = RelayLogs::new(workspace.relay_dir(), wanted.clone());
    let segments = build.segments.clone();
    let mut downloads =
        segments.map(|it| Prefetcher::new(build.store, it, build.sizes, PREFETCH_BYTES));
    let mut effort = ReplayEffort::default();
    let total = wanted.count();
    let mut applied = 0;
    let mut running: Option<Server> = None;
    while !logs.wanted.is_empty()
        && let Some(downloads) = &mut downloads
        && let Some(segment) = fetch(build, downloads, &mut effort).await?
    {
        let is_needed = !segment.header.gtids.intersect(&logs.wanted).is_empty();
        let Some(body) = segment.header.body.clone().filter(|_| is_needed) else {
            continue;
        };
        let origin = body.origin.map(|origin| *origin);
        if let Some(mut server) = running.take_if(|_| workspace.origin != origin) {
            apply(&mut server, &workspace, &mut logs, &mut effort).await?;
            server.shut_down().await?;
        }
        workspace.origin = origin;
        let server = match &mut running {
            Some(server) => server,
            None => running.insert(start_applier(build, &workspace, &mut logs).await?),
        };
        if !logs.accepts(&body.source) {
            apply(server, &workspace, &mut logs, &mut effort).await?;
            applied = total - logs.wanted.count();
        }
        let key = segment_key(segment.header.sequence);
        let operation = format!("write the relay log for segment {key}");
        let started = Instant::now();
        let ahead = build.backup.gtids.subtract(&segment.header.before);
        let content = segment.into_pieces(build.store);
        logs = pieces::decompress(content, &operation, move |input| {
            logs.append(input, body.source, ahead).map(|()| logs)
        })
        .await?;
        effort.log_time += started.elapsed();
        let read = total - logs.wanted.count();
        if logs.bytes >= BATCH_BYTES {
            apply(server, &workspace, &mut logs, &mut effort).await?;
            applied = read;
        }
        // Reading counts as half of the work, because one batch can span days of small segments.
        progress.advance(read + applied, 2 * total);
    }
    let mut server = match running {
        Some(server) => server,
        None => workspace.start(&[]).await?,
    };
    apply(&mut server, &workspace, &mut logs, &mut effort).await?;
    server
        .execute("ALTER INSTANCE ENABLE INNODB REDO_LOG")
        .await?;
    // The applier does not notice a missing transaction.
    require_executed(&mut server, build, build.gtids).await?;
    Ok(Replayed {
        server,
        last_commit: logs.last_commit,
        memory_tables: logs.memory_tables,
        effort,
    })
}

async fn fetch(
    build: &Build<'_>,
    downloads: &mut Prefetcher<'_>,
    effort: &mut ReplayEffort,
) -> Result<Option<Segment>, BackupError> {
    let started = Instant::now();
    let Some((sequence, segment)) = downloads.next().await else {
        return Ok(None);
    };
    let bytes = build.sizes.get(&sequence);
    if bytes.is_some_and(|it| *it <= SMALL_SEGMENT_BYTES) {
        effort.small_segments += 1;
        effort.small_segment_time += started.elapsed();
    } else {
        effort.log_time += started.elapsed();
    }
    segment.map(Some)
}

async fn start_applier(
    build: &Build<'_>,
    workspace: &Workspace<'_>,
    logs: &mut RelayLogs,
) -> Result<Server, BackupError> {
    let mut server = workspace.start(&[]).await?;
    require_executed(&mut server, build, &build.gtids.subtract(&logs.wanted)).await?;
    workspace.complete_startup(&mut server).await?;
    let emptied = server.tables_with_engine("MEMORY").await?;
    logs.memory_tables.extend(emptied);
    server.execute("RESET REPLICA ALL").await?;
    // An interrupted replay is discarded, so it needs no crash recovery.
    server
        .execute("ALTER INSTANCE DISABLE INNODB REDO_LOG")
        .await?;
    Ok(server)
}

async fn require_executed(
    server: &mut Server,
    build: &Build<'_>,
    expected: &GtidSet,
) -> Result<(), BackupError> {
    let executed = server.executed_gtids().await?;
    if executed == *expected {
        return Ok(());
    }
    Err(BackupError::Unrestorable(format!(
        "the restore of backup {} does not have the planned transactions. Use another backup. \
         Missing: [{}]. Unexpected: [{}]",
        build.backup.id,
        expected.subtract(&executed),
        executed.subtract(expected)
    )))
}

/// Applies and deletes the batch's file.
async fn apply(
    server: &mut Server,
    workspace: &Workspace<'_>,
    logs: &mut RelayLogs,
    effort: &mut ReplayEffort,
) -> Result<(), BackupError> {
    let started = Instant::now();
    effort.log_bytes += logs.bytes;
    let batch = logs.take_batch();
    let Some(file) = batch.file.as_ref().map(|it| it.to_string_lossy()) else {
        return Ok(());
    };
    if !batch.skipped.is_empty() {
        let skipped = quote::literal(&format!("+{}", batch.skipped));
        let statement = format!("SET GLOBAL gtid_purged={skipped}");
        server.execute(&statement).await?;
    }
    let index = workspace.relay_dir().join("relay.index");
    fs::write(&index, format!("{file}\n")).map_err(BackupError::file("write", &index))?;
    let configure = format!(
        "CHANGE REPLICATION SOURCE TO SOURCE_HOST='unused.invalid', RELAY_LOG_FILE={}, \
         RELAY_LOG_POS=4",
        quote::literal(&file)
    );
    server.execute(&configure).await?;
    server.execute("START REPLICA SQL_THREAD").await?;
    wait_for_applier(server, &batch.written).await?;
    server.execute("STOP REPLICA").await?;
    server.execute("RESET REPLICA ALL").await?;
    effort.log_time += started.elapsed();
    Ok(())
}

async fn wait_for_applier(server: &mut Server, gtids: &GtidSet) -> Result<(), BackupError> {
    let set = quote::literal(&gtids.to_string());
    let wait = format!("SELECT WAIT_FOR_EXECUTED_GTID_SET({set}, 1)");
    let mut idle_polls = 0;
    let mut last_missing = GtidSet::default();
    while server.query::<u8>(&wait).await? != [0] {
        let status: Vec<Row> = server.query("SHOW REPLICA STATUS").await?;
        let column = |name: &str| -> String {
            status
                .first()
                .and_then(|row| row.get_opt(name)?.ok())
                .unwrap_or_default()
        };
        let workers: Vec<(u32, String)> = server.query(WORKERS_QUERY).await?;
        let missing = gtids.subtract(&server.executed_gtids().await?);
        let is_idle = column("Replica_SQL_Running_State").contains("has read all relay log")
            && workers.iter().all(|(_, applying)| applying.is_empty())
            && missing == last_missing;
        idle_polls = if is_idle { idle_polls + 1 } else { 0 };
        if column("Replica_SQL_Running") != "Yes" || idle_polls > IDLE_POLLS_MAX {
            tracing::warn!(batch = %gtids, %missing, ?workers, "the applier stopped");
            if let Some((number, gtid)) = workers.iter().find(|(number, _)| *number != 0) {
                return Err(stopped(*number, &format!("in transaction {gtid}")));
            }
            let number = column("Last_SQL_Errno").parse().unwrap_or(0);
            return Err(stopped(number, &format!("before {missing}")));
        }
        last_missing = missing;
    }
    Ok(())
}

/// MySQL's message is left out, because it can quote rows and password hashes.
fn stopped(number: u32, position: &str) -> BackupError {
    let problem = format!("the replay stopped with MySQL error {number} {position}");
    // The disk or a table is full.
    if matches!(number, 28 | 1021 | 1114 | 3675) {
        let message = format!("{problem}. Increase the size of the volume");
        return BackupError::other(wire::backup::VOLUME_FULL, message);
    }
    if is_resource_error(number) {
        let action = "Check the Job's memory limit and the free space on its volume";
        return BackupError::other("MysqldFailed", format!("{problem}. {action}"));
    }
    let action = match number {
        // An unknown function, plugin or full-text parser.
        1128 | 1305 | 1524 | 3763 => {
            "Add the original cluster's plugin_load_add and components to the spec"
        }
        _ => "Restore to an earlier point or from a later backup",
    };
    BackupError::Unrestorable(format!("{problem}. {action}"))
}
