//! Injects and reverts node and network faults: crash, power loss, shutdown, freeze, partition,
//! latency and link cuts. Control plane faults are in `handle`.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};

use crate::host::{run, write};

use super::layout::{CLIENT_NAMESPACE, CONTROL_PLANE, NodeNumber, SWITCH};
use super::network::{SetOperation, update_nft_set};
use super::{Cluster, ClusterError};
use super::{cgroup, latency, node, process, ready};

/// How long systemd waits by default for a container's processes to exit.
pub const SYSTEMD_STOP_TIMEOUT: Duration = Duration::from_secs(90);

/// One direction of a broken link, between Pods or hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LinkCut {
    /// Packets from here ...
    pub from: Ipv4Addr,
    /// ... to here are dropped.
    pub to: Ipv4Addr,
}

impl LinkCut {
    /// The cuts for both directions between two addresses.
    pub fn between(one: Ipv4Addr, other: Ipv4Addr) -> [Self; 2] {
        [(one, other), (other, one)].map(|(from, to)| Self { from, to })
    }
}

/// A node of a running cluster.
#[derive(Debug, Clone)]
pub struct Node {
    cluster: Cluster,
    number: NodeNumber,
}

impl Node {
    pub(super) fn new(cluster: &Cluster, number: NodeNumber) -> Self {
        Self {
            cluster: cluster.clone(),
            number,
        }
    }

    /// The name of the Node, its cgroup and its network namespace.
    pub fn name(&self) -> String {
        self.number.name()
    }

    /// The node's IP address.
    pub fn address(&self) -> Ipv4Addr {
        self.number.address()
    }

    /// The logs of its Pods, as `<namespace>_<pod>_<uid>/<container>/<n>.log`.
    pub fn pod_logs(&self) -> PathBuf {
        self.cluster.layout.node(self.number).join("pod-logs")
    }

    /// Whether the node is up. A frozen node counts as running.
    pub fn is_running(&self) -> bool {
        process::init_pid(&self.name()).is_some()
    }

    /// A command prefix that runs a program in the node's namespaces.
    pub fn nsenter_command(&self) -> Result<Command, ClusterError> {
        let init = process::init_pid(&self.name())
            .ok_or_else(|| ClusterError::NodeDown { node: self.name() })?;
        let mut command = Command::new("nsenter");
        // The PID namespace too: the node's /proc knows no process of ours.
        command
            .args(["--mount", "--net", "--uts", "--pid", "--target"])
            .arg(init.to_string());
        Ok(command)
    }

    /// Kills all processes on the node without closing their connections. Volume data is kept.
    pub fn crash(&self) -> Result<(), ClusterError> {
        self.set_link_down()?;
        cgroup::kill_all(&self.name())
    }

    /// Crashes the node and discards volume writes that were not synced.
    pub fn power_loss(&self) -> Result<(), ClusterError> {
        let volumes = self.volumes()?;
        self.set_link_down()?;
        // Frozen, no process can see its disk fail before it dies.
        cgroup::freeze(&self.name())?;
        // Not even the file system's own log is written out.
        let shut_down = volumes
            .iter()
            .try_for_each(|volume| -> Result<(), ClusterError> {
                run(self
                    .nsenter_command()?
                    .args(["xfs_io", "-x", "-c", "shutdown", volume]))?;
                Ok(())
            });
        // Half a fault would be neither the one nor the other: it dies anyway.
        cgroup::kill_all(&self.name()).and(shut_down)
    }

    /// Shuts the node down as systemd does when the kubelet's graceful node shutdown is off.
    pub fn shut_down(&self, timeout: Duration) -> Result<(), ClusterError> {
        self.begin_shutdown()?;
        self.finish_shutdown(Instant::now() + timeout)
    }

    /// Stops the kubelet, then sends SIGTERM to every process of every container. No Pod is
    /// deleted, and no container restarts.
    pub fn begin_shutdown(&self) -> Result<(), ClusterError> {
        if !self.is_running() {
            return Err(ClusterError::NodeDown { node: self.name() });
        }
        let folder = self.cluster.layout.node(self.number);
        write(&folder.join(node::SHUTDOWN_MARKER), "")?;
        process::kill_kubelet(&self.name())?;
        for pid in cgroup::processes(&cgroup::pods_group(&self.name())) {
            // It may have exited since it was listed.
            let _ = kill(pid, Signal::SIGTERM);
        }
        Ok(())
    }

