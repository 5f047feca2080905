//! The append transaction: lock a log's head row, add an entry after the last one, and commit. The
//! locking read returns the latest entry at any isolation level.

use mysql_async::prelude::Queryable;
use tokio::time::timeout;

use super::connect::MysqlSession;
use super::history::AppendPosition;
use super::tables::AppendLogTables;
use super::writer::{PendingWrite, WorkloadState};

impl WorkloadState {
    /// Appends one entry. Returns the connection if it is reusable.
    pub(crate) async fn append(
        &self,
        pending: PendingWrite,
        logs: &AppendLogTables,
        log: u32,
        mut session: MysqlSession,
    ) -> Option<MysqlSession> {
        let statement_timeout = self.config.endpoint.timeouts.statement;
        let preparing = prepare_append(&mut session, pending, logs, log);
        let cause = match timeout(statement_timeout, preparing).await {
            Ok(Ok(Some(link))) => {
                let committing = session.connection.query_drop("COMMIT");
                let answer = timeout(statement_timeout, committing).await;
                return self
                    .record_commit_result(pending, Some(link), answer, session)
                    .await;
            }
            Ok(Ok(None)) => format!("log {log} has no head row"),
            Ok(Err(error)) => error.to_string(),
            Err(_) => format!("timed out after {} ms", statement_timeout.as_millis()),
        };
        // No COMMIT was sent, so the write definitely failed. Dropping the connection rolls back
        // the transaction.
        self.record_failure(pending, format!("failed before COMMIT: {cause}"));
        None
    }
}

/// Runs the transaction up to the COMMIT. Returns `None` if the log has no head row.
async fn prepare_append(
    session: &mut MysqlSession,
    pending: PendingWrite,
    logs: &AppendLogTables,
    log: u32,
) -> Result<Option<AppendPosition>, mysql_async::Error> {
    let AppendLogTables { heads, entries, .. } = logs;
    let PendingWrite { id, client, .. } = pending;
    let connection = &mut session.connection;
    connection.query_drop("START TRANSACTION").await?;
    let read = format!("SELECT position, id FROM {heads} WHERE log = ? FOR UPDATE");
    let head: Option<(u64, u64)> = connection.exec_first(read, (log,)).await?;
    let Some((last, previous)) = head else {
        return Ok(None);
    };
    let position = last + 1;
    let entry = format!(
        "INSERT INTO {entries} (log, position, id, previous, client, server_uuid) \
         VALUES (?, ?, ?, ?, ?, @@server_uuid)"
    );
    let values = (log, position, id, previous, client);
    connection.exec_drop(entry, values).await?;
    let head = format!("UPDATE {heads} SET position = ?, id = ? WHERE log = ?");
    connection.exec_drop(head, (position, id, log)).await?;
    Ok(Some(AppendPosition {
        log,
        position,
        previous,
    }))
}
