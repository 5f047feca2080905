//! Restores owner references and Secret keys on objects that are created once and not applied
//! again. Also deletes the Pods that an adopted cluster left behind. Objects of other existing
//! clusters are not modified, and no owner is restored while the cluster is being deleted.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

use api::MySQLCluster;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod, Secret};
use k8s_openapi::{ByteString, NamespaceResourceScope};
use katazuke_core::last_use::keep_disk;
use kube::api::{DeleteParams, Patch, PatchParams, Preconditions};
use kube::{Api, Resource, ResourceExt};
use manifests::field_manager::main_manager;
use manifests::{ValidatedCluster, labels};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::apply::{PutBack, kind};
use super::conflict::last_other;
use super::error::ReconcileError;
use super::fetch::Fetched;
use super::{Owned, Valid, report};
use crate::clustering::{belongs, ends_with, is_ours, maker_of_ownerless, uids};
use crate::context::reference;
use crate::events::{Happening, Reason};

/// The keys and values of a Secret.
pub(super) type Data = BTreeMap<String, ByteString>;

/// A merge patch and the paths of the fields that it restores.
pub(super) struct Mend {
    patch: Value,
    fields: Vec<String>,
}

impl Mend {
    /// Restores the owner reference and cluster UID label if this cluster is not an owner.
    pub(super) fn owner<K: ResourceExt>(cluster: &ValidatedCluster, object: &K) -> Self {
        let mut mend = Self {
            patch: json!({"metadata": {}}),
            fields: Vec::new(),
        };
        if !belongs(object, &cluster.uid) {
            let mut owners = object.owner_references().to_vec();
            owners.push(manifests::owner_reference(cluster));
            mend.patch["metadata"] = json!({
                "ownerReferences": owners,
                "labels": {labels::CLUSTER_UID: cluster.uid},
            });
            mend.fields.push(".metadata.ownerReferences".to_owned());
        }
        mend
    }

    /// Also restores these Secret keys.
    pub(super) fn data(mut self, data: &Data) -> Self {
        if !data.is_empty() {
            self.patch["data"] = json!(data);
            let fields = data.keys().map(|key| format!(".data.{key}"));
            self.fields.extend(fields);
        }
        self
    }
}

impl Owned {
    /// Sends the patch, unless it is empty, and publishes an Event.
    pub(super) async fn mend<K>(
        &self,
        resource: &MySQLCluster,
        live: &K,
        mend: Mend,
    ) -> Result<(), ReconcileError>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
            + Clone
            + Debug
            + DeserializeOwned,
    {
        let Mend { mut patch, fields } = mend;
        if fields.is_empty() {
            return Ok(());
        }
        let (kind, name) = (kind::<K>(), live.name_any());
        if let Some(pause) = self.memory.no_room_for(live) {
            return Err(ReconcileError::TooOften {
                kind,
                name,
                fields,
                pause,
            });
        }
        patch["metadata"]["uid"] = json!(live.uid());
        patch["metadata"]["resourceVersion"] = json!(live.resource_version());
        let params = PatchParams {
            field_manager: main_manager(kind).map(|manager| manager.name().to_owned()),
            ..PatchParams::default()
        };
        let api: Api<K> = Api::namespaced(self.context.client.clone(), &self.key.namespace);
        let mended = api.patch(&name, &params, &Patch::Merge(patch)).await;
        let mended = mended.map_err(|source| ReconcileError::Api {
            verb: "restore missing fields of",
            kind,
            name: name.clone(),
            source: Box::new(source),
        })?;
        let by = last_other(mended.managed_fields()).map(str::to_owned);
        let note = report::put_back(kind, &name, &PutBack { fields, by });
        let happening = Happening::new(Reason::FieldPutBack, note);
        self.context.voice.tell(&reference(resource), happening);
        Ok(())
    }

