//! `Follow` starts replication, and `Admit` enables semi-sync acknowledgements.
//!
//! `CHANGE REPLICATION SOURCE` deletes the relay logs if both threads are stopped (fact 11). It is
//! therefore run only with the applier running or no source configured. It is skipped if the source
//! is unchanged, because the applier could fail just before it.

use std::time::Duration;

use gtid::{GtidSet, Uuid};
use tokio::time::{Instant, sleep};
use wire::{Endpoint, Outcome, Receiver, Refusal, Replication, Server, layout};

use super::{
    ActError, Hands,
    fence::stop_receiver,
    promote::{follows_an_instance, leave_source, replicates_as},
    renew_incarnation,
};
use crate::options::Options;

/// How long to wait for the receiver to connect. A timeout is not an error: the published state
/// shows the result.
const ATTACH_BOUND: Duration = Duration::from_millis(1500);
const STEP: Duration = Duration::from_millis(10);

/// Replicates from `source` with semi-sync disabled.
pub(crate) async fn follow(
    hands: &mut Hands<'_>,
    source: &Endpoint,
    within: &GtidSet,
) -> Result<Outcome, ActError> {
    let mut server = hands.observe().await?;
    if !server.read_only {
        return Err(ActError::wrong_state(
            "the instance is writable; disable writes before starting replication",
        ));
    }
    if server.uuid == source.uuid {
        return Err(ActError::wrong_state(
            "an instance cannot replicate from itself",
        ));
    }
    if is_received(&server, source) {
        // Only the applier is stopped. Starting it changes neither what is received nor whether
        // this replica acknowledges.
        hands.session.run("START REPLICA SQL_THREAD").await?;
        return Ok(Outcome::Done);
    }
    covered(&server, within)?;
    nobody_waits(&server)?;
    if follows(&server, source) {
        return Ok(Outcome::Done);
    }
    if server.replication.is_some() && !follows_an_instance(hands).await? {
        // Reset external replication first. CHANGE would keep its options, such as a delay, and
        // fails if a named channel exists.
        leave_source(hands, server).await?;
        server = hands.observe().await?;
        covered(&server, within)?;
        nobody_waits(&server)?;
    }
    if server.replication.is_some() {
        stop_receiver(hands).await?;
        hands
            .session
            .run("SET GLOBAL rpl_semi_sync_replica_enabled=OFF")
            .await?;
        // Check again now that the receiver is stopped.
        let stopped = hands.observe().await?;
        covered(&stopped, within)?;
        let ours = hands.agent.options.replicates_as();
        if is_configured(&stopped, source) && replicates_as(hands).await?.contains(&ours) {
            hands.session.run("START REPLICA SQL_THREAD").await?;
            hands.session.run("START REPLICA IO_THREAD").await?;
        } else {
            repoint(hands, source).await?;
        }
    } else {
        hands
            .session
            .run("SET GLOBAL rpl_semi_sync_replica_enabled=OFF")
            .await?;
        let change = change(&hands.agent.options, source);
        hands
            .session
            .run(&format!("{change}, SOURCE_AUTO_POSITION=1"))
            .await?;
        hands.session.run("START REPLICA").await?;
    }
    attached(hands, source).await
}

/// Becoming a replica disables source-side semi-sync, which would report success for any commit
/// that is still waiting.
fn nobody_waits(server: &Server) -> Result<(), ActError> {
    match server.semi_sync.waiting > 0 && server.replication.is_none() {
        true => Err(ActError::wrong_state(
            "commits are waiting for semi-sync acknowledgements",
        )),
        false => Ok(()),
    }
}

fn covered(server: &Server, within: &GtidSet) -> Result<(), ActError> {
    let errant = server.received().subtract(within);
    if errant.is_empty() {
        return Ok(());
    }
    Err(ActError::refused(
        Refusal::Errant,
        format!("the instance has errant transactions: {errant}"),
    ))
}

/// Whether the receiver is connected to `source` while the applier is stopped.
fn is_received(server: &Server, source: &Endpoint) -> bool {
    let replication = server.replication.as_ref();
    replication.is_some_and(|replication| {
        replication.source == Some(source.uuid)
            && replication.host == source.host
            && replication.receiver == Receiver::Yes
            && !replication.applier
    })
}

fn follows(server: &Server, source: &Endpoint) -> bool {
    let Some(replication) = &server.replication else {
        return false;
    };
    let Replication {
        source: uuid,
        host,
        receiver,
        applier,
        semi_sync_enabled,
        ..
    } = replication;
    *uuid == Some(source.uuid)
        && *host == source.host
        && *receiver == Receiver::Yes
        && *applier
        && !semi_sync_enabled
}

/// Whether `source` is configured, running or not. Its UUID is unknown until the first connection
/// and is verified then.
fn is_configured(server: &Server, source: &Endpoint) -> bool {
    server.replication.as_ref().is_some_and(|replication| {
        replication.host == source.host && replication.source.is_none_or(|uuid| uuid == source.uuid)
    })
}

