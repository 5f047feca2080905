//! The append transaction: lock a log's head row, add an entry after the last one, and commit. The
//! locking read returns the latest entry at any isolation level.

use mysql_async::prelude::Queryable;
use tokio::time::timeout;

use super::connect::Session;
use super::record::{Answer, Link};
use super::tables::Logs;
use super::writer::{Begun, Shared};

impl Shared {
    /// Appends one entry. Returns the connection if it is reusable.
    pub(crate) async fn append(
        &self,
        begun: Begun,
        (logs, log): (&Logs, u32),
        mut session: Session,
    ) -> Option<Session> {
        let patience = self.work.endpoint.patience.statement;
        let preparing = prepare(&mut session, begun, (logs, log));
        let failed = match timeout(patience, preparing).await {
            Ok(Ok(Some(link))) => {
                let committing = session.connection.query_drop("COMMIT");
                let answer = timeout(patience, committing).await;
                return self.answered(begun, Some(link), answer, session).await;
            }
            Ok(Ok(None)) => format!("log {log} has no head row"),
            Ok(Err(error)) => error.to_string(),
            Err(_) => format!("timed out after {} ms", patience.as_millis()),
        };
        // No COMMIT was sent, so the write definitely failed. Dropping the connection rolls back
        // the transaction.
        let why = format!("failed before COMMIT: {failed}");
        self.note(begun, Answer::Failed { why }, None);
        None
    }
}

/// Runs the transaction up to the COMMIT. Returns `None` if the log has no head row.
async fn prepare(
    session: &mut Session,
    begun: Begun,
    (logs, log): (&Logs, u32),
) -> Result<Option<Link>, mysql_async::Error> {
    let Logs { heads, entries, .. } = logs;
    let Begun { id, client, .. } = begun;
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
    Ok(Some(Link {
        log,
        position,
        previous,
    }))
}
