//! Warns about tables and replication channels that affect a failover.

use std::time::Duration;

use tokio::time::Instant;

use crate::sql::session::{Session, SqlError, column_texts};
use crate::state::notices::Notices;
use crate::state::published::PublishedState;
use crate::state::running::RunningMysqld;
use crate::util::schedule::sleep_aligned;
use crate::util::{NAMES_MAX, list_names};

const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// With many tables, the interval grows so that scans take at most 1% of the time.
const INTERVAL_PER_SCAN_DURATION: u32 = 100;
const SCAN_INTERVAL_MAX: Duration = Duration::from_hours(1);
/// An idle server is scanned only to find unlogged changes.
const IDLE_SCAN_DELAY: Duration = Duration::from_mins(5);
const LIMIT_EXECUTION_TIME: &str = "SET SESSION max_execution_time=30000";

/// These columns come from the data dictionary. Statistics such as `table_rows` would open each
/// table, and opening a MEMORY table after a restart writes to the binlog.
const USER_TABLES_QUERY: &str = "SELECT CONCAT(table_schema, '.', table_name) AS name \
     FROM information_schema.tables WHERE table_type='BASE TABLE' \
     AND table_schema NOT IN ('mysql', 'sys', 'performance_schema')";
/// `PRI` also marks a unique key on NOT NULL columns, which serves the applier equally well.
const HAS_NO_KEY: &str = "(table_schema, table_name) NOT IN (SELECT table_schema, table_name \
     FROM information_schema.columns WHERE column_key='PRI')";
/// Finds nothing on MySQL 8.4, which has only InnoDB's own foreign keys.
const HAS_SQL_LAYER_CASCADE: &str = "(table_schema, table_name) IN (SELECT constraint_schema, \
     table_name FROM information_schema.referential_constraints \
     WHERE delete_rule IN ('CASCADE', 'SET NULL')) AND EXISTS (SELECT 1 \
     FROM performance_schema.global_variables \
     WHERE variable_name='innodb_native_foreign_keys' AND variable_value='OFF')";
/// A writable primary may replicate from an external source.
const EXTRA_CHANNELS_QUERY: &str = "SELECT channel_name AS name \
     FROM performance_schema.replication_connection_configuration \
     WHERE channel_name NOT IN ('', 'katazuke_source') AND @@global.read_only";

pub(super) async fn run(published: &PublishedState, notices: &Notices, running: &RunningMysqld) {
    let mut session = Session::lazy(running.login.clone());
    let mut next_scan = Instant::now();
    let mut changes = published.server_changes();
    loop {
        // Log in at startup, because a waiting account statement can block later logins (fact 7).
        if let Err(error) = check_channels(notices, &mut session).await {
            tracing::warn!(%error, "failed to check replication channels");
        }
        sleep_aligned(CHECK_INTERVAL).await;
        let started = Instant::now();
        if started < next_scan || !(changes.take() || started >= next_scan + IDLE_SCAN_DELAY) {
            continue;
        }
        if let Err(error) = scan_tables(notices, &mut session).await {
            tracing::warn!(%error, "failed to check tables");
        }
        next_scan =
            started + (started.elapsed() * INTERVAL_PER_SCAN_DURATION).min(SCAN_INTERVAL_MAX);
    }
}

async fn query_names(session: &mut Session, query: &str) -> Result<Vec<String>, SqlError> {
    session.query_without_timeout(LIMIT_EXECUTION_TIME).await?;
    let query = format!("{query} ORDER BY name LIMIT {}", NAMES_MAX + 1);
    let rows = session.query_without_timeout(&query).await?;
    Ok(column_texts(&rows, "name"))
}

async fn check_channels(notices: &Notices, session: &mut Session) -> Result<(), SqlError> {
    let names = query_names(session, EXTRA_CHANNELS_QUERY).await?;
    let message = list_names(&names).map(|names| {
        format!(
            "The replica has additional replication channels: {names}. Their transactions are \
             errant, and Katazuke stops them whenever it reconfigures replication. Remove them \
             with RESET REPLICA ALL FOR CHANNEL."
        )
    });
    notices.set_warning("ExtraReplicationChannels", message);
    Ok(())
}

async fn scan_tables(notices: &Notices, session: &mut Session) -> Result<(), SqlError> {
    for (reason, query, problem, advice) in [
        (
            "MemoryTables",
            format!("{USER_TABLES_QUERY} AND engine='MEMORY'"),
            "Tables use the MEMORY engine",
            "Their rows are lost when an instance restarts, and can differ between instances. \
             Copy the rows into new InnoDB tables; ALTER TABLE would preserve the differences.",
        ),
        (
            "UnsafeForeignKeys",
            format!("{USER_TABLES_QUERY} AND {HAS_SQL_LAYER_CASCADE}"),
            "Tables have cascading foreign keys while innodb_native_foreign_keys is OFF",
            "A REPLACE on their parent table changes their rows on replicas and in restores, but \
             not on the primary. Remove enable_cascade_triggers and innodb_native_foreign_keys \
             from spec.config, or use INSERT ... ON DUPLICATE KEY UPDATE.",
        ),
        (
            "TablesWithoutPrimaryKey",
            format!("{USER_TABLES_QUERY} AND {HAS_NO_KEY}"),
            "Tables have no primary key",
            "Replicas apply large changes to them slowly, which delays failover. Add a primary \
             key, or a unique key on NOT NULL columns.",
        ),
    ] {
        let names = query_names(session, &query).await?;
        let message = list_names(&names).map(|names| format!("{problem}: {names}. {advice}"));
        notices.set_warning(reason, message);
    }
    Ok(())
}
