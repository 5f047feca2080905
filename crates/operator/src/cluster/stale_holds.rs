//! Ends holds on PodDisruptionBudgets that no resources task reconciles, because the cluster is
//! paused, invalid, unreadable or in an inactive shard. They would block node drains indefinitely.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::api::Patch;
use kube::{Api, ResourceExt};
use leader::api_error::ApiStatus;
use manifests::labels::MIN_AVAILABLE_AFTER_HOLD;
use manifests::{FieldManager, names};
use serde_json::json;

use crate::context::Context;
use crate::k8s::cache::ClusterKey;
use crate::k8s::labels::APPLIED_HASH;
use crate::k8s::params::patch_params;

/// A check reads only the caches.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Runs until it is dropped. A hold must be stale in two consecutive checks, which leaves normal
/// releases to the resources task.
pub(crate) async fn release_stale_holds(context: Arc<Context>) {
    let mut previous = BTreeSet::new();
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let mut stale = BTreeSet::new();
        for key in context.caches.pdbs.keys() {
            let name = names::disruption_budget(&key.name);
            if let Some(budget) = context.caches.pdbs.get(&key, &name)
                && let Some(normal) = normal_min_available(&budget)
                && is_responsible(&context, &key)
                && !context.holds_evictions(&key)
            {
                if previous.contains(&key) {
                    release(&context, &key, &budget, normal).await;
                }
                stale.insert(key);
            }
        }
        previous = stale;
    }
}

/// The default shard also covers clusters that no operator manages.
fn is_responsible(context: &Context, key: &ClusterKey) -> bool {
    let cluster = context.caches.cluster(key);
    context.shard.is_default() || cluster.is_some_and(|it| context.shard.contains(&it))
}

/// Returns `None` unless the budget still has the value that a hold gave it.
fn normal_min_available(budget: &PodDisruptionBudget) -> Option<i32> {
    let normal: i32 = budget
        .annotations()
        .get(MIN_AVAILABLE_AFTER_HOLD)?
        .parse()
        .ok()?;
    let held = IntOrString::Int(normal.checked_add(1)?);
    (budget.spec.as_ref()?.min_available == Some(held)).then_some(normal)
}

async fn release(context: &Context, key: &ClusterKey, budget: &PodDisruptionBudget, normal: i32) {
    let patch = Patch::Merge(json!({
        "metadata": {
            // A stale cache must not lower the budget of a cluster that has grown since.
            "resourceVersion": budget.resource_version(),
            "annotations": {MIN_AVAILABLE_AFTER_HOLD: null, APPLIED_HASH: null},
        },
        "spec": {"minAvailable": normal},
    }));
    let api: Api<PodDisruptionBudget> = Api::namespaced(context.client.clone(), &key.namespace);
    let params = patch_params(FieldManager::Disruption);
    match api.patch(&budget.name_any(), &params, &patch).await {
        Ok(_) => tracing::info!(cluster = %key, "released the PodDisruptionBudget"),
        Err(error) if error.is_stale() => {}
        Err(error) => {
            tracing::warn!(cluster = %key, %error, "failed to release the PodDisruptionBudget");
        }
    }
}
