//! Memory and I/O limits for a running container, on cgroup v1 and v2.

use crate::host::{HostError, read};

use super::cgroup::{self, Version, set};

/// Limits the container of process `pid` to its current anonymous memory plus
/// `headroom_bytes`. `None` removes the limit.
pub fn limit_memory(pid: i32, headroom_bytes: Option<u64>) -> Result<(), HostError> {
    let (file, usage_key, unlimited) = match Version::detect() {
        Version::V1 => ("memory.limit_in_bytes", "total_rss ", "-1"),
        Version::V2 => ("memory.max", "anon ", "max"),
    };
    let group = cgroup::of_process(pid, "memory")?;
    let Some(headroom) = headroom_bytes else {
        return set(&group.join(file), unlimited);
    };
    let used: u64 = read(&group.join("memory.stat"))?
        .lines()
        .find_map(|line| line.strip_prefix(usage_key)?.parse().ok())
        .unwrap_or_default();
    set(&group.join(file), &(used + headroom).to_string())
}

/// Limits the writes per second of the container of process `pid` on `device`
/// (`major:minor`). 0 removes the limit.
pub fn limit_write_iops(pid: i32, device: &str, iops: u32) -> Result<(), HostError> {
    let (file, limit) = match (Version::detect(), iops) {
        (Version::V1, _) => ("blkio.throttle.write_iops_device", iops.to_string()),
        (Version::V2, 0) => ("io.max", "wiops=max".to_owned()),
        // Linux 6.1 rejects a limit of 1 with EINVAL.
        (Version::V2, _) => ("io.max", format!("wiops={}", iops.max(2))),
    };
    let group = cgroup::of_process(pid, "blkio")?;
    set(&group.join(file), &format!("{device} {limit}"))
}
