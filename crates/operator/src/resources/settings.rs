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
use manifests::{FieldManager, ValidatedCluster, config_in, my_cnf, names};
use tokio::time::Instant;
use wire::layout::MY_CNF_FILE;

use super::error::ReconcileError;
use super::fetch::Fetched;
use super::{Owned, Valid};
use crate::clustering::{ordinal, record_of};
use crate::context::{Shared, reference};
use crate::events::{Happening, Reason};
use crate::trials::Verdict;

/// The references, such as a digest or mirror, to which admission rewrote the spec's image.
#[derive(Default)]
pub(super) struct Images {
    asked: String,
    made: BTreeSet<String>,
}

impl Images {
    /// Whether `actual` is the `requested` image or a known rewrite of it.
    fn is(&self, there: &str, asked: &str) -> bool {
        there == asked || (self.asked == asked && self.made.contains(there))
    }
}

impl Owned {
    pub(super) async fn config(
        &mut self,
        resource: &MySQLCluster,
        valid: &Valid,
        fetched: &Fetched,
    ) -> Result<(), ReconcileError> {
        let wanted = manifests::config_map(&valid.cluster);
        let live = fetched.config_maps.get(&wanted.name_any()).cloned();
        self.bring(resource, FieldManager::Config, &wanted, live)
            .await
    }

    /// Returns the spec with the accepted settings, and the errors if the new ones were rejected.
    /// Returns `None` while validation is in progress.
    pub(super) fn tried(
        &mut self,
        mut cluster: ValidatedCluster,
        resource: &MySQLCluster,
        shared: &Shared,
    ) -> Option<(ValidatedCluster, Vec<String>)> {
        // A paused cluster's settings are validated when it resumes.
        let former = self.former(&cluster).filter(|_| !resource.spec.paused);
        let Some(former) = former else {
            return Some((cluster, Vec::new()));
        };
        self.learn_images(&former, resource);
        let former = &former.cluster.config;
        if *former == cluster.config {
            return Some((cluster, Vec::new()));
        }
        if !self.can_try(&cluster.image) {
            let why = format!(
                "not all instances run image {} yet, and only its mysqld can validate the \
                 settings",
                cluster.image
            );
            self.tell_untried(resource, &why);
            return Some((cluster, Vec::new()));
        }
        let Some(verdict) = shared.trials.verdict(&my_cnf(&cluster), Instant::now()) else {
            shared.wake.now();
            return None;
        };
        let refused = match verdict {
            Verdict::Good => Vec::new(),
            Verdict::Unheard => {
                self.tell_untried(resource, "no instance responded");
                Vec::new()
            }
            Verdict::Refused(why) => {
                cluster.config.clone_from(former);
                let why = why.trim_end_matches('.');
                vec![format!(
                    "spec.config was rejected by mysqld: {why}. No instance is restarted and \
                     the previous settings remain in effect. Correct spec.config."
                )]
            }
        };
        Some((cluster, refused))
    }

    /// Keeps the previous settings in the spec until the ConfigMap has the new ones. A Pod
    /// restarted earlier would get the old settings with the new spec hash, and would not be
    /// restarted again.
    pub(super) async fn readable(
        &self,
        valid: Option<Arc<Valid>>,
        resource: &MySQLCluster,
        errors: &mut Vec<ReconcileError>,
    ) -> Option<Arc<Valid>> {
        let valid = valid?;
        let wanted = &valid.cluster.config;
        let name = names::config_map(&valid.cluster.name);
        let maps = &self.context.caches.config_maps;
        let cached = maps.get(&self.key, &name);
        let cached = cached.and_then(|map| Some(config_in(text(&map)?)));
        if resource.spec.paused || cached.as_ref() == Some(wanted) {
            return Some(valid);
        }
        // The cache may not show the latest write yet.
        let client = self.context.client.clone();
        let api: Api<ConfigMap> = Api::namespaced(client, &self.key.namespace);
        let there = match api.get_opt(&name).await {
            Ok(live) => live.and_then(|map| Some(config_in(text(&map)?))),
            // Fall back to the cached version.
            Err(_) => cached,
        };
        if there.as_ref() == Some(wanted) {
            return Some(valid);
        }
        let former = match &self.findings.valid {
            Some(former) => Some(former.cluster.config.clone()),
            // All Pods already have these settings, so the ConfigMap was modified externally.
            None if self.have_it(&valid, resource) => None,
            None => there,
        };
        let Some(former) = former.filter(|former| former != wanted) else {
            return Some(valid);
        };
        errors.push(ReconcileError::SettingsWait { map: name });
        let mut cluster = valid.cluster.clone();
        cluster.config = former;
        let agent_image = valid.agent_image.clone();
        Some(Arc::new(Valid {
            cluster,
            agent_image,
        }))
    }

