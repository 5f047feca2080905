//! A connection to one of the servers. Every statement is a read in autocommit mode.

use std::{fmt, time::Duration};

use gtid::{GtidSet, Uuid};
use mysql_async::{Conn, Opts, Value, prelude::Queryable};
use session::code::{self, ER_QUERY_TIMEOUT};
use syntax::quote;
use tokio::time::{Instant, timeout};

/// Bounds how long a statement holds a metadata lock and a read view.
pub(crate) const STATEMENT_SECONDS_MAX: u64 = 60;
/// How much longer than a statement's limit a server may stay silent.
const RESPONSE_MARGIN: Duration = Duration::from_secs(30);
/// Statements share a packet up to this size, which is far below a usual `max_allowed_packet`.
const PACKET_BYTES_MAX: usize = 256 << 10;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a server may take for its next commit while the comparison waits for it.
const COMMIT_SECONDS_MAX: u64 = 10;
/// All servers must print values and definitions alike, and read key ranges through the index,
/// whatever their global settings.
const SESSION_SETTINGS: &str = "SET NAMES utf8mb4 COLLATE utf8mb4_general_ci, SESSION \
     autocommit=1, sql_mode='ALLOW_INVALID_DATES', time_zone='+00:00', sql_auto_is_null=0, \
     sql_select_limit=18446744073709551615, sql_big_selects=1, sql_quote_show_create=1, \
     show_create_table_verbosity=0, transaction_isolation='READ-COMMITTED', \
     lock_wait_timeout=5, wait_timeout=3600, lc_messages='en_US', eq_range_index_dive_limit=0, \
     range_optimizer_max_mem_size=8388608";
/// Servers before 8.0.30 lack this variable, and generated invisible primary keys.
const SHOW_GENERATED_KEYS: &str =
    "/*!80030 , show_gipk_in_create_table_and_information_schema=1 */";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    /// The server that was copied.
    Source,
    /// The copy.
    Standby,
    Primary,
    Replica(Uuid),
}

impl fmt::Display for Side {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Source => "the source",
            Self::Standby => "the standby",
            Self::Primary => "the primary",
            Self::Replica(uuid) => return write!(formatter, "the replica {uuid}"),
        })
    }
}

