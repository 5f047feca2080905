//! Recreates the MySQLCluster, whose new UID keeps the two histories in separate archives.
//!
//! The deletion orphans every object, so the PVCs stay under any deletion policy and the old Pods
//! keep serving. The successor finds another cluster's PVCs and waits, whether this command or a
//! GitOps tool has created it. The old Pods stop only once the operator has seen it.

use api::{MySQLBackup, MySQLCluster};
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use kube::ResourceExt;
use kube::api::{DeleteParams, Preconditions};
use manifests::backup::POD_LABEL;
use manifests::labels::{ADOPT_VOLUMES, CLUSTER_UID, COMPONENT};
use manifests::replacement::{REPLACE_REQUEST, REPLACED, RESTORED_VOLUME, replaced_uids};
use serde_json::{Value, json};
use wire::backup::IGNORE_BACKUPS;

use super::record::{self, Record};
use super::{Next, Replacement, checks};
use crate::shared::backend::Backend;
use crate::shared::cluster::has_record;
use crate::shared::objects::{
    FIELD_MANAGER, LiveCluster, StepError, convert, is_owned_by, label, post_params,
};

impl<B: Backend> Replacement<'_, B> {
    /// The last step before which the replacement can be cancelled.
    pub(super) async fn delete_old_resource(
        &mut self,
        mut record: Record,
        old: &LiveCluster,
    ) -> Result<Next, StepError> {
        let cluster = &old.cluster;
        let job = self
            .objects
            .get::<Job>(&record::name(&self.args.name))
            .await?;
        if let Some(job) = job.filter(|it| is_owned_by(it, &record.config_map)) {
            self.objects
                .delete(&job, &DeleteParams::background())
                .await?;
        }
        let pods = self.objects.pods_of(&record.old_uid).await?;
        if let Some(reason) = checks::wait_reason(cluster, &pods) {
            return Ok(Next::Wait(reason));
        }
        self.check(old).await?;
        self.check_data(&record, cluster).await?;
        if self.request.is_restore() {
            // The cluster may have been scaled up during the restore.
            self.create_pvcs(&record, cluster).await?;
        }
        if self.confirmed_uid != cluster.uid() {
            self.confirm(&record, cluster).await?;
            self.confirmed_uid = cluster.uid();
            // The answer may have taken long, so everything is checked again.
            return Ok(Next::Continue);
        }
        record.manifest = Some(saved_manifest(old));
        record.save(&self.objects).await?;
        let params = DeleteParams::orphan().preconditions(Preconditions {
            uid: cluster.uid(),
            resource_version: cluster.resource_version(),
        });
        self.objects.delete(cluster, &params).await?;
        self.print("Replacing the cluster. If this command is interrupted, run it again; do not cancel it.")
            .await?;
        Ok(Next::Continue)
    }

    pub(super) async fn complete_swap(
        &self,
        record: &Record,
        saved: &Value,
        live: Option<LiveCluster>,
    ) -> Result<Next, StepError> {
        let name = &self.args.name;
        let wait = |what: &str| Ok(Next::Wait(format!("Waiting for {what}.")));
        let Some(LiveCluster { cluster, .. }) = live else {
            let manifest = successor_manifest(name, saved);
            return match self
                .objects
                .create::<MySQLCluster>(&manifest, &post_params())
                .await
            {
                Err(error) if exceeds_cluster_quota(&error) => wait("the quota of MySQLClusters"),
                result => result.map(|()| Next::Continue),
            };
        };
        if cluster.metadata.deletion_timestamp.is_some() {
            return wait("the deletion of the old MySQLCluster");
        }
        if !replaced_uids(&cluster).any(|uid| uid == record.old_uid) {
            self.check_successor(record, &cluster).await?;
            if cluster
                .status
                .as_ref()
                .is_none_or(|it| it.situation.is_none())
            {
                return wait("the operator");
            }
            let pods = self.stop_old_pods(&record.old_uid).await?;
            if !pods.is_empty() {
                return wait(&format!("the old Pods to stop: {}", pods.join(", ")));
            }
            let patch = self.start_patch(record, &convert(saved)?, &cluster);
            self.objects.merge::<MySQLCluster>(name, patch).await?;
            return Ok(Next::Continue);
        }
        if self.request.is_restore() {
            // Without their generation in its HA record, the operator takes the record to be stale.
            if !has_record(&cluster) {
                return wait("the operator");
            }
            self.hand_over_pvcs(record, &cluster).await?;
        }
        record.delete(&self.objects).await?;
        Ok(Next::Done(Box::new(cluster)))
    }

    /// A GitOps tool or a person may have created the successor from another manifest.
    async fn check_successor(
        &self,
        record: &Record,
        successor: &MySQLCluster,
    ) -> Result<(), StepError> {
        let pvcs = self.objects.cluster_pvcs(&self.args.name).await?;
        let adopted = successor.annotations().get(ADOPT_VOLUMES);
        let is_adopting = pvcs
            .iter()
            .filter_map(|it| label(it, CLUSTER_UID))
            .any(|uid| {
                adopted.is_some_and(|it| it == uid) || successor.uid().as_deref() == Some(uid)
            });
        if has_record(successor) || is_adopting {
            return Err(StepError::refused(format!(
                "the new MySQLCluster already uses other PVCs; cancel this replacement with {}",
                self.cancel_command()
            )));
        }
        let problem = checks::start_problem(successor)
            .or_else(|| checks::pvc_problem(&pvcs))
            .or_else(|| {
                checks::adoption_problem(successor, self.request.volumes_of.as_ref()?, &pvcs)
            });
        match problem {
            Some(problem) => Err(StepError::refused(problem)),
            None => self.check_data(record, successor).await,
        }
    }

    /// Returns the Pods that have yet to stop. The archiver outlasts the instances, so that it gets
    /// their last transactions. It must be gone before the successor starts, or it would add the new
    /// history to the old archive.
    async fn stop_old_pods(&self, uid: &str) -> Result<Vec<String>, StepError> {
        let params = DeleteParams::background();
        let is_controlled = |pod: &Pod| {
            pod.owner_references()
                .iter()
                .any(|it| it.controller == Some(true))
        };
        let mut pods = self.objects.pods_of(uid).await?;
        pods.retain(|pod| !is_controlled(pod));
        for instance in &pods {
            self.objects.delete(instance, &params).await?;
        }
        // The proxies drain their sessions meanwhile.
        let proxy = format!("{CLUSTER_UID}={uid},{COMPONENT}=proxy");
        self.objects
            .delete_all::<Deployment>(&proxy, &params)
            .await?;
        if pods.is_empty() {
            self.delete_auxiliary_objects(uid, &params).await?;
            pods = self.objects.pods_of(uid).await?;
        }
        Ok(pods.iter().map(ResourceExt::name_any).collect())
    }

    /// Deletes the archiver, the proxy, the Jobs, the automatic MySQLBackups and the scratch PVCs.
    pub(super) async fn delete_auxiliary_objects(
        &self,
        uid: &str,
        params: &DeleteParams,
    ) -> Result<(), StepError> {
        let objects = &self.objects;
        let all = format!("{CLUSTER_UID}={uid}");
        objects.delete_all::<Deployment>(&all, params).await?;
        objects.delete_all::<Job>(&all, params).await?;
        objects.delete_all::<MySQLBackup>(&all, params).await?;
        let scratch = format!("{all},{POD_LABEL}={}", self.args.name);
        objects
            .delete_all::<PersistentVolumeClaim>(&scratch, params)
            .await
    }

    /// The patch that tells the operator which data the successor starts on.
    fn start_patch(&self, record: &Record, old: &MySQLCluster, successor: &MySQLCluster) -> Value {
        let replaced: Vec<&str> = replaced_uids(old)
            .chain([record.old_uid.as_str()])
            .collect();
        let restored = format!(
            "{}/{}",
            successor.uid().unwrap_or_default(),
            record.generation
        );
        let mut metadata = json!({
            "resourceVersion": successor.resource_version(),
            "annotations": {
                REPLACED: replaced.join(","),
                REPLACE_REQUEST: record.request,
                RESTORED_VOLUME: self.request.is_restore().then_some(restored),
                ADOPT_VOLUMES: self.request.volumes_of,
            },
        });
        // The creator owns every field. The next server-side apply would conflict with it, and could
        // not remove a field.
        let current = successor.managed_fields().iter();
        if current
            .clone()
            .any(|it| it.manager.as_deref() == Some(FIELD_MANAGER))
        {
            let previous = old.managed_fields().iter();
            let entries = previous
                .filter(|it| it.subresource.as_deref() != Some("status"))
                .chain(current.filter(|it| it.subresource.as_deref() == Some("status")));
            metadata["managedFields"] = json!(entries.collect::<Vec<_>>());
        }
        json!({"metadata": metadata})
    }
}

pub(super) fn saved_manifest(old: &LiveCluster) -> Value {
    json!({"metadata": old.cluster.metadata, "spec": old.stored_spec})
}

/// Keeps everything except the annotations that address the old cluster's instances and volumes.
pub(super) fn successor_manifest(name: &str, saved: &Value) -> Value {
    let metadata = &saved["metadata"];
    let mut annotations = metadata["annotations"]
        .as_object()
        .cloned()
        .unwrap_or_default();
    annotations.retain(|key, _| key == IGNORE_BACKUPS || key.split('/').next() != Some(api::GROUP));
    json!({
        "apiVersion": format!("{}/{}", api::GROUP, api::VERSION),
        "kind": api::KIND,
        "metadata": {
            "name": name,
            "labels": metadata["labels"],
            "annotations": annotations,
            "ownerReferences": metadata["ownerReferences"],
        },
        "spec": saved["spec"],
    })
}

pub(super) fn exceeds_cluster_quota(error: &StepError) -> bool {
    matches!(error, StepError::Final(it) if it.to_string().contains("requested: count/mysqlclusters"))
}
