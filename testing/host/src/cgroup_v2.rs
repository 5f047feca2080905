//! Controllers of the unified (v2) cgroup hierarchy. A cgroup can only use the
//! controllers in its parent's `cgroup.subtree_control`.

use std::collections::BTreeSet;
use std::path::Path;

use super::{HostError, read, write};

const AVAILABLE: &str = "cgroup.controllers";
const ENABLED: &str = "cgroup.subtree_control";
/// Required by the kubelet.
const REQUIRED: [&str; 4] = ["cpu", "cpuset", "memory", "pids"];

/// Checks that the required controllers can be enabled for the children of `root`.
pub(crate) fn check(root: &Path) -> Result<(), HostError> {
    let available = controllers(&root.join(AVAILABLE))?;
    let mut missing = REQUIRED.to_vec();
    missing.retain(|name| !available.contains(*name));
    if !missing.is_empty() {
        return Err(HostError::CgroupControllers {
            missing: missing.join(", "),
        });
    }
    // Only the real root, which has no cgroup.type, is exempt from the
    // no-internal-processes rule. The root of a cgroup namespace is not.
    if root.join("cgroup.type").exists() && !read(&root.join("cgroup.procs"))?.is_empty() {
        return Err(HostError::CgroupRootPopulated);
    }
    Ok(())
}

/// Enables every available controller for the children of `group`, as runc does.
pub fn enable_controllers(group: &Path) -> Result<(), HostError> {
    for name in controllers(&group.join(AVAILABLE))? {
        write(&group.join(ENABLED), format!("+{name}"))?;
    }
    Ok(())
}

/// The controllers that [`enable_controllers`] would add. Empty on cgroup v1.
pub fn disabled_controllers(group: &Path) -> Result<BTreeSet<String>, HostError> {
    if !group.join(AVAILABLE).exists() {
        return Ok(BTreeSet::new());
    }
    Ok(&controllers(&group.join(AVAILABLE))? - &controllers(&group.join(ENABLED))?)
}

/// Undoes [`enable_controllers`].
pub fn disable_controllers(group: &Path, names: &BTreeSet<String>) {
    for name in names {
        // The kernel refuses if another subtree has enabled the controller in the meantime.
        let _ = std::fs::write(group.join(ENABLED), format!("-{name}"));
    }
}

fn controllers(file: &Path) -> Result<BTreeSet<String>, HostError> {
    Ok(read(file)?.split_whitespace().map(str::to_owned).collect())
}