/// Why a step did not finish. It can be repeated on new connections.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("failed to query {0}: {1}")]
    Query(Side, #[source] Box<mysql_async::Error>),
    #[error("{0} did not respond in time")]
    Timeout(Side),
    #[error("{0} returned an invalid {1}")]
    Invalid(Side, &'static str),
    #[error("{0} has not yet committed transactions that the other server has")]
    Behind(Side),
    #[error("{0} has transactions that the primary has not committed")]
    Ahead(Side),
    #[error("the account on {0} lacks the {1} privilege")]
    Unprivileged(Side, &'static str),
}

impl Error {
    pub(crate) fn side(&self) -> Side {
        let (Self::Query(side, _)
        | Self::Timeout(side)
        | Self::Invalid(side, _)
        | Self::Behind(side)
        | Self::Ahead(side)
        | Self::Unprivileged(side, _)) = self;
        *side
    }

    /// The replica without which the comparison could continue.
    pub fn replica(&self) -> Option<Uuid> {
        match self.side() {
            Side::Replica(uuid) => Some(uuid),
            Side::Source | Side::Standby | Side::Primary => None,
        }
    }

    /// Whether a shutdown, a lock wait, a deadlock or `KILL` ended the statement.
    pub fn is_interruption(&self) -> bool {
        matches!(self.code(), Some(1053 | 1205 | 1213 | 1317 | 3169))
    }

    /// The server's error number.
    pub(crate) fn code(&self) -> Option<u16> {
        let Self::Query(_, error) = self else {
            return None;
        };
        session::rejection(error).map(|it| it.code)
    }

    /// Whether the account may not read a database, table or column.
    pub(crate) fn is_access_denied(&self) -> bool {
        self.code().is_some_and(code::is_access_denied)
    }

    /// Whether the statement exceeded its time limit.
    pub(crate) fn is_too_slow(&self) -> bool {
        self.code() == Some(ER_QUERY_TIMEOUT)
    }
}

/// The values of a row. NULL is `None`.
pub(crate) struct Row(pub(crate) Vec<Option<Vec<u8>>>);

impl Row {
    fn new(row: mysql_async::Row) -> Self {
        let values = row.unwrap().into_iter().map(|value| {
            // The text protocol has only strings and NULL.
            let Value::Bytes(bytes) = value else {
                return None;
            };
            Some(bytes)
        });
        Self(values.collect())
    }

    /// Empty for NULL.
    pub(crate) fn bytes(&self, index: usize) -> &[u8] {
        self.0
            .get(index)
            .and_then(Option::as_deref)
            .unwrap_or_default()
    }

    /// Empty for NULL.
    pub(crate) fn text(&self, index: usize) -> String {
        String::from_utf8_lossy(self.bytes(index)).into_owned()
    }
}

pub(crate) struct Server {
    pub(crate) side: Side,
    pub(crate) uuid: Uuid,
    /// The time in statements, except those that wait for replication. The throttle resets it.
    pub(crate) busy: Duration,
    statement_seconds: u64,
    connection: Conn,
}

impl Server {
    pub(crate) async fn connect(side: Side, options: Opts) -> Result<Self, Error> {
        let mut connection = within(side, CONNECT_TIMEOUT, Conn::new(options)).await?;
        let milliseconds = STATEMENT_SECONDS_MAX * 1000;
        let settings =
            format!("{SESSION_SETTINGS}, max_execution_time={milliseconds} {SHOW_GENERATED_KEYS}");
        within(side, RESPONSE_MARGIN, connection.query_drop(settings)).await?;
        let uuid = connection.query_first("SELECT @@server_uuid");
        let uuid: Option<String> = within(side, RESPONSE_MARGIN, uuid).await?;
        let uuid = uuid.and_then(|it| it.parse().ok());
        Ok(Self {
            side,
            uuid: uuid.ok_or(Error::Invalid(side, "server_uuid"))?,
            busy: Duration::ZERO,
            statement_seconds: STATEMENT_SECONDS_MAX,
            connection,
        })
    }

    pub(crate) fn connection_id(&self) -> u32 {
        self.connection.id()
    }

    pub(crate) fn version(&self) -> (u16, u16, u16) {
        self.connection.server_version()
    }

    pub(crate) async fn limit_statements(&mut self, seconds: u64) -> Result<(), Error> {
        if seconds != self.statement_seconds {
            let setting = format!("SET SESSION max_execution_time={}", seconds * 1000);
            self.query(&setting).await?;
            self.statement_seconds = seconds;
        }
        Ok(())
    }

    /// Logs out, so that the server does not count an aborted connection.
    pub(crate) async fn close(self) {
        // The connection is closed in any case.
        let _ = timeout(CONNECT_TIMEOUT, self.connection.disconnect()).await;
    }

    /// Passes on the rows without keeping them.
    pub(crate) async fn for_each(
        &mut self,
        query: &str,
        mut visit: impl FnMut(Row) + Send,
    ) -> Result<(), Error> {
        self.for_each_of(&[query.to_owned()], |_, row| visit(row))
            .await
    }

    /// Sends the queries together, and passes on each row with the index of its query.
    pub(crate) async fn for_each_of(
        &mut self,
        queries: &[String],
        mut visit: impl FnMut(usize, Row) + Send,
    ) -> Result<(), Error> {
        let side = self.side;
        let limit = Duration::from_secs(self.statement_seconds) + RESPONSE_MARGIN;
        let longest = queries.iter().map(String::len).max().unwrap_or_default();
        let per_packet = (PACKET_BYTES_MAX / (longest + 1)).max(1);
        let start = Instant::now();
        let read = async {
            let mut index = 0;
            for packet in queries.chunks(per_packet) {
                let sent = self.connection.query_iter(packet.join(";"));
                let mut results = within(side, limit, sent).await?;
                for _ in packet {
                    while let Some(row) = within(side, limit, results.next()).await? {
                        visit(index, Row::new(row));
                    }
                    index += 1;
                }
                within(side, limit, results.drop_result()).await?;
            }
            Ok(())
        };
        let result = read.await;
        self.busy += start.elapsed();
        result
    }

    pub(crate) async fn query(&mut self, query: &str) -> Result<Vec<Row>, Error> {
        let mut rows = Vec::new();
        self.for_each(query, |row| rows.push(row)).await?;
        Ok(rows)
    }

    /// Returns the first column.
    pub(crate) async fn query_texts(&mut self, query: &str) -> Result<Vec<String>, Error> {
        let rows = self.query(query).await?;
        Ok(rows.iter().map(|row| row.text(0)).collect())
    }

    pub(crate) async fn executed(&mut self) -> Result<GtidSet, Error> {
        let text = self.query_texts("SELECT @@global.gtid_executed").await?;
        let gtids = text.concat().parse();
        gtids.map_err(|_| Error::Invalid(self.side, "gtid_executed"))
    }

    /// The transactions that have a GTID, but are not yet in `gtid_executed`.
    pub(crate) async fn owned(&mut self) -> Result<GtidSet, Error> {
        let text = self.query_texts("SELECT @@global.gtid_owned").await?;
        parse_owned(&text.concat()).ok_or(Error::Invalid(self.side, "gtid_owned"))
    }

    /// Waits until the server has committed `gtids`, for as long as it makes progress.
    pub(crate) async fn wait_for(&mut self, gtids: &GtidSet) -> Result<(), Error> {
        let busy = self.busy;
        let mut missing = gtids.clone();
        while !missing.is_empty() {
            let set = quote::literal(&missing.to_string());
            let wait = format!("SELECT WAIT_FOR_EXECUTED_GTID_SET({set}, {COMMIT_SECONDS_MAX})");
            if self.query_texts(&wait).await? == ["0"] {
                break;
            }
            let rest = missing.subtract(&self.executed().await?);
            if rest == missing {
                return Err(Error::Behind(self.side));
            }
            missing = rest;
        }
        self.busy = busy;
        Ok(())
    }
}

async fn within<T>(
    side: Side,
    limit: Duration,
    response: impl Future<Output = mysql_async::Result<T>>,
) -> Result<T, Error> {
    let result = session::within(limit, response).await;
    result.map_err(|error| match error {
        session::Error::Driver(error) => Error::Query(side, error.into()),
        session::Error::Timeout(_) => Error::Timeout(side),
    })
}

/// In `gtid_owned`, each transaction number is followed by `#` and the ID of its thread.
fn parse_owned(text: &str) -> Option<GtidSet> {
    let mut parts = text.split('#');
    let mut gtids = parts.next()?.to_owned();
    gtids.extend(parts.map(|it| it.trim_start_matches(|it: char| it.is_ascii_digit())));
    gtids.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn owned_transactions_are_parsed_without_their_threads() {
        let uuid = "3e11fa47-71ca-11e1-9e33-c80aa9429562";
        let owned = parse_owned(&format!("{uuid}:8#31:7#12,{uuid}:tag:1#5"));
        assert_eq!(owned, Some(format!("{uuid}:7-8:tag:1").parse().unwrap()));
        assert_eq!(parse_owned(""), Some(GtidSet::default()));
    }
}
