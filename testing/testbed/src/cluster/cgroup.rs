//! The cluster's cgroups, on cgroup v1 and v2. They are used to find, freeze and
//! kill every process of a node. See hack/local-cluster/cgroup-v2.md.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

pub(super) use crate::host::cgroup::{MOUNT_POINT, Version};
use crate::host::cgroup::{freezer, hierarchy_of};
use crate::host::{HostError, cgroup_v2, create_folder, read, write};

use super::ClusterError;
use super::layout::PREFIX;

const TIMEOUT_SECONDS: u64 = 30;
/// A v1 cgroup can stay in `FREEZING` if a process forks meanwhile. It is then thawed for another try.
const FREEZE_ATTEMPT: Duration = Duration::from_secs(1);

fn hierarchies() -> Result<Vec<PathBuf>, ClusterError> {
    match Version::detect() {
        Version::V1 => mount_points("cgroup"),
        Version::V2 => Ok(vec![MOUNT_POINT.into()]),
    }
}

/// The directory of a process's cgroup.
pub(super) fn of_process(pid: i32, v1_controller: &str) -> Result<PathBuf, HostError> {
    let label = match Version::detect() {
        Version::V1 => format!("{v1_controller}:/"),
        Version::V2 => ":/".to_owned(),
    };
    let path = PathBuf::from(format!("/proc/{pid}/cgroup"));
    read(&path)?
        .lines()
        .find_map(|line| line.split_once(':')?.1.strip_prefix(&label))
        .map(|group| hierarchy_of(v1_controller).join(group))
        .ok_or_else(|| HostError::File {
            operation: "find the cgroup in",
            path,
            source: std::io::Error::other(format!("no entry for {v1_controller}")),
        })
}

/// Writes an interface file. Unlike [`write`], it does not recreate a removed cgroup.
pub(super) fn set(file: &Path, value: &str) -> Result<(), HostError> {
    std::fs::write(file, value).map_err(|source| HostError::File {
        operation: "write",
        path: file.into(),
        source,
    })
}

fn mount_points(kind: &str) -> Result<Vec<PathBuf>, ClusterError> {
    let mounts = read(Path::new("/proc/self/mounts"))?;
    let fields = mounts
        .lines()
        .map(|line| line.split(' ').collect::<Vec<_>>());
    let ours = fields.filter(|fields| fields.get(2) == Some(&kind));
    Ok(ours
        .filter_map(|fields| fields.get(1).map(PathBuf::from))
        .collect())
}

/// The cgroup for a node's or host's processes that run outside Pods.
pub(super) fn system_group(name: &str) -> String {
    format!("{name}/own")
}

/// The cgroup below which the kubelet creates a node's Pods.
pub(super) fn pods_group(name: &str) -> String {
    format!("{name}/kubepods")
}

/// Creates a node's cgroups in every hierarchy, as the kubelet requires. First removes those left
/// by a crash, on each of which the kubelet would spend seconds.
pub(super) fn create_for_node(name: &str) -> Result<(), ClusterError> {
    for group in cluster_cgroups()?
        .iter()
        .filter(|group| group.ends_with(name))
    {
        remove(group)?;
    }
    for hierarchy in hierarchies()? {
        let group = hierarchy.join(name);
        create_folder(&group)?;
        if Version::detect() == Version::V2 {
            cgroup_v2::enable_controllers(&hierarchy)?;
            // This also prevents systemd from disabling them in the root again.
            cgroup_v2::enable_controllers(&group)?;
        } else if hierarchy.ends_with("cpuset") {
            // A cpuset without CPUs takes no process, and children start empty.
            for file in ["cpuset.cpus", "cpuset.mems"] {
                write(&group.join(file), read(&hierarchy.join(file))?.trim())?;
            }
            write(&group.join("cgroup.clone_children"), "1")?;
        }
        create_folder(&hierarchy.join(system_group(name)))?;
    }
    Ok(())
}

/// Creates the cgroup of a host without Pods, in the freezer hierarchy only.
pub(super) fn create_for_host(name: &str) -> Result<(), ClusterError> {
    Ok(create_folder(&freezer().join(system_group(name)))?)
}

/// The `cgroup.procs` files that a process writes to join the host's cgroups.
pub(super) fn procs_files(name: &str) -> Result<Vec<PathBuf>, ClusterError> {
    let groups = hierarchies()?
        .into_iter()
        .map(|hierarchy| hierarchy.join(system_group(name)).join("cgroup.procs"));
    Ok(groups.filter(|file| file.exists()).collect())
}

/// Keeps this process and its children in a cgroup until dropped. If the process is killed,
/// teardown can find even children that have not set a parent-death signal yet.
#[derive(Debug)]
pub(super) struct MembershipGuard {
    before: PathBuf,
}

impl MembershipGuard {
    /// Joins the group of a host.
    pub(super) fn join(name: &str) -> Result<Self, ClusterError> {
        create_for_host(name)?;
        let before = of_process(Pid::this().as_raw(), "freezer")?;
        enter(&freezer().join(system_group(name)))?;
        Ok(Self { before })
    }
}

