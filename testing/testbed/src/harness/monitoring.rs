//! Runs Prometheus on the client host to scrape operators and agents. Targets are refreshed before
//! each query.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::core::v1::{ContainerPort, Pod};
use kube::Api;
use kube::api::ListParams;
use manifests::monitoring::meta_label;

use super::{HarnessError, TestHarness};
use crate::prometheus::{Prometheus, Sample, ScrapeTarget};

/// A Prometheus server that runs until dropped or until the starting thread exits.
#[derive(Debug)]
pub struct ClusterMonitor<'a> {
    harness: &'a TestHarness,
    prometheus: Prometheus,
    excluded_pods: BTreeSet<String>,
}

impl TestHarness {
    /// Starts Prometheus with the given alerting rules.
    pub fn monitor(&self, rules: &str) -> Result<ClusterMonitor<'_>, HarnessError> {
        let network = Some(self.cluster.client_namespace());
        Ok(ClusterMonitor {
            harness: self,
            prometheus: Prometheus::start(rules, network)?,
            excluded_pods: BTreeSet::new(),
        })
    }
}

impl ClusterMonitor<'_> {
    /// Runs an instant query.
    pub fn query(&self, expr: &str) -> Result<Vec<Sample>, HarnessError> {
        self.refresh_targets()?;
        Ok(self.prometheus.query(expr)?)
    }

    /// The names of the firing alerts, each followed by its cluster if it has one.
    pub fn firing_alerts(&self) -> Result<BTreeSet<String>, HarnessError> {
        self.refresh_targets()?;
        Ok(self.prometheus.firing_alerts()?)
    }

    /// Stops scraping a Pod, as if its PodMonitor were missing.
    pub fn exclude_pod(&mut self, pod: &str) {
        self.excluded_pods.insert(pod.to_owned());
    }

    /// Resumes scraping all Pods.
    pub fn include_all_pods(&mut self) {
        self.excluded_pods.clear();
    }

    fn refresh_targets(&self) -> Result<(), HarnessError> {
        let pods: Api<Pod> = Api::all(self.harness.client());
        let all = ListParams::default();
        let list = pods.list(&all);
        let pods = self.harness.api_request("list all Pods", list)?.items;
        let known = pods.iter().filter(|pod| {
            let name = pod.metadata.name.as_deref().unwrap_or_default();
            !self.excluded_pods.contains(name)
        });
        let ports: Vec<ScrapeTarget> = known.flat_map(scrape_targets).collect();
        Ok(self.prometheus.set_targets(&ports)?)
    }
}

/// One target per container port, as Kubernetes service discovery would report.
fn scrape_targets(pod: &Pod) -> Vec<ScrapeTarget> {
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
        ScrapeTarget {
            address: format!("{address}:{}", port.container_port),
            labels,
        }
    };
    all.map(port).collect()
}