    /// Powers the node off once its containers have exited, or at the deadline. Volume data is kept.
    pub fn finish_shutdown(&self, deadline: Instant) -> Result<(), ClusterError> {
        let pods = cgroup::pods_group(&self.name());
        while !cgroup::processes(&pods).is_empty() && Instant::now() < deadline {
            std::thread::sleep(Duration::from_millis(20));
        }
        self.crash()
    }

    /// Boots a node that is down.
    pub fn start(&self) -> Result<(), ClusterError> {
        if self.is_running() {
            return Err(ClusterError::NodeRunning { node: self.name() });
        }
        self.set_link_up()?;
        node::boot(&self.cluster.layout, self.number, &self.cluster.localkube)
    }

    /// Suspends all processes on the node. Connections stay open.
    pub fn freeze(&self) -> Result<(), ClusterError> {
        cgroup::freeze(&self.name())
    }

    /// Resumes a frozen node.
    pub fn thaw(&self) -> Result<(), ClusterError> {
        cgroup::thaw(&self.name())
    }

    /// Drops all traffic to and from the node.
    pub fn partition(&self) -> Result<(), ClusterError> {
        update_nft_set(SWITCH, SetOperation::Add, "isolated", &self.name())
    }

    /// Ends a partition.
    pub fn heal(&self) -> Result<(), ClusterError> {
        update_nft_set(SWITCH, SetOperation::Remove, "isolated", &self.name())
    }

    /// Delays incoming traffic to the node's Pods by 100 ms.
    pub fn add_latency(&self) -> Result<(), ClusterError> {
        if self.is_running() {
            latency::add(&self.cluster.layout, self.number)
        } else {
            Err(ClusterError::NodeDown { node: self.name() })
        }
    }

    /// Removes the delay.
    pub fn remove_latency(&self) -> Result<(), ClusterError> {
        latency::remove(&self.cluster.layout, self.number)
    }

    /// Waits until the node's Ready condition is True.
    pub fn wait_ready(&self) -> Result<(), ClusterError> {
        self.wait_for_ready_status("True")
    }

    /// Waits until the node's Ready condition is Unknown.
    pub fn wait_unreachable(&self) -> Result<(), ClusterError> {
        self.wait_for_ready_status("Unknown")
    }

    fn wait_for_ready_status(&self, status: &str) -> Result<(), ClusterError> {
        let layout = &self.cluster.layout;
        ready::block_on(async {
            let client = ready::client(layout)?;
            ready::wait_for_node_status(layout, &client, &self.name(), status).await
        })
    }

    /// The global mount path of each mounted volume, without its bind mounts.
    fn volumes(&self) -> Result<Vec<String>, ClusterError> {
        let mounts = run(self
            .nsenter_command()?
            .args(["findmnt", "-nro", "TARGET", "-t", "xfs"]))?;
        Ok(mounts
            .lines()
            .filter(|path| path.starts_with("/var/lib/kubelet/") && path.ends_with("/globalmount"))
            .map(str::to_owned)
            .collect())
    }

    /// Disconnects the node, so that killing its processes sends no RST.
    fn set_link_down(&self) -> Result<(), ClusterError> {
        self.set_link_state("down")
    }

    fn set_link_up(&self) -> Result<(), ClusterError> {
        self.set_link_state("up")
    }

    fn set_link_state(&self, state: &str) -> Result<(), ClusterError> {
        run(Command::new("ip").args(["-n", SWITCH, "link", "set", &self.name(), state]))?;
        Ok(())
    }
}

impl Cluster {
    /// Drops packets in one direction until `restore_link` is called.
    pub fn cut_link(&self, cut: LinkCut) -> Result<(), ClusterError> {
        self.update_link_cut(SetOperation::Add, cut)
    }

    /// Reverts `cut_link`. Idempotent.
    pub fn restore_link(&self, cut: LinkCut) -> Result<(), ClusterError> {
        self.update_link_cut(SetOperation::Remove, cut)
    }

    fn update_link_cut(&self, change: SetOperation, cut: LinkCut) -> Result<(), ClusterError> {
        let element = format!("{} . {}", cut.from, cut.to);
        let nodes = self.numbers.iter().map(|number| number.name());
        let hosts = nodes.chain([CONTROL_PLANE.to_owned(), CLIENT_NAMESPACE.to_owned()]);
        hosts
            .into_iter()
            .try_for_each(|host| update_nft_set(&host, change, "cut", &element))
    }
}
