//! Repairs the metadata of existing Pods. The HA task creates and replaces them.

pub(super) mod admission;
mod adoption;
pub(super) mod health;
pub(super) mod pending_reasons;

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Pod;
use kube::api::Patch;
use kube::{Api, ResourceExt};
use manifests::FieldManager;
use manifests::labels::{SAFE_TO_EVICT, SAFE_TO_EVICT_BY_DEFAULT};
use serde_json::{Value, json};

use super::apply::kind;
use super::apply::repair::{RepairPatch, apply_repair};
use super::error::ReconcileError;
use super::owned_objects::OwnedObjects;
use super::pass::Pass;
use crate::cluster::label_repair;
use crate::k8s::ownership::is_created_by;
use crate::k8s::params::patch_params;
use crate::model::ordinal::parse_ordinal;
use crate::model::validated_spec::ValidatedSpec;
use adoption::delete_adopted_cluster_pod;

/// Restores the owner reference and identity labels of each Pod, and deletes Pods left by an
/// adopted cluster. Scaling also changes the annotation for cluster-autoscaler.
pub(super) async fn reconcile_pods(
    pass: Pass<'_>,
    valid_spec: &ValidatedSpec,
    objects: &OwnedObjects,
) -> Result<(), ReconcileError> {
    let mut outcome = Ok(());
    for (name, pod) in &objects.pods {
        outcome = delete_adopted_cluster_pod(pass, pod).await.and(outcome);
        let is_managed = is_created_by(&**pod, pass.uid);
        let Some(ordinal) = parse_ordinal(&pass.key.name, name).filter(|_| is_managed) else {
            continue;
        };
        let desired = valid_spec.pod(ordinal, 0);
        if pod.metadata.deletion_timestamp.is_some() {
            continue;
        }
        let repair = RepairPatch::restore_owner(&valid_spec.cluster, &**pod);
        outcome = apply_repair(pass, &**pod, repair).await.and(outcome);
        outcome = update_safe_to_evict(pass, pod, &desired).await.and(outcome);
        let drifted = label_repair::drifted_labels(desired.labels(), pod.labels());
        if drifted.is_empty() {
            continue;
        }
        outcome = restore_pod_labels(pass, pod, &drifted).await.and(outcome);
    }
    outcome
}

async fn update_safe_to_evict(
    pass: Pass<'_>,
    pod: &Pod,
    desired: &Pod,
) -> Result<(), ReconcileError> {
    let Some(annotations) = safe_to_evict_patch(pod, desired) else {
        return Ok(());
    };
    if pass.write_delay(pod).is_some() {
        return Ok(());
    }
    let metadata = json!({"annotations": annotations, "resourceVersion": pod.resource_version()});
    let patch = Patch::Merge(json!({"metadata": metadata}));
    let params = patch_params(FieldManager::Pods);
    let api: Api<Pod> = pass.api();
    match api.patch(&pod.name_any(), &params, &patch).await {
        // The Pod's change triggers another pass.
        Err(kube::Error::Api(status)) if matches!(status.code, 404 | 409) => Ok(()),
        result => result.map(drop).map_err(|source| {
            ReconcileError::api("annotate", kind::<Pod>(), &pod.name_any(), source)
        }),
    }
}

async fn restore_pod_labels(
    pass: Pass<'_>,
    pod: &Pod,
    drifted: &BTreeMap<String, String>,
) -> Result<(), ReconcileError> {
    let kind = kind::<Pod>();
    let name = pod.name_any();
    let fields: Vec<String> = drifted.keys().cloned().collect();
    pass.check_write_limit(pod, &fields)?;
    let api: Api<Pod> = pass.api();
    let to_error = |source| ReconcileError::api("label", kind, &name, source);
    // The cache does not store `managedFields`.
    let Some(live) = api.get_opt(&name).await.map_err(to_error)? else {
        return Ok(());
    };
    if live.uid() != pod.uid() {
        return Ok(());
    }
    let event = label_repair::restore_labels(&api, &live, drifted).await;
    if let Some(event) = event.map_err(to_error)? {
        pass.publish(event);
    }
    Ok(())
}

/// Adds or removes the operator's default. A value from any other source is left alone.
fn safe_to_evict_patch(pod: &Pod, desired: &Pod) -> Option<Value> {
    let has_default = |pod: &Pod| pod.annotations().contains_key(SAFE_TO_EVICT_BY_DEFAULT);
    let value = match pod.annotations().get(SAFE_TO_EVICT).map(String::as_str) {
        None if has_default(desired) => json!("true"),
        Some("true") if has_default(pod) && !has_default(desired) => Value::Null,
        None | Some(_) => return None,
    };
    Some(json!({SAFE_TO_EVICT: value, SAFE_TO_EVICT_BY_DEFAULT: value}))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_only_the_default_for_the_autoscaler() {
        let pod = |annotations: &Value| -> Pod {
            serde_json::from_value(json!({"metadata": {"annotations": annotations}})).unwrap()
        };
        let both = |value: Value| json!({SAFE_TO_EVICT: value, SAFE_TO_EVICT_BY_DEFAULT: value});
        let default = both(json!("true"));
        let none = json!({});
        for (actual, desired, patch) in [
            (&none, &default, Some(default.clone())),
            (&default, &none, Some(both(Value::Null))),
            (&default, &default, None),
            (&json!({SAFE_TO_EVICT: "false"}), &default, None),
            (&json!({SAFE_TO_EVICT: "true"}), &none, None),
        ] {
            assert_eq!(
                safe_to_evict_patch(&pod(actual), &pod(desired)),
                patch,
                "{actual}"
            );
        }
    }
}
