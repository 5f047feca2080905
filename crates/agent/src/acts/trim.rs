//! `Trim`: truncates provably unacknowledged transactions from the last binlog before crash
//! recovery commits them (fact 1). This lets a former primary rejoin without a clone.
//!
//! The result is verified at startup (fact 2). If InnoDB had committed any of them, mysqld is
//! killed and the data must be discarded.

use std::sync::Arc;

use gtid::GtidSet;
use wire::{OnDisk, Outcome, Refusal, Undo, Undoing, Volume};

use super::{ActError, gated, renew_incarnation};
use crate::{
    agent::{Agent, Running},
    gate,
    sql::session::{Session, SqlError},
    volume::{
        archive::ArchiveError,
        live_binlog::LiveBinlog,
        record,
        trim::{Trim, TrimError, needed_bytes, tail, trimmable},
    },
};

/// Truncates the binlog and starts mysqld. The published state shows the result.
pub(crate) async fn trim(
    agent: &Arc<Agent>,
    version: u64,
    epoch: u64,
    kept: &GtidSet,
) -> Result<Outcome, ActError> {
    let state = agent.state();
    let on_disk = match state.volume {
        Volume::Data { on_disk } => on_disk,
        Volume::Empty | Volume::Partial { .. } => {
            return Err(ActError::wrong_state("the volume contains no data"));
        }
        Volume::Unreadable { message } => return Err(ActError::wrong_state(message)),
        Volume::Locked => return Err(ActError::volume_not_ours()),
    };
    if agent.running().is_some() && on_disk.undo.is_some() {
        // A previous attempt of this command has already started mysqld.
        return Ok(Outcome::Started);
    }
    gated(agent)?;
    if let Some(job) = state.job {
        return Err(ActError::wrong_state(format!(
            "a {} job is in progress: {}",
            job.kind, job.stage
        )));
    }
    if state.terminating {
        return Err(ActError::wrong_state("the Pod is being deleted"));
    }
    let worker = Arc::clone(agent);
    let kept = kept.clone();
    let booted = tokio::task::spawn_blocking(move || {
        let booted = cut(&worker, &on_disk, epoch, &kept).and_then(|has_tail| match has_tail {
            true => gate::open(&worker, version).map(|()| Outcome::Started),
            false => Ok(Outcome::Done),
        });
        if booted.is_err() {
            // After a successful start, the volume is rescanned when mysqld exits.
            worker.refresh_volume(&LiveBinlog::default());
        }
        booted
    });
    booted
        .await
        .map_err(|error| ActError::NotReached(error.to_string()))?
}

/// Runs the steps that precede startup. Returns `false` if there is nothing to roll back.
fn cut(agent: &Agent, on_disk: &OnDisk, epoch: u64, kept: &GtidSet) -> Result<bool, ActError> {
    let Some(undo) = begin(agent, on_disk, epoch, kept)? else {
        return Ok(false);
    };
    let archive = agent.options.archive();
    let trim = Trim {
        datadir: &agent.options.datadir,
        archive: &archive,
        undo: &undo,
    };
    renew_incarnation(agent)?;
    for step in trim.steps().map_err(refused)? {
        tracing::info!(%step, uuid = %undo.uuid, epoch = undo.epoch, "running binlog truncation step");
        trim.take(&step).map_err(refused)?;
    }
    agent.undo_began(&undo);
    Ok(true)
}

/// Checks the preconditions and writes the rollback marker.
fn begin(
    agent: &Agent,
    on_disk: &OnDisk,
    epoch: u64,
    kept: &GtidSet,
) -> Result<Option<Undo>, ActError> {
    match &on_disk.undo {
        Some(undo) if undo.how == Undoing::Trim => return Ok(Some(undo.clone())),
        Some(undo) => {
            return Err(ActError::wrong_state(format!(
                "the data of server {} is already being discarded",
                undo.uuid
            )));
        }
        None => {}
    }
    let goes = on_disk.binlog.union(&on_disk.relay).subtract(kept);
    if goes.is_empty() {
        return Ok(None);
    }
    trimmable(on_disk, &goes).map_err(ActError::wrong_state)?;
    let uuid = on_disk
        .uuid
        .ok_or_else(|| ActError::wrong_state("the data directory has no server UUID"))?;
    let (path, cut) = tail(&agent.options.datadir, kept).map_err(refused)?;
    let Some(cut) = cut.filter(|cut| cut.gtids == goes) else {
        return Err(ActError::wrong_state(format!(
            "{} no longer contains {goes}",
            path.display()
        )));
    };
    let free = agent.state().disk.free_bytes;
    if free < needed_bytes(&cut) {
        return Err(ActError::refused(
            Refusal::NoSpace,
            format!(
                "saving transactions {goes} requires {} bytes, but only {free} are free",
                needed_bytes(&cut)
            ),
        ));
    }
    let undo = Undo {
        uuid,
        epoch,
        kept: kept.clone(),
        how: Undoing::Trim,
        why: String::new(),
    };
    record::write_undo(&agent.options.agent_dir, &undo)?;
    Ok(Some(undo))
}

/// Reports permanent errors as refusals, so that the operator falls back to a clone.
fn refused(error: TrimError) -> ActError {
    let is_full = |source: &std::io::Error| source.kind() == std::io::ErrorKind::StorageFull;
    if matches!(&error, TrimError::Archive(ArchiveError::Keep { source, .. }) if is_full(source)) {
        return ActError::refused(Refusal::NoSpace, error.to_string());
    }
    match error.is_lasting() {
        true => ActError::wrong_state(error.to_string()),
        false => error.into(),
    }
}

/// Checks that no truncated transaction survived recovery (fact 2), and otherwise marks the data
/// for discarding. Runs once per start, before the server state is published.
pub(crate) async fn verify(
    agent: &Agent,
    running: &Running,
    session: &mut Session,
) -> Result<(), SqlError> {
    const EXECUTED: &str = "SELECT @@global.gtid_executed AS executed";
    let agent_dir = &agent.options.agent_dir;
    let failed = |what: String| SqlError::Answer {
        statement: EXECUTED.to_owned(),
        what,
    };
    let Some(undo) = record::read_undo(agent_dir).map_err(|error| failed(error.to_string()))?
    else {
        return Ok(());
    };
    let executed = session.gtids(EXECUTED, "executed").await?;
    let executed = executed.ok_or_else(|| failed("no rows returned".to_owned()))?;
    let left = executed.subtract(&undo.kept);
    if left.is_empty() && undo.how == Undoing::Trim {
        record::remove_undo(agent_dir).map_err(|error| failed(error.to_string()))?;
        agent.publish(|state| {
            if let Volume::Data { on_disk } = &mut state.volume {
                on_disk.undo = None;
            }
        });
        tracing::info!(uuid = %undo.uuid, epoch = undo.epoch, "rolled back unacknowledged transactions");
        return Ok(());
    }
    let why = format!("InnoDB had already committed {left}, which was truncated from the binlog");
    let discard = Undo {
        how: Undoing::Discard,
        why: why.clone(),
        ..undo
    };
    record::write_undo(agent_dir, &discard).map_err(|error| failed(error.to_string()))?;
    tracing::error!(reason = %why, "rollback failed; killing mysqld to re-clone the instance");
    running.child.kill().await;
    Err(failed(why))
}
