//! Restores owner references and Secret keys on objects that are created once and not applied
//! again. Also deletes the Pods that an adopted cluster left behind. Objects of other existing
//! clusters are not modified, and no owner is restored while the cluster is being deleted.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

use api::MySQLCluster;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod, Secret};
use k8s_openapi::{ByteString, NamespaceResourceScope};
use katazuke_core::storage::terminating_pvc::retain_pv_command;
use kube::api::{DeleteParams, Patch, PatchParams, Preconditions};
use kube::{Api, Resource, ResourceExt};
use manifests::field_manager::main_manager;
use manifests::{ValidatedCluster, labels};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::apply::{FieldDrift, kind};
use super::error::ReconcileError;
use super::fetch::OwnedObjects;
use super::{ResourceReconciler, ValidatedSpec, report};
use crate::cluster::pvc_usage::{own_and_adopted_uids, terminating_pvc_of};
use crate::context::object_reference;
use crate::events::{ClusterEvent, EventReason};
use crate::k8s::conflict::last_external_manager;
use crate::k8s::ownership::{is_created_by, is_owned_by, orphan_cluster_uid};

/// The keys and values of a Secret.
pub(super) type SecretData = BTreeMap<String, ByteString>;

/// A merge patch and the paths of the fields that it restores.
pub(super) struct RepairPatch {
    patch: Value,
    fields: Vec<String>,
}

impl RepairPatch {
    /// Restores the owner reference and cluster UID label if this cluster is not an owner.
    pub(super) fn restore_owner<K: ResourceExt>(cluster: &ValidatedCluster, object: &K) -> Self {
        let mut repair = Self {
            patch: json!({"metadata": {}}),
            fields: Vec::new(),
        };
        if !is_owned_by(object, &cluster.uid) {
            let mut owners = object.owner_references().to_vec();
            owners.push(manifests::owner_reference(cluster));
            repair.patch["metadata"] = json!({
                "ownerReferences": owners,
                "labels": {labels::CLUSTER_UID: cluster.uid},
            });
            repair.fields.push(".metadata.ownerReferences".to_owned());
        }
        repair
    }

    /// Also restores these Secret keys.
    pub(super) fn with_secret_data(mut self, data: &SecretData) -> Self {
        if !data.is_empty() {
            self.patch["data"] = json!(data);
            let fields = data.keys().map(|key| format!(".data.{key}"));
            self.fields.extend(fields);
        }
        self
    }
}

impl ResourceReconciler {
    /// Sends the patch, unless it is empty, and publishes an Event.
    pub(super) async fn apply_repair<K>(
        &self,
        resource: &MySQLCluster,
        live: &K,
        repair: RepairPatch,
    ) -> Result<(), ReconcileError>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
            + Clone
            + Debug
            + DeserializeOwned,
    {
        let RepairPatch { mut patch, fields } = repair;
        if fields.is_empty() {
            return Ok(());
        }
        let kind = kind::<K>();
        let name = live.name_any();
        if let Some(delay) = self.apply_history.write_delay(live) {
            return Err(ReconcileError::RateLimited {
                kind,
                name,
                fields,
                delay,
            });
        }
        patch["metadata"]["uid"] = json!(live.uid());
        patch["metadata"]["resourceVersion"] = json!(live.resource_version());
        let params = PatchParams {
            field_manager: main_manager(kind).map(|manager| manager.name().to_owned()),
            ..PatchParams::default()
        };
        let api: Api<K> = Api::namespaced(self.context.client.clone(), &self.key.namespace);
        let repaired = api
            .patch(&name, &params, &Patch::Merge(patch))
            .await
            .map_err(|source| ReconcileError::Api {
                verb: "restore missing fields of",
                kind,
                name: name.clone(),
                source: Box::new(source),
            })?;
        let last_manager = last_external_manager(repaired.managed_fields()).map(str::to_owned);
        let note = report::revert_message(
            kind,
            &name,
            &FieldDrift {
                fields,
                last_manager,
            },
        );
        let event = ClusterEvent::new(EventReason::FieldPutBack, note);
        self.context
            .events
            .publish(&object_reference(resource), event);
        Ok(())
    }

