//! `Fence` and `FenceSelf`: stop this instance from acknowledging transactions.
//!
//! A receiver in state `Connecting` is not stopped. If the receiver cannot be stopped, mysqld is
//! killed: after a restart it keeps its relay logs and does not acknowledge.

use std::{sync::Arc, time::Duration};

use tokio::time::sleep;
use wire::{CommandOutcome, RecordRevision, RejectionReason};

use crate::error::CommandError;
use crate::operations::CommandSession;
use crate::operations::replication::stop_receiver;
use crate::state::Agent;
use crate::state::mysqld_slot::MysqldSlot;
use crate::state::record_store::RecordStore;
use crate::state::running::RunningMysqld;
use crate::util::lock;

/// Limit for the whole operation, after which mysqld is considered hung.
const FENCE_TIMEOUT: Duration = Duration::from_secs(7);
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// Setting `offline_mode` either takes about 1 ms or hangs (fact 10).
const OFFLINE_MODE_TIMEOUT: Duration = Duration::from_millis(200);

/// Stops acknowledgements. A stopped mysqld is already fenced.
pub(crate) async fn fence(
    agent: &Arc<Agent>,
    revision: RecordRevision,
) -> Result<CommandOutcome, CommandError> {
    let Some(running) = agent.mysqld_slot.running() else {
        return Ok(CommandOutcome::Done);
    };
    if !lock(&running.state).startup_complete {
        // mysqld starts with replication stopped, so it cannot acknowledge.
        return Ok(CommandOutcome::Done);
    }
    let fenced =
        tokio::time::timeout(FENCE_TIMEOUT, fence_running(agent, &running, revision)).await;
    let reason = match fenced {
        Ok(Ok(())) => return Ok(CommandOutcome::Done),
        Ok(Err(
            error @ CommandError::Refused {
                refusal: RejectionReason::Stale,
                ..
            },
        )) => return Err(error),
        Ok(Err(error)) => error.to_string(),
        Err(_) => "timed out on the command connection".to_owned(),
    };
    tracing::warn!(error = %reason, "failed to stop the replication receiver; killing mysqld");
    running.child.kill().await;
    Ok(CommandOutcome::Done)
}

async fn fence_running(
    agent: &Arc<Agent>,
    running: &RunningMysqld,
    revision: RecordRevision,
) -> Result<(), CommandError> {
    let mut context = CommandSession::acquire_for_version(revision, agent, running).await?;
    let server = context.observe().await?;
    if server.replication.is_none() {
        return Ok(());
    }
    stop_receiver(&mut context).await?;
    context
        .execute("SET GLOBAL rpl_semi_sync_replica_enabled=OFF")
        .await?;
    // Publish the received GTID set as of after the fence.
    context.observe().await?;
    Ok(())
}

/// Persists the fence, then kills mysqld. Works even if mysqld is unresponsive.
pub(crate) async fn fence_self(
    record_store: &RecordStore,
    mysqld_slot: &MysqldSlot,
    revision: RecordRevision,
) -> Result<CommandOutcome, CommandError> {
    record_store.update(|record| {
        record.self_fenced = record.self_fenced.max(Some(revision));
    })?;
    kill_mysqld(mysqld_slot).await;
    Ok(CommandOutcome::Done)
}

/// Briefly tries to set `offline_mode`, then kills and reaps mysqld.
pub(crate) async fn kill_mysqld(mysqld_slot: &MysqldSlot) {
    // Wait for a concurrent start that was authorized under an older version.
    drop(lock(&mysqld_slot.start_lock));
    let Some(running) = mysqld_slot.running() else {
        return;
    };
    if let Ok(mut session) = running.command_session.try_lock()
        && let Err(error) = session
            .execute_with_timeout("SET GLOBAL offline_mode=ON", OFFLINE_MODE_TIMEOUT)
            .await
    {
        tracing::info!(%error, "failed to set offline_mode before killing mysqld");
    }
    running.child.kill().await;
    wait_for_recorded_exit(mysqld_slot, &running).await;
}

/// Waits until the supervisor has recorded the exit, so that the reply reflects it.
pub(crate) async fn wait_for_recorded_exit(mysqld_slot: &MysqldSlot, exited: &Arc<RunningMysqld>) {
    for _step in 0..1000 {
        let running = mysqld_slot.running();
        if running.is_none_or(|running| !Arc::ptr_eq(&running, exited)) {
            return;
        }
        sleep(POLL_INTERVAL).await;
    }
    tracing::error!("mysqld was reaped but its exit was not recorded");
}
