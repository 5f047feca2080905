//! Removes the cluster from any state. Finds processes by cgroup, record and namespace, not by
//! program name. Logs are kept until the next `up`.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use crate::host::{remove_file, remove_folder, run};

use super::layout::{Layout, STARTUP_CGROUP};
use super::ownership::{self, StateLock};
use super::{ClusterError, cgroup, host_changes, network, process};

const LOOP_DEVICE_TIMEOUT_SECONDS: u64 = 20;

/// Removes this checkout's cluster. Succeeds if none is running.
pub fn down() -> Result<(), ClusterError> {
    let layout = Layout::of_this_checkout();
    ownership::check_no_other_owner(&layout)?;
    let _exclusive = StateLock::acquire(&layout)?;
    remove_all(&layout)
}

/// Removes the cluster's processes, cgroups, network and files.
pub(super) fn remove_all(layout: &Layout) -> Result<(), ClusterError> {
    kill_all_processes(layout)?;
    release_loop_devices(layout)?;
    for group in cgroup::cluster_cgroups()? {
        cgroup::remove(&group)?;
    }
    network::remove()?;
    if let Some(before) = ownership::saved_host_state() {
        host_changes::restore(before)?;
    }
    remove_file(&layout.settings())?;
    remove_file(&layout.kubeconfig())?;
    let folders = [
        layout.nodes(),
        layout.control_plane(),
        layout.certificates(),
        layout.images(),
        layout.processes(),
    ];
    for folder in folders.iter().chain([&layout.state.join("config")]) {
        remove_folder(folder)?;
    }
    ownership::release()
}

/// Kills by cgroup first, which includes Pods and unrecorded processes.
fn kill_all_processes(layout: &Layout) -> Result<(), ClusterError> {
    // Before the others, into which what it holds would move.
    cgroup::kill_all(STARTUP_CGROUP)?;
    let groups = cgroup::cluster_cgroups()?;
    let mut hosts: Vec<String> = groups
        .iter()
        .filter_map(|group| Some(group.file_name()?.to_string_lossy().into_owned()))
        .collect();
    hosts.sort();
    hosts.dedup();
    std::thread::scope(|scope| {
        let threads: Vec<_> = hosts
            .iter()
            .map(|host| scope.spawn(|| cgroup::kill_all(host)))
            .collect();
        threads.into_iter().try_for_each(|thread| {
            thread
                .join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    })?;
    for name in process::recorded_names(layout) {
        process::kill_recorded(layout, &name)?;
    }
    process::kill_in_cluster_namespaces()
}

/// Waits for the kernel to free the loop devices, shortly after a node's last process exits.
fn release_loop_devices(layout: &Layout) -> Result<(), ClusterError> {
    let deadline = Instant::now() + Duration::from_secs(LOOP_DEVICE_TIMEOUT_SECONDS);
    while let Some(device) = loop_devices(&layout.nodes())?.first() {
        if Instant::now() > deadline {
            return Err(ClusterError::CleanupFailed {
                what: format!("loop device {device}"),
            });
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    Ok(())
}

/// Loop devices on files below a folder.
pub(super) fn loop_devices(folder: &Path) -> Result<Vec<String>, ClusterError> {
    let list = run(Command::new("losetup").args([
        "--list",
        "--noheadings",
        "--raw",
        "--output",
        "NAME,BACK-FILE",
    ]))?;
    let lines = list.lines().filter_map(|line| line.split_once(' '));
    let ours = lines.filter(|(_, file)| Path::new(file).starts_with(folder));
    Ok(ours.map(|(device, _)| device.to_owned()).collect())
}
