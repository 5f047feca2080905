//! Applies the persisted list of instances that may replicate from this server (clustering.md,
//! section 14).

use wire::{instance_of_peer, peer_name};

use super::CommandSession;
use crate::error::CommandError;
use crate::options::Options;
use crate::sql::accounts;
use crate::sql::session::{Session, SqlError, first_text};
use crate::state::record_store::RecordStore;
use crate::state::running::RunningMysqld;
use crate::util::lock;

/// A clone or a former primary has enabled events.
const RUNNABLE_EVENTS_QUERY: &str = "SELECT 1 FROM information_schema.events \
     WHERE status='ENABLED' AND @@global.event_scheduler='ON' LIMIT 1";

pub(crate) async fn apply(context: &mut CommandSession<'_>) -> Result<(), CommandError> {
    // Stop reporting the unlocked accounts before reading the list, so that no state published
    // under a newer version describes accounts that are being changed.
    let unlocked = lock(&context.running.state).peers.take();
    let record = context.agent.record_store.require()?;
    if unlocked.as_ref() == Some(&record.peers) {
        lock(&context.running.state).peers = unlocked;
        return Ok(());
    }
    write_accounts(context, &[], record.peers).await
}

/// Reloads grant tables that were changed directly, runs `local_accounts` and recreates the
/// replication accounts.
pub(crate) async fn restore(
    context: &mut CommandSession<'_>,
    local_accounts: &[String],
) -> Result<(), CommandError> {
    lock(&context.running.state).peers = None;
    let record = context.agent.record_store.require()?;
    let reload = accounts::reload_statements(&context.agent.replication_accounts(&record.peers));
    write_accounts(
        context,
        &[&reload[..], local_accounts].concat(),
        record.peers,
    )
    .await
}

async fn write_accounts(
    context: &mut CommandSession<'_>,
    preparation: &[String],
    peers: Vec<String>,
) -> Result<(), CommandError> {
    let accounts = context.agent.replication_accounts(&peers);
    let server = context.observe().await?;
    allow_account_changes(context.running, &mut context.session).await?;
    let query = "SELECT @@global.super_read_only AS fenced";
    let fenced = first_text(&context.session.query(query).await?, "fenced");
    if fenced.as_deref() == Some("0") {
        update_accounts(context, preparation, &accounts).await?;
    } else {
        // Disabling `super_read_only` restarts the event scheduler, and `read_only` does not stop
        // an event with a privileged definer from writing an errant transaction.
        let events = context.session.query(RUNNABLE_EVENTS_QUERY).await?;
        let has_events = !events.is_empty();
        if has_events {
            context.execute("SET GLOBAL event_scheduler=OFF").await?;
        }
        let updated =
            update_accounts_while_read_only(context, server.offline, preparation, &accounts).await;
        if has_events {
            context.execute("SET GLOBAL event_scheduler=ON").await?;
        }
        updated?;
    }
    let mut runtime = lock(&context.running.state);
    runtime.last_applied_peers.clone_from(&peers);
    runtime.peers = Some(peers);
    Ok(())
}

/// `super_read_only` blocks account statements for all users. Disables it temporarily while
/// `read_only` and `offline_mode` keep clients out.
async fn update_accounts_while_read_only(
    context: &mut CommandSession<'_>,
    offline: bool,
    preparation: &[String],
    accounts: &[accounts::ReplicationAccount],
) -> Result<(), CommandError> {
    if !offline {
        context.execute("SET GLOBAL offline_mode=ON").await?;
    }
    let update = async {
        context.execute("SET GLOBAL read_only=ON").await?;
        context.execute("SET GLOBAL super_read_only=OFF").await?;
        update_accounts(context, preparation, accounts).await
    };
    let done = update.await;
    let restored = context.execute("SET GLOBAL super_read_only=ON").await;
    if let Err(error) = restored {
        // A restart restores `super_read_only`.
        tracing::error!(%error, "failed to restore super_read_only; killing mysqld");
        context.running.child.kill().await;
        return Err(CommandError::Sql(error));
    }
    if !offline {
        context.execute("SET GLOBAL offline_mode=OFF").await?;
    }
    Ok(done?)
}

async fn update_accounts(
    context: &mut CommandSession<'_>,
    preparation: &[String],
    peers: &[accounts::ReplicationAccount],
) -> Result<(), SqlError> {
    let agent = context.agent;
    let is_obsolete = |user: &str| is_obsolete_account(&agent.options, &agent.record_store, user);
    accounts::reconcile_accounts(&mut context.session, preparation, peers, is_obsolete).await
}

/// Upper bound on ordinals (`spec.replicas` is at most 9).
const MAX_ORDINALS: u32 = 64;
const MAX_GENERATIONS: u32 = 64;

/// Whether a replication account belongs to a scaled-down instance or a replaced volume. Other
/// accounts with the same prefix may have been created by a user.
fn is_obsolete_account(options: &Options, record_store: &RecordStore, user: &str) -> bool {
    let record = record_store.get();
    let cluster = options.instance.rsplit_once('-');
    let (Some(record), Some((cluster, _))) = (record, cluster) else {
        return false;
    };
    let desired = record.last_topology.map(|stored| stored.topology.instances);
    let scaled_down = desired
        .into_iter()
        .flat_map(|desired| desired..MAX_ORDINALS)
        .map(|ordinal| format!("{cluster}-{ordinal}"));
    let peers = record
        .peers
        .iter()
        .map(|peer| instance_of_peer(peer).to_owned());
    peers.chain(scaled_down).any(|instance| {
        (0..MAX_GENERATIONS).any(|generation| {
            accounts::replication_user_name(&peer_name(&instance, generation)) == user
        })
    })
}

/// Turns off `super_read_only` on a standby primary, where `read_only` still rejects unprivileged
/// clients. The monitor turns it on again, because that waits for commits, which may in turn be
/// waiting for the account change.
pub(crate) async fn allow_account_changes(
    running: &RunningMysqld,
    session: &mut Session,
) -> Result<(), SqlError> {
    if lock(&running.state).source.is_none() {
        return Ok(());
    }
    session.execute("SET GLOBAL super_read_only=OFF").await
}
