//! Reads the state of a running server, using only statements that do not block behind stalled
//! commits (fact 8).

use std::{collections::BTreeMap, path::Path, time::Duration};

use gtid::GtidSet;
use mysql_async::Row;
use wire::{BinlogPosition, Drift, Receiver, RelayLog, Replication, SemiSyncSource, Server, Stamp};

use super::{
    accounts::CLIENTS,
    session::{Session, SqlError, text},
};
use crate::{mysqld::settings::is_dynamic, volume::live_binlog::LiveBinlog};

const VARIABLES: &str = "SELECT @@global.server_uuid AS server_uuid, @@global.version AS version, \
     @@global.gtid_executed AS gtid_executed, @@global.offline_mode AS offline_mode, \
     @@global.super_read_only AS super_read_only, @@global.read_only AS read_only, \
     @@global.rpl_semi_sync_source_enabled AS source_enabled, \
     @@global.rpl_semi_sync_source_wait_for_replica_count AS k, \
     @@global.rpl_semi_sync_replica_enabled AS replica_enabled, \
     @@global.sync_relay_log AS sync_relay_log, @@global.sync_binlog AS sync_binlog, \
     @@global.innodb_flush_log_at_trx_commit AS flush_log";
const STATUS: &str = "SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync%'";
const REPLICA: &str = "SHOW REPLICA STATUS";
const HEARTBEATS: &str = "SELECT count_received_heartbeats AS heartbeats \
     FROM performance_schema.replication_connection_status WHERE channel_name=''";

/// Replication lag above which the applier's lock waits are queried.
const LAG_SECONDS: u64 = 10;
const APPLIER_WAITS: &str = "SELECT processlist_state AS lock_waited_for \
     FROM performance_schema.threads \
     WHERE name IN ('thread/sql/replica_worker', 'thread/sql/replica_sql') \
     AND processlist_state LIKE 'Waiting for % lock' LIMIT 1";

const BINLOG_RETRIES: u32 = 5;
const BINLOG_RETRY: Duration = Duration::from_millis(5);

/// The result of one poll.
#[derive(Debug)]
pub(crate) struct Observation {
    pub(crate) number: u64,
    /// `read_only` is the raw variable. The caller must check that the SET has returned (fact 9).
    pub(crate) server: Server,
    /// The current value, which does not cover transactions received earlier.
    pub(crate) sync_relay_log: u32,
    /// `sync_binlog` and `innodb_flush_log_at_trx_commit` are both 1.
    pub(crate) commits_are_synced: bool,
    /// `read_only` or `super_read_only` is set.
    pub(crate) refuses_writes: bool,
    /// Connected semi-sync replicas, according to this source.
    pub(crate) ackers: u32,
    /// The first replication filter found, as `name=value`.
    pub(crate) filter: Option<String>,
    /// Changes when the receiver gets an event or heartbeat.
    pub(crate) source_pulse: Option<Pulse>,
}

/// Counters that show whether the replication source is alive.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Pulse {
    /// The receiver is connected.
    pub(crate) attached: bool,
    /// The heartbeat count and the received position.
    pub(crate) beat: (Option<String>, BinlogPosition),
}

/// Agent state captured at the start of a poll.
#[derive(Debug, Clone)]
pub(crate) struct Begun {
    /// Sequence number within one mysqld process.
    pub(crate) number: u64,
    /// Highest version of any successful command.
    pub(crate) as_of: Stamp,
    /// Peers with unlocked replication accounts, or `None` during a change.
    pub(crate) open_to: Option<Vec<String>>,
}

/// How long to wait for each query.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Patience {
    /// For the polling connection, which must not be dropped.
    Endless,
    /// The default statement timeout.
    Bounded,
}

pub(crate) async fn rows(
    session: &mut Session,
    statement: &str,
    patience: Patience,
) -> Result<Vec<Row>, SqlError> {
    match patience {
        Patience::Endless => session.rows_patiently(statement).await,
        Patience::Bounded => session.rows(statement).await,
    }
}

/// Returns the union of retrieved and executed GTIDs. The executed set is read last, because a
/// concurrent command may reset the retrieved set once it is applied.
pub(crate) async fn received(
    session: &mut Session,
    patience: Patience,
) -> Result<GtidSet, SqlError> {
    const EXECUTED: &str = "SELECT @@global.gtid_executed AS executed";
    let mut received = GtidSet::default();
    for (statement, column) in [(REPLICA, "Retrieved_Gtid_Set"), (EXECUTED, "executed")] {
        let rows = rows(session, statement, patience).await?;
        if let Some(row) = rows.first() {
            received = received.union(&Answer { statement, row }.gtids(column)?);
        }
    }
    Ok(received)
}

