//! Reconciles the labels, owner reference and size of existing PVCs; the HA task creates and
//! deletes them. PVCs only grow, and only while an instance uses them. A rejected expansion does
//! not delay a change of deletion policy.

use std::collections::BTreeMap;
use std::sync::Arc;

use api::{DeletionPolicy, MySQLCluster};
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use katazuke_core::record::Ordinal;
use kube::{Api, ResourceExt};
use manifests::{ConflictPolicy, FieldManager, ValidatedCluster, labels, quantity};

use super::apply::{ApplyOutcome, kind};
use super::error::ReconcileError;
use super::fetch::OwnedObjects;
use super::report::ReconciledState;
use super::{ResourceReconciler, ValidatedSpec};
use crate::cluster::pvc_replacement::{has_other_class, is_created_for, mark_created_for};
use crate::cluster::pvc_usage::{has_retention_annotation, is_cluster_pvc, mounts_pvc};
use crate::cluster::role_labels;
use crate::k8s::conflict::{ApplyConflict, ConflictingField};
use crate::k8s::ownership::is_owned_by;

type PvcsByName = BTreeMap<String, Arc<PersistentVolumeClaim>>;

impl ResourceReconciler {
    /// Skips the PVCs of an earlier cluster with the same name unless it is adopted.
    pub(super) async fn reconcile_pvcs(
        &mut self,
        resource: &MySQLCluster,
        valid_spec: &ValidatedSpec,
        objects: &OwnedObjects,
    ) -> Result<(), ReconcileError> {
        let mut outcome = Ok(());
        for live in objects.pvcs.values() {
            let generation = numeric_label(live, labels::GENERATION);
            let identity = numeric_label(live, labels::ORDINAL).zip(generation);
            let Some((ordinal, generation)) = identity.filter(|_| is_cluster_pvc(resource, live))
            else {
                continue;
            };
            let mut desired = valid_spec.pvc(Ordinal(ordinal), generation);
            preserve_immutable_fields(&mut desired, live);
            let name = live.name_any();
            let is_mounted = objects.pods.values().any(|pod| mounts_pvc(pod, &name));
            let storage = &valid_spec.cluster.storage;
            let is_current = is_created_for(storage, live);
            if is_current {
                mark_created_for(storage, &mut desired);
            }
            let is_replaced =
                storage.replace_volumes && !is_current && has_other_class(storage, live);
            if is_replaced || (!is_mounted && !is_used(&valid_spec.cluster, live)) {
                preserve_size(&mut desired, live);
            }
            outcome = self
                .reconcile_pvc(resource, desired, live)
                .await
                .and(outcome);
        }
        outcome
    }

    /// Applies one PVC, and retries with its current size if the expansion is rejected.
    async fn reconcile_pvc(
        &mut self,
        resource: &MySQLCluster,
        mut desired: PersistentVolumeClaim,
        live: &Arc<PersistentVolumeClaim>,
    ) -> Result<(), ReconcileError> {
        let current_size = format_size(size(live));
        let desired_size = format_size(size(&desired));
        let applied_result = self.reconcile_object(
            resource,
            FieldManager::Volumes,
            &desired,
            Some(live.clone()),
        );
        let source = match applied_result.await {
            Err(ReconcileError::Api { source, .. })
                if current_size != desired_size && matches!(*source, kube::Error::Api(_)) =>
            {
                source
            }
            applied_result => return applied_result,
        };
        preserve_size(&mut desired, live);
        self.reconcile_object(
            resource,
            FieldManager::Volumes,
            &desired,
            Some(live.clone()),
        )
        .await?;
        Err(ReconcileError::PvcExpansionRejected {
            pvc: live.name_any(),
            current_size,
            desired_size,
            source,
        })
    }

    /// Copies each Pod's role label to its PVC, so that a retained volume shows its last role. This
    /// is reconciled separately from the Pod's label, because a crash between two writes would
    /// otherwise leave it stale permanently.
    pub(super) async fn reconcile_pvc_roles(
        &mut self,
        resource: &MySQLCluster,
        objects: &OwnedObjects,
    ) -> Result<(), ReconcileError> {
        let mut outcome = Ok(());
        for (name, role) in &objects.pvc_roles {
            let Some(pvc) = objects.pvcs.get(name) else {
                continue;
            };
            let in_cluster = pvc.labels().get(manifests::labels::CLUSTER_UID) == Some(&self.uid);
            if !in_cluster || pvc.labels().get(manifests::labels::ROLE) == Some(role) {
                continue;
            }
            let updated = self.set_pvc_role(resource, pvc, role).await;
            outcome = updated.and(outcome);
        }
        outcome
    }

