//! Node, network and control plane faults. Each registers its undo action first.

use std::net::Ipv4Addr;
use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use manifests::OPERATOR_NAMESPACE;
use nix::sys::signal::Signal;

use super::DrillError;
use super::context::DrillContext;
use super::undo::Undo;
use testbed::cluster::{LinkCut, Node};
use testbed::harness::pod_address;

/// Enough for most orderly stops, but not for all.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(4);

impl DrillContext<'_> {
    pub(super) fn crash_node(&mut self, node: &Node) -> Result<(), DrillError> {
        self.register_fault(Undo::Start(node.clone()));
        Ok(node.crash()?)
    }

    pub(super) fn power_loss(&mut self, node: &Node) -> Result<(), DrillError> {
        self.register_fault(Undo::Start(node.clone()));
        Ok(node.power_loss()?)
    }

    pub(super) fn shut_down_node(&mut self, node: &Node) -> Result<(), DrillError> {
        self.register_fault(Undo::Start(node.clone()));
        Ok(node.shut_down(SHUTDOWN_TIMEOUT)?)
    }

    pub(super) fn freeze_node(&mut self, node: &Node) -> Result<(), DrillError> {
        self.register_fault(Undo::Thaw(node.clone()));
        Ok(node.freeze()?)
    }

    pub(super) fn isolate_node(&mut self, node: &Node) -> Result<(), DrillError> {
        self.register_fault(Undo::Reconnect(node.clone()));
        Ok(node.partition()?)
    }

    /// Adds latency to traffic to the node's Pods.
    pub(super) fn slow_node(&mut self, node: &Node) -> Result<(), DrillError> {
        self.register_fault(Undo::RemoveLatency(node.clone()));
        Ok(node.add_latency()?)
    }

    fn drop_packets(&mut self, cut: LinkCut) -> Result<(), DrillError> {
        self.register_fault(Undo::RestoreLink(cut));
        Ok(self.harness.cluster.cut_link(cut)?)
    }

    fn pod(&self, name: &str) -> Result<Pod, DrillError> {
        Ok(self.harness.get(self.namespace(), name)?)
    }

    /// Drops all packets between two Pods.
    pub(super) fn partition_pods(&mut self, one: &str, other: &str) -> Result<(), DrillError> {
        let [one, other] = [address(&self.pod(one)?)?, address(&self.pod(other)?)?];
        let mut cuts = LinkCut::between(one, other).into_iter();
        cuts.try_for_each(|cut| self.drop_packets(cut))
    }

    /// Drops packets in one direction.
    pub(super) fn partition_one_way(&mut self, from: &str, to: &str) -> Result<(), DrillError> {
        let [from, to] = [address(&self.pod(from)?)?, address(&self.pod(to)?)?];
        self.drop_packets(LinkCut { from, to })
    }

    /// Drops all packets between a Pod and the operators.
    pub(super) fn partition_from_operators(&mut self, pod: &str) -> Result<(), DrillError> {
        let pod = address(&self.pod(pod)?)?;
        for operator in self.harness.operator_pods()? {
            let mut cuts = LinkCut::between(address(&operator)?, pod).into_iter();
            cuts.try_for_each(|cut| self.drop_packets(cut))?;
        }
        Ok(())
    }

    pub(super) fn kill_api_server(&mut self) -> Result<(), DrillError> {
        self.register_fault(Undo::ApiServer);
        Ok(self.harness.cluster.api_server_kill()?)
    }

    /// Kills etcd and leaves the API server running.
    pub(super) fn kill_etcd(&mut self) -> Result<(), DrillError> {
        self.register_fault(Undo::Etcd);
        Ok(self.harness.cluster.etcd_kill()?)
    }

    /// Freezes the Kubernetes controllers, so EndpointSlices stop tracking Pod labels.
    pub(super) fn freeze_controllers(&mut self) -> Result<(), DrillError> {
        self.register_fault(Undo::Controllers);
        Ok(self.harness.cluster.controllers_freeze()?)
    }

    pub(super) fn kill_dns(&mut self) -> Result<(), DrillError> {
        self.register_fault(Undo::Dns);
        Ok(self.harness.cluster.dns_kill()?)
    }

    pub(super) fn freeze_leader(&mut self) -> Result<(), DrillError> {
        let leader = self.harness.leader()?.metadata.name.unwrap_or_default();
        let processes = self.harness.processes(OPERATOR_NAMESPACE, &leader)?;
        self.register_fault(Undo::Continue(processes.clone()));
        Ok(processes.signal_agent(Signal::SIGSTOP)?)
    }
}

fn address(pod: &Pod) -> Result<Ipv4Addr, DrillError> {
    let name = pod.metadata.name.as_deref().unwrap_or_default();
    pod_address(pod).ok_or_else(|| DrillError::Assertion(format!("{name} has no address")))
}
