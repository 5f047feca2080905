//! Decides whether a changed image and changed settings take effect.
//!
//! A running mysqld validates settings ([`crate::cluster::config_validation`]). The image check Pod
//! validates a new image together with its settings, and a new release series must also pass
//! [`super::upgrade_hold`]. Until then, or after a refusal, the previous pair is used with the rest
//! of the new spec. A new cluster's image is accepted unchecked.

use std::sync::Arc;

use api::{ClusterWarning, MySQLCluster};
use k8s_openapi::api::core::v1::Pod;
use katazuke_core::record::Ordinal;
use kube::ResourceExt;
use manifests::{ValidatedCluster, my_cnf, validate};
use mycnf::option_name;
use tokio::time::Instant;
use wire::variables::parse_size;

use super::error::ReconcileError;
use super::image_check::CheckOutcome;
use super::image_history::{ImageStep, InstanceImage, Series};
use super::instance_images::matches_spec;
use super::name_conflicts::is_bootstrapped;
use super::report::ReconciledState;
use super::upgrade_hold::Upgrade;
use super::{ResourceReconciler, ValidatedSpec, option_file, sidecars};
use crate::cluster::config_validation::ConfigValidationResult;
use crate::context::{SharedClusterState, object_reference};
use crate::events::{ClusterEvent, EventReason};

/// Settings that are fixed when the data directory is initialized, with their defaults.
const IMMUTABLE_SETTINGS: [(&str, &str); 2] = [
    ("lower_case_table_names", "0"),
    ("innodb_page_size", "16384"),
];

/// The result of reviewing the current spec.
#[derive(Default)]
pub(super) struct SpecReview {
    /// `None` if no spec was ever usable.
    pub valid_spec: Option<Arc<ValidatedSpec>>,
    pub refusals: Vec<String>,
    /// Why the image is neither accepted nor refused yet.
    pub pending: Option<ReconciledState>,
    /// The spec that needs an image check Pod.
    pub to_check: Option<ValidatedCluster>,
    pub errors: Vec<ReconcileError>,
    pub warnings: Vec<ClusterWarning>,
}

impl SpecReview {
    fn is_accepted(&self) -> bool {
        self.refusals.is_empty() && self.pending.is_none() && self.errors.is_empty()
    }
}

impl ResourceReconciler {
    /// Returns `None` while a running mysqld validates the settings.
    pub(super) async fn review_spec(
        &mut self,
        resource: &MySQLCluster,
        shared: &SharedClusterState,
    ) -> Option<SpecReview> {
        let mut review = SpecReview::default();
        let mut desired = match validate(resource) {
            Ok(desired) => desired,
            Err(invalid) => {
                review.refusals = invalid.iter().map(ToString::to_string).collect();
                review.valid_spec.clone_from(&self.last_report.valid_spec);
                return Some(review);
            }
        };
        desired.platform.clone_from(&self.context.platform);
        desired.identity = self.identity();
        option_file::resolve_settings(&self.context.client, &mut desired, &mut review).await;
        if !review.is_accepted() && !self.has_previous_config() {
            return Some(review);
        }
        let mut spec = self.previous_spec(&desired, resource);
        // A paused cluster's changes are reviewed when it resumes.
        if resource.spec.paused {
            review.valid_spec = Some(Arc::new(spec.with_other_fields_of(&desired)));
            return Some(review);
        }
        let can_create_pods = self.review_pod(&mut desired, resource, &mut review).await;
        let instances = self.observe_images(&spec, resource, &shared.mysqld_states);
        spec.images.record_running(&mut spec.cluster, &instances);
        spec.images
            .roll_back_on_failure(&mut spec.cluster, &instances);
        if review.is_accepted() && is_bootstrapped(resource) {
            review.refusals = changed_immutable_settings(&spec.cluster, &desired, &instances);
        }
        if review.is_accepted() {
            let is_new_image = desired.image != spec.cluster.image;
            let is_new_config = desired.config != spec.cluster.config;
            let is_mixed = instances.iter().any(|pod| pod.image != desired.image);
            if is_new_image || (is_new_config && is_mixed) {
                if (is_bootstrapped(resource) || spec.images.has_working_image())
                    && let Some(target) =
                        self.review_image(&spec, &desired, &instances, &mut review)
                    && is_new_image
                    && spec.images.starts_upgrade(target)
                {
                    let upgrade = Upgrade {
                        resource,
                        desired: &desired,
                        target,
                        accepted_image: &spec.cluster.image,
                    };
                    review.pending = upgrade.review(&instances, shared);
                }
            } else if is_new_config {
                review.refusals = self.validate_config(&desired, resource, shared)?;
            }
        }
        if review.to_check.is_none() {
            shared.upgrade_checks.clear();
        }
        if review.is_accepted() {
            spec.images.record_accepted(&spec.cluster, &desired);
            spec.cluster.clone_from(&desired);
        }
        let mut spec = spec.with_other_fields_of(&desired);
        let is_suspended = self.suspends_restarts(&spec, resource, &instances, &mut review);
        let blocked = instances
            .iter()
            .filter(|pod| pod.is_blocked && can_create_pods);
        spec.restartable = is_suspended.then(|| blocked.map(|pod| pod.ordinal).collect());
        review.valid_spec = Some(Arc::new(spec));
        Some(review)
    }

