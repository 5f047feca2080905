//! Exclusive lock on the data volume. Child processes inherit it, so an orphaned mysqld keeps the
//! volume locked until it exits.

use std::{
    fs::{self, File, OpenOptions, TryLockError},
    io,
    path::Path,
};

use nix::fcntl::{FcntlArg, FdFlag, fcntl};

/// Guarantees that no other agent or its mysqld is using the volume.
#[derive(Debug)]
pub(crate) struct VolumeLock {
    _file: File,
}

impl VolumeLock {
    /// Returns `None` if another process holds the lock.
    pub(crate) fn try_acquire(agent_dir: &Path) -> io::Result<Option<Self>> {
        fs::create_dir_all(agent_dir)?;
        let file = OpenOptions::new()
            .create(true)
            .truncate(false)
            .read(true)
            .write(true)
            .open(agent_dir.join("lock"))?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Ok(None),
            Err(TryLockError::Error(error)) => return Err(error),
        }
        // Children inherit the descriptor, hence the lock.
        fcntl(&file, FcntlArg::F_SETFD(FdFlag::empty()))?;
        Ok(Some(Self { _file: file }))
    }
}
