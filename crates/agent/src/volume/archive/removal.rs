//! Deletes rollback archives on request or after expiry. The caller must supply the matching GTID
//! set. Deletion is refused during a rollback, which may depend on the archive.

use std::{
    path::{Path, PathBuf},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use gtid::GtidSet;
use wire::RollbackArchive;

use super::ArchiveError;
use super::manifest::{ArchiveLock, read_manifest};
use crate::volume::durable;
use crate::volume::record::{AgentRecordError, read_rollback_marker};

/// Temporary name of an archive that is being deleted.
pub(crate) const DELETING_DIR: &str = "dropped";

#[derive(Debug, thiserror::Error)]
pub(crate) enum ArchiveRemovalError {
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    #[error(transparent)]
    Record(#[from] AgentRecordError),
    #[error("archives cannot be deleted while a rollback is in progress on server {uuid}")]
    RollbackInProgress { uuid: gtid::Uuid },
    #[error("archive {name} holds GTIDs {has}, not the specified {named}")]
    GtidMismatch {
        name: String,
        has: GtidSet,
        named: GtidSet,
    },
    #[error("archive {name} is less than {} s old according to the agent's clock", older_than.as_secs())]
    NotExpired { name: String, older_than: Duration },
    #[error("failed to delete {path}: {source}")]
    Io {
        path: PathBuf,
        source: std::io::Error,
    },
}

/// Durably deletes an archive, or returns `None` if it does not exist. `older_than` is checked
/// against the local clock.
pub(crate) fn remove_archive(
    agent_dir: &Path,
    archive_dir: &Path,
    name: &str,
    gtids: &GtidSet,
    older_than: Option<Duration>,
) -> Result<Option<RollbackArchive>, ArchiveRemovalError> {
    let _lock = ArchiveLock::acquire(archive_dir)?;
    if let Some(undo) = read_rollback_marker(agent_dir)? {
        return Err(ArchiveRemovalError::RollbackInProgress { uuid: undo.uuid });
    }
    let dropped = agent_dir.join(DELETING_DIR);
    let io = |path: &Path| {
        let path = path.to_owned();
        move |source| ArchiveRemovalError::Io { path, source }
    };
    // Clean up after an interrupted deletion.
    durable::remove_directory(&dropped).map_err(io(&dropped))?;
    // Accept only listed names, to prevent path traversal.
    let listed = super::list(archive_dir).map_err(io(archive_dir))?;
    let Some(archive) = listed.into_iter().find(|archive| archive.name == name) else {
        return Ok(None);
    };
    let directory = archive_dir.join(&archive.name);
    if read_manifest(&directory).as_ref() != Some(&archive) || archive.gtids != *gtids {
        return Err(ArchiveRemovalError::GtidMismatch {
            name: archive.name,
            has: archive.gtids,
            named: gtids.clone(),
        });
    }
    if let Some(older_than) = older_than
        && !is_older_than(&archive, older_than)
    {
        let name = archive.name;
        return Err(ArchiveRemovalError::NotExpired { name, older_than });
    }
    durable::rename(&directory, &dropped).map_err(io(&directory))?;
    durable::remove_directory(&dropped).map_err(io(&dropped))?;
    Ok(Some(archive))
}

/// Returns `false` for a missing or future timestamp.
fn is_older_than(archive: &RollbackArchive, min_age: Duration) -> bool {
    let Some(at) = archive.at_seconds else {
        return false;
    };
    let at = UNIX_EPOCH + Duration::from_secs(at);
    SystemTime::now()
        .duration_since(at)
        .is_ok_and(|age| age >= min_age)
}
