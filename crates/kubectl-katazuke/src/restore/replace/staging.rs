//! Creates the successor's PVCs and restores onto the first.
//!
//! The running cluster cannot observe them, because they lack the operator's labels, and cannot name
//! them, because their generation is far ahead. The replicas' PVCs reserve their storage quota.

use api::MySQLCluster;
use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use kube::api::{Patch, PatchParams};
use kube::{Resource, ResourceExt};
use manifests::backup::{CONTAINER, restore_job};
use manifests::labels::{CLUSTER_UID, GENERATION, KEPT_SINCE};
use manifests::quantity::to_nano_units;
use manifests::{FieldManager, InstanceGeneration, ValidatedCluster, names};
use serde_json::json;
use wire::backup::{JobProgress, JobResult, PATH_STATUS};
use wire::layout::PROBE_PORT;

use super::objects::{Kind, StepError, is_owned_by, label, numeric_label};
use super::record::{self, Record, Restored};
use super::{Next, Replacement};
use crate::PluginError;
use crate::backend::Backend;
use crate::kubernetes::post_params;
use crate::restore::target::with_source;

/// A rebuild advances a generation by one, also after the user has gone back to the old PVCs.
const GENERATION_GAP: u32 = 1000;
/// About one minute, for a Job whose Pod a quota or policy rejects.
const PASSES_WITHOUT_POD_MAX: u32 = 30;
/// About ten minutes, for scheduling, volumes and images.
const PASSES_BEFORE_START_MAX: u32 = 300;

pub(super) fn free_generation(pvcs: &[PersistentVolumeClaim]) -> u32 {
    let generations = pvcs.iter().filter_map(|it| numeric_label(it, GENERATION));
    let newest = generations.max().unwrap_or(0);
    // A round number that is at least half of the gap ahead.
    (newest.saturating_add(GENERATION_GAP / 2) / GENERATION_GAP + 1).saturating_mul(GENERATION_GAP)
}

