//! Disk space on the data volume.

use std::path::Path;

use wire::DiskUsage;

/// Returns total and available space, or zeros if `statvfs` fails.
pub(crate) fn read_disk_space(path: &Path) -> DiskUsage {
    match rustix::fs::statvfs(path) {
        Ok(stat) => DiskUsage {
            total_bytes: stat.f_blocks * stat.f_frsize,
            free_bytes: stat.f_bavail * stat.f_frsize,
        },
        Err(_) => DiskUsage::default(),
    }
}
