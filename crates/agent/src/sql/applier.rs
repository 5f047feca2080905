//! Finds out what the replication applier is waiting for. Each query scans one Performance Schema
//! table, because joining them takes quadratic time with thousands of sessions.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use session::{Columns, column_texts, first_text};

use super::accounts::{from_client_sessions, kill_connection};
use super::observe::{QueryTimeout, query_rows};
use super::quote;
use super::session::{Session, SqlError};

const APPLYING_QUERY: &str = "SELECT applying_transaction AS gtid \
     FROM performance_schema.replication_applier_status_by_worker \
     WHERE service_state='ON' AND applying_transaction LIKE '%:%'";
const THREADS_QUERY: &str = "SELECT thread_id AS thread, processlist_state AS state \
     FROM performance_schema.threads \
     WHERE name IN ('thread/sql/replica_worker', 'thread/sql/replica_sql')";
pub(crate) const FLUSH_WAIT: &str = "Waiting for table flush";
/// MySQL has no thread state for this.
const ROW_LOCK_WAIT: &str = "Waiting for row lock";

/// Whether the applier needs more than `patience` for its current transactions, including one that
/// is only partly received.
pub(crate) async fn is_busy(session: &mut Session, patience: Duration) -> Result<bool, SqlError> {
    // The second round detects a long transaction that follows one that was about to end.
    for _ in 0..2 {
        let applying: Vec<String> = column_texts(&session.query(APPLYING_QUERY).await?, "gtid");
        if applying.is_empty() {
            break;
        }
        let wait = format!(
            "SELECT WAIT_FOR_EXECUTED_GTID_SET({}, {}) AS timed_out",
            quote::literal(&applying.join(",")),
            patience.as_secs_f64()
        );
        if first_text(&session.query(&wait).await?, "timed_out").as_deref() != Some("0") {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Kills the applier's threads. Their transactions are rolled back, and stay in the relay log.
pub(crate) async fn interrupt(session: &mut Session) -> Result<(), SqlError> {
    // Coordinators come first, so that they assign no further work.
    const QUERY: &str = "SELECT processlist_id AS id FROM performance_schema.threads \
         WHERE name IN ('thread/sql/replica_sql', 'thread/sql/replica_worker') ORDER BY name";
    for id in column_texts::<Vec<_>>(&session.query(QUERY).await?, "id") {
        kill_connection(session, &id).await?;
    }
    Ok(())
}

/// The rows that the applier's open transactions have changed, if any are known.
pub(crate) async fn changed_rows(session: &mut Session) -> Option<String> {
    const QUERY: &str = "SELECT SUM(trx_rows_modified) AS changed \
         FROM information_schema.innodb_trx \
         JOIN performance_schema.threads ON processlist_id = trx_mysql_thread_id \
         WHERE name IN ('thread/sql/replica_worker', 'thread/sql/replica_sql')";
    first_text(&session.query(QUERY).await.ok()?, "changed").filter(|rows| rows != "0")
}

#[derive(Debug, Clone, Default)]
pub(crate) struct LockWait {
    pub(crate) state: String,
    /// Client sessions wait for the same object.
    pub(crate) blocks_readers: bool,
    /// The connection IDs and users of the clients that hold a conflicting lock.
    pub(crate) holders: BTreeMap<String, String>,
}

pub(crate) async fn find_lock_wait(
    session: &mut Session,
    timeout: QueryTimeout,
) -> Result<Option<LockWait>, SqlError> {
    let rows = query_rows(session, THREADS_QUERY, timeout).await?;
    let threads: Vec<String> = column_texts(&rows, "thread");
    if threads.is_empty() {
        return Ok(None);
    }
    let threads = threads.join(",");
    let mut states = rows.iter().map(|row| row.text("state"));
    let state = states.find(|state| {
        state == FLUSH_WAIT || (state.starts_with("Waiting for ") && state.ends_with(" lock"))
    });
    let mut contention = match state {
        Some(_) => find_metadata_contention(session, timeout, &threads).await?,
        None => Contention::default(),
    };
    let query = format!(
        "SELECT blocking_thread_id AS thread FROM performance_schema.data_lock_waits \
         WHERE requesting_thread_id IN ({threads})"
    );
    let row_waits = query_rows(session, &query, timeout).await?;
    if state.is_none() && row_waits.is_empty() {
        return Ok(None);
    }
    let row_holders = row_waits.iter().map(|row| row.text("thread"));
    contention.holding.extend(row_holders);
    let mut wait = LockWait {
        state: state.unwrap_or_else(|| ROW_LOCK_WAIT.to_owned()),
        ..LockWait::default()
    };
    let query = format!(
        "SELECT thread_id AS thread, processlist_id AS id, processlist_user AS user, \
         processlist_state AS state {}",
        from_client_sessions()
    );
    for client in &query_rows(session, &query, timeout).await? {
        let thread = client.text("thread");
        wait.blocks_readers |= contention.queued.contains(&thread)
            || (wait.state == FLUSH_WAIT && client.text("state") == FLUSH_WAIT);
        if contention.holding.contains(&thread) {
            wait.holders.insert(client.text("id"), client.text("user"));
        }
    }
    Ok(Some(wait))
}

/// MySQL does not show which sessions delay a table flush. Returns the connection IDs and users of
/// the clients that can: those with `LOCK TABLES`, or with a statement that uses a table and is
/// older than the wait.
pub(crate) async fn find_flush_blockers(
    session: &mut Session,
    waited: Duration,
) -> Result<BTreeMap<String, String>, SqlError> {
    const HOLDERS: &str = "SELECT owner_thread_id AS thread, lock_type AS type \
         FROM performance_schema.metadata_locks WHERE object_type='TABLE' AND lock_status='GRANTED'";
    let mut locks = session.query(HOLDERS).await?;
    let using: BTreeSet<String> = column_texts(&locks, "thread");
    locks.retain(|row| row.has("type", "SHARED_READ_ONLY"));
    let locking: BTreeSet<String> = column_texts(&locks, "thread");
    let query = format!(
        "SELECT thread_id AS thread, processlist_id AS id, processlist_user AS user, \
         processlist_command<>'Sleep' AND processlist_time>={} AS is_older {} \
         AND NOT (processlist_state <=> '{FLUSH_WAIT}')",
        waited.as_secs(),
        from_client_sessions()
    );
    let clients = session.query(&query).await?;
    let blockers = clients.iter().filter(|row| {
        let thread = row.text("thread");
        locking.contains(&thread) || (using.contains(&thread) && row.is_true("is_older"))
    });
    Ok(blockers
        .map(|row| (row.text("id"), row.text("user")))
        .collect())
}

/// The IDs of the threads that compete with the applier for a lock.
#[derive(Default)]
struct Contention {
    holding: BTreeSet<String>,
    queued: BTreeSet<String>,
}

async fn find_metadata_contention(
    session: &mut Session,
    timeout: QueryTimeout,
    applier_threads: &str,
) -> Result<Contention, SqlError> {
    // Hexadecimal, so that names are compared exactly.
    const OBJECT: &str = "CONCAT_WS('.', object_type, HEX(object_schema), HEX(object_name))";
    let query = format!(
        "SELECT DISTINCT {OBJECT} AS object, lock_type AS type \
         FROM performance_schema.metadata_locks \
         WHERE lock_status='PENDING' AND owner_thread_id IN ({applier_threads})"
    );
    let mut contention = Contention::default();
    for request in &query_rows(session, &query, timeout).await? {
        let query = format!(
            "SELECT owner_thread_id AS thread, lock_type AS type, lock_status AS status \
             FROM performance_schema.metadata_locks WHERE {OBJECT}={}",
            quote::literal(&request.text("object"))
        );
        for other in &query_rows(session, &query, timeout).await? {
            let threads = match other.text("status").as_str() {
                "PENDING" => &mut contention.queued,
                "GRANTED" if conflicts(&request.text("type"), &other.text("type")) => {
                    &mut contention.holding
                }
                _ => continue,
            };
            threads.insert(other.text("thread"));
        }
    }
    Ok(contention)
}

/// Whether two metadata locks on one object exclude each other.
fn conflicts(first: &str, second: &str) -> bool {
    let excludes = |one: &str, other: &str| match one {
        "EXCLUSIVE" => true,
        "SHARED_NO_READ_WRITE" => !matches!(other, "SHARED" | "SHARED_HIGH_PRIO"),
        "SHARED_WRITE" | "SHARED_WRITE_LOW_PRIO" => {
            matches!(other, "SHARED_READ_ONLY" | "SHARED_NO_WRITE")
        }
        "SHARED_UPGRADABLE" | "SHARED_NO_WRITE" => {
            matches!(other, "SHARED_UPGRADABLE" | "SHARED_NO_WRITE")
        }
        "INTENTION_EXCLUSIVE" => other == "SHARED",
        _ => false,
    };
    excludes(first, second) || excludes(second, first)
}