impl<B: Backend> Replacement<'_, B> {
    /// Takes one step of the restore. A failure removes everything that the command has created.
    pub(super) async fn stage(
        &mut self,
        mut record: Record,
        old: &MySQLCluster,
    ) -> Result<Next, StepError> {
        match self.restore(&mut record, old).await {
            Err(error @ StepError::Final(_)) => {
                record.delete(&self.objects).await?;
                Err(error.with_impact(&format!(
                    "{} is unchanged. Correct the cause, and run the command again",
                    self.args.name
                )))
            }
            next => next,
        }
    }

    async fn restore(
        &mut self,
        record: &mut Record,
        old: &MySQLCluster,
    ) -> Result<Next, StepError> {
        if let Some(job) = self
            .get_staged(record, &record::name(&self.args.name))
            .await?
        {
            return self.follow_job(record, &job).await;
        }
        self.create_pvcs(record, old).await?;
        let job = self.build_job(record, old).await?;
        self.objects
            .create::<Job>(&json!(job), &post_params())
            .await?;
        Ok(Next::Wait(format!(
            "Job {} restores onto new PVCs. {} keeps running.",
            job.name_any(),
            self.args.name
        )))
    }

    /// The objects of a cancelled replacement remain until the garbage collector has deleted them.
    async fn get_staged<K: Kind>(
        &self,
        record: &Record,
        name: &str,
    ) -> Result<Option<K>, StepError> {
        match self.objects.get::<K>(name).await? {
            Some(other) if !is_owned_by(&other, &record.config_map) => {
                let message = format!(
                    "{} {name} exists and does not belong to this replacement",
                    K::kind(&())
                );
                Err(StepError::Transient(PluginError::failed(message)))
            }
            own => Ok(own),
        }
    }

    /// Creates the missing PVCs, as large as those that have held the data.
    pub(super) async fn create_pvcs(
        &self,
        record: &Record,
        old: &MySQLCluster,
    ) -> Result<(), StepError> {
        let mut spec = validate(old)?;
        let source_uid = self.request.source_uid.as_ref().unwrap_or(&record.old_uid);
        for pvc in self.objects.cluster_pvcs(&spec.name).await? {
            if label(&pvc, CLUSTER_UID).is_some_and(|it| it == source_uid || it == record.old_uid)
                && !pvc.annotations().contains_key(KEPT_SINCE)
                && let Some(size) = requested_size(&pvc)
                && to_nano_units(size) > to_nano_units(&spec.storage.size)
            {
                spec.storage.size = size.clone();
            }
        }
        for ordinal in 0..spec.replicas {
            let mut pvc = build_pvc(&spec, ordinal, record.generation);
            let existing: Option<PersistentVolumeClaim> =
                self.get_staged(record, &pvc.name_any()).await?;
            if existing.is_none() {
                pvc.metadata.labels = Some(spec.storage.labels.clone());
                set_owner(&mut pvc, record);
                self.apply_pvc(&pvc).await?;
            }
        }
        Ok(())
    }

    /// Gives the PVCs the successor's labels and owner. The operator waits for the first instance's.
    pub(super) async fn hand_over_pvcs(
        &self,
        record: &Record,
        successor: &MySQLCluster,
    ) -> Result<(), StepError> {
        let mut spec = validate(successor)?;
        for ordinal in (0..spec.replicas).rev() {
            let name = names::pvc(&spec.name, ordinal, record.generation);
            let live = self.objects.get::<PersistentVolumeClaim>(&name).await?;
            let Some(live) = live.filter(|it| is_owned_by(it, &record.config_map)) else {
                continue;
            };
            if let Some(size) = requested_size(&live) {
                spec.storage.size = size.clone();
            }
            if spec.storage.storage_class_name.is_some() {
                spec.storage.storage_class_name = live.spec.and_then(|it| it.storage_class_name);
            }
            let mut pvc = build_pvc(&spec, ordinal, record.generation);
            pvc.metadata.uid = live.metadata.uid;
            self.apply_pvc(&pvc).await?;
        }
        Ok(())
    }

    /// Uses the operator's field manager, so that the operator can later expand the PVC.
    async fn apply_pvc(&self, pvc: &PersistentVolumeClaim) -> Result<(), StepError> {
        let params = PatchParams::apply(FieldManager::Volumes.name());
        let patch = Patch::Apply(json!(pvc));
        self.objects
            .patch::<PersistentVolumeClaim>(&pvc.name_any(), &params, &patch)
            .await
    }

    async fn build_job(&self, record: &Record, old: &MySQLCluster) -> Result<Job, StepError> {
        let archiver = self.archiver_pod().await?;
        let agent_image = archiver.containers.iter().find(|it| it.name == CONTAINER);
        let agent_image = agent_image
            .and_then(|it| it.image.as_deref())
            .unwrap_or_default();
        let request = &self.request;
        let restore = with_source(request.target.clone(), old, request.source_uid.as_deref())?;
        let mut spec = validate(old)?;
        spec.image = record.image.clone();
        spec.accepts_inexact_restore = self.args.accept_inexact;
        let mut job = restore_job(&spec, &restore, record.generation, 1, agent_image);
        job.metadata.name = Some(record::name(&spec.name));
        set_owner(&mut job, record);
        if let Some(pod) = job.spec.as_mut().and_then(|it| it.template.spec.as_mut()) {
            pod.security_context = archiver.security_context;
            let affinity = pod.affinity.get_or_insert_default();
            affinity.node_affinity = archiver.affinity.and_then(|it| it.node_affinity);
            // The running instances may occupy every node that these rules allow.
            affinity.pod_anti_affinity = None;
            pod.topology_spread_constraints = None;
        }
        Ok(job)
    }

    async fn follow_job(&mut self, record: &mut Record, job: &Job) -> Result<Next, StepError> {
        let name = job.name_any();
        let pods = self.objects.pods_of(&record.old_uid).await?;
        let pod = pods.iter().find(|pod| is_owned_by(*pod, job));
        // The Pod's phase is ignored, because an injected sidecar may keep running.
        let state = pod.and_then(|pod| {
            let mut containers = pod.status.as_ref()?.container_statuses.iter().flatten();
            containers.find(|it| it.name == CONTAINER)?.state.clone()
        });
        let state = state.unwrap_or_default();
        if let Some(ended) = state.terminated {
            let output = ended.message.unwrap_or_default();
            let cause = match serde_json::from_str(&output) {
                Ok(JobResult::Restored(summary)) => {
                    let pvc = names::pvc(&self.args.name, 0, record.generation);
                    let pvc: Option<PersistentVolumeClaim> = self.get_staged(record, &pvc).await?;
                    let pvc_uid = pvc.and_then(|it| it.uid());
                    record.restored = Some(Restored { pvc_uid, summary });
                    record.save(&self.objects).await?;
                    return Ok(Next::Continue);
                }
                Ok(JobResult::Failed(problem)) => {
                    format!("{}: {}", problem.reason, problem.message)
                }
                Ok(_) | Err(_) => format!(
                    "exit code {} ({}): {}",
                    ended.exit_code,
                    ended.reason.unwrap_or_default(),
                    output.lines().last().unwrap_or_default()
                ),
            };
            return Err(PluginError::failed(format!("the restore failed with {cause}")).into());
        }
        if let (Some(pod), Some(_)) = (pod, state.running) {
            return Ok(Next::Wait(self.describe_progress(pod).await));
        }
        self.idle_passes += 1;
        let warning = self
            .last_warning(pod.map_or(job.uid(), ResourceExt::uid))
            .await;
        let warning = warning.map(|it| format!(": {it}")).unwrap_or_default();
        if self.idle_passes > pod.map_or(PASSES_WITHOUT_POD_MAX, |_| PASSES_BEFORE_START_MAX) {
            return Err(
                PluginError::failed(format!("Job {name} has no running Pod{warning}")).into(),
            );
        }
        // Each rejection names another Pod, so it would be printed again and again.
        let warning = pod.map_or("", |_| warning.trim_end_matches('.'));
        Ok(Next::Wait(format!(
            "Waiting for the Pod of Job {name}{warning}."
        )))
    }

    async fn describe_progress(&self, pod: &Pod) -> String {
        let name = pod.name_any();
        let body = self
            .backend
            .http_get(self.invocation.object_ref(&name), PROBE_PORT, PATH_STATUS)
            .await;
        match body.ok().and_then(|it| serde_json::from_str(&it).ok()) {
            Some(JobProgress {
                stage,
                percent: Some(percent),
            }) => format!("Restoring ({stage}, {}%).", percent / 10 * 10),
            Some(JobProgress {
                stage,
                percent: None,
            }) => format!("Restoring ({stage})."),
            None => "Restoring.".to_owned(),
        }
    }

    async fn last_warning(&self, uid: Option<String>) -> Option<String> {
        let events = self
            .backend
            .list_events(self.invocation.object_ref(&self.args.name));
        let warning = events.await.ok()?.into_iter().rfind(|event| {
            event.type_.as_deref() == Some("Warning")
                && event.regarding.as_ref().is_some_and(|it| it.uid == uid)
        });
        warning?.note
    }
}

/// Omits the status, in which an earlier automatic restore would keep scheduled events enabled.
fn validate(cluster: &MySQLCluster) -> Result<ValidatedCluster, StepError> {
    let cluster = MySQLCluster {
        status: None,
        ..cluster.clone()
    };
    manifests::validate(&cluster).map_err(|errors| {
        let errors: Vec<String> = errors.iter().map(ToString::to_string).collect();
        StepError::refused(format!("the spec is invalid: {}", errors.join("; ")))
    })
}

fn build_pvc(spec: &ValidatedCluster, ordinal: u32, generation: u32) -> PersistentVolumeClaim {
    manifests::persistent_volume_claim(
        spec,
        InstanceGeneration {
            ordinal,
            generation,
        },
    )
}

fn set_owner(object: &mut impl ResourceExt, record: &Record) {
    *object.owner_references_mut() = record.config_map.owner_ref(&()).into_iter().collect();
}

fn requested_size(pvc: &PersistentVolumeClaim) -> Option<&Quantity> {
    pvc.spec
        .as_ref()?
        .resources
        .as_ref()?
        .requests
        .as_ref()?
        .get("storage")
}
