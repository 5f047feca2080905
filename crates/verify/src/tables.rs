//! Creates and drops the test tables.

use std::time::Duration;

use mysql_async::Conn;
use mysql_async::prelude::Queryable;
use serde::{Deserialize, Serialize};

use super::ask::AskError;
use super::connect::{Endpoint, Whom};

/// The table name prefix of `katazuke verify`.
const OURS: &str = "katazuke_verify";
const SET: &str = "set";
const HEADS: &str = "heads";
const ENTRIES: &str = "entries";

/// `ER_DB_CREATE_EXISTS`.
const SCHEMA_EXISTS: u16 = 1007;
/// Few enough for clients to contend, but enough to allow concurrency.
const LOGS: u32 = 4;
/// Covers a few DDL statements, each of which waits for a semi-sync acknowledgement.
pub(crate) const MAKING: Duration = Duration::from_mins(1);

/// The names of the test tables, ready for use in SQL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tables {
    /// The set table, which receives one row per insert.
    pub set: String,
    /// The append logs, or `None` for an insert-only workload.
    pub logs: Option<Logs>,
}

/// The tables that store the append logs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Logs {
    /// The table with each log's last position. An append locks its log's row.
    pub heads: String,
    /// The table of appended entries.
    pub entries: String,
    /// The number of logs.
    pub count: u32,
}

/// The location of the tables created for one history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Place {
    /// The schema.
    pub schema: String,
    /// Whether the run created the schema and should drop it with the tables.
    #[serde(rename = "made")]
    pub made: bool,
    /// The table name prefix.
    #[serde(default = "default_prefix")]
    pub prefix: String,
}

fn default_prefix() -> String {
    OURS.to_owned()
}

/// The definition of the set table.
pub(crate) const SET_COLUMNS: &str = "(id BIGINT UNSIGNED PRIMARY KEY, \
    client INT UNSIGNED NOT NULL, server_uuid CHAR(36) NOT NULL) ENGINE=InnoDB";
const HEADS_COLUMNS: &str = "(log INT UNSIGNED PRIMARY KEY, \
    position BIGINT UNSIGNED NOT NULL, id BIGINT UNSIGNED NOT NULL) ENGINE=InnoDB";
const ENTRIES_COLUMNS: &str = "(log INT UNSIGNED NOT NULL, position BIGINT UNSIGNED NOT NULL, \
    id BIGINT UNSIGNED NOT NULL, previous BIGINT UNSIGNED NOT NULL, \
    client INT UNSIGNED NOT NULL, server_uuid CHAR(36) NOT NULL, \
    PRIMARY KEY (log, position)) ENGINE=InnoDB";

/// Waits for a writable server and creates the set table if it does not exist.
pub async fn make_set(endpoint: &Endpoint, set: &str, within: Duration) -> Result<(), AskError> {
    let mut session = endpoint.reach(Whom::Writable, within).await?;
    let statement = format!("CREATE TABLE IF NOT EXISTS {set} {SET_COLUMNS}");
    let making = session.connection.query_drop(statement);
    endpoint
        .ask("create the test table on", MAKING, making)
        .await
}

/// Waits for a writable server, then drops and recreates the tables. Existing data is lost, so the
/// caller must own the location exclusively. This cleans up after an interrupted run.
pub async fn make_anew(
    endpoint: &Endpoint,
    place: &Place,
    within: Duration,
) -> Result<(), AskError> {
    let mut session = endpoint.reach(Whom::Writable, within).await?;
    let conn = &mut session.connection;
    let making = async {
        place.clear(conn).await?;
        place.claim(conn).await?;
        place.fill(conn).await
    };
    endpoint
        .ask("create the test tables on", MAKING, making)
        .await
}

/// Waits for a writable server and drops the tables.
pub async fn remove(endpoint: &Endpoint, place: &Place, within: Duration) -> Result<(), AskError> {
    let mut session = endpoint.reach(Whom::Writable, within).await?;
    let clearing = place.clear(&mut session.connection);
    endpoint
        .ask("drop the test tables on", MAKING, clearing)
        .await
}

impl Place {
    /// Creates the schema if it does not exist.
    pub(crate) async fn find(schema: &str, conn: &mut Conn) -> Result<Self, mysql_async::Error> {
        let made = match conn.query_drop(format!("CREATE DATABASE `{schema}`")).await {
            Ok(()) => true,
            Err(mysql_async::Error::Server(said)) if said.code == SCHEMA_EXISTS => false,
            Err(error) => return Err(error),
        };
        Ok(Self {
            schema: schema.to_owned(),
            made,
            prefix: default_prefix(),
        })
    }

    /// Returns the qualified table names.
    pub fn tables(&self) -> Tables {
        Tables {
            set: self.name(SET),
            logs: Some(Logs {
                heads: self.name(HEADS),
                entries: self.name(ENTRIES),
                count: LOGS,
            }),
        }
    }

    fn name(&self, table: &str) -> String {
        let Self { schema, prefix, .. } = self;
        format!("`{schema}`.{prefix}_{table}")
    }

    /// Creates the set table, which reserves the location. Fails if the table exists, because
    /// another run's rows would be mistaken for this run's.
    pub(crate) async fn claim(&self, conn: &mut Conn) -> Result<(), mysql_async::Error> {
        let set = self.name(SET);
        conn.query_drop(format!("CREATE TABLE {set} {SET_COLUMNS}"))
            .await
    }

    /// Creates the log tables and their head rows.
    pub(crate) async fn fill(&self, conn: &mut Conn) -> Result<(), mysql_async::Error> {
        let [heads, entries] = [HEADS, ENTRIES].map(|table| self.name(table));
        let rows: Vec<String> = (0..LOGS).map(|log| format!("({log}, 0, 0)")).collect();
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
    pub(crate) async fn clear(&self, conn: &mut Conn) -> Result<(), mysql_async::Error> {
        for table in [SET, HEADS, ENTRIES].map(|table| self.name(table)) {
            conn.query_drop(format!("DROP TABLE IF EXISTS {table}"))
                .await?;
        }
        if !self.made {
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
