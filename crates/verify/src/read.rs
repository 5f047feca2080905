//! Reads a server's rows, executed GTID set and table checksum.

use std::collections::BTreeSet;
use std::time::Duration;

use mysql_async::prelude::Queryable;
use serde::{Deserialize, Serialize};

use super::ask::AskError;
use super::connect::{Endpoint, Session};
use super::tables::{Logs, Tables};

/// Enough to read 100,000 rows on a busy machine.
const READ_SECONDS_MAX: u64 = 60;
/// `ER_BAD_DB_ERROR` and `ER_NO_SUCH_TABLE`.
const ABSENT: [u16; 2] = [1049, 1146];

/// The contents of the test tables on one server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reading {
    /// `@@server_uuid`.
    pub server: String,
    /// `@@gtid_executed`, as text.
    pub executed: String,
    /// `CHECKSUM TABLE`.
    pub checksum: Option<u64>,
    /// The IDs of all writes in the set table and the logs.
    pub ids: BTreeSet<u64>,
    /// The entries of all logs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub entries: Vec<Entry>,
}

/// A stored entry of an append log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The log number.
    pub log: u32,
    /// The position in the log, starting at 1.
    pub position: u64,
    /// The write ID.
    pub id: u64,
    /// The ID of the preceding write, or 0 for the first entry.
    pub previous: u64,
}

/// Reads the test tables. A missing table counts as empty, because its creation was lost too.
pub(crate) async fn read(
    endpoint: &Endpoint,
    session: Session,
    tables: &Tables,
) -> Result<Reading, AskError> {
    let within = Duration::from_secs(READ_SECONDS_MAX);
    let taking = take(session, tables);
    endpoint
        .ask("read the test tables on", within, taking)
        .await
}

/// Connects, without retrying, and reads the test tables.
pub async fn read_back(
    endpoint: &Endpoint,
    tables: &Tables,
    within: Duration,
) -> Result<Reading, AskError> {
    let connected = endpoint.connect(within).await;
    let session = connected.map_err(|why| endpoint.silent("connect to", within, &why))?;
    read(endpoint, session, tables).await
}

async fn take(session: Session, tables: &Tables) -> Result<Reading, mysql_async::Error> {
    let Session {
        mut connection,
        server,
    } = session;
    let Tables { set, logs } = tables;
    let ids = connection.query(format!("SELECT id FROM {set}")).await;
    let mut ids: BTreeSet<u64> = unless_absent(ids)?.into_iter().collect();
    let mut entries = Vec::new();
    if let Some(Logs { entries: name, .. }) = logs {
        let question = format!("SELECT log, position, id, previous FROM {name}");
        let rows = connection.query(question).await;
        entries = unless_absent(rows)?.into_iter().map(entry).collect();
    }
    ids.extend(entries.iter().map(|entry| entry.id));
    let checksum: Option<(String, Option<u64>)> = connection
        .query_first(format!("CHECKSUM TABLE {set}"))
        .await?;
    let executed: Option<String> = connection
        .query_first("SELECT @@global.gtid_executed")
        .await?;
    Ok(Reading {
        server,
        executed: executed.unwrap_or_default(),
        checksum: checksum.and_then(|(_, checksum)| checksum),
        ids,
        entries,
    })
}

fn entry((log, position, id, previous): (u32, u64, u64, u64)) -> Entry {
    Entry {
        log,
        position,
        id,
        previous,
    }
}

fn unless_absent<T>(
    rows: Result<Vec<T>, mysql_async::Error>,
) -> Result<Vec<T>, mysql_async::Error> {
    match rows {
        Err(mysql_async::Error::Server(said)) if ABSENT.contains(&said.code) => Ok(Vec::new()),
        rows => rows,
    }
}
