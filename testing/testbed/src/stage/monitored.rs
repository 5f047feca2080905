//! A Prometheus beside the local cluster, in the network of a client: it scrapes the
//! operators and the agents as a user's would, and is told of their Pods at every
//! look. Watches only.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::core::v1::{ContainerPort, Pod};
use kube::Api;
use kube::api::ListParams;
use manifests::monitoring::meta_label;

use super::{Stage, StageError};
use crate::prometheus::{Port, Prometheus, Sample};

/// At work until it is dropped, in the thread that began it.
#[derive(Debug)]
pub struct Monitored<'a> {
    stage: &'a Stage,
    prometheus: Prometheus,
    overlooked: BTreeSet<String>,
}

impl Stage {
    /// Begins to scrape, and to alert by these rules.
    pub fn monitor(&self, rules: &str) -> Result<Monitored<'_>, StageError> {
        let network = Some(self.cluster.client_namespace());
        Ok(Monitored {
            stage: self,
            prometheus: Prometheus::start(rules, network)?,
            overlooked: BTreeSet::new(),
        })
    }
}

impl Monitored<'_> {
    /// What a query finds now.
    pub fn query(&self, expr: &str) -> Result<Vec<Sample>, StageError> {
        self.look()?;
        Ok(self.prometheus.query(expr)?)
    }

    /// The alerts that fire now: their names, each with its cluster if it has one.
    pub fn firing(&self) -> Result<BTreeSet<String>, StageError> {
        self.look()?;
        Ok(self.prometheus.firing()?)
    }

    /// From now on it does not know of a Pod, as with a missing PodMonitor.
    pub fn overlook(&mut self, pod: &str) {
        self.overlooked.insert(pod.to_owned());
    }

    /// Knows of all Pods again.
    pub fn overlook_none(&mut self) {
        self.overlooked.clear();
    }

    fn look(&self) -> Result<(), StageError> {
        let pods: Api<Pod> = Api::all(self.stage.client());
        let all = ListParams::default();
        let list = pods.list(&all);
        let pods = self.stage.ask("list all Pods", list)?.items;
        let known = pods.iter().filter(|pod| {
            let name = pod.metadata.name.as_deref().unwrap_or_default();
            !self.overlooked.contains(name)
        });
        let ports: Vec<Port> = known.flat_map(ports).collect();
        Ok(self.prometheus.ports(&ports)?)
    }
}

/// What Prometheus would find out about a Pod by itself: a target for each port.
fn ports(pod: &Pod) -> Vec<Port> {
    let text = |value: &Option<String>| value.clone().unwrap_or_default();
    let status = pod.status.clone().unwrap_or_default();
    let Some(address) = status.pod_ip else {
        return Vec::new();
    };
    let mut common = BTreeMap::from([
        (
            "__meta_kubernetes_namespace".to_owned(),
            text(&pod.metadata.namespace),
        ),
        (
            "__meta_kubernetes_pod_name".to_owned(),
            text(&pod.metadata.name),
        ),
        (
            "__meta_kubernetes_pod_phase".to_owned(),
            text(&status.phase),
        ),
    ]);
    for (label, value) in pod.metadata.labels.iter().flatten() {
        common.insert(meta_label(label), value.clone());
    }
    let containers = pod.spec.iter().flat_map(|spec| &spec.containers);
    let all = containers.flat_map(|container| container.ports.iter().flatten());
    let port = |port: &ContainerPort| {
        let name = "__meta_kubernetes_pod_container_port_name".to_owned();
        let mut labels = common.clone();
        labels.insert(name, text(&port.name));
        Port {
            address: format!("{address}:{}", port.container_port),
            labels,
        }
    };
    all.map(port).collect()
}
