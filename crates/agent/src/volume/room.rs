//! Disk space on the data volume.

use std::path::Path;

use wire::Disk;

/// Returns total and available space, or zeros if `statvfs` fails.
pub(crate) fn on_volume(path: &Path) -> Disk {
    match nix::sys::statvfs::statvfs(path) {
        Ok(stat) => Disk {
            total_bytes: stat.blocks() * stat.fragment_size(),
            free_bytes: stat.blocks_available() * stat.fragment_size(),
        },
        Err(_) => Disk::default(),
    }
}