    /// Before owner references are restored, confirms with a live read that the cluster is not
    /// being deleted. `kubectl delete --cascade=orphan` removes them first, and the MySQLCluster
    /// watch may lag. Restoring one then would get the object garbage collected.
    pub(super) async fn may_restore_owners(
        &self,
        valid_spec: &ValidatedSpec,
        objects: &OwnedObjects,
    ) -> Result<bool, ReconcileError> {
        let deletes = valid_spec.cluster.deletion_policy == api::DeletionPolicy::Delete;
        let OwnedObjects {
            secrets,
            services,
            config_maps,
            pdbs,
            pvcs,
            pods,
            deployments,
            jobs: _,
            backup_pods: _,
            ordinals: _,
            pvc_roles: _,
        } = objects;
        let orphaned = self.has_orphaned_objects(secrets)
            || self.has_orphaned_objects(services)
            || self.has_orphaned_objects(config_maps)
            || self.has_orphaned_objects(pdbs)
            || self.has_orphaned_objects(pods)
            || self.has_orphaned_objects(deployments)
            || (deletes && self.has_orphaned_objects(pvcs));
        if !orphaned {
            return Ok(true);
        }
        let clusters: Api<MySQLCluster> =
            Api::namespaced(self.context.client.clone(), &self.key.namespace);
        let live =
            clusters
                .get_opt(&self.key.name)
                .await
                .map_err(|source| ReconcileError::Api {
                    verb: "read",
                    kind: api::KIND,
                    name: self.key.name.clone(),
                    source: Box::new(source),
                })?;
        Ok(live.is_some_and(|live| {
            live.uid().as_ref() == Some(&self.uid) && live.metadata.deletion_timestamp.is_none()
        }))
    }

    fn has_orphaned_objects<K: ResourceExt>(&self, objects: &BTreeMap<String, Arc<K>>) -> bool {
        let mut all = objects.values();
        all.any(|object| is_created_by(&**object, &self.uid) && !is_owned_by(&**object, &self.uid))
    }

    /// Deletes a Pod left by the adopted cluster, whose name and PVC the new Pod needs.
    pub(super) async fn delete_adopted_cluster_pod(
        &self,
        resource: &MySQLCluster,
        pod: &Pod,
    ) -> Result<(), ReconcileError> {
        let is_from_adopted_cluster = |pod: &Pod| {
            let creator_uid = orphan_cluster_uid(pod);
            creator_uid.is_some_and(|creator_uid| {
                creator_uid != self.uid && own_and_adopted_uids(resource).contains(&creator_uid)
            })
        };
        let blocks_adoption =
            |pod: &Pod| is_from_adopted_cluster(pod) && pod.metadata.deletion_timestamp.is_none();
        if !blocks_adoption(pod) {
            return Ok(());
        }
        let name = pod.name_any();
        let api: Api<Pod> = Api::namespaced(self.context.client.clone(), &self.key.namespace);
        let to_error = |verb: &'static str, source: kube::Error| ReconcileError::Api {
            verb,
            kind: kind::<Pod>(),
            name: name.clone(),
            source: Box::new(source),
        };
        // Check the Pod's volumes on the live object, not the stripped cached copy.
        let live = api
            .get_opt(&name)
            .await
            .map_err(|source| to_error("read", source))?;
        let Some(pod) = live.filter(blocks_adoption) else {
            return Ok(());
        };
        self.ensure_no_terminating_pvc(&pod).await?;
        // The resource version precondition protects a Pod that has since gained an owner.
        let params = DeleteParams::default().preconditions(Preconditions {
            uid: pod.uid(),
            resource_version: pod.resource_version(),
        });
        match api.delete(&name, &params).await {
            Ok(_) => {}
            Err(kube::Error::Api(status)) if status.code == 404 => return Ok(()),
            Err(source) => return Err(to_error("delete", source)),
        }
        let note = format!(
            "Deleted Pod {name} of the previous MySQLCluster so that this cluster can adopt its \
             volume."
        );
        let event = ClusterEvent::new(EventReason::InstanceDeleted, note);
        self.context
            .events
            .publish(&object_reference(resource), event);
        Ok(())
    }

    /// A terminating PVC is removed with its last Pod, which would destroy the data to adopt.
    async fn ensure_no_terminating_pvc(&self, pod: &Pod) -> Result<(), ReconcileError> {
        let namespace = &self.key.namespace;
        let pvcs: Api<PersistentVolumeClaim> =
            Api::namespaced(self.context.client.clone(), namespace);
        let terminating =
            terminating_pvc_of(&pvcs, pod)
                .await
                .map_err(|source| ReconcileError::Api {
                    verb: "read the PVCs of",
                    kind: kind::<Pod>(),
                    name: pod.name_any(),
                    source: Box::new(source),
                })?;
        terminating.map_or(Ok(()), |pvc| {
            Err(ReconcileError::TerminatingPvc {
                retain_command: retain_pv_command(namespace, &pvc),
                pvc,
                pod: pod.name_any(),
                namespace: namespace.clone(),
            })
        })
    }

    /// Restores a Secret's owner reference and the given keys.
    pub(super) async fn repair_secret(
        &self,
        resource: &MySQLCluster,
        valid_spec: &ValidatedSpec,
        (stored, data): (&Secret, &SecretData),
    ) -> Result<(), ReconcileError> {
        let repair = RepairPatch::restore_owner(&valid_spec.cluster, stored).with_secret_data(data);
        self.apply_repair(resource, stored, repair).await
    }
}
