//! Injects process and volume faults into a Pod from the host. Only affects processes in a Pod's
//! cgroup.

use std::collections::BTreeMap;
use std::fs::File;
use std::os::fd::AsRawFd;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use k8s_openapi::api::core::v1::Pod;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use rustix::fs::{FallocateFlags, fallocate, fstat, major, minor, statvfs};
use rustix::io::Errno;

use super::{HarnessError, TestHarness};
use crate::cluster::{limit_memory, limit_write_iops};
use crate::host::{HostError, run};

/// mysqld's program.
pub(super) const MYSQLD: &str = "mysqld";
/// The operator's program, and the agent's.
pub(super) const KATAZUKE: &str = "katazuke";

/// The PIDs of a Pod's agent and mysqld at the time of lookup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PodProcesses {
    pub pod: String,
    agent: i32,
    mysqld: Option<i32>,
}

/// An open handle to a Pod's data volume, which stays usable after the Pod's processes exit.
#[derive(Debug)]
pub struct DataVolume {
    folder: File,
}

impl TestHarness {
    pub fn processes(&self, namespace: &str, pod: &str) -> Result<PodProcesses, HarnessError> {
        let found: Pod = self.get(namespace, pod)?;
        let node = self.node_of(&found)?;
        let uid = found.metadata.uid.unwrap_or_default();
        let lacking = || HarnessError::NoProcess {
            program: KATAZUKE,
            pod: pod.to_owned(),
            node: node.clone(),
        };
        Ok(PodProcesses {
            pod: pod.to_owned(),
            agent: pids_by_pod(KATAZUKE).remove(&uid).ok_or_else(lacking)?,
            mysqld: pids_by_pod(MYSQLD).remove(&uid),
        })
    }
}

impl PodProcesses {
    /// The PID of the Pod's `katazuke` process: an agent or an operator.
    pub fn katazuke_pid(&self) -> i32 {
        self.agent
    }

    pub fn mysqld_pid(&self) -> Option<i32> {
        self.mysqld
    }

    /// Sends a signal to mysqld.
    pub fn signal_mysqld(&self, signal: Signal) -> Result<(), HarnessError> {
        let lacking = || HarnessError::NoProcess {
            program: MYSQLD,
            pod: self.pod.clone(),
            node: "its node".to_owned(),
        };
        send_signal(self.mysqld.ok_or_else(lacking)?, signal)
    }

    /// Whether the same mysqld process is still running.
    pub fn is_mysqld_running(&self) -> bool {
        self.mysqld
            .is_some_and(|pid| kill(Pid::from_raw(pid), None).is_ok())
    }

    /// Sends a signal to the agent.
    pub fn signal_agent(&self, signal: Signal) -> Result<(), HarnessError> {
        send_signal(self.agent, signal)
    }

    /// Limits the container to its current memory use plus `more_bytes`. `None` removes the limit.
    pub fn set_memory_headroom(&self, more_bytes: Option<u64>) -> Result<(), HarnessError> {
        Ok(limit_memory(self.agent, more_bytes)?)
    }

    /// Limits mysqld's write IOPS on a device. 0 removes the limit.
    pub fn throttle_mysqld(&self, device: &str, per_second: u32) -> Result<(), HarnessError> {
        Ok(limit_write_iops(self.agent, device, per_second)?)
    }

    /// Sends a signal to the agent, then to mysqld.
    pub fn signal_both(&self, signal: Signal) -> Result<(), HarnessError> {
        self.signal_agent(signal)?;
        self.mysqld.map_or(Ok(()), |pid| send_signal(pid, signal))
    }

    /// Translates a path in the container to a host path.
    pub(super) fn path(&self, inside: &str) -> PathBuf {
        let root = Path::new("/proc").join(self.agent.to_string()).join("root");
        root.join(inside.trim_start_matches('/'))
    }

    /// Opens the data volume.
    pub fn volume(&self) -> Result<DataVolume, HarnessError> {
        let path = self.path(wire::layout::VOLUME);
        let folder = File::open(&path).map_err(|source| file_error("open", &path, source))?;
        Ok(DataVolume { folder })
    }
}

