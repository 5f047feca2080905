//! The checks that run inside the cgroup v2 guest.

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::cluster::layout::API_SERVICE_ADDRESS;
use crate::cluster::up::{Artifacts, up_with};
use crate::cluster::{
    Cluster, ClusterError, ExistingClusterPolicy, HostSnapshot, Node, UpOptions, cgroup, down,
    leftovers, limit_memory, limit_write_iops, process,
};
use crate::harness::HarnessError;
use crate::host::{Progress, prepare_kernel, read, rename, run, succeeds, write};
use crate::image::MYSQL;

use super::database::check_database;
use super::expect::{check, wait_for};
use super::{GUEST_PARAMETER, PASSED, failure};

const POD: &str = include_str!("pod.yaml");

/// Runs every check and prints a line for each. Refuses to run outside the guest.
pub fn run_checks() -> Result<(), HarnessError> {
    if !read(Path::new("/proc/cmdline"))?.contains(GUEST_PARAMETER) {
        return Err(failure("this machine is not the test guest; omit --in-guest").into());
    }
    check_environment()?;
    check_unusable_cgroups()?;
    // Modules add sysctls, so they are loaded before the snapshot.
    prepare_kernel()?;
    let before = HostSnapshot::take()?;
    let cluster = start_cluster()?;
    check_database(&cluster, Path::new("/deploy"))?;
    let node = cluster.node("kz-1")?;
    let ticker = check_pod(&cluster)?;
    check_freeze(&node, ticker)?;
    let ticker = check_crash(&node, ticker)?;
    check_limits(ticker)?;
    node.freeze()?;
    down()?;
    let mut left = HostSnapshot::take()?.changes_since(&before);
    left.extend(leftovers()?);
    check(
        &format!("`down` with a frozen node leaves nothing: {left:?}"),
        left.is_empty(),
    )?;
    println!("{PASSED}");
    Ok(())
}

fn check_environment() -> Result<(), ClusterError> {
    let mounts =
        run(Command::new("findmnt").args(["-nro", "FSTYPE,TARGET", "-t", "cgroup,cgroup2"]))?;
    check(
        "the only cgroup hierarchy is v2",
        mounts == "cgroup2 /sys/fs/cgroup\n",
    )?;
    check(
        "PID 1 is systemd",
        read(Path::new("/proc/1/comm"))? == "systemd\n",
    )?;
    check(
        "swap is on",
        read(Path::new("/proc/swaps"))?.contains("/swap"),
    )
}

/// Runs `up` in a cgroup namespace, as in a container.
fn check_unusable_cgroups() -> Result<(), ClusterError> {
    for (properties, mode, message) in [
        ("Delegate=yes", "ro", "is not writable"),
        ("Delegate=no", "rw", "cpuset are not available"),
        ("Delegate=yes", "rw", "contains processes"),
    ] {
        let script = format!(
            "umount /sys/fs/cgroup; mount -t cgroup2 none /sys/fs/cgroup
             mount -o remount,bind,{mode} /sys/fs/cgroup; exec /xtask cluster up"
        );
        let result = run(Command::new("systemd-run")
            .args([
                "--quiet",
                "--scope",
                "--slice=container",
                "--property",
                properties,
            ])
            .args(["unshare", "--cgroup", "--mount", "sh", "-ec", &script]));
        let output = result.unwrap_or_else(|error| error.to_string());
        check(
            &format!("`up` reports unusable cgroups: {message}"),
            output.contains(message),
        )
        .inspect_err(|_| println!("{output}"))?;
        run(Command::new("systemctl").args(["stop", "container.slice"]))?;
    }
    Ok(())
}

fn start_cluster() -> Result<Cluster, ClusterError> {
    let options = UpOptions {
        nodes: 1,
        // The host has unpacked the images.
        mysql: Vec::new(),
        existing: ExistingClusterPolicy::Replace,
        progress: Progress::stderr(),
    };
    let cluster = up_with(&options, || {
        Ok(Artifacts {
            localkube: read(Path::new("/localkube-path"))?.into(),
            install_images: Box::new(|root| Ok(rename(Path::new("/images"), root)?)),
        })
    })?;
    check(
        "the node is Ready",
        cluster.node_statuses()? == [("kz-1".into(), "True".into())],
    )?;
    check(
        "`up` moves to the root cgroup when systemd has removed its scope",
        read(Path::new("/proc/self/cgroup"))? == "0::/\n",
    )?;
    Ok(cluster)
}

