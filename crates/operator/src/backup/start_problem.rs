//! Explains why the Pod of a Job or of the archiver has not started.

use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use kube::ResourceExt;

use super::report::to_seconds;
use crate::model::pod_diagnosis::{EventMessages, NOT_STARTED_REASON, diagnose_pod};

/// Provisioning a volume normally takes less than this.
const SCHEDULING_GRACE_SECONDS: i64 = 50;

/// What Kubernetes reports about a Pod that is not running.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct StartProblem {
    pub message: String,
    /// False for the reports that also occur during a normal start, such as a wait for a volume.
    pub is_definite: bool,
}

impl StartProblem {
    pub(super) fn definite(message: String) -> Self {
        Self {
            message,
            is_definite: true,
        }
    }
}

pub(super) fn diagnose<'a>(
    pod: &Pod,
    pvcs: impl Iterator<Item = &'a PersistentVolumeClaim>,
    events: &EventMessages,
    now: i64,
) -> Option<StartProblem> {
    let has_node = pod.spec.as_ref().is_some_and(|it| it.node_name.is_some());
    // The scheduler only says that it waits for the scratch PVC, not why that was rejected.
    if let Some(event) = events.get(&pod.uid().unwrap_or_default())
        && !has_node
    {
        return Some(StartProblem::definite(format!("not scheduled: {event}")));
    }
    if let Some(diagnosis) = diagnose_pod(pod, pvcs, events) {
        let text = diagnosis.message.to_lowercase();
        let may_pass =
            diagnosis.reason == NOT_STARTED_REASON || text.contains("persistentvolumeclaim");
        return Some(StartProblem {
            is_definite: !has_run(pod) && (!may_pass || text.contains("\" not found")),
            message: diagnosis.message,
        });
    }
    // The scheduler reports nothing while a volume is provisioned, and the store's PVC and the
    // scratch PVC are not watched.
    let age = now - to_seconds(pod.metadata.creation_timestamp.as_ref())?;
    let namespace = pod.namespace().unwrap_or_default();
    (!has_node && age >= SCHEDULING_GRACE_SECONDS).then(|| StartProblem {
        message: format!(
            "it is not scheduled, probably because a volume is not provisioned. Check the Events \
             of pending PVCs: kubectl -n {namespace} describe pvc"
        ),
        is_definite: false,
    })
}

/// Whether the message quotes a rejection by a ResourceQuota. Events give that cause only as text.
pub(super) fn names_full_quota(message: &str) -> bool {
    message.contains("exceeded quota")
}

/// A container that has exited may work after its restart.
fn has_run(pod: &Pod) -> bool {
    let containers = pod
        .status
        .iter()
        .flat_map(|it| it.container_statuses.iter().flatten());
    let mut states = containers.flat_map(|it| it.state.iter().chain(&it.last_state));
    states.any(|state| state.terminated.is_some())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::backup::report::to_time;

    fn is_definite(
        node: Option<&str>,
        status: &Value,
        event: Option<&str>,
        now: i64,
    ) -> Option<bool> {
        let metadata = json!({"uid": "pod", "creationTimestamp": to_time(0)});
        let spec = json!({"containers": [], "nodeName": node});
        let pod = json!({"metadata": metadata, "spec": spec, "status": status});
        let pod = serde_json::from_value(pod).unwrap();
        let events = event.iter().map(|it| ("pod".into(), (*it).into()));
        diagnose(&pod, std::iter::empty(), &events.collect(), now).map(|it| it.is_definite)
    }

    #[test]
    fn pod_that_waits_for_a_volume_is_diagnosed() {
        assert_eq!(is_definite(None, &json!({}), None, 50), Some(false));
        assert_eq!(is_definite(None, &json!({}), None, 49), None);
        assert_eq!(is_definite(Some("node-1"), &json!({}), None, 50), None);
    }

    #[test]
    fn reports_of_a_normal_start_are_not_definite() {
        for (message, expected) in [
            ("3 Insufficient memory", true),
            ("persistentvolumeclaim \"vault\" not found", true),
            ("pod has unbound immediate PersistentVolumeClaims", false),
        ] {
            let condition = json!({"type": "PodScheduled", "status": "False", "message": message});
            let status = json!({"conditions": [condition]});
            assert_eq!(is_definite(None, &status, None, 0), Some(expected));
        }
        for (event, expected) in [
            ("secret \"bucket\" not found", true),
            ("failed to sync configmap cache", false),
        ] {
            let found = is_definite(Some("node-1"), &json!({}), Some(event), 0);
            assert_eq!(found, Some(expected));
        }
        for (state, expected) in [
            (json!({"waiting": {"reason": "ErrImagePull"}}), true),
            (json!({"terminated": {"exitCode": 1}}), false),
        ] {
            let status = json!({"containerStatuses": [{"state": state}]});
            assert_eq!(
                is_definite(Some("node-1"), &status, None, 0),
                Some(expected)
            );
        }
    }
}
