//! `Stop` and `Kill`. SIGTERM is used only if no commit can be waiting for an acknowledgement,
//! because a clean shutdown reports success to waiting clients (fact 5).

use std::{sync::Arc, time::Duration};

use tokio::time::{Instant, sleep, timeout};
use wire::{
    CommandOutcome,
    backup::{BACKUP_USER, RECEIVED_VARIABLE},
};

use super::{access, fence, promote};
use crate::error::CommandError;
use crate::operations::CommandSession;
use crate::sql::session::{Session, SqlError, first_text};
use crate::state::Agent;
use crate::state::mysqld_slot::MysqldSlot;
use crate::state::running::RunningMysqld;
use crate::util::lock;

/// Time allowed for becoming read-only before a shutdown.
const READ_ONLY_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a primary's shutdown waits for a connected archiver, which usually needs 0.1 s.
const ARCHIVER_TIMEOUT: Duration = Duration::from_secs(3);
const ARCHIVER_POLL_INTERVAL: Duration = Duration::from_millis(10);
/// How long `Stop` waits before replying. Most shutdowns finish sooner.
const REPLY_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) async fn kill(mysqld_slot: &MysqldSlot) -> CommandOutcome {
    fence::kill_mysqld(mysqld_slot).await;
    CommandOutcome::Done
}

/// Shuts mysqld down. A slow shutdown continues in the background so that it does not block the
/// operator.
pub(crate) async fn stop(agent: &Arc<Agent>) -> CommandOutcome {
    let worker = Arc::clone(agent);
    let task = tokio::spawn(async move { shut_down_mysqld(&worker).await });
    match timeout(REPLY_TIMEOUT, task).await {
        Ok(Ok(())) => CommandOutcome::Done,
        Ok(Err(error)) => CommandOutcome::Failed {
            message: error.to_string(),
        },
        Err(_) => CommandOutcome::Started,
    }
}

/// Shuts mysqld down cleanly if that is safe, otherwise kills it. Returns after it exits.
pub(crate) async fn shut_down_mysqld(agent: &Arc<Agent>) {
    let Some(running) = agent.mysqld_slot.running() else {
        return;
    };
    let request = request_clean_shutdown(agent, &running);
    match timeout(READ_ONLY_TIMEOUT * 3, request).await {
        Ok(Ok(())) => {
            let seconds = agent.options.shutdown_timeout_seconds;
            if timeout(Duration::from_secs(seconds), running.child.wait())
                .await
                .is_err()
            {
                tracing::warn!(
                    seconds,
                    "shutdown timed out; killing mysqld. To allow more time, raise \
                     spec.podTemplate.terminationGracePeriodSeconds"
                );
                running.child.kill().await;
            }
        }
        Ok(Err(error)) => {
            tracing::warn!(%error, "a clean shutdown could confirm unacknowledged commits; killing mysqld");
            running.child.kill().await;
        }
        Err(_) => {
            tracing::warn!("mysqld is unresponsive; killing it");
            running.child.kill().await;
        }
    }
    fence::wait_for_recorded_exit(&agent.mysqld_slot, &running).await;
}

/// Sends SIGTERM once `super_read_only` has taken effect and no commits are waiting. Holds the
/// command connection so that writes cannot be enabled in between.
async fn request_clean_shutdown(
    agent: &Arc<Agent>,
    running: &RunningMysqld,
) -> Result<(), CommandError> {
    let mut context = CommandSession::acquire(agent, running).await?;
    // An earlier command has already made these checks.
    if running.child.is_shutdown_requested() {
        return Ok(());
    }
    // After a switchover or on a standby, another server keeps the last transactions.
    let took_writes = lock(&running.state).is_writable_primary();
    if !context.observe().await?.read_only {
        access::set_super_read_only(&mut context, READ_ONLY_TIMEOUT).await?;
    }
    if took_writes && let Err(error) = wait_for_archiver(&mut context.session).await {
        tracing::warn!(%error, "failed to check whether the archiver has the last transactions");
    }
    let server = context.observe().await?;
    if server.is_replica() && server.semi_sync.enabled {
        // Only the applier can be waiting on a former primary. Killing mysqld would leave that
        // transaction prepared, and its locks would make a later MySQL upgrade fail.
        promote::set_semi_sync(&mut context, 0).await?;
    } else if server.semi_sync.waiting > 0 {
        return Err(CommandError::wrong_state(
            "commits are waiting for semi-sync acknowledgements",
        ));
    }
    running.child.request_shutdown();
    Ok(())
}

/// Waits until an archiver has received every transaction, if one is connected. Its progress is
/// read from its session, because its Service may have been deleted. The upload is not awaited.
async fn wait_for_archiver(session: &mut Session) -> Result<(), SqlError> {
    let query = format!(
        "SELECT MAX(GTID_SUBSET(@@global.gtid_executed, CAST(variable_value AS CHAR))) AS has_all \
         FROM performance_schema.user_variables_by_thread \
         JOIN performance_schema.threads USING (thread_id) \
         WHERE processlist_user='{BACKUP_USER}' AND variable_name='{RECEIVED_VARIABLE}'"
    );
    let deadline = Instant::now() + ARCHIVER_TIMEOUT;
    while Instant::now() < deadline {
        let rows = session.query(&query).await?;
        let has_all = first_text(&rows, "has_all");
        if has_all.as_deref() != Some("0") {
            return Ok(());
        }
        sleep(ARCHIVER_POLL_INTERVAL).await;
    }
    tracing::warn!("shutting down before the archiver has received the last transactions");
    Ok(())
}
