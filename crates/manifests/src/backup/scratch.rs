//! Builds the scratch volume of a backup Job: an ephemeral volume, or a PVC that all Jobs reuse.

use k8s_openapi::api::core::v1::{
    EphemeralVolumeSource, PersistentVolumeClaim, PersistentVolumeClaimSpec,
    PersistentVolumeClaimTemplate, PersistentVolumeClaimVolumeSource, Volume,
    VolumeResourceRequirements,
};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference};

use super::ValidatedBackup;
use crate::labels::Component;
use crate::names;
use crate::pod::auxiliary::auxiliary_labels;
use crate::pod::to_strings;
use crate::validate::ValidatedCluster;

/// Annotation on a scratch PVC whose class was left to the API server's default.
pub const DEFAULT_CLASS: &str = "mysql.katazuke.dev/default-class";

/// `spec.backup.scratch` with its defaults.
#[derive(Clone, Debug)]
pub struct Scratch {
    pub size: Quantity,
    pub class: Option<String>,
}

impl Scratch {
    pub fn new(cluster: &ValidatedCluster, backup: &ValidatedBackup) -> Self {
        let api::ScratchSpec {
            size,
            storage_class_name,
        } = backup.spec.scratch.clone().unwrap_or_default();
        Self {
            size: size.unwrap_or_else(|| cluster.storage.size.clone()),
            class: storage_class_name.or_else(|| cluster.storage.storage_class_name.clone()),
        }
    }

    /// Builds the PVC that Jobs reuse. It lacks the cluster label, so nothing takes it for an
    /// instance's PVC. The archiver's Deployment owns it, so Kubernetes deletes it with
    /// `spec.backup` or the cluster.
    pub fn pvc(
        &self,
        cluster: &ValidatedCluster,
        name: String,
        archiver_uid: String,
    ) -> PersistentVolumeClaim {
        let owner = OwnerReference {
            api_version: "apps/v1".to_owned(),
            kind: "Deployment".to_owned(),
            name: names::archiver(&cluster.name),
            uid: archiver_uid,
            controller: None,
            block_owner_deletion: None,
        };
        let default_class = [(DEFAULT_CLASS.to_owned(), "true".to_owned())];
        PersistentVolumeClaim {
            metadata: ObjectMeta {
                name: Some(name),
                namespace: Some(cluster.namespace.clone()),
                labels: Some(auxiliary_labels(cluster, Component::Backup)),
                annotations: self.class.is_none().then(|| default_class.into()),
                owner_references: Some(vec![owner]),
                ..ObjectMeta::default()
            },
            spec: Some(self.pvc_spec()),
            status: None,
        }
    }

    /// Without `pvc`, this is a generic ephemeral volume, whose PVC Kubernetes deletes with the Pod.
    pub(super) fn volume(&self, pvc: Option<&str>) -> Volume {
        Volume {
            persistent_volume_claim: pvc.map(|name| PersistentVolumeClaimVolumeSource {
                claim_name: name.to_owned(),
                read_only: None,
            }),
            ephemeral: pvc.is_none().then(|| EphemeralVolumeSource {
                volume_claim_template: Some(PersistentVolumeClaimTemplate {
                    metadata: None,
                    spec: self.pvc_spec(),
                }),
            }),
            ..Volume::default()
        }
    }

    fn pvc_spec(&self) -> PersistentVolumeClaimSpec {
        PersistentVolumeClaimSpec {
            access_modes: Some(to_strings(["ReadWriteOnce"])),
            resources: Some(VolumeResourceRequirements {
                requests: Some([("storage".to_owned(), self.size.clone())].into()),
                limits: None,
            }),
            storage_class_name: self.class.clone(),
            ..PersistentVolumeClaimSpec::default()
        }
    }
}
