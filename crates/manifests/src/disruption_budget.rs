//! The PodDisruptionBudget, which allows one eviction at a time. A single instance gets none,
//! because it would block node drains.
//!
//! It uses minAvailable, because the disruption controller cannot evaluate maxUnavailable for Pods
//! without a scalable workload (Kubernetes documentation, "Specifying a Disruption Budget",
//! arbitrary controllers).

use crate::labels::{self, Component};
use crate::validate::ValidatedCluster;
use crate::{names, owner};
use k8s_openapi::api::policy::v1::{PodDisruptionBudget, PodDisruptionBudgetSpec};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

/// Builds the budget if there is more than one instance. `instances` includes those being removed
/// by a scale-down, because they may still acknowledge transactions.
pub fn disruption_budget(
    cluster: &ValidatedCluster,
    instances: u32,
) -> Option<PodDisruptionBudget> {
    let instances = instances.max(cluster.replicas);
    if instances < 2 {
        return None;
    }
    let all_but_one = i32::try_from(instances - 1).unwrap_or(i32::MAX);
    let labels = labels::common_labels(cluster, Component::Disruption);
    Some(PodDisruptionBudget {
        metadata: owner::owned_metadata(cluster, names::disruption_budget(&cluster.name), labels),
        spec: Some(PodDisruptionBudgetSpec {
            min_available: Some(IntOrString::Int(all_but_one)),
            selector: Some(labels::selector(labels::instance_selector(cluster))),
            ..PodDisruptionBudgetSpec::default()
        }),
        status: None,
    })
}

/// Raises `minAvailable` to all instances. That also protects an unready Pod, such as a clone's
/// recipient, because Kubernetes evicts one only while the budget is met. The annotation allows
/// ending the hold without a usable spec.
pub fn hold_evictions(budget: &mut PodDisruptionBudget) {
    let spec = budget.spec.get_or_insert_default();
    if let Some(IntOrString::Int(count)) = &mut spec.min_available {
        let annotations = budget.metadata.annotations.get_or_insert_default();
        annotations.insert(
            labels::MIN_AVAILABLE_AFTER_HOLD.to_owned(),
            count.to_string(),
        );
        *count = count.saturating_add(1);
    }
}

/// Lets a drain evict unready Pods. This suits only a cluster that has never served, because
/// an unready replica may still acknowledge transactions.
pub fn allow_unready_evictions(budget: &mut PodDisruptionBudget) {
    let spec = budget.spec.get_or_insert_default();
    spec.unhealthy_pod_eviction_policy = Some("AlwaysAllow".to_owned());
}
