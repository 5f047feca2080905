//! The resources and Pod template to which a cluster returns if a changed Pod gets no node. The
//! image and the volume generation are never reverted.

use std::collections::BTreeMap;

use api::{ContainerResources, PodTemplate};
use manifests::ValidatedCluster;
use manifests::quantity::{normalized, to_nano_units};
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::k8s::apply::digest;

/// It is stored, so the field names must not change.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct PodHistory {
    /// Kept from a change until every instance has a node with that change.
    previous: Option<PreviousPod>,
    failure: Option<Failure>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct PreviousPod {
    resources: ContainerResources,
    template: PodTemplate,
    /// The settings that must fit the memory.
    sizes: BTreeMap<String, String>,
}

/// It lasts as long as its request, so that no request is reverted twice.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Failure {
    /// The [`request_hash`] of the spec.
    request: String,
    problem: String,
    /// Whether every instance has had a node since.
    recovered: bool,
}

/// Identifies what may decide where a Pod can run. A requested restart does not change it.
pub(crate) fn placement_hash(resources: &ContainerResources, template: &PodTemplate) -> String {
    let mut template = template.clone();
    template.annotations.clear();
    template.image_pull_secrets.clear();
    digest(&json!([normalized(resources), template]))
}

pub(crate) fn request_hash(desired: &ValidatedCluster) -> String {
    digest(&json!([
        normalized(&desired.resources),
        desired.pod_template
    ]))
}

fn is_size(setting: &str) -> bool {
    let name = syntax::mycnf::option_name(setting);
    name.ends_with("_size") || name == "max_connections"
}

fn memory(resources: &ContainerResources) -> Option<i128> {
    let limit = resources.limits.get("memory");
    to_nano_units(limit.or(resources.requests.get("memory"))?)
}

impl PreviousPod {
    fn differs_from(&self, cluster: &ValidatedCluster) -> bool {
        placement_hash(&self.resources, &self.template)
            != placement_hash(&cluster.resources, &cluster.pod_template)
    }
}

impl PodHistory {
    pub(crate) fn is_empty(&self) -> bool {
        self.previous.is_none() && self.failure.is_none()
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.failure.is_some()
    }

    /// Remembers `before`, unless an earlier change is still unproven.
    pub(crate) fn record_change(&mut self, before: ValidatedCluster, after: &ValidatedCluster) {
        let mut previous = PreviousPod {
            resources: before.resources,
            template: before.pod_template,
            sizes: before.config,
        };
        previous.sizes.retain(|key, _| is_size(key));
        if self.is_empty() && previous.differs_from(after) {
            self.previous = Some(previous);
        }
    }

    /// Another request gets its own attempt.
    pub(crate) fn record_request(&mut self, request: &str) {
        self.failure.take_if(|it| it.request != request);
    }

    /// Every instance has a node, whichever spec its Pod has.
    pub(crate) fn record_all_placed(&mut self) {
        if let Some(failure) = &mut self.failure {
            failure.recovered = true;
        }
    }

    /// Every instance has a node with the spec in effect.
    pub(crate) fn record_rolled_out(&mut self) {
        if self.failure.is_none() {
            self.previous = None;
        }
    }

    /// A Pod with the spec `current` has waited too long.
    pub(crate) fn record_stuck(
        &mut self,
        current: &ValidatedCluster,
        request: String,
        problem: String,
    ) {
        match &self.failure {
            // The previous Pod is no better, as when its node pool is gone. The spec applies again.
            Some(failure) if !failure.recovered => self.previous = None,
            None if self
                .previous
                .as_ref()
                .is_some_and(|it| it.differs_from(current)) =>
            {
                self.failure = Some(Failure {
                    request,
                    problem,
                    recovered: false,
                });
            }
            Some(_) | None => {}
        }
    }

    /// After a failure, puts the previous values into both specs and returns the problem.
    pub(crate) fn revert(
        &self,
        current: &mut ValidatedCluster,
        desired: &mut ValidatedCluster,
    ) -> Option<&str> {
        let (previous, failure) = self.previous.as_ref().zip(self.failure.as_ref())?;
        // A buffer pool that grew with the memory would not fit in the previous Pod.
        let amounts = memory(&previous.resources).zip(memory(&desired.resources));
        if amounts.is_some_and(|(before, after)| before < after) {
            current.config.retain(|key, _| !is_size(key));
            current.config.extend(previous.sizes.clone());
        }
        let template = PodTemplate {
            image_pull_secrets: current.pod_template.image_pull_secrets.clone(),
            ..previous.template.clone()
        };
        for cluster in [current, desired] {
            cluster.resources.clone_from(&previous.resources);
            cluster.pod_template.clone_from(&template);
        }
        Some(&failure.problem)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn annotation_matches_baseline() {
        compat::assert_round_trip::<PodHistory>("stored/pod-history.yaml");
    }
}