/// Reads the end of the binlog, retrying during a rotation or purge. There is no fallback position,
/// because it would make every replica appear caught up.
async fn binlog_end(
    datadir: &Path,
    binlog: &std::sync::Mutex<LiveBinlog>,
) -> Result<(BinlogPosition, GtidSet), SqlError> {
    let mut attempts = 0;
    loop {
        let read = crate::lock(binlog).read(datadir);
        match read {
            Ok(last) => return Ok(last),
            Err(error) if attempts == BINLOG_RETRIES => {
                return Err(SqlError::Binlog(error));
            }
            Err(error) => tracing::debug!(%error, "failed to read the current binlog; retrying"),
        }
        attempts += 1;
        tokio::time::sleep(BINLOG_RETRY).await;
    }
}

/// Polls the server once.
pub(crate) async fn observe(
    session: &mut Session,
    patience: Patience,
    begun: Begun,
    datadir: &Path,
    binlog: &std::sync::Mutex<LiveBinlog>,
) -> Result<Observation, SqlError> {
    let variables = rows(session, VARIABLES, patience).await?;
    let variables = Answer::first(VARIABLES, &variables)?;
    let status = status(&rows(session, STATUS, patience).await?);
    let replica = rows(session, REPLICA, patience).await?;
    // Read after `gtid_executed`, so that a waiting commit is in at least one of the sets.
    let (binlog_end, last_binlog_gtids) = binlog_end(datadir, binlog).await?;
    let count = format!("SELECT COUNT(*) AS clients {CLIENTS}");
    let clients = rows(session, &count, patience).await?;
    let (mut pulse, mut filter, mut replication) = (None, None, None);
    if let Some(row) = replica.first() {
        let answer = Answer {
            statement: REPLICA,
            row,
        };
        filter = filter_of(&answer);
        let mut facts = replication_of(&answer, &variables, &status)?;
        if facts.lag_seconds.is_some_and(|lag| lag > LAG_SECONDS) {
            let waits = rows(session, APPLIER_WAITS, patience).await?;
            facts.applier_waits = waits.first().and_then(|row| text(row, "lock_waited_for"));
        }
        let heartbeats = rows(session, HEARTBEATS, patience).await?;
        let count = heartbeats.first().and_then(|row| text(row, "heartbeats"));
        pulse = Some(Pulse {
            attached: facts.receiver == Receiver::Yes,
            beat: (count, facts.position.clone()),
        });
        replication = Some(facts);
    }
    let server = Server {
        as_of: begun.as_of,
        uuid: variables.parsed("server_uuid")?,
        version: variables.required("version")?,
        executed: variables.gtids("gtid_executed")?,
        read_only: variables.flag("super_read_only")?,
        offline: variables.flag("offline_mode")?,
        binlog_end,
        last_binlog_gtids,
        semi_sync: source_of(&variables, &status)?,
        relay_log: RelayLog::default(),
        replication,
        drift: Vec::new(),
        filtered: None,
        outsiders: Vec::new(),
        clients: clients
            .first()
            .and_then(|row| text(row, "clients"))
            .and_then(|n| n.parse().ok())
            .unwrap_or_default(),
        app_ready: false,
        open_to: begun.open_to,
    };
    Ok(Observation {
        number: begun.number,
        ackers: number(&status, "Rpl_semi_sync_source_clients"),
        sync_relay_log: variables.parsed("sync_relay_log")?,
        commits_are_synced: variables.flag("sync_binlog")? && variables.flag("flush_log")?,
        refuses_writes: variables.flag("read_only")? || variables.flag("super_read_only")?,
        server,
        filter,
        source_pulse: pulse,
    })
}

type Status = BTreeMap<String, String>;

fn status(rows: &[Row]) -> Status {
    rows.iter()
        .filter_map(|row| Some((text(row, "Variable_name")?, text(row, "Value")?)))
        .collect()
}

fn number<T: std::str::FromStr + Default>(status: &Status, name: &str) -> T {
    status
        .get(name)
        .and_then(|value| value.parse().ok())
        .unwrap_or_default()
}

fn source_of(variables: &Answer<'_>, status: &Status) -> Result<SemiSyncSource, SqlError> {
    Ok(SemiSyncSource {
        enabled: variables.flag("source_enabled")?,
        k: variables.parsed("k")?,
        waiting: number(status, "Rpl_semi_sync_source_wait_sessions"),
        no_tx: number(status, "Rpl_semi_sync_source_no_tx"),
        stalled: false,
    })
}

