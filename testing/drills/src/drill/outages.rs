//! Node, network and control plane faults. Each registers its undo action first.

use std::net::Ipv4Addr;

use k8s_openapi::api::core::v1::Pod;
use manifests::OPERATOR_NAMESPACE;
use nix::sys::signal::Signal;

use super::DrillError;
use super::scene::Scene;
use super::undo::Undo;
use testbed::cluster::{Cut, Node};
use testbed::stage::pod_address;

impl Scene<'_> {
    pub(super) fn crash_node(&mut self, node: &Node) -> Result<(), DrillError> {
        self.breaks(Undo::Start(node.clone()));
        Ok(node.crash()?)
    }

    pub(super) fn power_loss(&mut self, node: &Node) -> Result<(), DrillError> {
        self.breaks(Undo::Start(node.clone()));
        Ok(node.power_loss()?)
    }

    pub(super) fn freeze_node(&mut self, node: &Node) -> Result<(), DrillError> {
        self.breaks(Undo::Thaw(node.clone()));
        Ok(node.freeze()?)
    }

    pub(super) fn isolate_node(&mut self, node: &Node) -> Result<(), DrillError> {
        self.breaks(Undo::Heal(node.clone()));
        Ok(node.partition()?)
    }

    /// Adds latency to traffic to the node's Pods.
    pub(super) fn slow_node(&mut self, node: &Node) -> Result<(), DrillError> {
        self.breaks(Undo::Fast(node.clone()));
        Ok(node.add_latency()?)
    }

    fn cut(&mut self, cut: Cut) -> Result<(), DrillError> {
        self.breaks(Undo::Mend(cut));
        Ok(self.stage.cluster.cut(cut)?)
    }

    fn pod(&self, name: &str) -> Result<Pod, DrillError> {
        Ok(self.stage.get(self.namespace(), name)?)
    }

    /// Drops all packets between two Pods.
    pub(super) fn cut_between(&mut self, one: &str, other: &str) -> Result<(), DrillError> {
        let [one, other] = [address(&self.pod(one)?)?, address(&self.pod(other)?)?];
        let mut cuts = Cut::between(one, other).into_iter();
        cuts.try_for_each(|cut| self.cut(cut))
    }

    /// Drops packets in one direction.
    pub(super) fn cut_one_way(&mut self, from: &str, to: &str) -> Result<(), DrillError> {
        let [from, to] = [address(&self.pod(from)?)?, address(&self.pod(to)?)?];
        self.cut(Cut { from, to })
    }

    /// Drops all packets between a Pod and the operators.
    pub(super) fn cut_from_operators(&mut self, pod: &str) -> Result<(), DrillError> {
        let pod = address(&self.pod(pod)?)?;
        for operator in self.stage.operator_pods()? {
            let mut cuts = Cut::between(address(&operator)?, pod).into_iter();
            cuts.try_for_each(|cut| self.cut(cut))?;
        }
        Ok(())
    }

    pub(super) fn kill_api_server(&mut self) -> Result<(), DrillError> {
        self.breaks(Undo::ApiServer);
        Ok(self.stage.cluster.api_server_kill()?)
    }

    /// Kills etcd and leaves the API server running.
    pub(super) fn kill_etcd(&mut self) -> Result<(), DrillError> {
        self.breaks(Undo::Etcd);
        Ok(self.stage.cluster.etcd_kill()?)
    }

    /// Freezes the Kubernetes controllers, so EndpointSlices stop tracking Pod labels.
    pub(super) fn freeze_controllers(&mut self) -> Result<(), DrillError> {
        self.breaks(Undo::Controllers);
        Ok(self.stage.cluster.controllers_freeze()?)
    }

    pub(super) fn kill_dns(&mut self) -> Result<(), DrillError> {
        self.breaks(Undo::Dns);
        Ok(self.stage.cluster.dns_kill()?)
    }

    pub(super) fn freeze_leader(&mut self) -> Result<(), DrillError> {
        let leader = self.stage.leader()?.metadata.name.unwrap_or_default();
        let processes = self.stage.processes(OPERATOR_NAMESPACE, &leader)?;
        self.breaks(Undo::Continue(processes.clone()));
        Ok(processes.signal_agent(Signal::SIGSTOP)?)
    }
}

fn address(pod: &Pod) -> Result<Ipv4Addr, DrillError> {
    let name = pod.metadata.name.as_deref().unwrap_or_default();
    pod_address(pod).ok_or_else(|| DrillError::NotSo(format!("{name} has no address")))
}
