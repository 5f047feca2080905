//! Disk-full fault: fills the data volume with a ballast file. Refused on shared file systems.

use std::{fs::File, io, os::unix::fs::MetadataExt, path::Path};

use crate::{acts::ActError, options::Options, volume::durable};
use nix::{
    errno::Errno,
    fcntl::{FallocateFlags, fallocate},
    sys::statvfs::statvfs,
};

/// Smallest allocation attempted when space runs out.
const PIECE_BYTES_MIN: i64 = 4096;
/// Provisioners round sizes up. A file system that exceeds the requested size by more than this
/// factor is assumed to be shared.
const LARGER_MAX: u64 = 2;

/// Fills the volume to `percent`. `volume_bytes` is the size requested by the PVC.
pub(super) fn fill(options: &Options, percent: u8, volume_bytes: u64) -> Result<(), ActError> {
    let io = |source| ActError::Io {
        doing: "fill the volume",
        source,
    };
    // The temporary directory is an emptyDir, so it identifies the node's disk.
    let device = |path: &Path| path.metadata().map(|meta| meta.dev()).map_err(io);
    if device(&options.agent_dir)? == device(&options.tmp_dir)? {
        let message = "the volume is on the node's own disk; filling it would affect other Pods";
        return Err(ActError::wrong_state(message));
    }
    let stat = statvfs(&options.agent_dir).map_err(|errno| io(errno.into()))?;
    let bytes = |blocks: u64| blocks * stat.fragment_size();
    let (all, free) = (bytes(stat.blocks()), bytes(stat.blocks_available()));
    if all > volume_bytes.saturating_mul(LARGER_MAX) {
        return Err(ActError::wrong_state(format!(
            "the PVC requests {volume_bytes} bytes but its file system has {all}, so it may be \
             shared with other workloads. If it is dedicated, set spec.storage.size to its \
             actual size"
        )));
    }
    let stays = all / 100 * u64::from(100 - percent.min(100));
    let wanted = free.saturating_sub(stays);
    if wanted == 0 {
        return Err(ActError::wrong_state(format!(
            "the volume is already more than {percent}% full"
        )));
    }
    let file = File::create(options.ballast()).map_err(io)?;
    take(&file, i64::try_from(wanted).unwrap_or(i64::MAX)).map_err(io)
}

/// Allocates as much as possible. The file system needs some of its free space for metadata.
fn take(file: &File, wanted: i64) -> io::Result<()> {
    let (mut taken, mut piece) = (0, wanted);
    while taken < wanted && piece >= PIECE_BYTES_MIN {
        piece = piece.min(wanted - taken);
        match fallocate(file, FallocateFlags::empty(), taken, piece) {
            Ok(()) => taken += piece,
            Err(Errno::ENOSPC) => piece /= 2,
            Err(Errno::EINTR) => {}
            Err(errno) => return Err(errno.into()),
        }
    }
    Ok(())
}

/// Called at agent startup and shutdown, because the ballast file, unlike other faults, outlives
/// the process.
pub(crate) fn clear(options: &Options) {
    if let Err(error) = remove(options) {
        tracing::error!(%error, "failed to remove the game day ballast file from the volume");
    }
}

/// Succeeds if the file does not exist.
pub(super) fn remove(options: &Options) -> io::Result<()> {
    durable::remove_file(&options.ballast())
}