const CORRUPT_BYTES: [u8; 64] = [0xa5; 64];
/// The file that occupies a volume's free space.
const FILLER_FILE: &str = "ballast";
/// Each retry after ENOSPC allocates this much less.
const FILL_RETRY_STEP_BYTES: u64 = 256 * 1024;
const MAX_FILL_RETRIES: u64 = 8;

impl DataVolume {
    fn path(&self) -> PathBuf {
        Path::new("/proc/self/fd").join(self.folder.as_raw_fd().to_string())
    }

    /// Deletes all files, simulating a replaced disk.
    pub fn wipe(&self) -> Result<(), HarnessError> {
        let folder = self.path();
        let entries =
            std::fs::read_dir(&folder).map_err(|source| file_error("list", &folder, source))?;
        for entry in entries.flatten() {
            let path = entry.path();
            let is_folder = entry.file_type().is_ok_and(|kind| kind.is_dir());
            let removed = if is_folder {
                std::fs::remove_dir_all(&path)
            } else {
                std::fs::remove_file(&path)
            };
            removed.map_err(|source| file_error("remove", &path, source))?;
        }
        Ok(())
    }

    /// Flushes the file system to disk.
    pub fn sync(&self) -> Result<(), HarnessError> {
        #[cfg(target_os = "linux")]
        let synced = rustix::fs::syncfs(&self.folder);
        #[cfg(not(target_os = "linux"))]
        let synced = Err(Errno::NOSYS);
        synced.map_err(|source| file_error("sync", &self.path(), source.into()))
    }

    /// `major:minor` of the device that it is on.
    pub fn device(&self) -> Result<String, HarnessError> {
        let path = self.path();
        let failed = |source: Errno| file_error("stat", &path, source.into());
        let device = fstat(&self.folder).map_err(failed)?.st_dev;
        Ok(format!("{}:{}", major(device), minor(device)))
    }

    /// Fills the volume until only `bytes_left` bytes are free.
    pub fn fill_leaving(&self, bytes_left: u64) -> Result<(), HarnessError> {
        let path = self.path().join(FILLER_FILE);
        let failed = |source| file_error("fill", &path, source);
        let free = statvfs(self.path()).map_err(|source| failed(source.into()))?;
        let free = free.f_bavail * free.f_frsize;
        let ballast = File::create(&path).map_err(failed)?;
        // mysqld writes on meanwhile: a little less, until it fits.
        let mut result = Ok(());
        for step in 0..=MAX_FILL_RETRIES {
            let size = free.saturating_sub(bytes_left + step * FILL_RETRY_STEP_BYTES);
            result = fallocate(&ballast, FallocateFlags::empty(), 0, size);
            if result != Err(Errno::NOSPC) {
                break;
            }
        }
        result.map_err(|source| failed(source.into()))
    }

    /// Reverts `fill_leaving`. Idempotent.
    pub fn remove_filler(&self) -> Result<(), HarnessError> {
        let path = self.path().join(FILLER_FILE);
        match std::fs::remove_file(&path) {
            Err(source) if source.kind() != std::io::ErrorKind::NotFound => {
                Err(file_error("remove", &path, source))
            }
            Ok(()) | Err(_) => Ok(()),
        }
    }

    /// Shuts down the file system, so that all I/O fails until it is remounted.
    pub fn shut_down(&self) -> Result<(), HarnessError> {
        // The child has no descriptors of ours, but may look at them.
        let folder = Path::new("/proc")
            .join(std::process::id().to_string())
            .join("fd")
            .join(self.folder.as_raw_fd().to_string());
        run(Command::new("xfs_io")
            .args(["-x", "-c", "shutdown"])
            .arg(folder))?;
        Ok(())
    }

    /// Removes `bytes` from the end of the newest relay log, simulating a torn write.
    pub fn truncate_relay_log(&self, bytes: u64) -> Result<(), HarnessError> {
        let folder = self.path().join("data");
        let logs = relay_logs(&folder).map_err(|source| file_error("list", &folder, source))?;
        let path = logs.last().ok_or_else(|| HarnessError::MissingField {
            what: folder.display().to_string(),
            field: "relay log",
        })?;
        let failed = |source| file_error("truncate", path, source);
        let log = File::options().write(true).open(path).map_err(failed)?;
        let length = log.metadata().map_err(failed)?.len();
        log.set_len(length.saturating_sub(bytes)).map_err(failed)
    }