impl Drop for MembershipGuard {
    fn drop(&mut self) {
        // If this process stayed, the next cleanup would kill it. systemd removes
        // a scope when its last process leaves, so the previous cgroup may be gone.
        if let Err(error) = enter(&self.before).or_else(|_| enter(&freezer())) {
            eprintln!("could not leave the cluster's control group: {error}");
        }
    }
}

fn enter(group: &Path) -> Result<(), ClusterError> {
    let pid = std::process::id().to_string();
    Ok(set(&group.join("cgroup.procs"), &pid)?)
}

/// All processes of a node or host, Pods included.
pub(super) fn processes(name: &str) -> Vec<Pid> {
    let mut found = Vec::new();
    collect_pids(&freezer().join(name), &mut found);
    found
}

fn collect_pids(group: &Path, found: &mut Vec<Pid>) {
    // A group that vanishes meanwhile has no processes.
    let text = std::fs::read_to_string(group.join("cgroup.procs")).unwrap_or_default();
    found.extend(
        text.lines()
            .filter_map(|line| line.parse().ok())
            .map(Pid::from_raw),
    );
    for child in children(group) {
        collect_pids(&child, found);
    }
}

fn children(group: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(group).into_iter().flatten().flatten();
    entries
        .map(|entry| entry.path())
        .filter(|path| path.is_dir())
        .collect()
}

/// Suspends every process of a node.
pub(super) fn freeze(name: &str) -> Result<(), ClusterError> {
    let group = freezer().join(name);
    let (control, value, status, frozen) = match Version::detect() {
        Version::V1 => ("freezer.state", "FROZEN", "freezer.state", "FROZEN"),
        Version::V2 => ("cgroup.freeze", "1", "cgroup.events", "frozen 1"),
    };
    let deadline = Instant::now() + Duration::from_secs(TIMEOUT_SECONDS);
    loop {
        set(&group.join(control), value)?;
        let attempt = Instant::now();
        while attempt.elapsed() < FREEZE_ATTEMPT {
            if read(&group.join(status))?.contains(frozen) {
                return Ok(());
            }
            std::thread::sleep(Duration::from_millis(2));
        }
        thaw(name)?;
        if Instant::now() > deadline {
            return Err(ClusterError::CleanupFailed {
                what: format!("the last running process of {name}"),
            });
        }
    }
}

/// Resumes the processes of a frozen node.
pub(super) fn thaw(name: &str) -> Result<(), ClusterError> {
    let (control, value) = match Version::detect() {
        Version::V1 => ("freezer.state", "THAWED"),
        Version::V2 => ("cgroup.freeze", "0"),
    };
    Ok(set(&freezer().join(name).join(control), value)?)
}

/// Kills all processes in the cgroup. Freezes them first, so that none can fork or react to
/// another's exit.
pub(super) fn kill_all(name: &str) -> Result<(), ClusterError> {
    if !freezer().join(name).exists() {
        return Ok(());
    }
    freeze(name)?;
    for pid in processes(name) {
        // It may have been dying before the freeze.
        let _ = kill(pid, Signal::SIGKILL);
    }
    thaw(name)?;
    let deadline = Instant::now() + Duration::from_secs(TIMEOUT_SECONDS);
    while is_populated(name)? {
        if Instant::now() > deadline {
            return Err(ClusterError::CleanupFailed {
                what: format!("the processes of {name}"),
            });
        }
        std::thread::sleep(Duration::from_millis(10));
    }
    Ok(())
}

fn is_populated(name: &str) -> Result<bool, ClusterError> {
    Ok(match Version::detect() {
        Version::V1 => !processes(name).is_empty(),
        // cgroup.procs omits exiting processes that still hold their files and mounts.
        Version::V2 => read(&freezer().join(name).join("cgroup.events"))?.contains("populated 1"),
    })
}

/// The cluster's top-level cgroups, including those that runc creates in the v2 hierarchy of a
/// hybrid system.
pub(super) fn cluster_cgroups() -> Result<Vec<PathBuf>, ClusterError> {
    let mut mounted_all = mount_points("cgroup")?;
    mounted_all.extend(mount_points("cgroup2")?);
    let all = mounted_all
        .into_iter()
        .flat_map(|hierarchy| children(&hierarchy));
    Ok(all
        .filter(|path| {
            path.file_name()
                .is_some_and(|name| name.to_string_lossy().starts_with(PREFIX))
        })
        .collect())
}

/// Whether any of the cluster's cgroups has a process.
pub(super) fn has_processes() -> Result<bool, ClusterError> {
    let mut found = Vec::new();
    for group in cluster_cgroups()? {
        collect_pids(&group, &mut found);
    }
    Ok(!found.is_empty())
}

/// Removes a cgroup recursively. It must contain no processes.
pub(super) fn remove(group: &Path) -> Result<(), ClusterError> {
    for child in children(group) {
        remove(&child)?;
    }
    // The kernel may need a moment after the last process: then it says EBUSY.
    let deadline = Instant::now() + Duration::from_secs(TIMEOUT_SECONDS);
    while let Err(source) = std::fs::remove_dir(group) {
        if source.kind() == std::io::ErrorKind::NotFound {
            break;
        }
        if Instant::now() > deadline {
            return Err(HostError::File {
                operation: "remove",
                path: group.into(),
                source,
            }
            .into());
        }
        std::thread::sleep(Duration::from_millis(10));
    }
    Ok(())
}
