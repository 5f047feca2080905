//! Deletes rollback archives on request or after expiry. The caller must supply the matching GTID
//! set. Deletion is refused during a rollback, which may depend on the archive.

use std::{
    path::{Path, PathBuf},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use gtid::GtidSet;
use wire::Archive;

use super::{
    ArchiveError,
    manifest::{Lock, read},
};
use crate::volume::{
    durable,
    record::{RecordError, read_undo},
};

/// Temporary name of an archive that is being deleted.
pub(crate) const DROPPED: &str = "dropped";

/// An archive could not be deleted.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RemovalError {
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    #[error(transparent)]
    Record(#[from] RecordError),
    #[error("archives cannot be deleted while a rollback is in progress on server {uuid}")]
    UnderWay { uuid: gtid::Uuid },
    #[error("archive {name} holds GTIDs {has}, not the specified {named}")]
    Another {
        name: String,
        has: GtidSet,
        named: GtidSet,
    },
    #[error("archive {name} is less than {} s old according to the agent's clock", older_than.as_secs())]
    TooYoung { name: String, older_than: Duration },
    #[error("failed to delete {path}: {source}")]
    Io {
        path: PathBuf,
        source: std::io::Error,
    },
}

/// Durably deletes an archive, or returns `None` if it does not exist. `older_than` is checked
/// against the local clock.
pub(crate) fn remove(
    agent_dir: &Path,
    archive_dir: &Path,
    (name, gtids): (&str, &GtidSet),
    older_than: Option<Duration>,
) -> Result<Option<Archive>, RemovalError> {
    let _lock = Lock::take(archive_dir)?;
    if let Some(undo) = read_undo(agent_dir)? {
        return Err(RemovalError::UnderWay { uuid: undo.uuid });
    }
    let dropped = agent_dir.join(DROPPED);
    let io = |path: &Path| {
        let path = path.to_owned();
        move |source| RemovalError::Io { path, source }
    };
    // Clean up after an interrupted deletion.
    durable::remove_directory(&dropped).map_err(io(&dropped))?;
    // Accept only listed names, to prevent path traversal.
    let listed = super::list(archive_dir).map_err(io(archive_dir))?;
    let Some(archive) = listed.into_iter().find(|archive| archive.name == name) else {
        return Ok(None);
    };
    let directory = archive_dir.join(&archive.name);
    if read(&directory).as_ref() != Some(&archive) || archive.gtids != *gtids {
        return Err(RemovalError::Another {
            name: archive.name,
            has: archive.gtids,
            named: gtids.clone(),
        });
    }
    if let Some(older_than) = older_than
        && !is_older(&archive, older_than)
    {
        let name = archive.name;
        return Err(RemovalError::TooYoung { name, older_than });
    }
    durable::rename(&directory, &dropped).map_err(io(&directory))?;
    durable::remove_directory(&dropped).map_err(io(&dropped))?;
    Ok(Some(archive))
}

/// Returns `false` for a missing or future timestamp.
fn is_older(archive: &Archive, than: Duration) -> bool {
    let Some(at) = archive.at_seconds else {
        return false;
    };
    let at = UNIX_EPOCH + Duration::from_secs(at);
    SystemTime::now()
        .duration_since(at)
        .is_ok_and(|age| age >= than)
}
