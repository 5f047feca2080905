//! Starts and kills the cluster's processes. Checks the start time before signaling a PID, in case
//! it was reused.

use std::ffi::OsString;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::Pid;
use serde::{Deserialize, Serialize};

use crate::host::{create_folder, read, remove_file, run, write};

use super::ClusterError;
use super::cgroup;
use super::layout::{Layout, PREFIX};

const NAMESPACES: &str = "/run/netns";

/// Joins the cgroups listed before `--`, then execs the remaining arguments. Teardown can thus find
/// the process even if its parent is killed immediately.
const JOIN_CGROUPS_SCRIPT: &str =
    r#"while [ "$1" != -- ]; do echo $$ > "$1" || exit 1; shift; done; shift; exec "$@""#;

/// Starts a background process and prints its PID. It is reparented to init, which reaps it.
const DAEMONIZE_SCRIPT: &str =
    r#"log=$1; shift; setsid sh -c "$@" >> "$log" 2>&1 < /dev/null & echo $!"#;

/// A process to start.
pub(super) struct ProcessSpec<'a> {
    /// Also the name of its record and log.
    pub(super) name: &'a str,
    /// The virtual host, which names the cgroup and the network namespace.
    pub(super) host: &'a str,
    /// Whether it stays in the machine's own network namespace.
    pub(super) network: NetworkNamespace,
    pub(super) restart_policy: RestartPolicy,
    pub(super) command: Vec<OsString>,
}

/// Whether to restart a process when it exits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RestartPolicy {
    /// Tests kill and restart it explicitly.
    Never,
    /// Like a static Pod. The scheduler exits on a cache mismatch if a Pod was recreated during an
    /// API server outage.
    Always,
}

/// Runs its arguments in an endless loop.
const RESTART_SCRIPT: &str = r#"while :; do "$@"; sleep 0.5; done"#;

/// The network namespace that a process runs in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NetworkNamespace {
    VirtualHost,
    Machine,
}

/// A PID with its start time, which detects PID reuse.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ProcessIdentity {
    pub(super) pid: i32,
    started: u64,
}

#[derive(Debug, Serialize, Deserialize)]
struct ProcessRecord {
    command: String,
    /// Absent while it is being started.
    process: Option<ProcessIdentity>,
}

fn record_path(layout: &Layout, name: &str) -> PathBuf {
    layout.processes().join(format!("{name}.json"))
}

/// Starts a process. Writes its record first and adds the PID afterwards.
pub(super) fn start(layout: &Layout, what: &ProcessSpec) -> Result<(), ClusterError> {
    create_folder(&layout.logs())?;
    let shown = what
        .command
        .iter()
        .map(|word| word.to_string_lossy())
        .collect::<Vec<_>>()
        .join(" ");
    let mut record = ProcessRecord {
        command: shown,
        process: None,
    };
    save(layout, what.name, &record)?;
    let mut shell = Command::new("sh");
    shell
        .args(["-c", DAEMONIZE_SCRIPT, "sh"])
        .arg(layout.log(what.name));
    shell
        .args([JOIN_CGROUPS_SCRIPT, "sh"])
        .args(cgroup::procs_files(what.host)?)
        .arg("--");
    if what.restart_policy == RestartPolicy::Always {
        shell.args(["sh", "-c", RESTART_SCRIPT, "sh"]);
    }
    if what.network == NetworkNamespace::VirtualHost {
        shell
            .arg("nsenter")
            .arg(format!("--net={NAMESPACES}/{}", what.host));
    }
    let pid = run(shell.args(&what.command))?
        .trim()
        .parse()
        .unwrap_or_default();
    record.process = identity_of(pid);
    save(layout, what.name, &record)
}

fn save(layout: &Layout, name: &str, record: &ProcessRecord) -> Result<(), ClusterError> {
    Ok(write(
        &record_path(layout, name),
        serde_json::to_string_pretty(record)?,
    )?)
}

/// Whether the recorded process still runs.
pub(super) fn is_running(layout: &Layout, name: &str) -> bool {
    recorded_identity(layout, name)
        .is_some_and(|recorded| identity_of(recorded.pid) == Some(recorded))
}

fn recorded_identity(layout: &Layout, name: &str) -> Option<ProcessIdentity> {
    let text = std::fs::read_to_string(record_path(layout, name)).ok()?;
    serde_json::from_str::<ProcessRecord>(&text).ok()?.process
}

fn identity_of(pid: i32) -> Option<ProcessIdentity> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // The second field is the program's name and may hold anything; the state
    // is the first after it, the start time the twentieth.
    let after_name = stat.rsplit_once(')')?.1;
    let fields: Vec<&str> = after_name.split_whitespace().collect();
    let dead = matches!(fields.first(), Some(&"Z" | &"X"));
    let started = fields.get(19)?.parse().ok()?;
    (!dead).then_some(ProcessIdentity { pid, started })
}

