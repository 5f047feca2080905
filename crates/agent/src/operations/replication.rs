//! Stops the replication threads of all channels.

use std::time::Duration;

use session::Columns;
use tokio::time::{Instant, sleep};
use wire::{ReceiverState, ServerState};

use crate::error::CommandError;
use crate::operations::CommandSession;
use crate::sql::accounts::{READER_USER, is_replication_user, kill_connection};
use crate::sql::applier;

const APPLIER_STOP_TIMEOUT: Duration = Duration::from_secs(4);
const COORDINATOR_QUERY: &str = "SELECT processlist_id AS id FROM performance_schema.threads \
     WHERE name='thread/sql/replica_sql' AND processlist_id IS NOT NULL";

/// `STOP REPLICA IO_THREAD` takes 4 to 25 ms (decision 0002), but 2.0 s if the receiver is
/// connecting to a frozen source, because the first signal is lost.
const RECEIVER_STOP_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// Ends the sessions of `mysql --read-only` that hold locks in the `mysql` database, because those
/// can block every change of replication (fact 35). Also ends the reads of a primary's comparison,
/// which would hold up the applier's DDL if that primary has failed.
pub(crate) async fn release_metadata(context: &mut CommandSession<'_>) -> Result<(), CommandError> {
    let query = format!(
        "SELECT DISTINCT processlist_id AS id FROM performance_schema.threads \
         JOIN performance_schema.metadata_locks ON owner_thread_id=thread_id \
         WHERE (processlist_user='{READER_USER}' AND object_schema='mysql') OR ({} \
         AND processlist_command='Query' AND object_type='TABLE')",
        is_replication_user("processlist_user")
    );
    let sessions = context.session.query(&query).await?;
    for id in sessions.iter().filter_map(|row| row.optional_text("id")) {
        kill_connection(&mut context.session, &id).await?;
    }
    Ok(())
}

/// Stops the receivers of all channels and waits for `Replica_IO_Running: No`.
pub(crate) async fn stop_receiver(context: &mut CommandSession<'_>) -> Result<(), CommandError> {
    release_metadata(context).await?;
    context
        .session
        .execute_with_timeout("STOP REPLICA IO_THREAD", RECEIVER_STOP_TIMEOUT)
        .await?;
    let deadline = Instant::now() + RECEIVER_STOP_TIMEOUT;
    loop {
        if is_stopped_on_all_channels(context, "Replica_IO_Running").await? {
            context.observe().await?;
            return Ok(());
        }
        if Instant::now() >= deadline {
            return Err(CommandError::failed(
                "the replication receiver did not stop",
            ));
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Skips [`stop_receiver`] if `server` has just shown that it is not needed, as after a fence.
/// Returns the state with all receivers stopped.
pub(crate) async fn ensure_receiver_stopped(
    context: &mut CommandSession<'_>,
    server: ServerState,
) -> Result<ServerState, CommandError> {
    let replication = server.replication.as_ref();
    if replication.is_none_or(|it| it.receiver == ReceiverState::No)
        && is_stopped_on_all_channels(context, "Replica_IO_Running").await?
    {
        return Ok(server);
    }
    stop_receiver(context).await?;
    Ok(context.observe().await?)
}

/// Kills the coordinator threads until `Replica_SQL_Running` is `No`. The workers first roll back
/// their open transactions, which continues after a timeout.
pub(crate) async fn stop_applier(context: &mut CommandSession<'_>) -> Result<(), CommandError> {
    let started = Instant::now();
    let deadline = started + APPLIER_STOP_TIMEOUT;
    loop {
        if is_stopped_on_all_channels(context, "Replica_SQL_Running").await? {
            context.observe().await?;
            return Ok(());
        }
        if Instant::now() >= deadline {
            let changed = applier::changed_rows(&mut context.session).await;
            return Err(CommandError::failed(match changed {
                Some(rows) => format!(
                    "the replication applier is rolling back an incomplete transaction \
                     ({rows} rows left)"
                ),
                None => "the replication applier did not stop".to_owned(),
            }));
        }
        let threads = context.session.query(COORDINATOR_QUERY).await?;
        for id in threads.iter().filter_map(|row| row.optional_text("id")) {
            kill_connection(&mut context.session, &id).await?;
        }
        // Leave the CPU to a long rollback.
        sleep(POLL_INTERVAL.max(started.elapsed() / 50)).await;
    }
}

/// The published state covers only the first channel, but a user may have added others.
pub(crate) async fn is_stopped_on_all_channels(
    context: &mut CommandSession<'_>,
    thread_column: &str,
) -> Result<bool, CommandError> {
    let channels = context.session.query("SHOW REPLICA STATUS").await?;
    Ok(channels.iter().all(|row| row.has(thread_column, "No")))
}
