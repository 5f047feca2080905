//! Gives one Job at a time an empty work directory on the scratch volume, which Jobs may reuse.

use std::{
    fs::{File, TryLockError},
    path::{Path, PathBuf},
    time::Duration,
};

use tokio::time::{sleep, timeout};

use crate::{directory, error::BackupError};

const LOCK_RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// Shorter than the Pod's termination grace period.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) fn work_dir(volume: &Path) -> PathBuf {
    volume.join("backup")
}

/// Locks the volume until the result is dropped, and removes the files of earlier Jobs. The Pod of
/// a deleted Job may still run on the same node, and neither Job may remove the other's files.
pub(crate) async fn acquire(volume: &Path) -> Result<File, BackupError> {
    let path = volume.join("scratch.lock");
    let lock = File::create(&path).map_err(BackupError::file("create", &path))?;
    loop {
        match lock.try_lock() {
            Ok(()) => break,
            Err(TryLockError::WouldBlock) => sleep(LOCK_RETRY_INTERVAL).await,
            Err(TryLockError::Error(error)) => return Err(BackupError::file("lock", &path)(error)),
        }
    }
    directory::remove(&work_dir(volume)).await?;
    Ok(lock)
}

/// Removes the unencrypted copy that an interrupted Job has left.
pub(crate) async fn clean(volume: &Path) {
    match timeout(CLEANUP_TIMEOUT, acquire(volume)).await {
        Ok(Ok(_)) => {}
        Ok(Err(error)) => tracing::warn!(%error, "failed to clean the scratch volume"),
        Err(_) => tracing::warn!("the scratch volume is busy; the next Job cleans it"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn files_of_another_job_are_removed_only_after_its_end() {
        let volume = tempfile::tempdir().unwrap();
        let other_job = acquire(volume.path()).await.unwrap();
        let copy = work_dir(volume.path()).join("copy");
        std::fs::create_dir_all(&copy).unwrap();
        clean(volume.path()).await;
        assert!(copy.exists());
        drop(other_job);
        acquire(volume.path()).await.unwrap();
        assert!(!copy.exists());
    }
}
