//! Protects running instances from a Pod change that cannot work. The API server checks the new Pod
//! in a dry run before any instance is restarted, and a failing sidecar suspends the restart.

use api::{ClusterWarning, MySQLCluster};
use k8s_openapi::api::core::v1::Pod;
use kube::api::PostParams;
use kube::{Api, ResourceExt};
use manifests::FieldManager;

use super::error::ReconcileError;
use super::instance_images::matches_spec;
use super::spec_review::SpecReview;
use super::{ResourceReconciler, ValidatedSpec};
use crate::cluster::pod_diagnosis::diagnose_sidecars;
use crate::k8s::api_error::is_namespace_terminating;

impl ResourceReconciler {
    /// Adds a refusal or an error to `review` if the rolling restart must wait. After a refusal,
    /// `spec` gets the previous Pod settings, so that a lost Pod can still be recreated.
    pub(super) async fn review_pods(
        &mut self,
        spec: &mut ValidatedSpec,
        resource: &MySQLCluster,
        review: &mut SpecReview,
    ) {
        let pods = self.instance_pods().into_iter();
        let (current, outdated): (Vec<_>, Vec<_>) =
            pods.partition(|(ordinal, pod)| matches_spec(spec, resource, *ordinal, pod));
        let Some((ordinal, _)) = outdated.first() else {
            return;
        };
        for (_, pod) in &current {
            review
                .refusals
                .extend(diagnose_sidecars(pod).map(|problem| {
                    format!(
                        "A sidecar of {} fails ({}). The rolling restart is suspended. Correct \
                     spec.podTemplate.",
                        pod.name_any(),
                        problem.message
                    )
                }));
        }
        // The spec hash covers everything that a user can change in the Pod.
        let pod = spec.pod(*ordinal, 0);
        let hash = manifests::spec_hash(&pod).map(str::to_owned);
        if hash == self.admitted_pod_hash {
            return;
        }
        match self.create_in_dry_run(&pod).await {
            Ok(None) => self.admitted_pod_hash = hash,
            Ok(Some(reason)) => {
                review.refusals.push(format!(
                    "Kubernetes rejects the changed Pod: {}. No instance is restarted. Correct \
                     spec.podTemplate or spec.resources.",
                    reason.trim_end_matches('.')
                ));
                if let Some(previous) = &self.last_report.valid_spec {
                    spec.cluster
                        .pod_template
                        .clone_from(&previous.cluster.pod_template);
                    spec.cluster
                        .resources
                        .clone_from(&previous.cluster.resources);
                }
            }
            Err(error) => review.errors.push(error),
        }
    }

    /// Returns the API server's reason for rejecting the Pod, if it does.
    async fn create_in_dry_run(&self, pod: &Pod) -> Result<Option<String>, ReconcileError> {
        let api: Api<Pod> = Api::namespaced(self.context.client.clone(), &self.key.namespace);
        let params = PostParams {
            dry_run: true,
            field_manager: Some(FieldManager::Pods.name().to_owned()),
        };
        let Err(error) = api.create(&params, pod).await else {
            return Ok(None);
        };
        if let kube::Error::Api(status) = &error {
            // The Pod to be replaced still holds its name and its share of the quota. Both are
            // checked after validation and all other admission plugins.
            if status.code == 409 || status.message.contains("exceeded quota") {
                return Ok(None);
            }
            if matches!(status.code, 400 | 403 | 422) && !is_namespace_terminating(&error) {
                return Ok(Some(status.message.clone()));
            }
        }
        Err(ReconcileError::Api {
            verb: "validate the changed",
            kind: "Pod",
            name: pod.name_any(),
            source: Box::new(error),
        })
    }
}

/// Returns a warning if a sidecar of the Pod fails.
pub(super) fn sidecar_warning(pod: &Pod) -> Option<ClusterWarning> {
    let problem = diagnose_sidecars(pod).filter(|_| pod.metadata.deletion_timestamp.is_none())?;
    Some(ClusterWarning {
        reason: "SidecarFailing".to_owned(),
        message: format!(
            "A sidecar fails ({}). The Pod is not ready, so it serves no reads and blocks node \
             drains. Check the container's logs and spec.podTemplate.sidecars.",
            problem.message
        ),
        instances: vec![pod.name_any()],
    })
}
