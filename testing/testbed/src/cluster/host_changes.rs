//! Saves and restores the host state that the cluster changes: sysctls written by the kubelet, root
//! cgroup v2 controllers, and directories used as mount points.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;

use serde::{Deserialize, Serialize};

use crate::host::{cgroup_v2, create_folder, read, run, write};

use super::{ClusterError, cgroup};

/// The kubelet sets these, see its setupKernelTunables. Others that it or
/// kube-proxy set belong to a network namespace and vanish with it.
const KERNEL_SETTINGS: [&str; 6] = [
    "vm/overcommit_memory",
    "vm/panic_on_oom",
    "kernel/panic",
    "kernel/panic_on_oops",
    "kernel/keys/root_maxkeys",
    "kernel/keys/root_maxbytes",
];

const NETNS: &str = "/run/netns";

/// Well-known paths over which each node mounts its own folder.
pub(super) const MOUNT_POINTS: [&str; 6] = [
    NETNS,
    "/run/containerd",
    "/var/lib/kubelet",
    "/var/lib/cni",
    "/var/log/pods",
    "/var/log/containers",
];

/// The host state before the cluster started.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct SavedHostState {
    kernel_settings: BTreeMap<String, String>,
    missing_folders: Vec<PathBuf>,
    netns_was_a_mount: bool,
    #[serde(default)]
    disabled_controllers: BTreeSet<String>,
}

/// Reads the current host state.
pub(super) fn capture() -> Result<SavedHostState, ClusterError> {
    let settings = KERNEL_SETTINGS
        .iter()
        .filter_map(|name| Some(((*name).to_owned(), read_sysctl(name)?)));
    let folders = MOUNT_POINTS.iter().map(PathBuf::from);
    Ok(SavedHostState {
        kernel_settings: settings.collect(),
        missing_folders: folders.filter(|path| !path.exists()).collect(),
        netns_was_a_mount: is_mount(Path::new(NETNS))?,
        disabled_controllers: cgroup_v2::disabled_controllers(Path::new(cgroup::MOUNT_POINT))?,
    })
}

/// Creates missing mount points.
pub(super) fn create_mount_points() -> Result<(), ClusterError> {
    for folder in MOUNT_POINTS {
        create_folder(Path::new(folder))?;
    }
    Ok(())
}

pub(super) fn restore(before: SavedHostState) -> Result<(), ClusterError> {
    let SavedHostState {
        kernel_settings,
        missing_folders,
        netns_was_a_mount,
        disabled_controllers,
    } = before;
    cgroup_v2::disable_controllers(Path::new(cgroup::MOUNT_POINT), &disabled_controllers);
    for (name, value) in kernel_settings {
        if read_sysctl(&name).as_ref() != Some(&value) {
            write(&Path::new("/proc/sys").join(&name), &value)?;
        }
    }
    // `ip netns add` mounts the directory on itself. Keep unrelated namespaces in it.
    let netns = Path::new(NETNS);
    let is_empty = std::fs::read_dir(netns).is_ok_and(|mut entries| entries.next().is_none());
    if !netns_was_a_mount && is_empty && is_mount(netns)? {
        run(Command::new("umount").arg(netns))?;
    }
    for folder in missing_folders {
        // Removal fails if another program now uses the directory.
        let _ = std::fs::remove_dir(folder);
    }
    Ok(())
}

fn read_sysctl(name: &str) -> Option<String> {
    std::fs::read_to_string(Path::new("/proc/sys").join(name))
        .ok()
        .map(|value| value.trim().to_owned())
}

fn is_mount(path: &Path) -> Result<bool, ClusterError> {
    let mounts = read(Path::new("/proc/self/mounts"))?;
    let path = path.to_string_lossy();
    Ok(mounts
        .lines()
        .any(|line| line.split(' ').nth(1) == Some(path.as_ref())))
}
