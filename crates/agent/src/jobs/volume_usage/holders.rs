//! Finds out who keeps a kind of file from shrinking, and what the user can do.

use session::{column_texts, first_text};

use super::files::{Files, Kind};
use crate::sql::session::{Session, SqlError};

const TEMPORARY_QUERY: &str = "SELECT id FROM information_schema.innodb_session_temp_tablespaces \
     WHERE state='ACTIVE' GROUP BY id HAVING SUM(size) > 1 << 20 ORDER BY SUM(size) DESC LIMIT 3";
const OLDEST_TRANSACTION_QUERY: &str = "SELECT trx_mysql_thread_id AS id \
     FROM information_schema.innodb_trx WHERE trx_started < NOW() - INTERVAL 5 SECOND \
     ORDER BY trx_started LIMIT 1";
const ALTER_QUERY: &str = "SELECT processlist_id AS id FROM performance_schema.threads \
     WHERE processlist_state IN ('altering table', 'copy to tmp table') \
     ORDER BY processlist_time DESC LIMIT 3";

/// Returns a sentence or two. `session` is `None` while mysqld is stopped.
pub(super) async fn explain(session: Option<&mut Session>, kind: Kind, files: &Files) -> String {
    let (query, fact) = match kind {
        Kind::SessionTemporary => (
            TEMPORARY_QUERY,
            "A connection keeps its temporary space until it closes, even when idle.",
        ),
        Kind::UndoLogs => (
            OLDEST_TRANSACTION_QUERY,
            "Undo logs shrink after the oldest transaction has ended.",
        ),
        Kind::TableRebuilds => (ALTER_QUERY, "A table copy stays until its statement ends."),
        Kind::Tables => return format!("The largest table file is {}.", files.largest.1),
        Kind::Other => return format!("The largest other file is {}.", files.largest.1),
        Kind::BinaryLogs => {
            return "Binary logs are purged once the replicas and the archiver have them.".into();
        }
        Kind::RelayLogs => return "Relay logs stay until they are applied.".into(),
        Kind::GlobalTemporary => return "Only a restart of mysqld shrinks ibtmp1.".into(),
        Kind::RedoLog => return "innodb_redo_log_capacity sets the size of the redo log.".into(),
        Kind::RolledBack => {
            return "To delete rolled-back transactions, use kubectl katazuke rolled-back drop."
                .into();
        }
    };
    let Some(session) = session else {
        return fact.to_owned();
    };
    match describe_connections(session, query).await {
        Ok(holders) if holders.is_empty() => fact.to_owned(),
        Ok(holders) => format!("{fact} The space is held by {}.", holders.join(", ")),
        Err(error) => {
            tracing::warn!(%error, "failed to find the sessions that hold disk space");
            format!("{fact} mysqld did not tell which session holds the space.")
        }
    }
}

async fn describe_connections(session: &mut Session, query: &str) -> Result<Vec<String>, SqlError> {
    let mut holders = Vec::new();
    for id in column_texts::<Vec<_>>(&session.query(query).await?, "id") {
        let query = format!(
            "SELECT CONCAT_WS('@', processlist_user, processlist_host) AS client \
             FROM performance_schema.threads \
             WHERE processlist_id={id} AND name NOT LIKE 'thread/sql/replica%'"
        );
        holders.push(match first_text(&session.query(&query).await?, "client") {
            Some(client) => format!("connection {id} of {client} (to end it, run KILL {id})"),
            None if id == "0" => "a rollback or a prepared transaction (see XA RECOVER)".to_owned(),
            None => "the replication applier".to_owned(),
        });
    }
    Ok(holders)
}
