//! Disk space on the data volume.

use std::path::Path;

use wire::DiskUsage;

/// Returns total and available space, or zeros if `statvfs` fails.
pub(crate) fn read_disk_space(path: &Path) -> DiskUsage {
    match nix::sys::statvfs::statvfs(path) {
        Ok(stat) => DiskUsage {
            total_bytes: stat.blocks() * stat.fragment_size(),
            free_bytes: stat.blocks_available() * stat.fragment_size(),
        },
        Err(_) => DiskUsage::default(),
    }
}
