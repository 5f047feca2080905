//! Reads the files of the container's cgroup, in version 2 or 1.

use std::{fs, path::Path};

/// Version 1 shows the absence of a limit as a number near `i64::MAX`.
const UNLIMITED_BYTES: u64 = 1 << 62;

/// Reads the first of a controller's files that exists: that of version 2, or of version 1.
pub(crate) fn read(mount: &Path, controller: &str, [v2, v1]: [&str; 2]) -> Option<String> {
    let membership = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let mut versions = [("", v2), (controller, v1)].into_iter();
    versions.find_map(|(controller, file)| {
        // Without a cgroup namespace, the container's cgroup can be a subdirectory.
        let own = membership.lines().find_map(|line| {
            let (controllers, path) = line.split_once(':')?.1.split_once(":/")?;
            let mut controllers = controllers.split(',');
            controllers.any(|it| it == controller).then_some(path)
        });
        let root = mount.join(controller);
        fs::read_to_string(root.join(own.unwrap_or_default()).join(file))
            .or_else(|_| fs::read_to_string(root.join(file)))
            .ok()
    })
}

/// The value in a file that has a name and a number on each line.
pub(crate) fn counter(text: &str, name: &str) -> Option<u64> {
    text.lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok())
}

/// `None` if there is no limit, or if it is unreadable.
pub(crate) fn memory_limit_bytes(mount: &Path) -> Option<u64> {
    let text = read(mount, "memory", ["memory.max", "memory.limit_in_bytes"])?;
    text.trim().parse().ok().filter(|it| *it < UNLIMITED_BYTES)
}
