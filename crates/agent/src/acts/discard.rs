//! `Discard` and `DiscardRelayLogs`: save errant transactions to a rollback archive and remove them
//! from the instance.
//!
//! Each step is fsynced before the next, and the rollback marker allows resuming after a crash
//! (clustering.md, section 1).

use std::sync::Arc;

use gtid::{GtidSet, Uuid};
use katazuke_core::standing::is_relay_log_damage;
use wire::{ArchiveReason, JobKind, OnDisk, Outcome, Refusal, Undo, Undoing, Volume};

use super::{
    ActError, Hands, fence::stop_receiver, gated, initialise::pristine, promote::stop_applier,
    renew_incarnation, under_way,
};
use crate::{
    agent::Agent,
    volume::{
        archive::{Logs, Undone, keep},
        durable,
        live_binlog::LiveBinlog,
        record,
    },
};

/// Temporary name of a data directory that is being deleted.
const DISCARDED: &str = "discarded";

/// Saves the transactions outside `kept`, then deletes the data directory.
pub(crate) async fn discard(
    agent: &Arc<Agent>,
    epoch: u64,
    kept: &GtidSet,
) -> Result<Outcome, ActError> {
    gated(agent)?;
    if under_way(agent, JobKind::Discard)? {
        return Ok(Outcome::Started);
    }
    let on_disk = match agent.state().volume {
        Volume::Data { on_disk } => on_disk,
        Volume::Empty | Volume::Partial { .. } => return Ok(Outcome::Done),
        Volume::Unreadable { message } => return Err(ActError::wrong_state(message)),
        Volume::Locked => return Err(ActError::volume_not_ours()),
    };
    let worker = Arc::clone(agent);
    let kept = kept.clone();
    let done = tokio::task::spawn_blocking(move || {
        let done = empty(&worker, &on_disk, epoch, &kept);
        worker.refresh_volume(&LiveBinlog::default());
        done
    });
    match done.await {
        Ok(done) => done?,
        Err(error) => return Err(ActError::NotReached(error.to_string())),
    }
    prepare(agent);
    Ok(Outcome::Done)
}

fn empty(agent: &Agent, on_disk: &OnDisk, epoch: u64, kept: &GtidSet) -> Result<(), ActError> {
    let io = |doing| move |source| ActError::Io { doing, source };
    let (datadir, agent_dir) = (&agent.options.datadir, &agent.options.agent_dir);
    // Resume a rollback with its original parameters. A binlog truncation becomes a discard.
    let undo = match (&on_disk.undo, on_disk.uuid) {
        (Some(undo), _) => Undo {
            how: Undoing::Discard,
            ..undo.clone()
        },
        (None, Some(uuid)) => Undo {
            uuid,
            epoch,
            kept: kept.clone(),
            how: Undoing::Discard,
            why: String::new(),
        },
        (None, None) => {
            return Err(ActError::wrong_state(
                "the data directory has no server UUID and no rollback is in progress",
            ));
        }
    };
    record::write_undo(agent_dir, &undo)?;
    let tail = on_disk.binlog.union(&on_disk.relay).subtract(&undo.kept);
    // An earlier truncation has already saved and removed the transactions.
    let is_cut = tail.is_empty() && on_disk.undo.is_some();
    if !is_cut {
        let undone = Undone {
            uuid: undo.uuid,
            epoch: undo.epoch,
            kept: &undo.kept,
            reason: ArchiveReason::Reclone,
        };
        keep(
            datadir,
            &agent.options.archive(),
            on_disk,
            (undone, &tail),
            Logs::All,
        )?;
    }
    renew_incarnation(agent)?;
    durable::remove_file(&datadir.join("auto.cnf")).map_err(io("remove auto.cnf"))?;
    let discarded = agent_dir.join(DISCARDED);
    durable::remove_directory(&discarded).map_err(io("remove previously discarded data"))?;
    durable::rename(datadir, &discarded).map_err(io("rename the data directory for deletion"))?;
    agent.amend_record(|record| record.unlogged = GtidSet::default())?;
    record::remove_undo(agent_dir)?;
    durable::remove_directory(&discarded).map_err(io("remove the discarded data"))
}

/// Pre-initializes a data directory in the background if the volume is empty.
pub(crate) fn prepare(agent: &Arc<Agent>) {
    if agent.state().volume != Volume::Empty {
        return;
    }
    let agent = Arc::clone(agent);
    tokio::spawn(async move {
        if let Err(error) = pristine(&agent).await {
            // The command that needs the directory retries and reports the error.
            tracing::warn!(%error, "failed to pre-initialize a data directory");
        }
    });
}

/// Deletes relay logs that hold unapplied errant transactions, or that are corrupt and can be
/// fetched from the source again.
pub(crate) async fn discard_relay_logs(
    hands: &mut Hands<'_>,
    kept: &GtidSet,
) -> Result<Outcome, ActError> {
    let server = hands.observe().await?;
    let Some(replication) = &server.replication else {
        return Ok(Outcome::Done);
    };
    let applied = server.executed.subtract(kept);
    if !applied.is_empty() {
        return Err(ActError::refused(
            Refusal::Errant,
            format!("errant transactions are already applied: {applied}"),
        ));
    }
    let error = replication.applier_error.as_deref();
    let damaged = error.is_some_and(is_relay_log_damage);
    if replication.retrieved.subtract(kept).is_empty() && !damaged {
        return Ok(Outcome::Done);
    }
    stop_receiver(hands).await?;
    stop_applier(hands).await?;
    let stopped = hands.observe().await?;
    let applied = stopped.executed.subtract(kept);
    if !applied.is_empty() {
        return Err(ActError::refused(
            Refusal::Errant,
            format!("errant transactions were applied while stopping replication: {applied}"),
        ));
    }
    let mut tail = stopped
        .replication
        .map(|replication| replication.retrieved)
        .unwrap_or_default()
        .subtract(kept);
    if let (true, Some(source)) = (damaged, replication.source) {
        // The source wrote these after the command was issued and still has them.
        tail = tail.subtract(&tail.only(source));
    }
    if !tail.is_empty() {
        keep_relay_logs(hands, (server.uuid, kept), &tail)?;
    }
    renew_incarnation(hands.agent)?;
    hands.session.run("RESET REPLICA ALL").await?;
    let begun = hands.agent.begin_observation(hands.running);
    crate::lock(&hands.running.facts)
        .relay
        .begin_anew(begun.number);
    hands.observe().await?;
    Ok(Outcome::Done)
}

fn keep_relay_logs(
    hands: &Hands<'_>,
    (uuid, kept): (Uuid, &GtidSet),
    tail: &GtidSet,
) -> Result<(), ActError> {
    let seen = hands.agent.state().seen;
    let on_disk = OnDisk {
        uuid: Some(uuid),
        binlog: GtidSet::default(),
        relay: tail.clone(),
        tail: Vec::new(),
        undo: None,
    };
    let undone = Undone {
        uuid,
        epoch: seen.epoch,
        kept,
        reason: ArchiveReason::Discard,
    };
    let options = &hands.agent.options;
    keep(
        &options.datadir,
        &options.archive(),
        &on_disk,
        (undone, tail),
        Logs::Relay,
    )?;
    hands.agent.refresh_archives();
    Ok(())
}