    /// Whether the rolling restart must wait. Adds the reason to `review`, except for a sidecar,
    /// which has its own warning.
    fn suspends_restarts(
        &self,
        spec: &ValidatedSpec,
        resource: &MySQLCluster,
        instances: &[InstanceImage],
        review: &mut SpecReview,
    ) -> bool {
        let pods = self.instance_pods();
        review
            .refusals
            .extend(rolled_back_config(spec, resource, instances, &pods));
        let waits_for_sidecar = pods.iter().any(|(ordinal, pod)| {
            sidecars::unstable_sidecar(pod, jiff::Timestamp::now()).is_some()
                && matches_spec(spec, resource, *ordinal, pod)
        });
        // Other changed fields, such as the memory limit, may need the new image or settings.
        !review.is_accepted() || waits_for_sidecar
    }

    /// Returns the release series of an image that passed the check Pod.
    fn review_image(
        &self,
        spec: &ValidatedSpec,
        desired: &ValidatedCluster,
        instances: &[InstanceImage],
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
                self.image_check_outcome(desired, &spec.images)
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

    /// Returns mysqld's errors, or `None` while validation is in progress.
    fn validate_config(
        &self,
        desired: &ValidatedCluster,
        resource: &MySQLCluster,
        shared: &SharedClusterState,
    ) -> Option<Vec<String>> {
        let my_cnf = self.my_cnf_to_validate(desired);
        match shared
            .config_validations
            .poll_result(&my_cnf, Instant::now())
        {
            None => {
                shared.wake.trigger();
                None
            }
            Some(ConfigValidationResult::Valid) => Some(Vec::new()),
            Some(ConfigValidationResult::TimedOut) => {
                let note = "Applying spec.config without validation: no instance responded. If an \
                            instance fails to start, correct spec.config.";
                let event = ClusterEvent::new(EventReason::SettingsNotTried, note.to_owned());
                self.context
                    .events
                    .publish(&object_reference(resource), event);
                Some(Vec::new())
            }
            Some(ConfigValidationResult::Invalid(reason)) => Some(vec![format!(
                "spec.config was rejected by mysqld: {}. No instance is restarted and the \
                 previous settings remain in effect. Correct spec.config.",
                reason.trim_end_matches('.')
            )]),
        }
    }

    /// Omits a named time zone for old agents. They reject it, but the change replaces their Pods.
    fn my_cnf_to_validate(&self, desired: &ValidatedCluster) -> String {
        let mut cluster = desired.clone();
        let mut pods = self.instance_pods().into_iter();
        if pods.any(|(_, pod)| !pod.annotations().contains_key(manifests::RESTART_HASH)) {
            cluster.config.retain(|key, value| {
                option_name(key) != "default_time_zone" || !value.starts_with(char::is_alphabetic)
            });
        }
        my_cnf(&cluster)
    }
}

/// Reports an instance that was restarted for this spec but fell back to its previous settings.
fn rolled_back_config(
    spec: &ValidatedSpec,
    resource: &MySQLCluster,
    instances: &[InstanceImage],
    pods: &[(Ordinal, Arc<Pod>)],
) -> Option<String> {
    let instance = instances.iter().find(|instance| {
        instance.is_config_rolled_back()
            && pods.iter().any(|(ordinal, pod)| {
                *ordinal == instance.ordinal && matches_spec(spec, resource, *ordinal, pod)
            })
    })?;
    Some(format!(
        "{} failed to start with spec.config and uses its last working settings. The rolling \
         restart is suspended. Correct the error shown in status.warnings. If that changes only \
         dynamic variables, also delete the Pod.",
        instance.pod
    ))
}

/// Reports changed [`IMMUTABLE_SETTINGS`]. After a failed start, the previous value may be the
/// wrong one, so it can be corrected.
fn changed_immutable_settings(
    previous: &ValidatedCluster,
    desired: &ValidatedCluster,
    instances: &[InstanceImage],
) -> Vec<String> {
    if instances.iter().any(InstanceImage::has_failed_start) {
        return Vec::new();
    }
    let check =
        |(name, default): (&str, &str)| {
            let [old, new] = [previous, desired].map(|cluster| {
                let found = cluster
                    .config
                    .iter()
                    .rfind(|(key, _)| option_name(key) == name);
                found.map_or(default, |(_, value)| value.as_str())
            });
            (parse_size(old) != parse_size(new)).then(|| format!(
            "{name} cannot change from {old} to {new} after the data directory is initialized. \
                 The previous settings remain in effect. Set {name} to {old}."
        ))
        };
    IMMUTABLE_SETTINGS.into_iter().filter_map(check).collect()
}
