//! Creates and drops the test tables.

use std::time::Duration;

use mysql_async::Conn;
use mysql_async::prelude::Queryable;
use serde::{Deserialize, Serialize};

use super::connect::{MysqlEndpoint, ServerRequirement};
use super::request::MysqlRequestError;

const DEFAULT_TABLE_PREFIX: &str = "katazuke_verify";
const SET: &str = "set";
const HEADS: &str = "heads";
const ENTRIES: &str = "entries";

/// `ER_DB_CREATE_EXISTS`.
const SCHEMA_EXISTS: u16 = 1007;
/// Few enough for clients to contend, but enough to allow concurrency.
const LOG_COUNT: u32 = 4;
/// Covers a few DDL statements, each of which waits for a semi-sync acknowledgement.
pub(crate) const DDL_TIMEOUT: Duration = Duration::from_mins(1);

/// The names of the test tables, ready for use in SQL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WorkloadTables {
    /// The set table, which receives one row per insert.
    pub set: String,
    /// The append logs, or `None` for an insert-only workload.
    pub logs: Option<AppendLogTables>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AppendLogTables {
    /// The table with each log's last position. An append locks its log's row.
    pub heads: String,
    pub entries: String,
    pub count: u32,
}

/// The location of the tables created for one history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableLocation {
    pub schema: String,
    /// Whether the run created the schema and should drop it with the tables.
    #[serde(rename = "made")]
    pub owns_schema: bool,
    #[serde(default = "default_prefix")]
    pub prefix: String,
}

fn default_prefix() -> String {
    DEFAULT_TABLE_PREFIX.to_owned()
}

pub(crate) const SET_COLUMNS: &str = "(id BIGINT UNSIGNED PRIMARY KEY, \
    client INT UNSIGNED NOT NULL, server_uuid CHAR(36) NOT NULL) ENGINE=InnoDB";
const HEADS_COLUMNS: &str = "(log INT UNSIGNED PRIMARY KEY, \
    position BIGINT UNSIGNED NOT NULL, id BIGINT UNSIGNED NOT NULL) ENGINE=InnoDB";
const ENTRIES_COLUMNS: &str = "(log INT UNSIGNED NOT NULL, position BIGINT UNSIGNED NOT NULL, \
    id BIGINT UNSIGNED NOT NULL, previous BIGINT UNSIGNED NOT NULL, \
    client INT UNSIGNED NOT NULL, server_uuid CHAR(36) NOT NULL, \
    PRIMARY KEY (log, position)) ENGINE=InnoDB";

/// Waits for a writable server and creates the set table if it does not exist.
pub async fn create_set_table(
    endpoint: &MysqlEndpoint,
    set: &str,
    within: Duration,
) -> Result<(), MysqlRequestError> {
    let mut session = endpoint
        .connect_with_retry(ServerRequirement::Writable, within)
        .await?;
    let statement = format!("CREATE TABLE IF NOT EXISTS {set} {SET_COLUMNS}");
    let request = session.connection.query_drop(statement);
    endpoint
        .with_timeout("create the test table on", DDL_TIMEOUT, request)
        .await
}

/// Waits for a writable server, then drops and recreates the tables. Existing data is lost, so the
/// caller must own the location exclusively. This cleans up after an interrupted run.
pub async fn recreate_tables(
    endpoint: &MysqlEndpoint,
    place: &TableLocation,
    within: Duration,
) -> Result<(), MysqlRequestError> {
    let mut session = endpoint
        .connect_with_retry(ServerRequirement::Writable, within)
        .await?;
    let conn = &mut session.connection;
    let request = async {
        place.drop_tables(conn).await?;
        place.reserve(conn).await?;
        place.create_log_tables(conn).await
    };
    endpoint
        .with_timeout("create the test tables on", DDL_TIMEOUT, request)
        .await
}

/// Waits for a writable server and drops the tables.
pub async fn drop_workload_tables(
    endpoint: &MysqlEndpoint,
    place: &TableLocation,
    within: Duration,
) -> Result<(), MysqlRequestError> {
    let mut session = endpoint
        .connect_with_retry(ServerRequirement::Writable, within)
        .await?;
    let request = place.drop_tables(&mut session.connection);
    endpoint
        .with_timeout("drop the test tables on", DDL_TIMEOUT, request)
        .await
}

impl TableLocation {
    /// Creates the schema if it does not exist.
    pub(crate) async fn ensure_schema(
        schema: &str,
        conn: &mut Conn,
    ) -> Result<Self, mysql_async::Error> {
        let owns_schema = match conn.query_drop(format!("CREATE DATABASE `{schema}`")).await {
            Ok(()) => true,
            Err(mysql_async::Error::Server(error)) if error.code == SCHEMA_EXISTS => false,
            Err(error) => return Err(error),
        };
        Ok(Self {
            schema: schema.to_owned(),
            owns_schema,
            prefix: default_prefix(),
        })
    }

    pub fn tables(&self) -> WorkloadTables {
        WorkloadTables {
            set: self.qualified_name(SET),
            logs: Some(AppendLogTables {
                heads: self.qualified_name(HEADS),
                entries: self.qualified_name(ENTRIES),
                count: LOG_COUNT,
            }),
        }
    }

    fn qualified_name(&self, table: &str) -> String {
        let Self { schema, prefix, .. } = self;
        format!("`{schema}`.{prefix}_{table}")
    }

    /// Creates the set table, which reserves the location. Fails if the table exists, because
    /// another run's rows would be mistaken for this run's.
    pub(crate) async fn reserve(&self, conn: &mut Conn) -> Result<(), mysql_async::Error> {
        let set = self.qualified_name(SET);
        conn.query_drop(format!("CREATE TABLE {set} {SET_COLUMNS}"))
            .await
    }

    /// Creates the log tables and their head rows.
    pub(crate) async fn create_log_tables(
        &self,
        conn: &mut Conn,
    ) -> Result<(), mysql_async::Error> {
        let [heads, entries] = [HEADS, ENTRIES].map(|table| self.qualified_name(table));
        let rows: Vec<String> = (0..LOG_COUNT).map(|log| format!("({log}, 0, 0)")).collect();
        for statement in [
            format!("CREATE TABLE {heads} {HEADS_COLUMNS}"),
            format!("CREATE TABLE {entries} {ENTRIES_COLUMNS}"),
            format!("INSERT INTO {heads} VALUES {}", rows.join(", ")),
        ] {
            conn.query_drop(statement).await?;
        }
        Ok(())
    }

    /// Drops the tables, and the schema if the run created it and it has no other tables.
    pub(crate) async fn drop_tables(&self, conn: &mut Conn) -> Result<(), mysql_async::Error> {
        for table in [SET, HEADS, ENTRIES].map(|table| self.qualified_name(table)) {
            conn.query_drop(format!("DROP TABLE IF EXISTS {table}"))
                .await?;
        }
        if !self.owns_schema {
            return Ok(());
        }
        let others: Option<u64> = conn
            .exec_first(
                "SELECT COUNT(*) FROM information_schema.tables WHERE table_schema = ?",
                (&self.schema,),
            )
            .await?;
        match others {
            Some(0) => {
                let drop = format!("DROP DATABASE IF EXISTS `{}`", self.schema);
                conn.query_drop(drop).await
            }
            Some(_) | None => Ok(()),
        }
    }
}
