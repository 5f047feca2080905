//! Derives the state of a backup or restore Job from the Job and its Pod.

use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::{ContainerState, ContainerStateTerminated, Pod};
use kube::ResourceExt;
use wire::backup::{EXIT_PERMANENT, JobProgress, JobResult, Problem};

use super::report::{sentence, to_seconds};

/// Scheduling and volume provisioning report transient problems during a normal start.
const START_GRACE_SECONDS: i64 = 30;
/// Provisioning a volume normally takes less than this.
const SCHEDULING_GRACE_SECONDS: i64 = 50;
/// A Job that has not started by then fails, so that the next one uses the current spec.
const START_TIMEOUT_SECONDS: i64 = 600;
/// How long the Pod's termination message may arrive after the end of its Job.
const RESULT_GRACE_SECONDS: i64 = 15;

/// A Job of this cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ObservedJob {
    pub name: String,
    pub uid: String,
    /// The UID of its MySQLBackup, or the number of its restore attempt.
    pub subject: String,
    pub created_at: i64,
    pub state: JobState,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum JobState {
    /// The container has not started yet.
    Starting,
    /// The container cannot start, for the reason in the message.
    Stuck(String),
    /// The progress is `None` if the Job did not respond.
    Running(Option<JobProgress>),
    /// The Job will do no more work.
    Finished { result: JobResult, retry: Retry },
}

/// Whether another Job could succeed where this one failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Retry {
    MayHelp,
    Useless,
}

/// `diagnosis` explains why the Pod is not running. The Pod's phase is ignored, because an
/// injected sidecar may keep running.
pub(super) fn job_state(
    job: &Job,
    pod: Option<&Pod>,
    diagnosis: Option<String>,
    now: i64,
) -> JobState {
    let state = pod.and_then(container_state);
    let ended = end_of(job);
    if let Some(terminated) = state.and_then(|state| state.terminated.as_ref()) {
        return match &ended {
            Some(end) if end.reason == DEADLINE_EXCEEDED && terminated.exit_code != 0 => {
                failure_without_result(job, end)
            }
            Some(_) | None => result_of(job, terminated),
        };
    }
    if let Some(end) = &ended {
        return match now - end.at < RESULT_GRACE_SECONDS {
            true => JobState::Running(None),
            false => failure_without_result(job, end),
        };
    }
    if state.is_some_and(|state| state.running.is_some()) {
        return JobState::Running(None);
    }
    let age = now - to_seconds(job.metadata.creation_timestamp.as_ref()).unwrap_or(now);
    let (name, namespace) = (job.name_any(), job.namespace().unwrap_or_default());
    let problem = match (pod, diagnosis) {
        (Some(_), Some(diagnosis)) => {
            format!(
                "The Pod of Job {name} is not running: {}",
                sentence(&diagnosis)
            )
        }
        (Some(_), None) if age < START_TIMEOUT_SECONDS => return JobState::Starting,
        (Some(_), None) => format!(
            "The Pod of Job {name} did not start within {} minutes. Check the Events in namespace \
             {namespace}.",
            START_TIMEOUT_SECONDS / 60
        ),
        (None, _) => format!(
            "Job {name} has no Pod. Check that its ServiceAccount exists and that no quota or \
             policy rejects it: kubectl -n {namespace} events --for job/{name}"
        ),
    };
    match age {
        ..START_GRACE_SECONDS => JobState::Starting,
        START_GRACE_SECONDS..START_TIMEOUT_SECONDS => JobState::Stuck(problem),
        START_TIMEOUT_SECONDS.. => failure(POD_NOT_STARTED, problem),
    }
}

/// Describes a Pod that has long had no node. The scheduler reports nothing while it waits for a
/// volume, and the store's PVC and the scratch PVC are not watched.
pub(super) fn diagnose_unscheduled(pod: &Pod, now: i64) -> Option<String> {
    let has_node = pod.spec.as_ref().is_some_and(|it| it.node_name.is_some());
    let age = now - to_seconds(pod.metadata.creation_timestamp.as_ref())?;
    let namespace = pod.namespace().unwrap_or_default();
    (!has_node && age >= SCHEDULING_GRACE_SECONDS).then(|| {
        format!(
            "it is not scheduled, probably because a volume is not provisioned. Check the Events \
             of pending PVCs: kubectl -n {namespace} describe pvc"
        )
    })
}