fn replication_of(
    row: &Answer<'_>,
    variables: &Answer<'_>,
    status: &Status,
) -> Result<Replication, SqlError> {
    let receiver = match row.required("Replica_IO_Running")?.as_str() {
        "Yes" => Receiver::Yes,
        "No" => Receiver::No,
        // Treat unknown states as not stopped.
        _ => Receiver::Connecting,
    };
    let error = |number: &str, message: &str| {
        let code = row.optional(number).filter(|code| code != "0")?;
        Some(format!(
            "{code} {}",
            row.optional(message).unwrap_or_default()
        ))
    };
    Ok(Replication {
        source: row
            .optional("Source_UUID")
            .and_then(|uuid| uuid.parse().ok()),
        host: row.optional("Source_Host").unwrap_or_default(),
        receiver,
        applier: row.required("Replica_SQL_Running")? == "Yes",
        retrieved: row.gtids("Retrieved_Gtid_Set")?,
        position: BinlogPosition {
            file: row
                .optional("Source_Log_File")
                .and_then(|file| file.rsplit_once('.')?.1.parse().ok())
                .unwrap_or_default(),
            offset: row.parsed("Read_Source_Log_Pos")?,
        },
        semi_sync_enabled: variables.flag("replica_enabled")?,
        semi_sync_active: status
            .get("Rpl_semi_sync_replica_status")
            .is_some_and(|value| value == "ON"),
        lag_seconds: row
            .optional("Seconds_Behind_Source")
            .and_then(|seconds| seconds.parse().ok()),
        applier_waits: None,
        receiver_error: error("Last_IO_Errno", "Last_IO_Error").map(without_count),
        applier_error: error("Last_SQL_Errno", "Last_SQL_Error"),
    })
}

fn filter_of(row: &Answer<'_>) -> Option<String> {
    const FILTERS: [&str; 7] = [
        "Replicate_Do_DB",
        "Replicate_Ignore_DB",
        "Replicate_Do_Table",
        "Replicate_Ignore_Table",
        "Replicate_Wild_Do_Table",
        "Replicate_Wild_Ignore_Table",
        "Replicate_Rewrite_DB",
    ];
    let set = |name| {
        let value = row.optional(name).filter(|value| !value.is_empty())?;
        Some(format!("{name}={value}"))
    };
    FILTERS.into_iter().find_map(set)
}

/// Removes "This was attempt 7/0, …" from a receiver error. The changing counter would trigger a
/// reconciliation on every retry.
fn without_count(error: String) -> String {
    let counted = error.split_once(" This was attempt ");
    let parts = counted.and_then(|(before, rest)| {
        let (_, after) = rest.split_once(" between attempts.")?;
        Some(format!("{before}{after}"))
    });
    parts.unwrap_or(error)
}

/// A result row, with its statement for error messages.
struct Answer<'a> {
    statement: &'static str,
    row: &'a Row,
}

impl<'a> Answer<'a> {
    fn first(statement: &'static str, rows: &'a [Row]) -> Result<Self, SqlError> {
        match rows.first() {
            Some(row) => Ok(Self { statement, row }),
            None => Err(SqlError::Answer {
                statement: statement.to_owned(),
                what: "no rows returned".to_owned(),
            }),
        }
    }

    fn optional(&self, column: &str) -> Option<String> {
        text(self.row, column)
    }

    fn required(&self, column: &str) -> Result<String, SqlError> {
        self.optional(column)
            .ok_or_else(|| self.unexpected(column, "missing"))
    }

    fn unexpected(&self, column: &str, what: &str) -> SqlError {
        SqlError::Answer {
            statement: self.statement.to_owned(),
            what: format!("{column}: {what}"),
        }
    }

    fn parsed<T: std::str::FromStr>(&self, column: &str) -> Result<T, SqlError> {
        let value = self.required(column)?;
        value.parse().map_err(|_| self.unexpected(column, &value))
    }

    fn gtids(&self, column: &str) -> Result<GtidSet, SqlError> {
        self.parsed(column)
    }

    fn flag(&self, column: &str) -> Result<bool, SqlError> {
        Ok(matches!(self.required(column)?.as_str(), "1" | "ON"))
    }
}

/// Returns the forced variables that differ from their required values.
pub(crate) async fn drift(
    session: &mut Session,
    forced: &[(&'static str, String)],
) -> Result<Vec<Drift>, SqlError> {
    let columns: Vec<String> = forced
        .iter()
        .map(|(name, _)| format!("@@global.{name} AS {name}"))
        .collect();
    let statement = format!("SELECT {}", columns.join(", "));
    let rows = session.rows(&statement).await?;
    let Some(row) = rows.first() else {
        return Ok(Vec::new());
    };
    Ok(forced
        .iter()
        .map(|(name, want)| {
            (
                name,
                want,
                text(row, name).unwrap_or_else(|| "NULL".to_owned()),
            )
        })
        .filter(|(_, want, have)| *want != have)
        .map(|(name, want, have)| Drift {
            name: (*name).to_owned(),
            want: want.clone(),
            have,
            restart: !is_dynamic(name),
        })
        .collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_of_a_receiver_that_knocks_again_and_again_stays_the_same() {
        let error = |attempt: u32| {
            without_count(format!(
                "2003 Error reconnecting to source 'kz_shop-1@shop-0:3306'. This was attempt {attempt}/0, \
                 with a delay of 1 seconds between attempts. Message: Can't connect"
            ))
        };
        assert_eq!(
            error(7),
            "2003 Error reconnecting to source 'kz_shop-1@shop-0:3306'. Message: Can't connect"
        );
        assert_eq!(error(7), error(8));
        let purged = "13114 Got fatal error 1236 from source";
        assert_eq!(without_count(purged.to_owned()), purged);
    }
}
