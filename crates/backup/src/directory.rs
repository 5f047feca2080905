//! Removes and empties local directories, off the async threads.

use std::{fs, io, path::Path};

use crate::{error::BackupError, util::blocking};

pub(crate) async fn remove(directory: &Path) -> Result<(), BackupError> {
    let path = directory.to_owned();
    match blocking(move || fs::remove_dir_all(path)).await {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other.map_err(BackupError::file("remove", directory)),
    }
}

/// Replaces `directory` with an empty one.
pub(crate) async fn recreate(directory: &Path) -> Result<(), BackupError> {
    remove(directory).await?;
    fs::create_dir_all(directory).map_err(BackupError::file("create", directory))
}
