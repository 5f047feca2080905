//! Properties of the Kubernetes cluster that apply to every MySQLCluster. They are not part of the
//! Pod spec hash, so a change affects only Pods created later.

use k8s_openapi::api::core::v1::{Affinity, NodeSelectorRequirement, NodeSelectorTerm};

/// The operator's platform settings. The default imposes nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Platform {
    /// The architectures of the agent image, as values of `kubernetes.io/arch`.
    pub architectures: Vec<String>,
    /// Whether admission assigns user and group IDs, as on OpenShift.
    pub assigns_ids: bool,
    /// The DNS domain of Services. Certificates cover `cluster.local` in any case.
    pub cluster_domain: Option<String>,
}

/// Restricts a Pod to these architectures. Node selector terms are alternatives, so each
/// needs the requirement.
pub(crate) fn require_architectures(affinity: &mut Affinity, architectures: &[String]) {
    if architectures.is_empty() {
        return;
    }
    let node_affinity = affinity.node_affinity.get_or_insert_default();
    let required = &mut node_affinity.required_during_scheduling_ignored_during_execution;
    let terms = &mut required.get_or_insert_default().node_selector_terms;
    if terms.is_empty() {
        terms.push(NodeSelectorTerm::default());
    }
    for term in terms {
        let expressions = term.match_expressions.get_or_insert_default();
        expressions.push(NodeSelectorRequirement {
            key: crate::labels::ARCHITECTURE.to_owned(),
            operator: "In".to_owned(),
            values: Some(architectures.to_vec()),
        });
    }
}
