//! `Trim`: truncates provably unacknowledged transactions from the last binlog before crash
//! recovery commits them (fact 1). This lets a former primary rejoin without a clone.
//!
//! The result is verified at startup (fact 2). If InnoDB had committed any of them, mysqld is
//! killed and the data must be discarded.

use std::sync::Arc;

use gtid::GtidSet;
use wire::{
    CommandOutcome, DataDirState, RecordRevision, RejectionReason, RollbackMarker, RollbackMethod,
};

use super::{require_data, require_stopped};
use crate::error::CommandError;
use crate::jobs::supervisor;
use crate::operations::renew_incarnation;
use crate::options::Options;
use crate::state::Agent;
use crate::state::published::PublishedState;
use crate::volume::archive::ArchiveError;
use crate::volume::live_binlog::LiveBinlog;
use crate::volume::record;
use crate::volume::truncation::{
    BinlogTruncator, TruncationError, check_truncatable, find_truncation_range,
    required_archive_bytes,
};

/// Truncates the binlog and starts mysqld. The published state shows the result. `epoch` is the
/// one whose transactions are rolled back, which may precede that of `revision`.
pub(crate) async fn truncate_and_start(
    agent: &Arc<Agent>,
    revision: RecordRevision,
    epoch: u64,
    kept: &GtidSet,
) -> Result<CommandOutcome, CommandError> {
    let state = agent.published.get();
    let on_disk = require_data(state.volume)?;
    if agent.mysqld_slot.running().is_some() && on_disk.rollback.is_some() {
        // A previous attempt of this command has already started mysqld.
        return Ok(CommandOutcome::Started);
    }
    require_stopped(&agent.published, &agent.mysqld_slot)?;
    if let Some(job) = state.job {
        return Err(CommandError::job_in_progress(&job));
    }
    if state.terminating {
        return Err(CommandError::wrong_state("the instance is shutting down"));
    }
    let worker = Arc::clone(agent);
    let kept = kept.clone();
    let outcome = tokio::task::spawn_blocking(move || {
        let outcome = run_truncation(&worker, &on_disk, epoch, &kept).and_then(|truncated| {
            if truncated {
                supervisor::start_mysqld(&worker, revision).map(|()| CommandOutcome::Started)
            } else {
                Ok(CommandOutcome::Done)
            }
        });
        if outcome.is_err() {
            // After a successful start, the volume is rescanned when mysqld exits.
            worker.volume_status.refresh(&LiveBinlog::default());
        }
        outcome
    });
    outcome.await.map_err(CommandError::failed)?
}

/// Runs the steps that precede startup. Returns `false` if there is nothing to roll back.
fn run_truncation(
    agent: &Agent,
    on_disk: &DataDirState,
    epoch: u64,
    kept: &GtidSet,
) -> Result<bool, CommandError> {
    let Some(marker) = begin_truncation(&agent.options, &agent.published, on_disk, epoch, kept)?
    else {
        return Ok(false);
    };
    let archive = agent.options.archive_dir();
    let truncator = BinlogTruncator {
        datadir: &agent.options.datadir,
        archive: &archive,
        marker: &marker,
    };
    renew_incarnation(&agent.record_store)?;
    for step in truncator.remaining_steps().map_err(to_command_error)? {
        tracing::info!(%step, uuid = %marker.uuid, epoch = marker.epoch, "running binlog truncation step");
        truncator.execute_step(&step).map_err(to_command_error)?;
    }
    agent.volume_status.publish_rollback_start(&marker);
    Ok(true)
}

/// Checks the preconditions and writes the rollback marker.
fn begin_truncation(
    options: &Options,
    published: &PublishedState,
    on_disk: &DataDirState,
    epoch: u64,
    kept: &GtidSet,
) -> Result<Option<RollbackMarker>, CommandError> {
    match &on_disk.rollback {
        Some(marker) if marker.method == RollbackMethod::Trim => return Ok(Some(marker.clone())),
        Some(marker) => {
            return Err(CommandError::wrong_state(format!(
                "the data of server {} is already being discarded",
                marker.uuid
            )));
        }
        None => {}
    }
    let errant = on_disk.binlog.union(&on_disk.relay).subtract(kept);
    if errant.is_empty() {
        return Ok(None);
    }
    check_truncatable(on_disk, &errant).map_err(CommandError::wrong_state)?;
    let uuid = on_disk
        .uuid
        .ok_or_else(|| CommandError::wrong_state("the data directory has no server UUID"))?;
    let (path, range) = find_truncation_range(&options.datadir, kept).map_err(to_command_error)?;
    let Some(range) = range.filter(|range| range.gtids == errant) else {
        return Err(CommandError::wrong_state(format!(
            "{} no longer contains {errant}",
            path.display()
        )));
    };
    let free = published.get().disk.free_bytes;
    if free < required_archive_bytes(&range) {
        return Err(CommandError::refused(
            RejectionReason::NoSpace,
            format!(
                "saving transactions {errant} requires {} bytes, but only {free} are free",
                required_archive_bytes(&range)
            ),
        ));
    }
    let marker = RollbackMarker {
        uuid,
        epoch,
        kept: kept.clone(),
        method: RollbackMethod::Trim,
        fallback_reason: String::new(),
    };
    record::write_rollback_marker(&options.agent_dir, &marker)?;
    Ok(Some(marker))
}

/// Reports permanent errors as refusals, so that the operator falls back to a clone.
fn to_command_error(error: TruncationError) -> CommandError {
    let is_full = |source: &std::io::Error| source.kind() == std::io::ErrorKind::StorageFull;
    if matches!(&error, TruncationError::Archive(ArchiveError::Io { source, .. }) if is_full(source))
    {
        return CommandError::refused(RejectionReason::NoSpace, error.to_string());
    }
    if error.is_permanent() {
        CommandError::wrong_state(error.to_string())
    } else {
        error.into()
    }
}
