//! Reads a server's rows, executed GTID set and table checksum.

use std::collections::BTreeSet;
use std::time::Duration;

use mysql_async::prelude::Queryable;
use serde::{Deserialize, Serialize};

use super::connect::{MysqlEndpoint, MysqlSession};
use super::request::MysqlRequestError;
use super::tables::{AppendLogTables, WorkloadTables};

/// Enough to read 100,000 rows on a busy machine.
const READ_TIMEOUT: Duration = Duration::from_mins(1);
/// `ER_BAD_DB_ERROR` and `ER_NO_SUCH_TABLE`.
const MISSING_TABLE_CODES: [u16; 2] = [1049, 1146];

/// The contents of the test tables on one server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableSnapshot {
    /// `@@server_uuid`.
    pub server: String,
    /// `@@gtid_executed`, as text.
    pub executed: String,
    pub checksum: Option<u64>,
    /// The IDs of all writes in the set table and the logs.
    pub ids: BTreeSet<u64>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub entries: Vec<AppendLogEntry>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppendLogEntry {
    pub log: u32,
    /// The position in the log, starting at 1.
    pub position: u64,
    pub id: u64,
    /// The ID of the preceding write, or 0 for the first entry.
    pub previous: u64,
}

/// Reads the test tables. A missing table counts as empty, because its creation was lost too.
pub(crate) async fn read_tables(
    endpoint: &MysqlEndpoint,
    session: MysqlSession,
    tables: &WorkloadTables,
) -> Result<TableSnapshot, MysqlRequestError> {
    let request = query_snapshot(session, tables);
    endpoint
        .with_timeout("read the test tables on", READ_TIMEOUT, request)
        .await
}

/// Connects, without retrying, and reads the test tables.
pub async fn connect_and_read_tables(
    endpoint: &MysqlEndpoint,
    tables: &WorkloadTables,
    time_limit: Duration,
) -> Result<TableSnapshot, MysqlRequestError> {
    let connected = endpoint.connect(time_limit).await;
    let session =
        connected.map_err(|reason| endpoint.timeout_error("connect to", time_limit, &reason))?;
    read_tables(endpoint, session, tables).await
}

async fn query_snapshot(
    session: MysqlSession,
    tables: &WorkloadTables,
) -> Result<TableSnapshot, mysql_async::Error> {
    let MysqlSession {
        mut connection,
        server,
    } = session;
    let WorkloadTables { set, logs } = tables;
    let ids = connection.query(format!("SELECT id FROM {set}")).await;
    let mut ids: BTreeSet<u64> = empty_if_table_missing(ids)?.into_iter().collect();
    let mut entries = Vec::new();
    if let Some(AppendLogTables { entries: name, .. }) = logs {
        let query = format!("SELECT log, position, id, previous FROM {name}");
        let rows = connection.query(query).await;
        entries = empty_if_table_missing(rows)?
            .into_iter()
            .map(|(log, position, id, previous)| AppendLogEntry {
                log,
                position,
                id,
                previous,
            })
            .collect();
    }
    ids.extend(entries.iter().map(|entry| entry.id));
    let checksum: Option<(String, Option<u64>)> = connection
        .query_first(format!("CHECKSUM TABLE {set}"))
        .await?;
    let executed: Option<String> = connection
        .query_first("SELECT @@global.gtid_executed")
        .await?;
    Ok(TableSnapshot {
        server,
        executed: executed.unwrap_or_default(),
        checksum: checksum.and_then(|(_, checksum)| checksum),
        ids,
        entries,
    })
}

fn empty_if_table_missing<T>(
    rows: Result<Vec<T>, mysql_async::Error>,
) -> Result<Vec<T>, mysql_async::Error> {
    match rows {
        Err(mysql_async::Error::Server(error)) if MISSING_TABLE_CODES.contains(&error.code) => {
            Ok(Vec::new())
        }
        rows => rows,
    }
}