    async fn set_pvc_role(
        &mut self,
        resource: &MySQLCluster,
        pvc: &PersistentVolumeClaim,
        role: &str,
    ) -> Result<(), ReconcileError> {
        let kind = kind::<PersistentVolumeClaim>();
        let name = pvc.name_any();
        if let Some(delay) = self.apply_history.write_delay(pvc) {
            return Err(ReconcileError::RateLimited {
                kind,
                name,
                fields: vec![role_labels::ROLE_LABEL_PATH.to_owned()],
                delay,
            });
        }
        let client = self.context.client.clone();
        let api: Api<PersistentVolumeClaim> = Api::namespaced(client, &self.key.namespace);
        let uid = pvc.uid().unwrap_or_default();
        match role_labels::set_role_labels(&api, (&name, &uid), &[(manifests::labels::ROLE, role)])
            .await
        {
            Ok(labelled) => {
                self.report_role_label_takeover(
                    resource,
                    (kind, &name),
                    labelled.previous_managers,
                );
                Ok(())
            }
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
            Err(source) => Err(ReconcileError::Api {
                verb: "label",
                kind,
                name,
                source: Box::new(source),
            }),
        }
    }

    /// Reports that the role label was taken over from other field managers.
    fn report_role_label_takeover(
        &self,
        resource: &MySQLCluster,
        (kind, name): (&'static str, &str),
        others: Vec<String>,
    ) {
        if others.is_empty() {
            return;
        }
        let conflicting = others.into_iter().map(|manager| ConflictingField {
            field: role_labels::ROLE_LABEL_PATH.to_owned(),
            manager,
        });
        let conflict = ApplyConflict {
            kind,
            name: name.to_owned(),
            fields: conflicting.collect(),
            decision: ConflictPolicy::Take,
        };
        self.report_apply_outcome(
            resource,
            (kind, name),
            &ApplyOutcome::Conflicts(vec![conflict]),
        );
    }

    /// Builds `status.onDeletion` from the PVCs' actual owner references, which determine garbage
    /// collection regardless of the policy. The text is stable between passes, and a change emits
    /// no Event.
    pub(super) fn deletion_summary(&self, valid_spec: &ValidatedSpec) -> String {
        let pvcs = self.context.caches.pvcs.for_cluster(&self.key);
        let data = describe_data_retention(&pvcs, &valid_spec.cluster);
        if valid_spec.cluster.protection {
            format!("Deletion is blocked by spec.deletion.protection. Without protection: {data}")
        } else {
            data
        }
    }

    /// Describes the PVCs in use that differ from `spec.storage` and are not being replaced.
    pub(super) fn pvc_mismatch(&self, valid_spec: &ValidatedSpec) -> Option<ReconciledState> {
        let cluster = &valid_spec.cluster;
        if cluster.storage.replace_volumes {
            return None;
        }
        let mut pvcs = self.context.caches.pvcs.for_cluster(&self.key);
        pvcs.retain(|_, pvc| {
            pvc.labels().get(labels::CLUSTER_UID) == Some(&cluster.uid) && is_used(cluster, pvc)
        });
        let larger = describe_oversized_pvcs(&pvcs, cluster).map(ReconciledState::VolumesLarger);
        larger.or_else(|| {
            describe_other_classes(&pvcs, cluster).map(ReconciledState::VolumeClassDiffers)
        })
    }
}

/// Raises a new PVC's size to that of `other`. It must hold the same data, and `spec.storage.size`
/// may have been reduced since.
pub(crate) fn grow_pvc_to_match(
    desired: &mut PersistentVolumeClaim,
    other: &PersistentVolumeClaim,
) {
    if let (Some(current_size), Some(desired_size)) = (size(other), size_mut(desired))
        && quantity::to_nano_units(current_size) > quantity::to_nano_units(desired_size)
    {
        desired_size.clone_from(current_size);
    }
}

fn describe_data_retention(pvcs: &PvcsByName, cluster: &ValidatedCluster) -> String {
    let mut retained = Vec::new();
    let mut deleted = Vec::new();
    let mut terminating = Vec::new();
    for (name, pvc) in pvcs {
        let is_owned = is_owned_by(&**pvc, &cluster.uid);
        let in_cluster = is_owned || pvc.labels().get(labels::CLUSTER_UID) == Some(&cluster.uid);
        let group = match pvc.metadata.deletion_timestamp {
            _ if !in_cluster => continue,
            // A terminating PVC is removed with its last Pod regardless of the policy.
            Some(_) => &mut terminating,
            None if is_owned => &mut deleted,
            None => &mut retained,
        };
        group.push(name.as_str());
    }
    let retained_names = retained.join(", ");
    let deleted_names = deleted.join(", ");
    let data = match (
        cluster.deletion_policy,
        retained.is_empty(),
        deleted.is_empty(),
    ) {
        (DeletionPolicy::Retain, true, true) => {
            "The data will be retained (no PVCs yet).".to_owned()
        }
        (DeletionPolicy::Delete, true, true) => {
            "The data will be deleted (no PVCs yet).".to_owned()
        }
        (DeletionPolicy::Retain, false, true) => {
            format!("The data will be retained: {retained_names}.")
        }
        (DeletionPolicy::Delete, true, false) => {
            format!("The data will be deleted: {deleted_names}.")
        }
        (DeletionPolicy::Retain, _, false) => format!(
            "The data will be deleted: {deleted_names}. The cluster still owns these PVCs although \
             spec.deletion.policy is Retain. To keep the data, remove their \
             metadata.ownerReferences, or wait for the operator to do so, which requires \
             spec.paused to be false."
        ),
        (DeletionPolicy::Delete, false, _) => format!(
            "The data will be retained: {retained_names}. The cluster does not own these PVCs yet \
             although spec.deletion.policy is Delete."
        ),
    };
    if terminating.is_empty() {
        data
    } else {
        format!(
            "{data} PVCs already being deleted: {}.",
            terminating.join(", ")
        )
    }
}

fn describe_oversized_pvcs(pvcs: &PvcsByName, cluster: &ValidatedCluster) -> Option<String> {
    let requested = &cluster.storage.size;
    let larger: Vec<String> = pvcs
        .iter()
        .filter_map(|(name, pvc)| {
            let current_size = size(pvc)?;
            (quantity::to_nano_units(current_size) > quantity::to_nano_units(requested))
                .then(|| format!("{name} has {}", current_size.0))
        })
        .collect();
    (!larger.is_empty()).then(|| {
        format!(
            "PVCs cannot shrink to spec.storage.size ({}) and keep their size: {}. Set \
             spec.storage.size to match them, or spec.storage.replaceVolumes to replace them.",
            requested.0,
            larger.join(", ")
        )
    })
}

fn describe_other_classes(pvcs: &PvcsByName, cluster: &ValidatedCluster) -> Option<String> {
    let class = cluster.storage.storage_class_name.as_ref()?;
    let others = pvcs
        .iter()
        .filter(|(_, pvc)| has_other_class(&cluster.storage, pvc));
    let names: Vec<&str> = others.map(|(name, _)| name.as_str()).collect();
    (!names.is_empty()).then(|| {
        format!(
            "These PVCs do not have the StorageClass {class}: {}. Set \
             spec.storage.replaceVolumes to replace them.",
            names.join(", ")
        )
    })
}

/// Whether an instance uses or will use the PVC. Expanding any other would permanently increase its
/// cost for no benefit.
fn is_used(cluster: &ValidatedCluster, pvc: &PersistentVolumeClaim) -> bool {
    let ordinal = numeric_label(pvc, labels::ORDINAL);
    !has_retention_annotation(pvc) && ordinal.is_some_and(|ordinal| ordinal < cluster.replicas)
}

fn numeric_label(pvc: &PersistentVolumeClaim, label: &str) -> Option<u32> {
    pvc.labels().get(label)?.parse().ok()
}

/// Copies the immutable fields from the live PVC, and its size unless the desired size is larger.
/// This preserves manual expansions and the notation of an equal quantity.
fn preserve_immutable_fields(desired: &mut PersistentVolumeClaim, live: &PersistentVolumeClaim) {
    let (Some(spec), Some(live_spec)) = (&mut desired.spec, &live.spec) else {
        return;
    };
    spec.access_modes.clone_from(&live_spec.access_modes);
    if spec.storage_class_name.is_some() {
        spec.storage_class_name
            .clone_from(&live_spec.storage_class_name);
    }
    if let (Some(current_size), Some(desired_size)) = (size(live), size(desired))
        && quantity::to_nano_units(current_size) >= quantity::to_nano_units(desired_size)
    {
        preserve_size(desired, live);
    }
}

fn preserve_size(desired: &mut PersistentVolumeClaim, live: &PersistentVolumeClaim) {
    if let (Some(current_size), Some(desired_size)) = (size(live), size_mut(desired)) {
        desired_size.clone_from(current_size);
    }
}

fn size(pvc: &PersistentVolumeClaim) -> Option<&Quantity> {
    let resources = pvc.spec.as_ref()?.resources.as_ref()?;
    resources.requests.as_ref()?.get("storage")
}

fn size_mut(pvc: &mut PersistentVolumeClaim) -> Option<&mut Quantity> {
    let resources = pvc.spec.as_mut()?.resources.as_mut()?;
    resources.requests.as_mut()?.get_mut("storage")
}

fn format_size(size: Option<&Quantity>) -> String {
    size.map(|size| size.0.clone()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn test_pvc(size: &str, class: Option<&str>) -> PersistentVolumeClaim {
        serde_json::from_value(json!({"spec": {
            "accessModes": ["ReadWriteOnce"], "storageClassName": class,
            "resources": {"requests": {"storage": size}},
        }}))
        .unwrap()
    }

    #[test]
    fn pvc_grows_but_never_shrinks_or_changes_class() {
        let kept = |desired: PersistentVolumeClaim, live| {
            let mut desired = desired;
            preserve_immutable_fields(&mut desired, &live);
            desired
        };
        assert_eq!(
            kept(test_pvc("2Gi", None), test_pvc("1Gi", Some("fast"))),
            test_pvc("2Gi", None)
        );
        assert_eq!(
            kept(test_pvc("1Gi", None), test_pvc("2Gi", Some("fast"))),
            test_pvc("2Gi", None)
        );
        assert_eq!(
            kept(test_pvc("1Gi", Some("slow")), test_pvc("1Gi", Some("fast"))),
            test_pvc("1Gi", Some("fast"))
        );
        assert_eq!(
            kept(test_pvc("1024Mi", None), test_pvc("1Gi", None)),
            test_pvc("1Gi", None)
        );
    }
}
