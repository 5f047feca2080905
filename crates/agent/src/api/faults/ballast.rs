//! Disk-full fault: fills the data volume with a ballast file. Refused on shared file systems.

use std::{fs::File, io, os::unix::fs::MetadataExt, path::Path};

use rustix::{
    fs::{FallocateFlags, fallocate, statvfs},
    io::Errno,
};

use crate::error::{CommandError, failed_to};
use crate::options::Options;
use crate::volume::durable;

/// Smallest allocation attempted when space runs out.
const MIN_CHUNK_BYTES: u64 = 4096;
/// Provisioners round sizes up. A file system that exceeds the requested size by more than this
/// factor is assumed to be shared.
const MAX_SIZE_FACTOR: u64 = 2;

/// Fills the volume to `percent`. `volume_bytes` is the size requested by the PVC.
pub(super) fn fill_volume(
    options: &Options,
    percent: u8,
    volume_bytes: u64,
) -> Result<(), CommandError> {
    let io = failed_to("fill the volume");
    // The temporary directory is an emptyDir, so it identifies the node's disk.
    let device = |path: &Path| path.metadata().map(|meta| meta.dev()).map_err(io);
    if device(&options.agent_dir)? == device(&options.tmp_dir)? {
        let message = "the volume is on the node's own disk; filling it would affect other Pods";
        return Err(CommandError::wrong_state(message));
    }
    let stat = statvfs(&options.agent_dir).map_err(|errno| io(errno.into()))?;
    let bytes = |blocks: u64| blocks * stat.f_frsize;
    let all = bytes(stat.f_blocks);
    let free = bytes(stat.f_bavail);
    if all > volume_bytes.saturating_mul(MAX_SIZE_FACTOR) {
        return Err(CommandError::wrong_state(format!(
            "the PVC requests {volume_bytes} bytes but its file system has {all}, so it may be \
             shared with other workloads. If it is dedicated, set spec.storage.size to its \
             actual size"
        )));
    }
    let keep_free = all / 100 * u64::from(100 - percent.min(100));
    let desired = free.saturating_sub(keep_free);
    if desired == 0 {
        return Err(CommandError::wrong_state(format!(
            "the volume is already more than {percent}% full"
        )));
    }
    let file = File::create(options.ballast_path()).map_err(io)?;
    allocate(&file, desired).map_err(io)
}

/// Allocates as much as possible. The file system needs some of its free space for metadata.
fn allocate(file: &File, desired: u64) -> io::Result<()> {
    let mut allocated = 0;
    let mut chunk = desired;
    while allocated < desired && chunk >= MIN_CHUNK_BYTES {
        chunk = chunk.min(desired - allocated);
        match fallocate(file, FallocateFlags::empty(), allocated, chunk) {
            Ok(()) => allocated += chunk,
            Err(Errno::NOSPC) => chunk /= 2,
            Err(Errno::INTR) => {}
            Err(errno) => return Err(errno.into()),
        }
    }
    Ok(())
}

/// Called at agent startup and shutdown, because the ballast file, unlike other faults, outlives
/// the process.
pub(crate) fn clean_up(options: &Options) {
    if let Err(error) = remove(options) {
        tracing::error!(%error, "failed to remove the game day ballast file from the volume");
    }
}

/// Succeeds if the file does not exist.
pub(super) fn remove(options: &Options) -> io::Result<()> {
    durable::remove_file(&options.ballast_path())
}
