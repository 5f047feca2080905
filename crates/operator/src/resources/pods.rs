//! Repairs the metadata of existing Pods. The HA task creates and replaces them.

use std::collections::BTreeMap;

use api::MySQLCluster;
use k8s_openapi::api::core::v1::Pod;
use kube::{Api, ResourceExt};

use super::apply::kind;
use super::error::ReconcileError;
use super::fetch::Fetched;
use super::mend::Mend;
use super::{Owned, Valid};
use crate::clustering::{is_ours, ordinal};
use crate::context::reference;
use crate::relabel;

impl Owned {
    /// Restores the owner reference and identity labels of each Pod, and deletes Pods left by an
    /// adopted cluster. Pods are not otherwise updated here.
    pub(super) async fn pods(
        &mut self,
        resource: &MySQLCluster,
        valid: &Valid,
        fetched: &Fetched,
    ) -> Result<(), ReconcileError> {
        let mut failed = Ok(());
        for (name, pod) in &fetched.pods {
            failed = self.end_former(resource, pod).await.and(failed);
            let ours = is_ours(&**pod, &self.uid);
            let Some(ordinal) = ordinal(&self.key.name, name).filter(|_| ours) else {
                continue;
            };
            let wanted = valid.pod(ordinal, 0);
            if pod.metadata.deletion_timestamp.is_some() {
                continue;
            }
            let mend = Mend::owner(&valid.cluster, &**pod);
            failed = self.mend(resource, &**pod, mend).await.and(failed);
            let lost = relabel::lost(wanted.labels(), pod.labels());
            if lost.is_empty() {
                continue;
            }
            failed = self.put_labels_back(resource, pod, &lost).await.and(failed);
        }
        failed
    }

    async fn put_labels_back(
        &self,
        resource: &MySQLCluster,
        pod: &Pod,
        lost: &BTreeMap<String, String>,
    ) -> Result<(), ReconcileError> {
        let (kind, name) = (kind::<Pod>(), pod.name_any());
        if let Some(pause) = self.memory.no_room_for(pod) {
            return Err(ReconcileError::TooOften {
                kind,
                name,
                fields: lost.keys().cloned().collect(),
                pause,
            });
        }
        let client = self.context.client.clone();
        let api: Api<Pod> = Api::namespaced(client, &self.key.namespace);
        let failed = |source| ReconcileError::Api {
            verb: "label",
            kind,
            name: name.clone(),
            source: Box::new(source),
        };
        // The cache does not store `managedFields`.
        let Some(live) = api.get_opt(&name).await.map_err(failed)? else {
            return Ok(());
        };
        if live.uid() != pod.uid() {
            return Ok(());
        }
        let happening = relabel::put_back(&api, &live, lost).await;
        if let Some(happening) = happening.map_err(failed)? {
            self.context.voice.tell(&reference(resource), happening);
        }
        Ok(())
    }
}