/// Requires a stopped receiver. Keeps the applier running to preserve the relay logs.
async fn repoint(hands: &mut Hands<'_>, source: &Endpoint) -> Result<(), ActError> {
    hands.session.run("START REPLICA SQL_THREAD").await?;
    let server = hands.observe().await?;
    let running = server
        .replication
        .as_ref()
        .is_some_and(|replication| replication.applier);
    if !running {
        let error = server
            .replication
            .and_then(|replication| replication.applier_error);
        return Err(ActError::NotReached(format!(
            "the replication applier is not running, so changing the source would delete the \
             relay logs: {}",
            error.unwrap_or_default()
        )));
    }
    let unapplied = match &server.replication {
        Some(replication) => replication.retrieved.subtract(&server.executed),
        None => GtidSet::default(),
    };
    let change = change(&hands.agent.options, source);
    let changed = hands.session.run(&change).await;
    still_there(hands, &unapplied).await?;
    changed?;
    hands.session.run("START REPLICA IO_THREAD").await?;
    Ok(())
}

/// The applier may have failed just before CHANGE. Renews the incarnation if relay logs were lost
/// or cannot be checked.
async fn still_there(hands: &mut Hands<'_>, unapplied: &GtidSet) -> Result<(), ActError> {
    let lost = match hands.observe().await {
        Ok(server) => {
            let retrieved = server.replication.map(|replication| replication.retrieved);
            unapplied
                .subtract(&server.executed)
                .subtract(&retrieved.unwrap_or_default())
        }
        Err(error) => {
            tracing::warn!(%error, "failed to check the relay logs after changing the source");
            unapplied.clone()
        }
    };
    if lost.is_empty() {
        return Ok(());
    }
    renew_incarnation(hands.agent)?;
    Err(ActError::NotReached(format!(
        "changing the replication source may have deleted unapplied transactions from the relay \
         logs: {lost}"
    )))
}

fn change(options: &Options, source: &Endpoint) -> String {
    let text = |value: &str| value.replace('\\', "\\\\").replace('\'', "''");
    let path = |file| text(&options.tls(file).to_string_lossy());
    format!(
        "CHANGE REPLICATION SOURCE TO SOURCE_HOST='{}', SOURCE_PORT={}, SOURCE_USER='{}', \
         SOURCE_PASSWORD='', SOURCE_SSL=1, SOURCE_SSL_CA='{}', SOURCE_SSL_CERT='{}', \
         SOURCE_SSL_KEY='{}', SOURCE_SSL_VERIFY_SERVER_CERT=1, SOURCE_CONNECT_RETRY=1, \
         SOURCE_RETRY_COUNT=0, SOURCE_HEARTBEAT_PERIOD=0.5",
        text(&source.host),
        source.port,
        text(&options.replicates_as()),
        path(layout::TLS_CA),
        path(layout::TLS_CERT),
        path(layout::TLS_KEY),
    )
}

/// Waits briefly for the receiver to connect. Stops it if the source has the wrong UUID.
async fn attached(hands: &mut Hands<'_>, source: &Endpoint) -> Result<Outcome, ActError> {
    let deadline = Instant::now() + ATTACH_BOUND;
    loop {
        let server = hands.observe().await?;
        let Some(replication) = server.replication else {
            return Err(ActError::NotReached(
                "no source is configured after CHANGE REPLICATION SOURCE".to_owned(),
            ));
        };
        match (replication.receiver, replication.source) {
            (Receiver::Yes, Some(uuid)) if uuid != source.uuid => {
                stop_receiver(hands).await?;
                return Err(ActError::NotReached(format!(
                    "source {}:{} has server UUID {uuid}, expected {}",
                    source.host, source.port, source.uuid
                )));
            }
            (Receiver::Yes, Some(_)) => return Ok(Outcome::Done),
            (Receiver::Yes | Receiver::Connecting | Receiver::No, _) => {}
        }
        if Instant::now() >= deadline {
            // The receiver keeps retrying, and the published state includes its error.
            return Ok(Outcome::Done);
        }
        sleep(STEP).await;
    }
}

/// Enables semi-sync acknowledgements to `source`.
pub(crate) async fn admit(hands: &mut Hands<'_>, source: Uuid) -> Result<Outcome, ActError> {
    let server = hands.observe().await?;
    let Some(replication) = server.replication else {
        return Err(ActError::wrong_state("no replication source is configured"));
    };
    if replication.source != Some(source) || replication.receiver != Receiver::Yes {
        let status = match replication.receiver {
            Receiver::Yes => "Yes",
            Receiver::Connecting => "Connecting",
            Receiver::No => "No",
        };
        let actual = replication
            .source
            .map_or("none".to_owned(), |uuid| uuid.to_string());
        return Err(ActError::wrong_state(format!(
            "the replica is not connected to {source} \
             (Replica_IO_Running: {status}, Source_UUID: {actual})"
        )));
    }
    if replication.semi_sync_enabled && replication.semi_sync_active {
        return Ok(Outcome::Done);
    }
    hands
        .session
        .run("SET GLOBAL rpl_semi_sync_replica_enabled=ON")
        .await?;
    stop_receiver(hands).await?;
    hands.session.run("START REPLICA IO_THREAD").await?;
    let deadline = Instant::now() + ATTACH_BOUND;
    loop {
        let server = hands.observe().await?;
        let active = server.replication.is_some_and(|replication| {
            replication.semi_sync_active && replication.receiver == Receiver::Yes
        });
        if active || Instant::now() >= deadline {
            return Ok(Outcome::Done);
        }
        sleep(STEP).await;
    }
}
