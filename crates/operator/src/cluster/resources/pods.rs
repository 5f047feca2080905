//! Repairs the metadata of existing Pods. The HA task creates and replaces them.

use std::collections::BTreeMap;

use api::MySQLCluster;
use k8s_openapi::api::core::v1::Pod;
use kube::{Api, ResourceExt};

use super::apply::kind;
use super::error::ReconcileError;
use super::fetch::OwnedObjects;
use super::repair::RepairPatch;
use super::{ResourceReconciler, ValidatedSpec};
use crate::cluster::label_repair;
use crate::cluster::ordinal::parse_ordinal;
use crate::context::object_reference;
use crate::k8s::ownership::is_created_by;

impl ResourceReconciler {
    /// Restores the owner reference and identity labels of each Pod, and deletes Pods left by an
    /// adopted cluster. Pods are not otherwise updated here.
    pub(super) async fn reconcile_pods(
        &mut self,
        resource: &MySQLCluster,
        valid_spec: &ValidatedSpec,
        objects: &OwnedObjects,
    ) -> Result<(), ReconcileError> {
        let mut outcome = Ok(());
        for (name, pod) in &objects.pods {
            outcome = self
                .delete_adopted_cluster_pod(resource, pod)
                .await
                .and(outcome);
            let is_managed = is_created_by(&**pod, &self.uid);
            let Some(ordinal) = parse_ordinal(&self.key.name, name).filter(|_| is_managed) else {
                continue;
            };
            let desired = valid_spec.pod(ordinal, 0);
            if pod.metadata.deletion_timestamp.is_some() {
                continue;
            }
            let repair = RepairPatch::restore_owner(&valid_spec.cluster, &**pod);
            outcome = self
                .apply_repair(resource, &**pod, repair)
                .await
                .and(outcome);
            let drifted = label_repair::drifted_labels(desired.labels(), pod.labels());
            if drifted.is_empty() {
                continue;
            }
            outcome = self
                .restore_pod_labels(resource, pod, &drifted)
                .await
                .and(outcome);
        }
        outcome
    }

    async fn restore_pod_labels(
        &self,
        resource: &MySQLCluster,
        pod: &Pod,
        drifted: &BTreeMap<String, String>,
    ) -> Result<(), ReconcileError> {
        let (kind, name) = (kind::<Pod>(), pod.name_any());
        if let Some(delay) = self.apply_history.write_delay(pod) {
            return Err(ReconcileError::RateLimited {
                kind,
                name,
                fields: drifted.keys().cloned().collect(),
                delay,
            });
        }
        let client = self.context.client.clone();
        let api: Api<Pod> = Api::namespaced(client, &self.key.namespace);
        let to_error = |source| ReconcileError::Api {
            verb: "label",
            kind,
            name: name.clone(),
            source: Box::new(source),
        };
        // The cache does not store `managedFields`.
        let Some(live) = api.get_opt(&name).await.map_err(to_error)? else {
            return Ok(());
        };
        if live.uid() != pod.uid() {
            return Ok(());
        }
        let event = label_repair::restore_labels(&api, &live, drifted).await;
        if let Some(event) = event.map_err(to_error)? {
            self.context
                .events
                .publish(&object_reference(resource), event);
        }
        Ok(())
    }
}
