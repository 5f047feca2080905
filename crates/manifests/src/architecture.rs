//! Keeps the Pods that clone from each other on one CPU architecture. `CLONE` fails with
//! `ER_CLONE_PLATFORM` unless both servers have the same `version_compile_machine`.
//!
//! These rules are not part of the Pod spec hash, so they restart no instance.

use api::PodTemplate;
use k8s_openapi::api::core::v1::{
    NodeSelectorRequirement, PodAffinityTerm, PodSpec, WeightedPodAffinityTerm,
};

use crate::labels::{self, ARCHITECTURE};
use crate::platform::require_architectures;
use crate::validate::ValidatedCluster;

/// What is known about the architecture of a cluster's instances.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Architecture {
    /// They may be mixed. A requirement could then keep a Pod from the node that has its volume.
    #[default]
    Unknown,
    /// The cluster is new, and the scheduler chooses for its first instance.
    Undecided,
    Uniform(String),
}

/// `ordinal` is `None` for a Pod that is not an instance.
pub(crate) fn constrain(spec: &mut PodSpec, cluster: &ValidatedCluster, ordinal: Option<u32>) {
    let mut choices = cluster.platform.architectures.clone();
    choices.retain(|name| allows(&cluster.pod_template, name));
    if choices.len() < 2 {
        return;
    }
    let affinity = spec.affinity.get_or_insert_default();
    let (key, value) = match &cluster.architecture {
        Architecture::Uniform(name) if choices.contains(name) => {
            require_architectures(affinity, std::slice::from_ref(name));
            return;
        }
        Architecture::Undecided if ordinal == Some(0) => return,
        Architecture::Undecided => (labels::ORDINAL, "0"),
        Architecture::Uniform(_) | Architecture::Unknown => (labels::ROLE, labels::ROLE_PRIMARY),
    };
    let mut instance = labels::instance_selector(cluster);
    instance.insert(key.to_owned(), value.to_owned());
    let term = PodAffinityTerm {
        label_selector: Some(labels::selector(instance)),
        topology_key: ARCHITECTURE.to_owned(),
        ..PodAffinityTerm::default()
    };
    let rules = affinity.pod_affinity.get_or_insert_default();
    let required = &mut rules.required_during_scheduling_ignored_during_execution;
    // The scheduler counts only Pods that match all required terms, so this one must be alone.
    let is_alone = required.as_ref().is_none_or(Vec::is_empty);
    if cluster.architecture == Architecture::Undecided && is_alone {
        *required = Some(vec![term]);
    } else {
        let preferred = &mut rules.preferred_during_scheduling_ignored_during_execution;
        preferred
            .get_or_insert_default()
            .push(WeightedPodAffinityTerm {
                weight: 100,
                pod_affinity_term: term,
            });
    }
}

fn allows(template: &PodTemplate, architecture: &str) -> bool {
    let excludes = |rule: &NodeSelectorRequirement| {
        let is_listed = rule.values.iter().flatten().any(|it| it == architecture);
        let excluding = if is_listed { "NotIn" } else { "In" };
        rule.key == ARCHITECTURE && rule.operator == excluding
    };
    let required = template.affinity.as_ref().and_then(|all| {
        let nodes = all.node_affinity.as_ref()?;
        nodes
            .required_during_scheduling_ignored_during_execution
            .as_ref()
    });
    let selected = template.node_selector.get(ARCHITECTURE);
    selected.is_none_or(|it| it == architecture)
        && required.is_none_or(|required| {
            let mut terms = required.node_selector_terms.iter();
            terms.any(|term| !term.match_expressions.iter().flatten().any(excludes))
        })
}
