//! Delays a primary's shutdown until the members and the archiver have its last transactions.

use std::time::Duration;

use futures::future::join_all;
use session::first_text;
use tokio::time::{Instant, sleep, timeout_at};
use wire::{
    PeerStatus, ReceiverState, ServerState, Topology,
    backup::{BACKUP_USER, RECEIVED_VARIABLE},
};

use crate::jobs::peer_client::request_peer_status;
use crate::sql::session::{Session, SqlError};
use crate::state::Agent;

/// Covers the 10 s of lag that the target of an urgent switchover may have.
const MEMBER_TIMEOUT: Duration = Duration::from_secs(15);
const MEMBER_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long a primary's shutdown waits for a connected archiver, which usually needs 0.1 s.
const ARCHIVER_TIMEOUT: Duration = Duration::from_secs(3);
const ARCHIVER_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Waits until no member needs this read-only server, for at most a third of the time until
/// `deadline`. A member whose agent does not answer is not awaited.
pub(super) async fn wait_for_members(agent: &Agent, server: &ServerState, deadline: Instant) {
    let Some(stored) = agent.published.get().last_topology else {
        return;
    };
    let topology = &stored.topology;
    let others = topology.ackers.iter().filter(|it| it.uuid != server.uuid);
    let waits = others.map(|member| async move {
        while request_peer_status(&agent.options, member)
            .await
            .is_ok_and(|peer| needs_source(&peer, server, topology))
        {
            sleep(MEMBER_POLL_INTERVAL).await;
        }
    });
    let now = Instant::now();
    let limit = MEMBER_TIMEOUT.min(deadline.saturating_duration_since(now) / 3);
    if timeout_at(now + limit, join_all(waits)).await.is_err() {
        tracing::warn!("shutting down while a replica still needs this instance as its source");
    }
}

/// A switchover aborts if its target loses the source before the operator has fenced it.
fn needs_source(peer: &PeerStatus, source: &ServerState, topology: &Topology) -> bool {
    let is_receiving = peer
        .replication
        .is_some_and(|it| it.source == source.uuid && it.receiver == ReceiverState::Yes);
    let received = peer.received.as_ref();
    let has_all = received.is_some_and(|it| it.contains(&source.executed));
    is_receiving && (!has_all || topology.transition.is_some())
}

/// Waits until an archiver has received every transaction, if one is connected. Its progress is
/// read from its session, because its Service may have been deleted. The upload is not awaited.
pub(super) async fn wait_for_archiver(session: &mut Session) -> Result<(), SqlError> {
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
