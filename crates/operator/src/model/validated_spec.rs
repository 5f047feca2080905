//! The spec from which the HA task builds Pods and PVCs.

use std::collections::BTreeSet;
use std::fmt::Debug;

use api::{MySQLCluster, PodTemplate};
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use katazuke_core::record::Ordinal;
use manifests::{InstanceGeneration, ValidatedCluster};

use super::image_history::ImageHistory;
use super::maintenance::StartedWork;
use super::pod_history::PodHistory;
use super::pvc_usage::mounts_pvc;
use super::record::read_ha_record;

/// A validated spec with the accepted image and settings.
#[derive(Debug, Clone, PartialEq)]
pub struct ValidatedSpec {
    pub(crate) cluster: ValidatedCluster,
    agent_image: String,
    pub(crate) images: ImageHistory,
    pub(crate) pods: Box<PodHistory>,
    /// While the rolling restart is suspended, the only instances that may be restarted.
    pub(crate) restartable: Option<BTreeSet<Ordinal>>,
    /// `None` unless a maintenance window applies.
    pub(crate) started: Option<StartedWork>,
    /// Volume replacement waits for the maintenance window.
    pub(crate) holds_volumes: bool,
    /// The template that waits for the maintenance window.
    pub(crate) pending_template: Option<PodTemplate>,
    /// No PVC may be replaced, because the StorageClass is missing or its lookup failed.
    pub(crate) is_class_unusable: bool,
    /// The rolling restart is suspended while proxy Pods are replaced.
    pub(crate) waits_for_proxy: bool,
}

impl ValidatedSpec {
    pub(crate) fn new(cluster: ValidatedCluster, agent_image: String) -> Self {
        Self {
            cluster,
            agent_image,
            images: ImageHistory::default(),
            pods: Box::default(),
            restartable: None,
            started: None,
            holds_volumes: false,
            pending_template: None,
            is_class_unusable: false,
            waits_for_proxy: false,
        }
    }

    /// Takes everything except the image and settings from `desired`. A previous image also keeps
    /// its pull Secrets.
    pub(crate) fn with_other_fields_of(mut self, desired: &ValidatedCluster) -> Self {
        let previous = std::mem::replace(&mut self.cluster, desired.clone());
        if previous.image != desired.image {
            let mut secrets = previous.pod_template.image_pull_secrets;
            for secret in &desired.pod_template.image_pull_secrets {
                if !secrets.contains(secret) {
                    secrets.push(secret.clone());
                }
            }
            self.cluster.pod_template.image_pull_secrets = secrets;
        }
        self.cluster.image = previous.image;
        self.cluster.config = previous.config;
        self
    }

    /// Backup Pods get a pending template at once, because the previous one may name a proxy or
    /// Secret that no longer exists.
    pub(crate) fn for_backups(&self) -> Self {
        let mut spec = self.clone();
        if let Some(template) = spec.pending_template.take() {
            spec.cluster.pod_template = template;
        }
        spec
    }

    pub fn pvc(&self, ordinal: Ordinal, generation: u32) -> PersistentVolumeClaim {
        manifests::persistent_volume_claim(&self.cluster, instance_identity(ordinal, generation))
    }

    pub fn pod(&self, ordinal: Ordinal, generation: u32) -> Pod {
        let instance = instance_identity(ordinal, generation);
        manifests::pod(&self.cluster, instance, &self.agent_image)
    }

    /// Whether the Pod must be replaced. One without a spec hash is not, to avoid a needless
    /// restart. A suspended rolling restart does not delay the move to a new volume.
    pub fn is_outdated(&self, ordinal: Ordinal, generation: u32, pod: &Pod) -> bool {
        let restartable = self.restartable.as_ref();
        let waits = self.waits_for_proxy || restartable.is_some_and(|it| !it.contains(&ordinal));
        let pvc = || manifests::names::pvc(&self.cluster.name, ordinal.0, generation);
        let is_suspended = waits && mounts_pvc(pod, &pvc());
        let instance = instance_identity(ordinal, generation);
        !is_suspended && manifests::needs_restart(pod, &self.cluster, instance) == Some(true)
    }

    /// Whether a Pod with this hash was created from exactly this spec.
    pub(crate) fn has_spec_hash(
        &self,
        resource: &MySQLCluster,
        ordinal: Ordinal,
        hash: Option<&str>,
    ) -> bool {
        read_ha_record(resource).is_ok_and(|record| {
            manifests::spec_hash(&self.pod(ordinal, record.generation(ordinal))) == hash
        })
    }
}

pub(crate) fn instance_identity(ordinal: Ordinal, generation: u32) -> InstanceGeneration {
    InstanceGeneration {
        ordinal: ordinal.0,
        generation,
    }
}
