//! Applies the persisted list of instances that may replicate from this server (clustering.md,
//! section 14).

use wire::{instance_of, peer_name};

use super::{ActError, Hands};
use crate::{agent::Agent, lock, sql::accounts};

/// Updates the replication accounts to match the persisted list.
pub(crate) async fn apply(hands: &mut Hands<'_>) -> Result<(), ActError> {
    // Stop reporting the unlocked accounts before reading the list, so that no state published
    // under a newer version describes accounts that are being changed.
    let open = lock(&hands.running.facts).peers.take();
    let record = hands.agent.record().ok_or_else(ActError::volume_not_ours)?;
    if open.as_ref() == Some(&record.peers) {
        lock(&hands.running.facts).peers = open;
        return Ok(());
    }
    let accounts = hands.agent.accounts(&record.peers);
    let server = hands.observe().await?;
    let variable = hands
        .session
        .rows("SELECT @@global.super_read_only AS fenced")
        .await?;
    let fenced = variable
        .first()
        .and_then(|row| crate::sql::session::text(row, "fenced"));
    if fenced.as_deref() == Some("0") {
        keep_only(hands, &accounts).await?;
    } else {
        through_window(hands, server.offline, &accounts).await?;
    }
    lock(&hands.running.facts).peers = Some(record.peers);
    Ok(())
}

/// `super_read_only` blocks account statements for all users. Disables it temporarily while
/// `read_only` and `offline_mode` keep clients out.
async fn through_window(
    hands: &mut Hands<'_>,
    offline: bool,
    accounts: &[accounts::Account],
) -> Result<(), ActError> {
    if !offline {
        hands.session.run("SET GLOBAL offline_mode=ON").await?;
    }
    let opened = async {
        hands.session.run("SET GLOBAL read_only=ON").await?;
        hands.session.run("SET GLOBAL super_read_only=OFF").await?;
        keep_only(hands, accounts).await
    };
    let done = opened.await;
    let shut = hands.session.run("SET GLOBAL super_read_only=ON").await;
    if let Err(error) = shut {
        // A restart restores `super_read_only`.
        tracing::error!(%error, "failed to restore super_read_only; killing mysqld");
        hands.running.child.kill().await;
        return Err(ActError::Sql(error));
    }
    if !offline {
        hands.session.run("SET GLOBAL offline_mode=OFF").await?;
    }
    Ok(done?)
}

async fn keep_only(
    hands: &mut Hands<'_>,
    peers: &[accounts::Account],
) -> Result<(), crate::sql::session::SqlError> {
    let agent = hands.agent;
    let past = |user: &str| is_past(agent, user);
    accounts::keep_only(&mut hands.session, peers, past).await
}

/// Upper bound on ordinals (`spec.replicas` is at most 9).
const ORDINALS: u32 = 64;
/// Upper bound on the volume generations searched for obsolete accounts.
const GENERATIONS: u32 = 64;

/// Whether a replication account belongs to a scaled-down instance or a replaced volume. Other
/// accounts with the same prefix may have been created by a user.
fn is_past(agent: &Agent, user: &str) -> bool {
    let record = agent.record();
    let cluster = agent.options.instance.rsplit_once('-');
    let (Some(record), Some((cluster, _))) = (record, cluster) else {
        return false;
    };
    let wanted = record.told.map(|told| told.topology.instances);
    let unwanted = wanted.into_iter().flat_map(|wanted| wanted..ORDINALS);
    let unwanted = unwanted.map(|ordinal| format!("{cluster}-{ordinal}"));
    let peers = record.peers.iter().map(|peer| instance_of(peer).to_owned());
    peers.chain(unwanted).any(|instance| {
        (0..GENERATIONS).any(|one| accounts::user(&peer_name(&instance, one)) == user)
    })
}
