//! Observes Jobs and the archiver, from the caches and from their status routes.

use std::net::SocketAddr;
use std::sync::Arc;

use api::MySQLCluster;
use dial::http1;
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;
use manifests::backup::{ARCHIVER_COMPONENT, ATTEMPT, BACKUP_UID, CONTAINER, TARGET_HASH};
use manifests::{SPEC_HASH, labels, names};
use serde::de::DeserializeOwned;
use wire::backup::{ArchiverStatus, PATH_STATUS};

use super::archiving::ArchiverObservation;
use super::encryption::outdated_archiver;
use super::job::{
    JobState, ObservedJob, container_state, data_pvc, job_state, lost_with_node, scheduler_message,
};
use super::report::{sentence, to_seconds};
use super::start_problem::{self, StartProblem};
use crate::context::Context;
use crate::k8s::cache::ClusterKey;
use crate::k8s::ownership::is_owned_by;
use crate::model::pod_diagnosis::EventMessages;
use crate::model::record::is_bootstrapped;

const STATUS_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(3);

pub(super) struct Observer<'a> {
    pub context: &'a Context,
    pub key: &'a ClusterKey,
    pub uid: &'a str,
    pub event_messages: &'a EventMessages,
    pub now: i64,
}

impl Observer<'_> {
    /// Returns the cluster's Job with this name.
    pub(super) async fn job(&self, name: String) -> Option<ObservedJob> {
        let job = self.context.caches.jobs.get(self.key, &name)?;
        if !is_owned_by(&*job, self.uid) || job.metadata.deletion_timestamp.is_some() {
            return None;
        }
        let uid = job.uid()?;
        let pod = self.newest_pod(|pod| is_owned_by(pod, &uid));
        let pod = pod.as_deref();
        let rejection = self.event_messages.get(&uid).cloned();
        let problem = match pod {
            Some(pod) => self.diagnose(pod),
            None => rejection.map(StartProblem::definite),
        };
        let mut state = job_state(&job, pod, problem, self.now);
        if let (JobState::Running(_), Some(pod)) = (&state, pod) {
            state = match self.fetch_status(pod).await {
                Ok(progress) => JobState::Running(Some(progress)),
                Err(_) => lost_with_node(&job, pod, self.now).unwrap_or(state),
            };
        }
        let spec = pod.and_then(|pod| pod.spec.as_ref());
        let main = spec.and_then(|spec| spec.containers.iter().find(|it| it.name == CONTAINER));
        let annotation = |key| job.annotations().get(key).cloned();
        let subject = annotation(BACKUP_UID).or_else(|| annotation(ATTEMPT));
        Some(ObservedJob {
            name,
            uid,
            subject: subject.unwrap_or_default(),
            created_at: to_seconds(job.metadata.creation_timestamp.as_ref()).unwrap_or_default(),
            spec_hash: annotation(SPEC_HASH),
            target_hash: annotation(TARGET_HASH),
            image: main.and_then(|container| container.image.clone()),
            data_pvc: data_pvc(&job),
            scheduler_message: pod.and_then(scheduler_message),
            state,
        })
    }

    pub(super) async fn archiver(&self, cluster: &MySQLCluster) -> ArchiverObservation {
        if cluster.spec.offline {
            return ArchiverObservation::Stopped;
        }
        if !is_bootstrapped(cluster) {
            return ArchiverObservation::NotStarted;
        }
        let pod = self.newest_pod(|pod| {
            let label = |key| pod.labels().get(key).map(String::as_str);
            label(labels::COMPONENT) == Some(ARCHIVER_COMPONENT)
                && label(labels::CLUSTER_UID) == Some(self.uid)
                && pod.metadata.deletion_timestamp.is_none()
        });
        let Some(pod) = pod else {
            return self.missing_archiver();
        };
        let error = match self.fetch_status::<Box<ArchiverStatus>>(&pod).await {
            Ok(mut status) => {
                if let Some(problem) = outdated_archiver(cluster, &pod) {
                    status.failure = Some((problem, self.now));
                }
                return ArchiverObservation::Responded(status);
            }
            Err(error) => error,
        };
        let name = pod.name_any();
        let namespace = &self.key.namespace;
        let Some(problem) = self.diagnose(&pod) else {
            return ArchiverObservation::Unavailable(format!(
                "Pod {name} does not report its status: {error}. Check that it is running and \
                 that no NetworkPolicy blocks the operator: kubectl -n {namespace} describe pod \
                 {name}"
            ));
        };
        let message = format!("Pod {name} is not running: {}", problem.message);
        if problem.is_definite {
            ArchiverObservation::CannotStart(message)
        } else {
            ArchiverObservation::Unavailable(message)
        }
    }

    fn missing_archiver(&self) -> ArchiverObservation {
        let name = names::archiver(&self.key.name);
        let Some(deployment) = self.context.caches.deployments.get(self.key, &name) else {
            let message = format!("Deployment {name} does not exist. See the condition Reconciled");
            return ArchiverObservation::Unavailable(message);
        };
        let statuses = deployment.status.iter();
        let mut conditions = statuses.flat_map(|status| status.conditions.iter().flatten());
        let failure = conditions.find(|condition| condition.type_ == "ReplicaFailure");
        let Some(cause) = failure.and_then(|condition| condition.message.as_ref()) else {
            let message = format!("Deployment {name} has no Pod. Check its Events");
            return ArchiverObservation::Unavailable(message);
        };
        ArchiverObservation::CannotStart(format!(
            "Kubernetes rejects the Pod of Deployment {name}: {} Correct the cause. The Pod's CPU \
             and memory are set in spec.backup.archiverResources",
            sentence(cause)
        ))
    }

    fn newest_pod(&self, matches: impl Fn(&Pod) -> bool) -> Option<Arc<Pod>> {
        let pods = self.context.caches.backup_pods.for_cluster(self.key);
        let pods = pods.into_values().filter(|pod| matches(pod));
        pods.max_by_key(|pod| pod.creation_timestamp())
    }

    fn diagnose(&self, pod: &Pod) -> Option<StartProblem> {
        let pvcs = self.context.caches.pvcs.for_cluster(self.key);
        let pvcs = pvcs.values().map(|pvc| &**pvc);
        start_problem::diagnose(pod, pvcs, self.event_messages, self.now)
    }

    /// Asks only a running container, because the address of a finished Pod may be reused.
    async fn fetch_status<T: DeserializeOwned>(&self, pod: &Pod) -> Result<T, String> {
        let is_running = container_state(pod).is_some_and(|state| state.running.is_some());
        let status = pod.status.as_ref().filter(|_| is_running);
        let ip = status
            .and_then(|status| status.pod_ip.as_ref()?.parse().ok())
            .ok_or("its container has not started")?;
        let address = SocketAddr::new(ip, wire::layout::PROBE_PORT);
        let request = async {
            let stream = self.context.dialer.dial_plain(address).await?;
            http1::json(http1::get(stream, &address.to_string(), PATH_STATUS).await?)
        };
        match tokio::time::timeout(STATUS_TIMEOUT, request).await {
            Ok(status) => status.map_err(|error| error.to_string()),
            Err(_) => Err(format!(
                "the request timed out after {} s",
                STATUS_TIMEOUT.as_secs()
            )),
        }
    }
}