fn check_pod(cluster: &Cluster) -> Result<Ticker, ClusterError> {
    cluster.apply(&POD.replace("IMAGE", MYSQL))?;
    let ticker = wait_for("a Pod writes to its volume", Ticker::find)?;
    cluster.kubectl([
        "wait",
        "--for=condition=Ready",
        "--timeout=3m",
        "pod/ticker",
    ])?;
    let connect = format!("exec 3<>/dev/tcp/{API_SERVICE_ADDRESS}/443");
    wait_for("the client host reaches a Service", || {
        succeeds(
            cluster
                .on_client_host()
                .args(["timeout", "2", "bash", "-c", &connect]),
        )
        .then_some(())
    })?;
    let controllers = ticker.cgroup_file("cgroup.controllers")?;
    run(Command::new("systemctl").arg("daemon-reload"))?;
    check(
        "the Pod keeps its controllers and memory limit when systemd reloads",
        ticker.cgroup_file("cgroup.controllers")? == controllers
            && ticker.cgroup_file("memory.max")? == "134217728\n",
    )?;
    Ok(ticker)
}

fn check_freeze(node: &Node, ticker: Ticker) -> Result<(), ClusterError> {
    node.freeze()?;
    let ticks = ticker.ticks();
    node.wait_unreachable()?;
    check(
        "a frozen node becomes NotReady and its Pod writes nothing",
        ticks.is_some() && ticker.ticks() == ticks,
    )?;
    node.thaw()?;
    node.wait_ready()?;
    wait_for(
        "a thawed node is Ready and the same process writes again",
        || (ticker.ticks() > ticks).then_some(()),
    )
}

fn check_crash(node: &Node, ticker: Ticker) -> Result<Ticker, ClusterError> {
    write(&ticker.file("before-crash"), "")?;
    node.crash()?;
    let events = read(Path::new("/sys/fs/cgroup/kz-1/cgroup.events"))?;
    check(
        "a crashed node has no processes",
        events.contains("populated 0") && Ticker::find().is_none(),
    )?;
    node.start()?;
    wait_for("the restarted node runs the Pod with its data", || {
        Ticker::find().filter(|ticker| ticker.file("before-crash").exists())
    })
}

fn check_limits(ticker: Ticker) -> Result<(), ClusterError> {
    let device = run(Command::new("stat")
        .arg("--printf=%Hd:%Ld")
        .arg(ticker.file("ticks")))?;
    limit_write_iops(ticker.pid, &device, 1)?;
    let limited = ticker.cgroup_file("io.max")?;
    limit_write_iops(ticker.pid, &device, 0)?;
    check(
        "a write limit is set and removed",
        limited.contains("wiops=2\n") && ticker.cgroup_file("io.max")?.is_empty(),
    )?;
    limit_memory(ticker.pid, None)?;
    check(
        "a memory limit is removed",
        ticker.cgroup_file("memory.max")? == "max\n",
    )?;
    // The Pod's cgroup outlives the container's.
    let events = cgroup::of_process(ticker.pid, "memory")?.with_file_name("memory.events");
    check(
        "no OOM kill has occurred yet",
        read(&events)?.contains("oom_kill 0"),
    )?;
    limit_memory(ticker.pid, Some(16 << 20))?;
    write(&ticker.file("allocate"), "")?;
    wait_for(
        "a container over its memory limit is OOM-killed despite swap",
        || (!read(&events).ok()?.contains("oom_kill 0")).then_some(()),
    )
}

/// The main process of the test Pod.
#[derive(Clone, Copy)]
struct Ticker {
    pid: i32,
}

impl Ticker {
    /// /proc is ordered by PID, so the shell comes before its children.
    fn find() -> Option<Self> {
        let mut all = process::all_pids().into_iter().map(|pid| Self { pid });
        all.find(|ticker| ticker.ticks().is_some())
    }

    fn file(self, name: &str) -> PathBuf {
        ["/proc", &self.pid.to_string(), "root", "data", name]
            .iter()
            .collect()
    }

    fn ticks(self) -> Option<u64> {
        Some(self.file("ticks").metadata().ok()?.len())
    }

    fn cgroup_file(self, name: &str) -> Result<String, ClusterError> {
        Ok(read(&cgroup::of_process(self.pid, "memory")?.join(name))?)
    }
}