/// Kills the recorded process and waits until it is gone.
pub(super) fn kill_recorded(layout: &Layout, name: &str) -> Result<(), ClusterError> {
    if let Some(recorded) = recorded_identity(layout, name) {
        kill_and_wait(recorded)?;
    }
    Ok(remove_file(&record_path(layout, name))?)
}

/// Signals the process group of the recorded process.
pub(super) fn signal_recorded(
    layout: &Layout,
    name: &str,
    signal: Signal,
) -> Result<(), ClusterError> {
    let found = recorded_identity(layout, name).filter(|one| identity_of(one.pid) == Some(*one));
    let sent = found.map(|one| killpg(Pid::from_raw(one.pid), signal));
    match sent {
        Some(Ok(())) => Ok(()),
        Some(Err(_)) | None => Err(ClusterError::NotRunning {
            what: name.to_owned(),
        }),
    }
}

fn kill_and_wait(process: ProcessIdentity) -> Result<(), ClusterError> {
    for _ in 0..3000 {
        if identity_of(process.pid) != Some(process) {
            return Ok(());
        }
        let _ = kill(Pid::from_raw(process.pid), Signal::SIGKILL);
        std::thread::sleep(std::time::Duration::from_millis(5));
    }
    Err(ClusterError::CleanupFailed {
        what: format!("process {}", process.pid),
    })
}

/// Names of all records.
pub(super) fn recorded_names(layout: &Layout) -> Vec<String> {
    let entries = std::fs::read_dir(layout.processes())
        .into_iter()
        .flatten()
        .flatten();
    let names =
        entries.filter_map(|entry| Some(entry.path().file_stem()?.to_string_lossy().into_owned()));
    names.collect()
}

/// Kills every process in the cluster's network namespaces, recorded or not.
pub(super) fn kill_in_cluster_namespaces() -> Result<(), ClusterError> {
    for process in list_in_cluster_namespaces() {
        kill_and_wait(process)?;
    }
    Ok(())
}

/// Processes in the cluster's network namespaces, including those started by tests.
pub(super) fn list_in_cluster_namespaces() -> Vec<ProcessIdentity> {
    let ours: Vec<u64> = namespaces()
        .iter()
        .filter_map(|name| inode(&Path::new(NAMESPACES).join(name)))
        .collect();
    let is_ours = |pid: &i32| {
        inode(Path::new(&format!("/proc/{pid}/ns/net"))).is_some_and(|net| ours.contains(&net))
    };
    all_pids()
        .into_iter()
        .filter(is_ours)
        .filter_map(identity_of)
        .collect()
}

/// The names of the cluster's existing network namespaces.
pub(super) fn namespaces() -> Vec<String> {
    let entries = std::fs::read_dir(NAMESPACES)
        .into_iter()
        .flatten()
        .flatten();
    let names = entries.map(|entry| entry.file_name().to_string_lossy().into_owned());
    let mut ours: Vec<String> = names.filter(|name| name.starts_with(PREFIX)).collect();
    ours.sort();
    ours
}

fn inode(path: &Path) -> Option<u64> {
    std::fs::metadata(path).ok().map(|file| file.ino())
}

pub(super) fn all_pids() -> Vec<i32> {
    let entries = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    entries
        .filter_map(|entry| entry.file_name().to_str()?.parse().ok())
        .collect()
}

/// Kills a node's kubelet and waits until it is gone.
pub(super) fn kill_kubelet(node: &str) -> Result<(), ClusterError> {
    // It is a program of its own, or a subcommand of localkube.
    let is_kubelet = |pid: &i32| {
        let command = std::fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        let mut words = command.split('\0').take(2);
        words.any(|word| Path::new(word).ends_with("kubelet"))
    };
    cgroup::processes(&cgroup::system_group(node))
        .into_iter()
        .map(Pid::as_raw)
        .filter(is_kubelet)
        .filter_map(identity_of)
        .try_for_each(kill_and_wait)
}

/// The host PID of a node's init process.
pub(super) fn init_pid(node: &str) -> Option<Pid> {
    cgroup::processes(&cgroup::system_group(node))
        .into_iter()
        .find(|pid| {
            let status = read(Path::new(&format!("/proc/{pid}/status"))).unwrap_or_default();
            let numbers = status.lines().find_map(|line| line.strip_prefix("NSpid:"));
            numbers.is_some_and(|numbers| {
                let numbers: Vec<&str> = numbers.split_whitespace().collect();
                numbers.len() == 2 && numbers.last() == Some(&"1")
            })
        })
}
