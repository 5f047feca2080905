//! Runs the image check Pod. Only running an image shows that it can be pulled and which version a
//! tag or digest stands for. After a refusal, the finished Pod holds the result until the spec
//! changes.

use std::sync::Arc;

use k8s_openapi::api::core::v1::Pod;
use kube::{Api, ResourceExt};
use leader::api_error::ApiStatus;
use manifests::{FieldManager, ValidatedCluster, image_check};

use crate::cluster::resources::error::ReconcileError;
use crate::cluster::resources::pass::Pass;
use crate::cluster::resources::report::ReconciledState;
use crate::cluster::resources::spec_review::SpecReview;
use crate::k8s::ownership::is_owned_by;
use crate::k8s::params::{delete_if_same_uid, post_params};
use crate::model::image_history::{ImageHistory, ImageStep, InstanceImage, Series};
use crate::model::pod_diagnosis::{EventMessages, diagnose_pod};
use crate::model::validated_spec::ValidatedSpec;

enum CheckOutcome {
    /// The image is usable and has this MySQL release series.
    Passed(Series),
    Pending(String),
    Refused(String),
}

/// Returns the release series of an image that passed the check Pod.
pub(crate) fn review_image(
    pass: Pass<'_>,
    spec: &ValidatedSpec,
    desired: &ValidatedCluster,
    instances: &[InstanceImage],
    events: &EventMessages,
    review: &mut SpecReview,
) -> Option<Series> {
    let image = &desired.image;
    let accepted = &spec.cluster.image;
    let outcome = match spec.images.next_step(&spec.cluster, desired, instances) {
        ImageStep::Accept => return None,
        ImageStep::Refuse(reason) => CheckOutcome::Refused(reason),
        ImageStep::WaitFor(pod) => {
            CheckOutcome::Pending(format!("{pod} is still starting with {accepted}"))
        }
        ImageStep::Check => {
            review.to_check = Some(desired.clone());
            image_check_outcome(pass, desired, &spec.images, events)
        }
    };
    let describe = |state: &str, reason: &str| {
        format!(
            "spec.image {image} {state}: {}. The cluster uses {accepted} and the previous \
             settings.",
            reason.trim_end_matches('.')
        )
    };
    match outcome {
        CheckOutcome::Passed(series) => return Some(series),
        CheckOutcome::Pending(reason) => {
            let message = describe("is pending", &reason);
            review.pending = Some(ReconciledState::ImageCheckPending(message));
        }
        CheckOutcome::Refused(reason) => {
            let problem = describe("was refused", &reason);
            review
                .refusals
                .push(format!("{problem} Correct or revert the change."));
        }
    }
    None
}

/// Reads the outcome for `desired` from the cached Pod.
fn image_check_outcome(
    pass: Pass<'_>,
    desired: &ValidatedCluster,
    history: &ImageHistory,
    events: &EventMessages,
) -> CheckOutcome {
    match image_check_pod(pass).filter(|pod| checks(pod, desired)) {
        Some(pod) => outcome(&pod, history, events),
        None => in_progress(&image_check::name(&desired.name)),
    }
}

/// Creates the Pod for `desired`, or deletes one that is no longer needed.
pub(crate) async fn reconcile_image_check(
    pass: Pass<'_>,
    desired: Option<&ValidatedCluster>,
) -> Result<(), ReconcileError> {
    let api: Api<Pod> = pass.api();
    let name = image_check::name(&pass.key.name);
    let (verb, result) = match (image_check_pod(pass), desired) {
        (None, None) => return Ok(()),
        (Some(pod), Some(desired)) if checks(&pod, desired) => return Ok(()),
        (Some(pod), _) if pod.metadata.deletion_timestamp.is_some() => return Ok(()),
        (Some(pod), _) => {
            let params = delete_if_same_uid(&*pod);
            ("delete", api.delete(&name, &params).await.map(drop))
        }
        (None, Some(desired)) => {
            let pod = image_check::pod(desired, &pass.context.agent_image);
            let params = post_params(FieldManager::Pods);
            ("create", api.create(&params, &pod).await.map(drop))
        }
    };
    match result {
        // The cache does not show an earlier request yet.
        Err(error) if error.is_stale() => Ok(()),
        result => result.map_err(|source| ReconcileError::api(verb, "Pod", &name, source)),
    }
}

fn image_check_pod(pass: Pass<'_>) -> Option<Arc<Pod>> {
    let name = image_check::name(&pass.key.name);
    pass.context.caches.pods.get(pass.key, &name)
}

fn checks(pod: &Pod, desired: &ValidatedCluster) -> bool {
    is_owned_by(pod, &desired.uid)
        && pod.metadata.deletion_timestamp.is_none()
        && manifests::spec_hash(pod) == image_check::spec_hash(desired).as_deref()
}

fn in_progress(pod: &str) -> CheckOutcome {
    CheckOutcome::Pending(format!("Pod {pod} is checking it"))
}

fn outcome(pod: &Pod, history: &ImageHistory, events: &EventMessages) -> CheckOutcome {
    if let Some(wire::ImageCheckResult { version, error }) = termination_message(pod) {
        let Some(series) = version.as_deref().and_then(Series::parse) else {
            let error = error.unwrap_or_else(|| "its MySQL version is unknown".to_owned());
            return CheckOutcome::Refused(error);
        };
        let refusal = history
            .unsupported_path(series)
            .or_else(|| error.map(|error| format!("MySQL {series} rejects the settings: {error}")));
        return refusal.map_or(CheckOutcome::Passed(series), CheckOutcome::Refused);
    }
    let name = pod.name_any();
    let problem = diagnose_pod(pod, std::iter::empty(), events).map(|found| found.message);
    let status = pod.status.clone().unwrap_or_default();
    match (status.phase.as_deref(), problem) {
        (Some("Succeeded" | "Failed"), problem) => CheckOutcome::Refused(format!(
            "Pod {name} failed ({}); delete that Pod to repeat the check",
            problem.or(status.message).as_deref().unwrap_or("no result")
        )),
        (_, Some(problem)) => CheckOutcome::Pending(format!("Pod {name} cannot start: {problem}")),
        (_, None) => in_progress(&name),
    }
}

/// Ignores the Pod's phase, because an injected sidecar may keep running.
fn termination_message(pod: &Pod) -> Option<wire::ImageCheckResult> {
    let mut containers = pod.status.as_ref()?.container_statuses.iter().flatten();
    let mysqld = containers.find(|container| container.name == manifests::MYSQLD_CONTAINER)?;
    let terminated = mysqld.state.as_ref()?.terminated.as_ref()?;
    serde_json::from_str(terminated.message.as_ref()?).ok()
}