/// The reason for a Pod that cannot start.
pub(super) const POD_NOT_STARTED: &str = "PodNotStarted";
const DEADLINE_EXCEEDED: &str = "DeadlineExceeded";

pub(super) fn container_state(pod: &Pod) -> Option<&ContainerState> {
    let mut containers = pod.status.as_ref()?.container_statuses.iter().flatten();
    let main = containers.find(|container| container.name == manifests::backup::CONTAINER)?;
    main.state.as_ref()
}

/// When and why the Job controller ended a Job.
struct JobEnd {
    at: i64,
    reason: String,
}

/// FailureTarget counts, because Failed waits for a Pod that may be on a failed node.
fn end_of(job: &Job) -> Option<JobEnd> {
    let mut conditions = job.status.as_ref()?.conditions.iter().flatten();
    let condition = conditions.find(|condition| {
        let kinds = ["Complete", "Failed", "FailureTarget"];
        condition.status == "True" && kinds.contains(&condition.type_.as_str())
    })?;
    Some(JobEnd {
        at: to_seconds(condition.last_transition_time.as_ref()).unwrap_or_default(),
        reason: condition.reason.clone().unwrap_or_default(),
    })
}

fn failure_without_result(job: &Job, end: &JobEnd) -> JobState {
    let name = job.name_any();
    let deadline = job.spec.as_ref().and_then(|it| it.active_deadline_seconds);
    match deadline.filter(|_| end.reason == DEADLINE_EXCEEDED) {
        Some(seconds) => failure(
            DEADLINE_EXCEEDED,
            format!(
                "Job {name} did not finish within {} hours. Check the throughput of the store and \
                 the scratch volume, and spec.backup.resources.",
                seconds / 3600
            ),
        ),
        None => failure(
            "PodLost",
            format!(
                "The Pod of Job {name} ended without a result. It may have been evicted or \
                 deleted; check the Events in its namespace."
            ),
        ),
    }
}

fn result_of(job: &Job, terminated: &ContainerStateTerminated) -> JobState {
    let message = terminated.message.as_deref().unwrap_or_default();
    let (name, code) = (job.name_any(), terminated.exit_code);
    if let Ok(result) = serde_json::from_str(message) {
        let retry = match code == i32::from(EXIT_PERMANENT) {
            true => Retry::Useless,
            false => Retry::MayHelp,
        };
        return JobState::Finished { result, retry };
    }
    if terminated.reason.as_deref() == Some("OOMKilled") {
        let message = format!(
            "Job {name} ran out of memory. Increase the memory limit in spec.backup.resources for \
             a backup, or in spec.resources for a restore."
        );
        return failure("OOMKilled", message);
    }
    // Without a termination message, Kubernetes reports the end of the log.
    let last_line = message.lines().rfind(|line| !line.trim().is_empty());
    let output = last_line.map_or(String::new(), |line| format!(" Last output: {line}"));
    let message = format!("Job {name} exited with code {code} and no result.{output}");
    failure("JobCrashed", message)
}

fn failure(reason: &str, message: String) -> JobState {
    let reason = reason.to_owned();
    JobState::Finished {
        result: JobResult::Failed(Problem { reason, message }),
        retry: Retry::MayHelp,
    }
}

/// Rounds down to a multiple of ten, which limits status writes.
pub(super) fn coarse_percent(progress: &JobProgress) -> Option<u8> {
    progress.percent.map(|percent| percent.min(100) / 10 * 10)
}

