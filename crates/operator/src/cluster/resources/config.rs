//! Reconciles the `my.cnf` ConfigMap.
//!
//! A change to `spec.config` takes effect once mysqld has validated it
//! ([`crate::cluster::config_validation`]) and the ConfigMap contains it. Until then, or if it is
//! rejected, the previous settings are used with the rest of the new spec. No running mysqld can
//! validate the initial settings or those for a new image, so they are accepted. An Event reports
//! each unvalidated change.

use std::collections::BTreeSet;
use std::sync::Arc;

use api::MySQLCluster;
use k8s_openapi::api::core::v1::{ConfigMap, Pod};
use kube::{Api, ResourceExt};
use manifests::{FieldManager, ValidatedCluster, my_cnf, names, parse_user_config};
use tokio::time::Instant;
use wire::layout::MY_CNF_FILE;

use super::error::ReconcileError;
use super::fetch::OwnedObjects;
use super::{ResourceReconciler, ValidatedSpec};
use crate::cluster::config_validation::ConfigValidationResult;
use crate::cluster::ordinal::parse_ordinal;
use crate::cluster::record::read_ha_record;
use crate::context::{SharedClusterState, object_reference};
use crate::events::{ClusterEvent, EventReason};

/// The references, such as a digest or mirror, to which admission rewrote the spec's image.
#[derive(Default)]
pub(super) struct ImageAliases {
    requested: String,
    aliases: BTreeSet<String>,
}

impl ImageAliases {
    /// Whether `actual` is the `requested` image or a known rewrite of it.
    fn matches(&self, actual: &str, requested: &str) -> bool {
        actual == requested || (self.requested == requested && self.aliases.contains(actual))
    }
}

impl ResourceReconciler {
    pub(super) async fn reconcile_config_map(
        &mut self,
        resource: &MySQLCluster,
        valid_spec: &ValidatedSpec,
        objects: &OwnedObjects,
    ) -> Result<(), ReconcileError> {
        let desired = manifests::config_map(&valid_spec.cluster);
        let live = objects.config_maps.get(&desired.name_any()).cloned();
        self.reconcile_object(resource, FieldManager::Config, &desired, live)
            .await
    }

    /// Returns the spec with the accepted settings, and the errors if the new ones were rejected.
    /// Returns `None` while validation is in progress.
    pub(super) fn validate_config(
        &mut self,
        mut cluster: ValidatedCluster,
        resource: &MySQLCluster,
        shared: &SharedClusterState,
    ) -> Option<(ValidatedCluster, Vec<String>)> {
        // A paused cluster's settings are validated when it resumes.
        let previous = self
            .previous_spec(&cluster)
            .filter(|_| !resource.spec.paused);
        let Some(previous) = previous else {
            return Some((cluster, Vec::new()));
        };
        self.record_image_aliases(&previous, resource);
        let previous = &previous.cluster.config;
        if *previous == cluster.config {
            return Some((cluster, Vec::new()));
        }
        if !self.can_validate_config(&cluster.image) {
            let reason = format!(
                "not all instances run image {} yet, and only its mysqld can validate the \
                 settings",
                cluster.image
            );
            self.publish_validation_skipped(resource, &reason);
            return Some((cluster, Vec::new()));
        }
        let Some(verdict) = shared
            .config_validations
            .poll_result(&my_cnf(&cluster), Instant::now())
        else {
            shared.wake.trigger();
            return None;
        };
        let spec_errors = match verdict {
            ConfigValidationResult::Valid => Vec::new(),
            ConfigValidationResult::TimedOut => {
                self.publish_validation_skipped(resource, "no instance responded");
                Vec::new()
            }
            ConfigValidationResult::Invalid(reason) => {
                cluster.config.clone_from(previous);
                let reason = reason.trim_end_matches('.');
                vec![format!(
                    "spec.config was rejected by mysqld: {reason}. No instance is restarted and \
                     the previous settings remain in effect. Correct spec.config."
                )]
            }
        };
        Some((cluster, spec_errors))
    }

