//! The machine's cgroup hierarchies.

use std::path::{Path, PathBuf};

use nix::unistd::{AccessFlags, access};

use super::{HostError, cgroup_v2};

/// The v2 hierarchy, or the directory of the v1 hierarchies.
pub const MOUNT_POINT: &str = "/sys/fs/cgroup";

/// The cgroup version of this machine. The hybrid layout counts as v1.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Version {
    V1,
    V2,
}

impl Version {
    pub fn detect() -> Self {
        if Path::new(MOUNT_POINT).join("cgroup.controllers").exists() {
            Self::V2
        } else {
            Self::V1
        }
    }
}

/// Checks that the cluster's cgroups can be created.
pub(crate) fn check() -> Result<(), HostError> {
    let root = freezer();
    let procs = root.join("cgroup.procs");
    if !procs.exists() {
        return Err(HostError::CgroupNotMounted);
    }
    if access(&procs, AccessFlags::W_OK).is_err() {
        return Err(HostError::CgroupReadOnly { path: root });
    }
    match Version::detect() {
        Version::V1 => Ok(()),
        Version::V2 => cgroup_v2::check(&root),
    }
}

/// The root of the hierarchy that has this controller.
pub fn hierarchy_of(v1_controller: &str) -> PathBuf {
    match Version::detect() {
        Version::V1 => Path::new(MOUNT_POINT).join(v1_controller),
        Version::V2 => MOUNT_POINT.into(),
    }
}

/// The hierarchy in which processes are tracked and frozen.
pub fn freezer() -> PathBuf {
    hierarchy_of("freezer")
}