/// Formats a stage, such as `Uploading, 40%`.
pub(super) fn describe_stage(stage: &str, percent: Option<u8>) -> String {
    percent.map_or(stage.to_owned(), |percent| format!("{stage}, {percent}%"))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::backup::report::to_time;

    fn job(conditions: &Value) -> Job {
        let metadata = json!({"name": "shop-backup", "creationTimestamp": to_time(0)});
        let spec = json!({"activeDeadlineSeconds": 7200, "template": {}});
        let job = json!({"metadata": metadata, "spec": spec, "status": {"conditions": conditions}});
        serde_json::from_value(job).unwrap()
    }

    fn ended(kind: &str, reason: &str) -> Job {
        let at = to_time(100);
        job(&json!([{"type": kind, "status": "True", "reason": reason, "lastTransitionTime": at}]))
    }

    fn pod(state: &Value) -> Pod {
        let containers = json!([
            {"name": "sidecar", "state": {"running": {}}},
            {"name": "katazuke", "state": state},
        ]);
        serde_json::from_value(json!({"status": {"containerStatuses": containers}})).unwrap()
    }

    fn failure_reason(state: JobState) -> Option<(String, Retry)> {
        let JobState::Finished {
            result: JobResult::Failed(problem),
            retry,
        } = state
        else {
            return None;
        };
        Some((problem.reason, retry))
    }

    #[test]
    fn reads_the_result_from_the_terminated_container() {
        let refused = json!({"failed": {"reason": "NotRestorable", "message": "m"}}).to_string();
        for (terminated, reason, retry) in [
            (
                json!({"exitCode": 3, "message": refused}),
                "NotRestorable",
                Retry::Useless,
            ),
            (
                json!({"exitCode": 1, "message": refused}),
                "NotRestorable",
                Retry::MayHelp,
            ),
            (
                json!({"exitCode": 137, "reason": "OOMKilled"}),
                "OOMKilled",
                Retry::MayHelp,
            ),
            (
                json!({"exitCode": 0, "message": "{\"backed"}),
                "JobCrashed",
                Retry::MayHelp,
            ),
        ] {
            let pod = pod(&json!({"terminated": terminated}));
            let state = job_state(&job(&json!([])), Some(&pod), None, 5);
            assert_eq!(failure_reason(state), Some((reason.to_owned(), retry)));
        }
    }

    #[test]
    fn pod_that_cannot_start_is_reported_and_then_fails() {
        let (job, pod) = (job(&json!([])), pod(&json!({"waiting": {}})));
        let at = |now| {
            job_state(
                &job,
                Some(&pod),
                Some("secret bucket not found".into()),
                now,
            )
        };
        assert_eq!(at(29), JobState::Starting);
        let message = "The Pod of Job shop-backup is not running: secret bucket not found.";
        assert_eq!(at(30), JobState::Stuck(message.into()));
        assert_eq!(at(600), failure(POD_NOT_STARTED, message.into()));
        assert_eq!(job_state(&job, Some(&pod), None, 599), JobState::Starting);
        assert!(matches!(
            job_state(&job, None, None, 30),
            JobState::Stuck(_)
        ));
    }

    #[test]
    fn pod_that_waits_for_a_volume_is_diagnosed() {
        let is_diagnosed = |node: Option<&str>, now| {
            let spec = json!({"containers": [], "nodeName": node});
            let pod = json!({"metadata": {"creationTimestamp": to_time(0)}, "spec": spec});
            diagnose_unscheduled(&serde_json::from_value(pod).unwrap(), now).is_some()
        };
        assert!(is_diagnosed(None, 50));
        assert!(!is_diagnosed(None, 49));
        assert!(!is_diagnosed(Some("node-1"), 50));
    }

    #[test]
    fn ended_job_waits_briefly_for_the_result_of_its_pod() {
        let running = pod(&json!({"running": {}}));
        let complete = ended("Complete", "");
        assert_eq!(
            job_state(&complete, Some(&running), None, 114),
            JobState::Running(None)
        );
        for (job, pod, reason) in [
            (complete, None, "PodLost"),
            (
                ended("FailureTarget", "BackoffLimitExceeded"),
                Some(&running),
                "PodLost",
            ),
            (ended("Failed", DEADLINE_EXCEEDED), None, DEADLINE_EXCEEDED),
        ] {
            let state = job_state(&job, pod, None, 115);
            assert_eq!(
                failure_reason(state),
                Some((reason.to_owned(), Retry::MayHelp))
            );
        }
    }
}