    /// Overwrites bytes near the end of the second-newest relay log. Damage at the end of the
    /// newest would be truncated at startup.
    pub fn corrupt_relay_log(&self, before_the_end: u64) -> Result<(), HarnessError> {
        let folder = self.path().join("data");
        let logs = relay_logs(&folder).map_err(|source| file_error("list", &folder, source))?;
        let path = logs
            .iter()
            .rev()
            .nth(1)
            .ok_or_else(|| HarnessError::MissingField {
                what: folder.display().to_string(),
                field: "second relay log",
            })?;
        let failed = |source| file_error("corrupt", path, source);
        let log = File::options().write(true).open(path).map_err(failed)?;
        let length = log.metadata().map_err(failed)?.len();
        let at = length.saturating_sub(before_the_end);
        log.write_all_at(&CORRUPT_BYTES, at).map_err(failed)
    }
}

/// The relay log files, oldest first.
fn relay_logs(folder: &Path) -> std::io::Result<Vec<PathBuf>> {
    let prefix = format!("{}.0", wire::layout::RELAY_LOG_BASENAME);
    let is_log = |path: &PathBuf| {
        let name = path
            .file_name()
            .map(|name| name.to_string_lossy().into_owned());
        name.is_some_and(|name| name.starts_with(&prefix))
    };
    let entries = std::fs::read_dir(folder)?.flatten();
    let mut logs: Vec<PathBuf> = entries.map(|entry| entry.path()).filter(is_log).collect();
    logs.sort();
    Ok(logs)
}

fn file_error(operation: &'static str, path: &Path, source: std::io::Error) -> HarnessError {
    HarnessError::Host(HostError::File {
        operation,
        path: path.to_path_buf(),
        source,
    })
}

pub(super) fn send_signal(pid: i32, signal: Signal) -> Result<(), HarnessError> {
    kill(Pid::from_raw(pid), signal).map_err(|source| HarnessError::Kill { pid, source })
}

/// Every process of this name that runs in a Pod on this machine, by the uid of its Pod.
pub(super) fn pids_by_pod(program: &str) -> BTreeMap<String, i32> {
    let processes = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    let pids = processes.filter_map(|entry| entry.file_name().to_string_lossy().parse().ok());
    pids.filter_map(|pid: i32| Some((pod_uid_of_process(pid, program)?, pid)))
        .collect()
}

fn pod_uid_of_process(pid: i32, program: &str) -> Option<String> {
    let folder = Path::new("/proc").join(pid.to_string());
    let name = std::fs::read_to_string(folder.join("comm")).ok()?;
    let groups = std::fs::read_to_string(folder.join("cgroup")).ok()?;
    (name.trim() == program).then(|| pod_uid(&groups)).flatten()
}

/// The uid in `…/kubepods/burstable/pod<uid>/…`.
fn pod_uid(groups: &str) -> Option<String> {
    let in_pods = &groups[groups.find("/kubepods")?..];
    let (_, rest) = in_pods.split_once("/pod")?;
    Some(
        rest.chars()
            .take_while(|c| c.is_ascii_hexdigit() || *c == '-')
            .collect(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_pod_uid_from_cgroup() {
        let groups = "4:memory:/kz-1/kubepods/burstable/pod0a-1b/cafe\n3:cpu:/other\n";
        assert_eq!(pod_uid(groups).as_deref(), Some("0a-1b"));
        assert_eq!(pod_uid("4:memory:/user.slice\n"), None);
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn truncates_relay_log_and_wipes_volume() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(folder.path().join("data/sub")).unwrap();
        std::fs::write(folder.path().join("data/relay.000001"), "old").unwrap();
        std::fs::write(folder.path().join("data/relay.000002"), "12345").unwrap();
        let volume = DataVolume {
            folder: File::open(folder.path()).unwrap(),
        };
        volume.truncate_relay_log(2).unwrap();
        let torn = std::fs::read_to_string(folder.path().join("data/relay.000002")).unwrap();
        assert_eq!(torn, "123");
        volume.remove_filler().unwrap();
        volume.wipe().unwrap();
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0);
    }
}
