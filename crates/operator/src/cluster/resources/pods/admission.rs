//! Has the API server check a changed Pod in a dry run, before any instance is restarted for it.

use api::{ContainerResources, PodTemplate};
use katazuke_core::record::Ordinal;
use kube::ResourceExt;
use manifests::ValidatedCluster;

use crate::cluster::pod_admission::{self, AdmissionError};
use crate::cluster::resources::error::ReconcileError;
use crate::cluster::resources::images::matches_spec;
use crate::cluster::resources::pass::Pass;
use crate::cluster::resources::spec_review::SpecReview;
use crate::model::record::is_bootstrapped;
use crate::model::validated_spec::ValidatedSpec;

/// The last Pod settings that the API server is known to admit.
struct AdmittedPod {
    spec_hash: Option<String>,
    template: PodTemplate,
    resources: ContainerResources,
}

#[derive(Default)]
pub(crate) struct PodAdmission {
    admitted: Option<AdmittedPod>,
}

impl PodAdmission {
    /// Adds a refusal or an error to `review` unless the desired Pod is admitted. `desired` then
    /// gets the last admitted settings, or else those of `previous`, so that a lost Pod can still
    /// be recreated. Returns false if no Pod is known to be admitted.
    pub(crate) async fn review(
        &mut self,
        pass: Pass<'_>,
        previous: &ValidatedSpec,
        desired: &mut ValidatedCluster,
        review: &mut SpecReview,
    ) -> bool {
        let pods = pass.instance_pods();
        let is_changed = desired.pod_template != previous.cluster.pod_template
            || desired.resources != previous.cluster.resources;
        let ordinal = match pods.first() {
            Some((ordinal, _)) => *ordinal,
            // Losing the last Pod must not put a rejected change into effect.
            None if is_changed && is_bootstrapped(pass.resource) => Ordinal(0),
            None => return true,
        };
        let spec = ValidatedSpec::new(desired.clone(), pass.context.agent_image.clone());
        let pod = spec.pod(ordinal, 0);
        // The hash covers everything that a user can change in the Pod.
        let spec_hash = manifests::spec_hash(&pod).map(str::to_owned);
        let is_known = self
            .admitted
            .as_ref()
            .is_some_and(|it| it.spec_hash == spec_hash)
            || pods
                .iter()
                .any(|(ordinal, pod)| matches_spec(&spec, pass.resource, *ordinal, pod));
        let result = if is_known {
            Ok(())
        } else {
            // The whole rollout must fit. Otherwise an instance that lost its Pod halfway through
            // could not return. A full quota does not delay other changes, such as of settings.
            let mut replaced = vec![pod.name_any()];
            for (other, pod) in pods.iter().skip(1) {
                replaced.extend((other.0 < desired.replicas).then(|| pod.name_any()));
            }
            if !is_changed || !is_bootstrapped(pass.resource) {
                replaced.clear();
            }
            Box::pin(pod_admission::check(&pass.context.client, &pod, &replaced)).await
        };
        match result {
            Ok(()) => {
                self.admitted = Some(AdmittedPod {
                    spec_hash,
                    template: desired.pod_template.clone(),
                    resources: desired.resources.clone(),
                });
                return true;
            }
            Err(AdmissionError::Rejected(reason)) => review.refusals.push(format!(
                "Kubernetes rejects the changed Pod: {}. No instance is restarted. Correct or \
                 revert the change.",
                reason.trim_end_matches('.')
            )),
            Err(AdmissionError::ExceedsQuota(reason)) => review.refusals.push(format!(
                "The changed Pods do not fit: {reason}. No instance is restarted. Raise the quota, \
                 or revert the change."
            )),
            Err(AdmissionError::Api(source)) => {
                let verb = "validate the changed";
                review
                    .errors
                    .push(ReconcileError::api(verb, "Pod", &pod.name_any(), source));
            }
        }
        let Some(admitted) = &self.admitted else {
            // A maintenance window keeps the previous settings itself, and identifies the
            // postponed work by `desired`.
            if previous.started.is_none() {
                desired
                    .pod_template
                    .clone_from(&previous.cluster.pod_template);
                desired.resources.clone_from(&previous.cluster.resources);
            }
            return false;
        };
        desired.pod_template.clone_from(&admitted.template);
        desired.resources.clone_from(&admitted.resources);
        true
    }
}
