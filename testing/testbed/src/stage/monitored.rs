//! Runs Prometheus on the client host to scrape operators and agents. Targets are refreshed before
//! each query.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::core::v1::{ContainerPort, Pod};
use kube::Api;
use kube::api::ListParams;
use manifests::monitoring::meta_label;

use super::{Stage, StageError};
use crate::prometheus::{Port, Prometheus, Sample};

/// A Prometheus server that runs until dropped or until the starting thread exits.
#[derive(Debug)]
pub struct Monitored<'a> {
    stage: &'a Stage,
    prometheus: Prometheus,
    overlooked: BTreeSet<String>,
}

impl Stage {
    /// Starts Prometheus with the given alerting rules.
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
    /// Runs an instant query.
    pub fn query(&self, expr: &str) -> Result<Vec<Sample>, StageError> {
        self.look()?;
        Ok(self.prometheus.query(expr)?)
    }

    /// The names of the firing alerts, each followed by its cluster if it has one.
    pub fn firing(&self) -> Result<BTreeSet<String>, StageError> {
        self.look()?;
        Ok(self.prometheus.firing()?)
    }

    /// Stops scraping a Pod, as if its PodMonitor were missing.
    pub fn overlook(&mut self, pod: &str) {
        self.overlooked.insert(pod.to_owned());
    }

    /// Resumes scraping all Pods.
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

/// One target per container port, as Kubernetes service discovery would report.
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
