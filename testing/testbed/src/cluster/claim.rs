//! Allows one cluster per machine and one command per cluster at a time.
//!
//! The owner file is valid while the state directory it names exists. It also stores the host state
//! to restore, because that directory may be deleted while the cluster runs.

use std::fs::{File, OpenOptions, TryLockError};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use crate::host::{HostError, create_folder, remove_file};

use super::ClusterError;
use super::host_changes::Before;
use super::layout::{CLAIM, Layout};

/// A forked child of a killed command keeps the lock until it calls exec.
const PATIENCE: Duration = Duration::from_secs(1);

/// Held while a command changes the cluster. Released when the process exits.
#[derive(Debug)]
pub(super) struct Exclusive {
    _lock: File,
}

impl Exclusive {
    pub(super) fn take(layout: &Layout) -> Result<Self, ClusterError> {
        create_folder(&layout.state)?;
        let path = layout.lock();
        let failed = |source| HostError::File {
            doing: "lock",
            path: path.clone(),
            source,
        };
        let lock = OpenOptions::new()
            .create(true)
            .truncate(false)
            .write(true)
            .open(&path)
            .map_err(failed)?;
        let deadline = Instant::now() + PATIENCE;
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
    Nobody,
    Ours,
    Other(PathBuf),
    /// The state directory was deleted, so any checkout may clean up.
    Abandoned,
}

#[derive(Debug, Serialize, Deserialize)]
struct Claim {
    folder: PathBuf,
    before: Before,
}

fn read_claim() -> Option<Claim> {
    serde_json::from_str(&std::fs::read_to_string(CLAIM).ok()?).ok()
}

pub(super) fn owner(layout: &Layout) -> Owner {
    match read_claim() {
        // A claim that was never finished: nothing was changed under it.
        None if Path::new(CLAIM).exists() => Owner::Abandoned,
        None => Owner::Nobody,
        Some(claim) if claim.folder == layout.state => Owner::Ours,
        Some(claim) if claim.folder.exists() => Owner::Other(claim.folder),
        Some(_) => Owner::Abandoned,
    }
}

/// The host state that was saved before the cluster started.
pub(super) fn before() -> Option<Before> {
    read_claim().map(|claim| claim.before)
}

/// Fails if another checkout's cluster is running.
pub(super) fn refuse_other(layout: &Layout) -> Result<(), ClusterError> {
    match owner(layout) {
        Owner::Nobody | Owner::Ours | Owner::Abandoned => Ok(()),
        Owner::Other(folder) => Err(ClusterError::Other { folder }),
    }
}

/// Creates the owner file. Call before changing the host, so that changes can be reverted.
pub(super) fn claim(layout: &Layout, before: Before) -> Result<(), ClusterError> {
    let folder = layout.state.clone();
    let text = serde_json::to_string_pretty(&Claim { folder, before })?;
    let mut options = OpenOptions::new();
    let created = options.write(true).create_new(true).open(CLAIM);
    created
        .and_then(|mut file| file.write_all(text.as_bytes()))
        .map_err(|source| {
            // Somebody may have been faster since we looked.
            refuse_other(layout).err().unwrap_or_else(|| {
                let path = CLAIM.into();
                let doing = "create";
                HostError::File {
                    doing,
                    path,
                    source,
                }
                .into()
            })
        })
}

pub(super) fn release() -> Result<(), ClusterError> {
    Ok(remove_file(Path::new(CLAIM))?)
}