    /// Whether every Pod was created from this spec.
    fn have_it(&self, valid: &Valid, resource: &MySQLCluster) -> bool {
        let Ok(record) = record_of(resource) else {
            return false;
        };
        let pods = self.context.caches.pods.of(&self.key);
        let has_it = |(name, pod): (&String, &Arc<Pod>)| {
            let of = ordinal(&self.key.name, name);
            let made = of.and_then(|of| valid.spec_hash(of, record.generation(of)));
            made.is_some() && manifests::spec_hash(pod) == made.as_deref()
        };
        !pods.is_empty() && pods.iter().all(has_it)
    }

    /// Returns the spec with the settings currently in effect. This does not depend on Pods, so
    /// rejected settings stay rejected while no instance is running.
    fn former(&self, cluster: &ValidatedCluster) -> Option<Arc<Valid>> {
        if let Some(valid) = &self.findings.valid {
            return Some(valid.clone());
        }
        let maps = &self.context.caches.config_maps;
        let map = maps.get(&self.key, &names::config_map(&cluster.name))?;
        let mut cluster = cluster.clone();
        cluster.config = config_in(text(&map)?);
        let agent_image = self.context.agent_image.clone();
        Some(Arc::new(Valid {
            cluster,
            agent_image,
        }))
    }

    /// A Pod with the previous spec's hash was created with that spec's image. If it shows a
    /// different reference, admission rewrote it.
    fn learn_images(&mut self, former: &Valid, resource: &MySQLCluster) {
        let asked = &former.cluster.image;
        if self.images.asked != *asked {
            self.images = Images {
                asked: asked.clone(),
                made: BTreeSet::new(),
            };
        }
        let Ok(record) = record_of(resource) else {
            return;
        };
        for (name, pod) in self.context.caches.pods.of(&self.key) {
            let (Some(there), Some(of)) = (image(&pod), ordinal(&self.key.name, &name)) else {
                continue;
            };
            if self.images.is(there, asked) {
                continue;
            }
            let made = former.spec_hash(of, record.generation(of));
            if made.is_some() && manifests::spec_hash(&pod) == made.as_deref() {
                self.images.made.insert(there.to_owned());
            }
        }
    }

    fn can_try(&self, asked: &str) -> bool {
        let pods = self.context.caches.pods.of(&self.key);
        let runs = |pod: &Pod| image(pod).is_some_and(|there| self.images.is(there, asked));
        pods.values().all(|pod| runs(pod))
    }

    fn tell_untried(&self, resource: &MySQLCluster, why: &str) {
        let note = format!(
            "Applying spec.config without validation: {why}. One instance is restarted first; \
             if it fails to start, correct spec.config."
        );
        let happening = Happening::new(Reason::SettingsNotTried, note);
        self.context.voice.tell(&reference(resource), happening);
    }
}

fn text(map: &ConfigMap) -> Option<&str> {
    map.data.as_ref()?.get(MY_CNF_FILE).map(String::as_str)
}

fn image(pod: &Pod) -> Option<&str> {
    let mut containers = pod.spec.iter().flat_map(|spec| &spec.containers);
    let mysqld = containers.find(|container| container.name == manifests::MYSQLD)?;
    mysqld.image.as_deref()
}
