//! `Fence` and `FenceSelf`: stop this instance from acknowledging transactions.
//!
//! A receiver in state `Connecting` is not stopped. If the receiver cannot be stopped, mysqld is
//! killed: after a restart it keeps its relay logs and does not acknowledge.

use std::{sync::Arc, time::Duration};

use tokio::time::{Instant, sleep};
use wire::{Outcome, Receiver, Refusal, Stamp};

use super::{ActError, Hands};
use crate::{
    agent::{Agent, Running},
    lock,
};

/// `STOP REPLICA IO_THREAD` takes 4 to 25 ms (decision 0002), but 2.0 s if the receiver is
/// connecting to a frozen source, because the first signal is lost.
const STOP_BOUND: Duration = Duration::from_secs(5);
/// Limit for the whole operation, after which mysqld is considered hung.
const FENCE_BOUND: Duration = Duration::from_secs(7);
const STEP: Duration = Duration::from_millis(5);
/// Setting `offline_mode` either takes about 1 ms or hangs (fact 10).
const OFFLINE_BOUND: Duration = Duration::from_millis(200);

/// Stops the receiver and waits for `Replica_IO_Running: No`.
pub(crate) async fn stop_receiver(hands: &mut Hands<'_>) -> Result<(), ActError> {
    hands
        .session
        .run_within("STOP REPLICA IO_THREAD", STOP_BOUND)
        .await?;
    let deadline = Instant::now() + STOP_BOUND;
    loop {
        let server = hands.observe().await?;
        match server.replication.map(|replication| replication.receiver) {
            None | Some(Receiver::No) => return Ok(()),
            Some(Receiver::Yes | Receiver::Connecting) => {}
        }
        if Instant::now() >= deadline {
            return Err(ActError::NotReached(
                "the replication receiver did not stop".to_owned(),
            ));
        }
        sleep(STEP).await;
    }
}

/// Stops acknowledgements. A stopped mysqld is already fenced.
pub(crate) async fn fence(agent: &Arc<Agent>, stamp: Stamp) -> Result<Outcome, ActError> {
    let Some(running) = agent.running() else {
        return Ok(Outcome::Done);
    };
    if !lock(&running.facts).answered {
        // mysqld starts with replication stopped, so it cannot acknowledge.
        return Ok(Outcome::Done);
    }
    let fenced = tokio::time::timeout(FENCE_BOUND, fence_running(agent, &running, stamp)).await;
    let why = match fenced {
        Ok(Ok(())) => return Ok(Outcome::Done),
        Ok(Err(
            error @ ActError::Refused {
                refusal: Refusal::Stale,
                ..
            },
        )) => return Err(error),
        Ok(Err(error)) => error.to_string(),
        Err(_) => "timed out on the command connection".to_owned(),
    };
    tracing::warn!(error = %why, "failed to stop the replication receiver; killing mysqld");
    running.child.kill().await;
    Ok(Outcome::Done)
}

async fn fence_running(
    agent: &Arc<Agent>,
    running: &Running,
    stamp: Stamp,
) -> Result<(), ActError> {
    let mut hands = Hands::under(stamp, agent, running).await?;
    let server = hands.observe().await?;
    if server.replication.is_none() {
        return Ok(());
    }
    stop_receiver(&mut hands).await?;
    hands
        .session
        .run("SET GLOBAL rpl_semi_sync_replica_enabled=OFF")
        .await?;
    // Publish the received GTID set as of after the fence.
    hands.observe().await?;
    Ok(())
}

/// Persists the fence, then kills mysqld. Works even if mysqld is unresponsive.
pub(crate) async fn fence_self(agent: &Arc<Agent>, stamp: Stamp) -> Result<Outcome, ActError> {
    agent.amend_record(|record| {
        record.self_fenced = record.self_fenced.max(Some(stamp));
    })?;
    kill(agent).await;
    Ok(Outcome::Done)
}

/// Briefly tries to set `offline_mode`, then kills and reaps mysqld.
pub(crate) async fn kill(agent: &Arc<Agent>) {
    // Wait for a concurrent start that was authorized under an older version.
    drop(lock(&agent.gate));
    let Some(running) = agent.running() else {
        return;
    };
    if let Ok(mut session) = running.orders.try_lock()
        && let Err(error) = session
            .run_within("SET GLOBAL offline_mode=ON", OFFLINE_BOUND)
            .await
    {
        tracing::info!(%error, "failed to set offline_mode before killing mysqld");
    }
    running.child.kill().await;
    gone(agent, &running).await;
}

/// Waits until the supervisor has recorded the exit, so that the reply reflects it.
pub(crate) async fn gone(agent: &Arc<Agent>, ended: &Arc<Running>) {
    for _step in 0..1000 {
        let running = agent.running();
        if running.is_none_or(|running| !Arc::ptr_eq(&running, ended)) {
            return;
        }
        sleep(STEP).await;
    }
    tracing::error!("mysqld was reaped but its exit was not recorded");
}