    /// Before owner references are restored, confirms with a live read that the cluster is not
    /// being deleted. `kubectl delete --cascade=orphan` removes them first, and the MySQLCluster
    /// watch may lag. Restoring one then would get the object garbage collected.
    pub(super) async fn may_own(
        &self,
        valid: &Valid,
        fetched: &Fetched,
    ) -> Result<bool, ReconcileError> {
        let deletes = valid.cluster.deletion_policy == api::Policy::Delete;
        let Fetched {
            secrets,
            services,
            config_maps,
            budgets,
            claims,
            pods,
            ordinals: _,
            roles: _,
        } = fetched;
        let lost = self.has_lost(secrets)
            || self.has_lost(services)
            || self.has_lost(config_maps)
            || self.has_lost(budgets)
            || self.has_lost(pods)
            || (deletes && self.has_lost(claims));
        if !lost {
            return Ok(true);
        }
        let clusters: Api<MySQLCluster> =
            Api::namespaced(self.context.client.clone(), &self.key.namespace);
        let live = clusters.get_opt(&self.key.name).await;
        let live = live.map_err(|source| ReconcileError::Api {
            verb: "read",
            kind: api::KIND,
            name: self.key.name.clone(),
            source: Box::new(source),
        })?;
        Ok(live.is_some_and(|live| {
            live.uid().as_ref() == Some(&self.uid) && live.metadata.deletion_timestamp.is_none()
        }))
    }

    fn has_lost<K: ResourceExt>(&self, objects: &BTreeMap<String, Arc<K>>) -> bool {
        let mut all = objects.values();
        all.any(|object| is_ours(&**object, &self.uid) && !belongs(&**object, &self.uid))
    }

    /// Deletes a Pod left by the adopted cluster, whose name and PVC the new Pod needs.
    pub(super) async fn end_former(
        &self,
        resource: &MySQLCluster,
        pod: &Pod,
    ) -> Result<(), ReconcileError> {
        let is_former = |pod: &Pod| {
            let maker = maker_of_ownerless(pod);
            maker.is_some_and(|maker| maker != self.uid && uids(resource).contains(&maker))
        };
        let is_in_the_way = |pod: &Pod| is_former(pod) && pod.metadata.deletion_timestamp.is_none();
        if !is_in_the_way(pod) {
            return Ok(());
        }
        let name = pod.name_any();
        let api: Api<Pod> = Api::namespaced(self.context.client.clone(), &self.key.namespace);
        let failed = |verb: &'static str, source: kube::Error| ReconcileError::Api {
            verb,
            kind: kind::<Pod>(),
            name: name.clone(),
            source: Box::new(source),
        };
        // Check the Pod's volumes on the live object, not the stripped cached copy.
        let live = api.get_opt(&name).await;
        let live = live.map_err(|source| failed("read", source))?;
        let Some(pod) = live.filter(is_in_the_way) else {
            return Ok(());
        };
        self.none_ends(&pod).await?;
        // The resource version precondition protects a Pod that has since gained an owner.
        let params = DeleteParams::default().preconditions(Preconditions {
            uid: pod.uid(),
            resource_version: pod.resource_version(),
        });
        match api.delete(&name, &params).await {
            Ok(_) => {}
            Err(kube::Error::Api(status)) if status.code == 404 => return Ok(()),
            Err(source) => return Err(failed("delete", source)),
        }
        let note = format!(
            "Deleted Pod {name} of the previous MySQLCluster so that this cluster can adopt its \
             volume (spec.adopt)."
        );
        let happening = Happening::new(Reason::InstanceDeleted, note);
        self.context.voice.tell(&reference(resource), happening);
        Ok(())
    }

    /// A terminating PVC is removed with its last Pod, which would destroy the data to adopt.
    async fn none_ends(&self, pod: &Pod) -> Result<(), ReconcileError> {
        let namespace = &self.key.namespace;
        let claims: Api<PersistentVolumeClaim> =
            Api::namespaced(self.context.client.clone(), namespace);
        let ends = ends_with(&claims, pod).await;
        let ends = ends.map_err(|source| ReconcileError::Api {
            verb: "read the PVCs of",
            kind: kind::<Pod>(),
            name: pod.name_any(),
            source: Box::new(source),
        })?;
        ends.map_or(Ok(()), |claim| {
            Err(ReconcileError::ClaimEnds {
                keep: keep_disk(namespace, &claim),
                claim,
                pod: pod.name_any(),
                namespace: namespace.clone(),
            })
        })
    }

    /// Restores a Secret's owner reference and the given keys.
    pub(super) async fn mend_secret(
        &self,
        resource: &MySQLCluster,
        valid: &Valid,
        (stored, data): (&Secret, &Data),
    ) -> Result<(), ReconcileError> {
        let mend = Mend::owner(&valid.cluster, stored).data(data);
        self.mend(resource, stored, mend).await
    }
}
