//! Idempotent undo actions for faults. They run in reverse order, even if the drill fails.

use std::sync::Arc;

use nix::sys::signal::Signal;

use super::DrillError;
use super::context::DrillContext;
use super::stale_cache::set_api_server_address;
use super::user_actions::set_paused;
use testbed::cluster::{LinkCut, Node};
use testbed::harness::{DataVolume, MysqlClusterName, PodProcesses, TestHarness};
use testbed::stale_api::StaleApi;
use testbed::workload::wall_micros;

/// The action that undoes one fault.
#[derive(Debug)]
pub(super) enum Undo {
    /// The processes go on.
    Continue(PodProcesses),
    /// A node goes on.
    Thaw(Node),
    /// A node is plugged in again.
    Reconnect(Node),
    /// A node boots.
    Start(Node),
    /// What is sent to its Pods arrives as ever.
    RemoveLatency(Node),
    /// One direction of a link works again.
    RestoreLink(LinkCut),
    /// The API server runs.
    ApiServer,
    /// etcd runs.
    Etcd,
    /// mysqld may write as fast as it can.
    Unthrottle(PodProcesses, String),
    /// A container may use the memory that it needs.
    RemoveMemoryLimit(PodProcesses),
    /// Something is done for the cluster again.
    Resume(MysqlClusterName),
    /// Nodes take Pods again.
    Uncordon(Vec<String>),
    /// Kubernetes' own controllers go on.
    Controllers,
    /// Names resolve again.
    Dns,
    /// The operators speak with the API server itself, and the proxy ends.
    RemoveProxy(Arc<StaleApi>),
    /// The volume has space again.
    FreeDiskSpace(DataVolume),
    /// The deployment has its replicas again.
    Scale {
        namespace: &'static str,
        deployment: &'static str,
        replicas: u32,
    },
}

impl DrillContext<'_> {
    /// Records the time of a fault or manual change, from which detection is measured.
    pub(super) fn record_fault_time(&self) {
        self.fault_times.borrow_mut().push(wall_micros());
    }

    /// Records the time of a fault and its undo action.
    pub(super) fn register_fault(&mut self, undo: Undo) {
        self.record_fault_time();
        self.undo_stack.push(undo);
    }
}

/// Undoes only the most recent fault.
pub(super) fn undo_last(harness: &TestHarness, broken: &mut Vec<Undo>) -> Result<(), DrillError> {
    broken
        .pop()
        .map_or(Ok(()), |last| apply_undo(harness, &last))
}

pub(super) fn undo(harness: &TestHarness, broken: &mut Vec<Undo>) -> Result<(), DrillError> {
    while let Some(last) = broken.pop() {
        apply_undo(harness, &last)?;
    }
    Ok(())
}

fn apply_undo(harness: &TestHarness, broken: &Undo) -> Result<(), DrillError> {
    match broken {
        Undo::Continue(processes) => {
            // Killed meanwhile: nothing to let go on.
            let _ = processes.signal_mysqld(Signal::SIGCONT);
            let _ = processes.signal_agent(Signal::SIGCONT);
        }
        Undo::Thaw(node) => node.thaw()?,
        Undo::Reconnect(node) => node.heal()?,
        Undo::Start(node) if node.is_running() => {}
        Undo::Start(node) => node.start()?,
        Undo::RemoveLatency(node) => node.remove_latency()?,
        Undo::RestoreLink(cut) => harness.cluster.restore_link(*cut)?,
        Undo::ApiServer => harness.cluster.api_server_start()?,
        Undo::Etcd => harness.cluster.etcd_start()?,
        Undo::Unthrottle(processes, device) => {
            // A deleted cgroup needs no reset.
            let _ = processes.throttle_mysqld(device, 0);
        }
        Undo::Resume(name) => set_paused(harness, name, false)?,
        Undo::RemoveMemoryLimit(processes) => {
            // As well.
            let _ = processes.set_memory_headroom(None);
        }
        Undo::Uncordon(nodes) => {
            let words = ["uncordon"]
                .into_iter()
                .chain(nodes.iter().map(String::as_str));
            harness.cluster.kubectl(words)?;
        }
        Undo::Controllers => harness.cluster.controllers_thaw()?,
        Undo::Dns => harness.cluster.dns_start()?,
        Undo::RemoveProxy(proxy) => {
            // A proxy that is dead keeps nothing back; away from it all the same.
            let released = proxy.unfreeze_all();
            set_api_server_address(harness, None)?;
            released?;
        }
        Undo::FreeDiskSpace(volume) => volume.remove_filler()?,
        Undo::Scale {
            namespace,
            deployment,
            replicas,
        } => {
            harness.cluster.kubectl([
                "--namespace",
                namespace,
                "scale",
                "deployment",
                deployment,
                &format!("--replicas={replicas}"),
            ])?;
        }
    }
    Ok(())
}