    /// Keeps the previous settings in the spec until the ConfigMap has the new ones. A Pod
    /// restarted earlier would get the old settings with the new spec hash, and would not be
    /// restarted again.
    pub(super) async fn spec_with_stored_config(
        &self,
        valid_spec: Option<Arc<ValidatedSpec>>,
        resource: &MySQLCluster,
        errors: &mut Vec<ReconcileError>,
    ) -> Option<Arc<ValidatedSpec>> {
        let valid_spec = valid_spec?;
        let desired = &valid_spec.cluster.config;
        let name = names::config_map(&valid_spec.cluster.name);
        let maps = &self.context.caches.config_maps;
        let cached = maps.get(&self.key, &name);
        let cached = cached.and_then(|map| Some(parse_user_config(stored_my_cnf(&map)?)));
        if resource.spec.paused || cached.as_ref() == Some(desired) {
            return Some(valid_spec);
        }
        // The cache may not show the latest write yet.
        let client = self.context.client.clone();
        let api: Api<ConfigMap> = Api::namespaced(client, &self.key.namespace);
        let actual = match api.get_opt(&name).await {
            Ok(live) => live.and_then(|map| Some(parse_user_config(stored_my_cnf(&map)?))),
            // Fall back to the cached version.
            Err(_) => cached,
        };
        if actual.as_ref() == Some(desired) {
            return Some(valid_spec);
        }
        let previous = match &self.last_report.valid_spec {
            Some(previous) => Some(previous.cluster.config.clone()),
            // All Pods already have these settings, so the ConfigMap was modified externally.
            None if self.all_pods_match_spec(&valid_spec, resource) => None,
            None => actual,
        };
        let Some(previous) = previous.filter(|previous| previous != desired) else {
            return Some(valid_spec);
        };
        errors.push(ReconcileError::SettingsWait { config_map: name });
        let mut cluster = valid_spec.cluster.clone();
        cluster.config = previous;
        let agent_image = valid_spec.agent_image.clone();
        Some(Arc::new(ValidatedSpec {
            cluster,
            agent_image,
        }))
    }

    /// Whether every Pod was created from this spec.
    fn all_pods_match_spec(&self, valid_spec: &ValidatedSpec, resource: &MySQLCluster) -> bool {
        let Ok(record) = read_ha_record(resource) else {
            return false;
        };
        let pods = self.context.caches.pods.for_cluster(&self.key);
        let is_up_to_date = |(name, pod): (&String, &Arc<Pod>)| {
            let instance = parse_ordinal(&self.key.name, name);
            let expected_hash = instance
                .and_then(|instance| valid_spec.spec_hash(instance, record.generation(instance)));
            expected_hash.is_some() && manifests::spec_hash(pod) == expected_hash.as_deref()
        };
        !pods.is_empty() && pods.iter().all(is_up_to_date)
    }

    /// Returns the spec with the settings currently in effect. This does not depend on Pods, so
    /// rejected settings stay rejected while no instance is running.
    fn previous_spec(&self, cluster: &ValidatedCluster) -> Option<Arc<ValidatedSpec>> {
        if let Some(valid_spec) = &self.last_report.valid_spec {
            return Some(valid_spec.clone());
        }
        let maps = &self.context.caches.config_maps;
        let map = maps.get(&self.key, &names::config_map(&cluster.name))?;
        let mut cluster = cluster.clone();
        cluster.config = parse_user_config(stored_my_cnf(&map)?);
        let agent_image = self.context.agent_image.clone();
        Some(Arc::new(ValidatedSpec {
            cluster,
            agent_image,
        }))
    }

    /// A Pod with the previous spec's hash was created with that spec's image. If it shows a
    /// different reference, admission rewrote it.
    fn record_image_aliases(&mut self, previous: &ValidatedSpec, resource: &MySQLCluster) {
        let requested = &previous.cluster.image;
        if self.image_aliases.requested != *requested {
            self.image_aliases = ImageAliases {
                requested: requested.clone(),
                aliases: BTreeSet::new(),
            };
        }
        let Ok(record) = read_ha_record(resource) else {
            return;
        };
        for (name, pod) in self.context.caches.pods.for_cluster(&self.key) {
            let (Some(actual), Some(instance)) =
                (mysqld_image(&pod), parse_ordinal(&self.key.name, &name))
            else {
                continue;
            };
            if self.image_aliases.matches(actual, requested) {
                continue;
            }
            let expected_hash = previous.spec_hash(instance, record.generation(instance));
            if expected_hash.is_some() && manifests::spec_hash(&pod) == expected_hash.as_deref() {
                self.image_aliases.aliases.insert(actual.to_owned());
            }
        }
    }

    fn can_validate_config(&self, requested: &str) -> bool {
        let pods = self.context.caches.pods.for_cluster(&self.key);
        let runs = |pod: &Pod| {
            mysqld_image(pod).is_some_and(|actual| self.image_aliases.matches(actual, requested))
        };
        pods.values().all(|pod| runs(pod))
    }

    fn publish_validation_skipped(&self, resource: &MySQLCluster, reason: &str) {
        let note = format!(
            "Applying spec.config without validation: {reason}. One instance is restarted first; \
             if it fails to start, correct spec.config."
        );
        let event = ClusterEvent::new(EventReason::SettingsNotTried, note);
        self.context
            .events
            .publish(&object_reference(resource), event);
    }
}

fn stored_my_cnf(map: &ConfigMap) -> Option<&str> {
    map.data.as_ref()?.get(MY_CNF_FILE).map(String::as_str)
}

fn mysqld_image(pod: &Pod) -> Option<&str> {
    let mut containers = pod.spec.iter().flat_map(|spec| &spec.containers);
    let mysqld = containers.find(|container| container.name == manifests::MYSQLD_CONTAINER)?;
    mysqld.image.as_deref()
}
