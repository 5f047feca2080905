//! A connection to one of the two servers. Every statement is a short read in autocommit mode.

use std::{fmt, time::Duration};

use gtid::GtidSet;
use mysql_async::{Conn, Opts, Value, prelude::Queryable};
use tokio::time::timeout;
use wire::quote;

/// Bounds how long a statement holds a metadata lock and a read view.
pub(crate) const STATEMENT_SECONDS_MAX: u64 = 60;
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(STATEMENT_SECONDS_MAX + 30);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a server may take for its next commit while the comparison waits for it.
const COMMIT_SECONDS_MAX: u64 = 10;
/// Both servers must print values and definitions alike, whatever their global settings.
const SESSION_SETTINGS: &str = "SET NAMES utf8mb4 COLLATE utf8mb4_general_ci, SESSION \
     autocommit=1, sql_mode='ALLOW_INVALID_DATES', time_zone='+00:00', sql_auto_is_null=0, \
     sql_select_limit=18446744073709551615, sql_big_selects=1, sql_quote_show_create=1, \
     show_create_table_verbosity=0, transaction_isolation='READ-COMMITTED', \
     lock_wait_timeout=5, wait_timeout=3600, lc_messages='en_US'";
/// Servers before 8.0.30 lack this variable, and generated invisible primary keys.
const SHOW_GENERATED_KEYS: &str =
    "/*!80030 , show_gipk_in_create_table_and_information_schema=1 */";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    /// The server that was copied.
    Source,
    /// The copy.
    Standby,
}

impl fmt::Display for Side {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Source => "the source",
            Self::Standby => "the standby",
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
}

impl Error {
    /// The server's error number.
    pub(crate) fn code(&self) -> Option<u16> {
        if let Self::Query(_, error) = self
            && let mysql_async::Error::Server(error) = &**error
        {
            return Some(error.code);
        }
        None
    }

    /// Whether the account may not read a database, table or column.
    pub(crate) fn is_access_denied(&self) -> bool {
        matches!(self.code(), Some(1044 | 1142 | 1143))
    }

    /// Whether the statement exceeded [`STATEMENT_SECONDS_MAX`].
    pub(crate) fn is_too_slow(&self) -> bool {
        self.code() == Some(3024)
    }
}

/// The values of a row. NULL is `None`.
pub(crate) struct Row(pub(crate) Vec<Option<Vec<u8>>>);

impl Row {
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
    connection: Conn,
}

impl Server {
    pub(crate) async fn connect(side: Side, options: Opts) -> Result<Self, Error> {
        let connection = timeout(CONNECT_TIMEOUT, Conn::new(options))
            .await
            .map_err(|_| Error::Timeout(side))?
            .map_err(|error| Error::Query(side, error.into()))?;
        let mut server = Self { side, connection };
        let milliseconds = STATEMENT_SECONDS_MAX * 1000;
        let settings =
            format!("{SESSION_SETTINGS}, max_execution_time={milliseconds} {SHOW_GENERATED_KEYS}");
        server.query(&settings).await?;
        Ok(server)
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
        let connection = &mut self.connection;
        let read = async move {
            let mut result = connection.query_iter(query).await?;
            while let Some(row) = result.next().await? {
                let values = row.unwrap().into_iter().map(|value| {
                    // The text protocol has only strings and NULL.
                    let Value::Bytes(bytes) = value else {
                        return None;
                    };
                    Some(bytes)
                });
                visit(Row(values.collect()));
            }
            result.drop_result().await
        };
        timeout(RESPONSE_TIMEOUT, read)
            .await
            .map_err(|_| Error::Timeout(self.side))?
            .map_err(|error| Error::Query(self.side, error.into()))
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

    /// Waits until the server has committed `gtids`, for as long as it makes progress.
    pub(crate) async fn wait_for(&mut self, gtids: &GtidSet) -> Result<(), Error> {
        let mut missing = gtids.subtract(&self.executed().await?);
        while !missing.is_empty() {
            let set = quote::literal(&missing.to_string());
            let wait = format!("DO WAIT_FOR_EXECUTED_GTID_SET({set}, {COMMIT_SECONDS_MAX})");
            self.query(&wait).await?;
            let rest = missing.subtract(&self.executed().await?);
            if rest == missing {
                return Err(Error::Behind(self.side));
            }
            missing = rest;
        }
        Ok(())
    }
}
