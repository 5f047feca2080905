//! Allows one cluster per machine and one command per cluster at a time.
//!
//! The owner file is valid while the state directory it names is in use. It also stores the host
//! state to restore, because that directory may be deleted while the cluster runs.

use std::fs::{File, OpenOptions, TryLockError};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use crate::host::{HostError, create_folder, remove_file};

use super::host_changes::SavedHostState;
use super::layout::{Layout, OWNER_FILE};
use super::{ClusterError, cgroup};

/// A forked child of a killed command keeps the lock until it calls exec.
const LOCK_TIMEOUT: Duration = Duration::from_secs(1);

/// Held while a command changes the cluster. Released when the process exits.
#[derive(Debug)]
pub(super) struct StateLock {
    _lock: File,
}

impl StateLock {
    pub(super) fn acquire(layout: &Layout) -> Result<Self, ClusterError> {
        create_folder(&layout.state)?;
        let path = layout.lock();
        let failed = |source| HostError::File {
            operation: "lock",
            path: path.clone(),
            source,
        };
        let lock = OpenOptions::new()
            .create(true)
            .truncate(false)
            .write(true)
            .open(&path)
            .map_err(failed)?;
        let deadline = Instant::now() + LOCK_TIMEOUT;
        loop {
            match lock.try_lock() {
                Ok(()) => return Ok(Self { _lock: lock }),
                Err(TryLockError::Error(source)) => return Err(failed(source).into()),
                Err(TryLockError::WouldBlock) if Instant::now() > deadline => {
                    return Err(ClusterError::Busy {
                        folder: layout.state.clone(),
                    });
                }
                Err(TryLockError::WouldBlock) => std::thread::sleep(Duration::from_millis(10)),
            }
        }
    }
}

/// The owner of the cluster on this machine.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Owner {
    Unowned,
    ThisCheckout,
    OtherCheckout(PathBuf),
    /// The state directory was deleted or nothing runs, so any checkout may clean up.
    Abandoned,
}

#[derive(Debug, Serialize, Deserialize)]
struct OwnerRecord {
    folder: PathBuf,
    before: SavedHostState,
}

fn read_owner_record() -> Option<OwnerRecord> {
    serde_json::from_str(&std::fs::read_to_string(OWNER_FILE).ok()?).ok()
}

pub(super) fn owner(layout: &Layout) -> Owner {
    match read_owner_record() {
        // A claim that was never finished: nothing was changed under it.
        None if Path::new(OWNER_FILE).exists() => Owner::Abandoned,
        None => Owner::Unowned,
        Some(claim) if claim.folder == layout.state => Owner::ThisCheckout,
        Some(claim) if is_in_use(&claim.folder) => Owner::OtherCheckout(claim.folder),
        Some(_) => Owner::Abandoned,
    }
}

/// Whether a command holds the directory's lock or the cluster has a process. The owner file
/// outlives both if they are killed, and survives a reboot where `/run` is not a tmpfs.
fn is_in_use(folder: &Path) -> bool {
    let state = folder.to_owned();
    // The lock is checked first, because `up` releases it only after it has started the processes.
    let is_locked = || File::open(Layout { state }.lock()).is_ok_and(|it| it.try_lock().is_err());
    folder.exists() && (is_locked() || cgroup::has_processes().unwrap_or(true))
}

/// The host state that was saved before the cluster started.
pub(super) fn saved_host_state() -> Option<SavedHostState> {
    read_owner_record().map(|claim| claim.before)
}

/// Fails if another checkout's cluster is running.
pub(super) fn check_no_other_owner(layout: &Layout) -> Result<(), ClusterError> {
    match owner(layout) {
        Owner::Unowned | Owner::ThisCheckout | Owner::Abandoned => Ok(()),
        Owner::OtherCheckout(folder) => Err(ClusterError::OwnedByOtherCheckout { folder }),
    }
}

/// Creates the owner file. Call before changing the host, so that changes can be reverted.
pub(super) fn record_owner(layout: &Layout, before: SavedHostState) -> Result<(), ClusterError> {
    let folder = layout.state.clone();
    let text = serde_json::to_string_pretty(&OwnerRecord { folder, before })?;
    let mut options = OpenOptions::new();
    let created = options.write(true).create_new(true).open(OWNER_FILE);
    created
        .and_then(|mut file| file.write_all(text.as_bytes()))
        .map_err(|source| {
            // Another process may have taken ownership since the last check.
            check_no_other_owner(layout).err().unwrap_or_else(|| {
                let path = OWNER_FILE.into();
                let operation = "create";
                HostError::File {
                    operation,
                    path,
                    source,
                }
                .into()
            })
        })
}

pub(super) fn release() -> Result<(), ClusterError> {
    Ok(remove_file(Path::new(OWNER_FILE))?)
}
