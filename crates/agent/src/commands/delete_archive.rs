//! `DropArchive`: deletes a rollback archive after its retention period. The GTIDs must match the
//! command, and the archive must also have expired by the agent's clock.

use std::{sync::Arc, time::Duration};

use gtid::GtidSet;
use wire::CommandOutcome;

use crate::error::CommandError;
use crate::state::Agent;
use crate::volume::archive::removal::{ArchiveRemovalError, remove_archive};

/// Also succeeds if the archive does not exist.
pub(crate) async fn delete_expired(
    agent: &Arc<Agent>,
    name: &str,
    gtids: &GtidSet,
    older_than_seconds: u64,
) -> Result<CommandOutcome, CommandError> {
    let worker = Arc::clone(agent);
    let name = name.to_owned();
    let gtids = gtids.clone();
    let removed = tokio::task::spawn_blocking(move || {
        let options = &worker.options;
        let older_than = Duration::from_secs(older_than_seconds);
        let removed = remove_archive(
            &options.agent_dir,
            &options.archive_dir(),
            &name,
            &gtids,
            Some(older_than),
        );
        worker.volume_status.refresh_archives();
        worker.volume_status.refresh_disk();
        removed
    })
    .await
    .map_err(CommandError::failed)?;
    match removed {
        Ok(Some(archive)) => {
            tracing::info!(name = archive.name, gtids = %archive.gtids, "deleted expired rollback archive");
            Ok(CommandOutcome::Done)
        }
        Ok(None) => Ok(CommandOutcome::Done),
        Err(
            error @ (ArchiveRemovalError::RollbackInProgress { .. }
            | ArchiveRemovalError::GtidMismatch { .. }
            | ArchiveRemovalError::NotExpired { .. }),
        ) => Err(CommandError::wrong_state(error.to_string())),
        Err(ArchiveRemovalError::Archive(error)) => Err(error.into()),
        Err(ArchiveRemovalError::Record(error)) => Err(error.into()),
        Err(ArchiveRemovalError::Io { path: _, source }) => Err(CommandError::Io {
            operation: "delete the rollback archive",
            source,
        }),
    }
}
