//! Lists host resources that a cluster could leak. Tests compare snapshots from before and after.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::host::{cgroup_v2, read, run};

use super::layout::{API_ON_HOST, Layout, OWNER_FILE};
use super::{ClusterError, cgroup, host_changes, process};

/// Sysctls that change independently of the cluster, such as counters.
const VOLATILE_SETTINGS: [&str; 12] = [
    "kernel/random/",
    "kernel/ns_last_pid",
    "kernel/pty/nr",
    "kernel/perf_event_max_sample_rate",
    "fs/dentry-state",
    "fs/file-nr",
    "fs/inode-nr",
    "fs/inode-state",
    "fs/aio-nr",
    "fs/quota/",
    // An automount point under systemd: reading it would add a mount.
    "fs/binfmt_misc",
    "net/netfilter/nf_conntrack_count",
];

/// The host's resources, one line each.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostSnapshot {
    lines: BTreeSet<String>,
}

/// Descriptions of the cluster's host resources. Empty after a complete teardown.
pub type Leftovers = Vec<String>;

/// Lists the host resources that belong to a local cluster.
pub fn leftovers() -> Result<Leftovers, ClusterError> {
    let layout = Layout::of_this_checkout();
    let mut lines = BTreeSet::new();
    add(&mut lines, "network namespace", process::namespaces());
    add(
        &mut lines,
        "cgroup",
        cgroup::cluster_cgroups()?.iter().map(|path| path.display()),
    );
    add(&mut lines, "process", processes(&layout));
    add(
        &mut lines,
        "owner file",
        Path::new(OWNER_FILE).exists().then_some(OWNER_FILE),
    );
    add(
        &mut lines,
        "listening",
        std::net::TcpListener::bind(API_ON_HOST)
            .is_err()
            .then_some(API_ON_HOST),
    );
    let state = layout.state.display().to_string();
    let below_state = |lines: Vec<String>| {
        lines
            .into_iter()
            .filter(|line| line.contains(&state))
            .collect::<Vec<_>>()
    };
    add(&mut lines, "mount", below_state(mounts()?));
    add(&mut lines, "loop device", below_state(loop_devices()?));
    Ok(lines.into_iter().collect())
}

impl HostSnapshot {
    /// Captures the host state, excluding unrelated processes.
    pub fn take() -> Result<Self, ClusterError> {
        let mut lines: BTreeSet<String> = leftovers()?.into_iter().collect();
        add(&mut lines, "mount", mounts()?);
        add(&mut lines, "loop device", loop_devices()?);
        add(
            &mut lines,
            "network namespace",
            list_directory("/run/netns"),
        );
        add(&mut lines, "link", list_directory("/sys/class/net"));
        add(&mut lines, "routes", [read(Path::new("/proc/net/route"))?]);
        let tables = run(Command::new("nft").args(["list", "tables"]))?;
        add(&mut lines, "nft", tables.lines());
        add(
            &mut lines,
            "folder",
            host_changes::MOUNT_POINTS
                .iter()
                .filter(|path| Path::new(path).exists()),
        );
        add(
            &mut lines,
            "disabled cgroup controller",
            cgroup_v2::disabled_controllers(Path::new(cgroup::MOUNT_POINT))?,
        );
        let mut settings = Vec::new();
        for folder in ["kernel", "vm", "fs", "net"] {
            collect_settings(&Path::new("/proc/sys").join(folder), &mut settings);
        }
        add(&mut lines, "kernel setting", settings);
        Ok(Self { lines })
    }

    /// Lines added (`+`) or removed (`-`) since an earlier snapshot.
    pub fn changes_since(&self, earlier: &Self) -> Vec<String> {
        let came = self
            .lines
            .difference(&earlier.lines)
            .map(|line| format!("+ {line}"));
        let went = earlier
            .lines
            .difference(&self.lines)
            .map(|line| format!("- {line}"));
        came.chain(went).collect()
    }
}

fn add<T: std::fmt::Display>(
    lines: &mut BTreeSet<String>,
    kind: &str,
    things: impl IntoIterator<Item = T>,
) {
    lines.extend(things.into_iter().map(|thing| format!("{kind}: {thing}")));
}

/// Processes in the cluster's namespaces or cgroups, or with the state directory in their
/// arguments.
fn processes(layout: &Layout) -> Vec<String> {
    let state = layout.state.display().to_string();
    let in_groups = process::all_pids().into_iter().filter_map(|pid| {
        let command = std::fs::read_to_string(format!("/proc/{pid}/cmdline"))
            .ok()?
            .replace('\0', " ");
        let groups = std::fs::read_to_string(format!("/proc/{pid}/cgroup")).ok()?;
        let is_ours = command.contains(&state) || groups.contains(":/kz-");
        is_ours.then(|| format!("{pid} {command}"))
    });
    let in_namespaces = process::list_in_cluster_namespaces()
        .into_iter()
        .map(|process| format!("{process:?}"));
    in_groups.chain(in_namespaces).collect()
}

/// The mount table, without mount IDs.
fn mounts() -> Result<Vec<String>, ClusterError> {
    Ok(read(Path::new("/proc/self/mounts"))?
        .lines()
        .map(str::to_owned)
        .collect())
}

fn loop_devices() -> Result<Vec<String>, ClusterError> {
    let list = run(Command::new("losetup").args([
        "--list",
        "--noheadings",
        "--raw",
        "--output",
        "NAME,BACK-FILE",
    ]))?;
    Ok(list.lines().map(str::to_owned).collect())
}

fn list_directory(path: &str) -> Vec<String> {
    let entries = std::fs::read_dir(path).into_iter().flatten().flatten();
    entries
        .map(|entry| entry.file_name().to_string_lossy().into_owned())
        .collect()
}

fn collect_settings(path: &Path, found: &mut Vec<String>) {
    let entries = std::fs::read_dir(path).into_iter().flatten().flatten();
    for entry in entries {
        let path: PathBuf = entry.path();
        let name = path
            .strip_prefix("/proc/sys")
            .unwrap_or(&path)
            .to_string_lossy()
            .into_owned();
        if VOLATILE_SETTINGS
            .iter()
            .any(|volatile| name.starts_with(volatile))
        {
            continue;
        }
        if path.is_dir() {
            collect_settings(&path, found);
        } else if let Ok(value) = std::fs::read_to_string(&path) {
            found.push(format!("{name} = {}", value.trim()));
        }
    }
}
