//! `Promote` and `SemiSync`: turn a replica into a source.
//!
//! Replication from a cluster instance is reset only after all received transactions are applied.
//! Plain `STOP REPLICA` is avoided because it takes 60 s after a partially received transaction
//! (fact 13).

use std::time::Duration;

use gtid::GtidSet;
use tokio::time::{Instant, sleep};
use wire::{Outcome, Receiver, Refusal, Server};

use super::{ActError, Hands, fence::stop_receiver, renew_incarnation};
use crate::sql::{
    accounts::{is_of_an_instance, kill},
    session::text,
};

const STOP_BOUND: Duration = Duration::from_secs(4);
const STEP: Duration = Duration::from_millis(5);
const COORDINATOR: &str = "SELECT processlist_id AS id FROM performance_schema.threads \
     WHERE name='thread/sql/replica_sql' AND processlist_id IS NOT NULL";

/// Resets replication and configures semi-sync. Does not enable writes or client access.
pub(crate) async fn promote(
    hands: &mut Hands<'_>,
    until: &GtidSet,
    k: u32,
) -> Result<Outcome, ActError> {
    let server = hands.observe().await?;
    if !server.read_only {
        return Err(ActError::wrong_state("the instance is already writable"));
    }
    if !server.executed.contains(until) {
        let missing = until.subtract(&server.executed);
        return Err(ActError::wrong_state(format!(
            "required transactions are not applied yet: {missing}"
        )));
    }
    if server.replication.is_some() {
        leave_source(hands, server).await?;
    }
    set_semi_sync(hands, k).await
}

/// Stops and resets replication. Unapplied transactions from an external source may be dropped:
/// that source still has them, and the user can resume on the next primary.
pub(super) async fn leave_source(
    hands: &mut Hands<'_>,
    mut server: Server,
) -> Result<(), ActError> {
    let stopped = server
        .replication
        .as_ref()
        .is_none_or(|replication| replication.receiver == Receiver::No);
    if !stopped {
        stop_receiver(hands).await?;
        // Read again now that the receiver is stopped.
        server = hands.observe().await?;
    }
    let Some(replication) = &server.replication else {
        return Ok(());
    };
    let unapplied = replication.retrieved.subtract(&server.executed);
    if !follows_an_instance(hands).await? {
        let source = &replication.host;
        tracing::warn!(source, %unapplied, "resetting replication from an external source");
        if !unapplied.is_empty() {
            // A user may have repointed a replica that had acknowledged but unapplied transactions.
            renew_incarnation(hands.agent)?;
        }
    } else if !unapplied.is_empty() {
        return Err(ActError::wrong_state(format!(
            "received transactions are not applied yet: {unapplied}"
        )));
    }
    stop_applier(hands).await?;
    hands.session.run("RESET REPLICA ALL").await?;
    Ok(())
}

/// Whether a channel uses an operator-managed replication account of any volume generation.
pub(super) async fn follows_an_instance(hands: &mut Hands<'_>) -> Result<bool, ActError> {
    let accounts = replicates_as(hands).await?;
    Ok(accounts.iter().any(|account| is_of_an_instance(account)))
}

/// Returns the `Source_User` of each replication channel.
pub(super) async fn replicates_as(hands: &mut Hands<'_>) -> Result<Vec<String>, ActError> {
    let channels = hands.session.rows("SHOW REPLICA STATUS").await?;
    let accounts = channels.iter().filter_map(|row| text(row, "Source_User"));
    Ok(accounts.collect())
}

/// Kills the coordinator thread until `Replica_SQL_Running` is `No`.
pub(crate) async fn stop_applier(hands: &mut Hands<'_>) -> Result<(), ActError> {
    let deadline = Instant::now() + STOP_BOUND;
    loop {
        let server = hands.observe().await?;
        if !server
            .replication
            .is_some_and(|replication| replication.applier)
        {
            return Ok(());
        }
        if Instant::now() >= deadline {
            return Err(ActError::NotReached(
                "the replication applier did not stop".to_owned(),
            ));
        }
        let threads = hands.session.rows(COORDINATOR).await?;
        for id in threads.iter().filter_map(|row| text(row, "id")) {
            kill(&mut hands.session, &id).await?;
        }
        sleep(STEP).await;
    }
}

/// Sets the required acknowledgements. Zero disables semi-sync.
pub(crate) async fn set_semi_sync(hands: &mut Hands<'_>, k: u32) -> Result<Outcome, ActError> {
    let _switch = hands.running.source_switch.lock().await;
    if k == 0 {
        hands
            .session
            .run("SET GLOBAL rpl_semi_sync_source_enabled=OFF")
            .await?;
    } else {
        let count = format!("SET GLOBAL rpl_semi_sync_source_wait_for_replica_count={k}");
        hands.session.run(&count).await?;
        hands
            .session
            .run("SET GLOBAL rpl_semi_sync_source_enabled=ON")
            .await?;
    }
    let server = hands.observe().await?;
    let as_ordered = server.semi_sync.enabled == (k > 0) && (k == 0 || server.semi_sync.k == k);
    if as_ordered {
        return Ok(Outcome::Done);
    }
    Err(ActError::refused(
        Refusal::WrongState,
        format!(
            "failed to set required semi-sync acknowledgements to {k} (enabled: {}, current: {})",
            server.semi_sync.enabled, server.semi_sync.k
        ),
    ))
}
