//! Explains why a Pod is not running, using kubelet, scheduler and provisioner messages.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{ContainerState, ContainerStatus, PersistentVolumeClaim, Pod};
use kube::ResourceExt;
use manifests::mounted_pvc_names;

/// Event messages by the UID of the involved object.
pub(crate) type EventMessages = BTreeMap<String, String>;

/// Container waiting reasons that are part of a normal start.
const TRANSIENT_WAITING_REASONS: [&str; 2] = ["ContainerCreating", "PodInitializing"];
/// The reason used when a Pod is stuck but only events, not its status, show the cause.
pub(crate) const NOT_STARTED_REASON: &str = "NotBegun";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PodDiagnosis {
    /// A Kubernetes reason such as `ImagePullBackOff` or `Unschedulable`.
    pub reason: String,
    pub message: String,
}

/// Returns the first problem in startup order: scheduling, init containers, containers. If the
/// status shows none, falls back to events about the Pod or its unbound PVCs.
pub(crate) fn diagnose_pod<'a>(
    pod: &Pod,
    pvcs: impl Iterator<Item = &'a PersistentVolumeClaim>,
    event_messages: &EventMessages,
) -> Option<PodDiagnosis> {
    let unbound = unbound_pvcs(pod, pvcs, event_messages);
    let Some(PodDiagnosis { reason, message }) = diagnose_from_status(pod) else {
        let pod_event = event_messages
            .get(&pod.uid().unwrap_or_default())
            .map(|event_message| format!("containers cannot start: {event_message}"));
        // A PVC is bound before its Pod is assigned to a node.
        let pending = unbound.into_iter().find(|pvc| pvc.has_event);
        let message = pod_event.or_else(|| pending.map(|pvc| pvc.message))?;
        let reason = NOT_STARTED_REASON.to_owned();
        return Some(PodDiagnosis { reason, message });
    };
    if let Some(pvc) = unbound.iter().find(|pvc| pvc.has_missing_class) {
        let message = pvc.message.clone();
        return Some(PodDiagnosis { reason, message });
    }
    // The scheduler reports unbound PVCs without their names or the cause.
    let text = message.to_lowercase();
    let mentions_pvcs = ["persistentvolumeclaim", "storageclass"]
        .iter()
        .any(|word| text.contains(word));
    let pvcs = unbound
        .into_iter()
        .filter(|pvc| mentions_pvcs || pvc.has_event);
    let messages: Vec<String> = [message]
        .into_iter()
        .chain(pvcs.map(|pvc| pvc.message))
        .collect();
    Some(PodDiagnosis {
        reason,
        message: messages.join("; "),
    })
}

/// A PVC that a Pod is waiting for.
struct UnboundPvc {
    message: String,
    /// Whether an event gives the cause.
    has_event: bool,
    has_missing_class: bool,
}

/// The PVC's StorageClass, if the PersistentVolume controller reports that it does not exist.
pub(crate) fn missing_class<'a>(
    pvc: &'a PersistentVolumeClaim,
    event_messages: &EventMessages,
) -> Option<&'a str> {
    let class = pvc.spec.as_ref()?.storage_class_name.as_deref()?;
    let report = format!("storageclass.storage.k8s.io \"{class}\" not found");
    let is_missing = event_messages.get(&pvc.uid()?)?.contains(&report);
    is_missing.then_some(class)
}

fn unbound_pvcs<'a>(
    pod: &Pod,
    pvcs: impl Iterator<Item = &'a PersistentVolumeClaim>,
    event_messages: &EventMessages,
) -> Vec<UnboundPvc> {
    let used: Vec<&str> = mounted_pvc_names(pod).collect();
    let pending = |pvc: &&PersistentVolumeClaim| {
        let phase = pvc.status.as_ref().and_then(|s| s.phase.as_deref());
        phase != Some("Bound") && used.contains(&pvc.name_any().as_str())
    };
    let unbound = pvcs.filter(pending).map(|pvc| {
        let class = pvc
            .spec
            .as_ref()
            .and_then(|spec| spec.storage_class_name.as_deref())
            .map_or("without a storage class".to_owned(), |class| {
                format!("with storage class {class}")
            });
        let event_message = event_messages.get(&pvc.uid().unwrap_or_default());
        let cause =
            event_message.map_or(String::new(), |event_message| format!(": {event_message}"));
        let (name, missing) = (pvc.name_any(), missing_class(pvc, event_messages));
        UnboundPvc {
            message: match missing {
                Some(class) => {
                    format!("StorageClass {class} does not exist, and no PersistentVolume matches PVC {name}")
                }
                None => format!("PVC {name} {class} is not bound{cause}"),
            },
            has_missing_class: missing.is_some(),
            has_event: event_message.is_some(),
        }
    });
    unbound.collect()
}

fn diagnose_from_status(pod: &Pod) -> Option<PodDiagnosis> {
    let status = pod.status.as_ref()?;
    diagnose_scheduling(pod).or_else(|| {
        let init = status.init_container_statuses.iter().flatten();
        let main = status
            .container_statuses
            .iter()
            .flatten()
            .filter(|container| !is_sidecar(pod, container));
        init.chain(main).find_map(diagnose_container)
    })
}

/// Whether SIGKILL ended the latest run of the container of the agent and mysqld. After any other
/// exit, mysqld may have shut down and confirmed commits that no replica has.
pub(crate) fn is_mysqld_container_killed(pod: &Pod) -> bool {
    const SIGKILL_EXIT_CODE: i32 = 128 + 9;
    let latest_exit_code = || {
        let all = pod.status.as_ref()?.container_statuses.as_ref()?;
        let container = all
            .iter()
            .find(|it| it.name == manifests::MYSQLD_CONTAINER)?;
        let current = container.state.as_ref()?;
        // During a restart backoff, the kubelet moves the exit to `lastState`.
        let latest = match current.waiting {
            Some(_) => container.last_state.as_ref()?,
            None => current,
        };
        let exit = latest.terminated.as_ref()?;
        // The kubelet makes up the code 137 for a container that it cannot find.
        (exit.reason.as_deref() != Some("ContainerStatusUnknown")).then_some(exit.exit_code)
    };
    latest_exit_code() == Some(SIGKILL_EXIT_CODE)
}

/// A container beside mysqld affects the Pod's readiness, but not replication.
fn is_sidecar(pod: &Pod, container: &ContainerStatus) -> bool {
    let is_mysqld = |container: &ContainerStatus| container.name == manifests::MYSQLD_CONTAINER;
    let mut all = pod
        .status
        .iter()
        .flat_map(|status| &status.container_statuses)
        .flatten();
    !is_mysqld(container) && all.any(is_mysqld)
}

/// Whether the scheduler has found no node for the Pod.
pub(crate) fn is_unscheduled(pod: &Pod) -> bool {
    diagnose_scheduling(pod).is_some()
}

fn diagnose_scheduling(pod: &Pod) -> Option<PodDiagnosis> {
    let conditions = pod.status.as_ref()?.conditions.as_ref()?;
    let condition = conditions
        .iter()
        .find(|c| c.type_ == "PodScheduled" && c.status == "False")?;
    let reason = condition
        .reason
        .clone()
        .unwrap_or_else(|| "Unschedulable".to_owned());
    let text = condition.message.clone().unwrap_or_else(|| reason.clone());
    // The scheduler appends the remedies that it has tried, which do not explain the problem.
    let remedies = [" no new claims to deallocate", " preemption: "];
    let end = remedies.iter().filter_map(|it| text.find(it)).min();
    let mut message = format!("not scheduled: {}", &text[..end.unwrap_or(text.len())]);
    if pod.labels().contains_key(manifests::labels::OWN_NODE) && message.contains("anti-affinity") {
        // The scheduler's wording depends on its version.
        let signs = [
            "volume node affinity",
            "PersistentVolume's node affinity",
            "VolumeBinding",
        ];
        let remedy = if signs.iter().any(|it| message.contains(it)) {
            ". Add a node where its volume can attach, use a StorageClass with volumeBindingMode \
             WaitForFirstConsumer"
        } else {
            ". Add a node"
        };
        message = format!(
            "{}. Each instance needs its own node{remedy}, or let them share one with \
             spec.podTemplate.affinity.podAntiAffinity: {{}}",
            message.trim_end_matches('.')
        );
    }
    Some(PodDiagnosis { reason, message })
}

/// Each layer of the kubelet and the runtime adds a clause with the image's name to a failed pull.
fn without_repeated_image(message: &str) -> String {
    let image = message
        .split("image \"")
        .nth(1)
        .and_then(|it| it.split('"').next());
    let mut is_named = false;
    let is_new = |clause: &&str| {
        !image.is_some_and(|it| clause.contains(it)) || !std::mem::replace(&mut is_named, true)
    };
    message
        .split(": ")
        .filter(is_new)
        .collect::<Vec<_>>()
        .join(": ")
}

pub(crate) fn diagnose_container(status: &ContainerStatus) -> Option<PodDiagnosis> {
    let ContainerState {
        waiting,
        terminated,
        running: _,
    } = status.state.as_ref()?;
    if let Some(waiting) = waiting {
        let reason = waiting
            .reason
            .clone()
            .filter(|r| !TRANSIENT_WAITING_REASONS.contains(&r.as_str()))?;
        let text = without_repeated_image(waiting.message.as_deref().unwrap_or(&reason));
        let last_exit = status
            .last_state
            .as_ref()
            .and_then(|last| last.terminated.as_ref())
            .map(|last| match last.reason.as_deref() {
                Some("OOMKilled") => " (OOMKilled: it ran out of memory)".to_owned(),
                _ => format!(" (last exit code {})", last.exit_code),
            });
        return Some(PodDiagnosis {
            message: format!(
                "container {}: {text}{}",
                status.name,
                last_exit.unwrap_or_default()
            ),
            reason,
        });
    }
    let terminated = terminated
        .as_ref()
        .filter(|terminated| terminated.exit_code != 0)?;
    let reason = terminated
        .reason
        .clone()
        .unwrap_or_else(|| "Error".to_owned());
    Some(PodDiagnosis {
        message: format!(
            "container {} exited with code {} ({reason})",
            status.name, terminated.exit_code
        ),
        reason,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_failed_pull_names_the_image_once() {
        let message = r#"Back-off pulling image "no:1": ErrImagePull: failed to pull and unpack image "docker.io/library/no:1": failed to resolve reference "docker.io/library/no:1": docker.io/library/no:1: not found"#;
        let expected = r#"Back-off pulling image "no:1": ErrImagePull: not found"#;
        assert_eq!(without_repeated_image(message), expected);
    }

    #[test]
    fn failing_sidecar_is_not_a_problem_of_the_instance() {
        let container = |name, state| json!({"name": name, "state": state});
        let pod = pod(&json!({"containerStatuses": [
            container("exporter", json!({"waiting": {"reason": "ImagePullBackOff"}})),
            container("mysqld", json!({"running": {}})),
        ]}));
        assert_eq!(diagnose_from_status(&pod), None);
    }

    #[test]
    fn only_a_kill_of_the_current_mysqld_container_counts() {
        let exit = |code: i32| json!({"terminated": {"exitCode": code}});
        let backoff = json!({"waiting": {"reason": "CrashLoopBackOff"}});
        let lost = json!({"terminated": {"exitCode": 137, "reason": "ContainerStatusUnknown"}});
        for (name, state, last, expected) in [
            ("mysqld", lost, exit(0), false),
            ("mysqld", exit(137), exit(0), true),
            ("mysqld", backoff.clone(), exit(137), true),
            ("mysqld", json!({"running": {}}), exit(137), false),
            ("mysqld", exit(0), exit(137), false),
            ("mysqld", backoff, exit(1), false),
            ("exporter", exit(137), exit(137), false),
        ] {
            let container = json!({"name": name, "state": state, "lastState": last});
            let pod = pod(&json!({"containerStatuses": [container]}));
            assert_eq!(is_mysqld_container_killed(&pod), expected, "{container}");
        }
    }

    fn pod(status: &serde_json::Value) -> Pod {
        serde_json::from_value(json!({"metadata": {"name": "shop-0"}, "status": status})).unwrap()
    }

    fn diagnose(status: &serde_json::Value) -> Option<(String, String)> {
        let found = diagnose_pod(&pod(status), std::iter::empty(), &EventMessages::new());
        found.map(|diagnosis| (diagnosis.reason, diagnosis.message))
    }

    #[test]
    fn starting_or_running_pod_has_no_diagnosis() {
        assert_eq!(diagnose(&json!({})), None);
        assert_eq!(
            diagnose(
                &json!({"containerStatuses": [container_status(&json!({"waiting": {"reason": "ContainerCreating"}}))]})
            ),
            None
        );
        assert_eq!(
            diagnose(&json!({"containerStatuses": [container_status(&json!({"running": {}}))]})),
            None
        );
        assert_eq!(
            diagnose(
                &json!({"containerStatuses": [container_status(&json!({"terminated": {"exitCode": 0}}))]})
            ),
            None
        );
    }

    #[test]
    fn includes_scheduler_message() {
        let condition = json!({"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "0/3 nodes are available: 3 Insufficient memory."});
        assert_eq!(
            diagnose(&json!({"conditions": [condition]})),
            Some((
                "Unschedulable".into(),
                "not scheduled: 0/3 nodes are available: 3 Insufficient memory.".into()
            ))
        );
    }

    fn pod_with_pvc(status: &serde_json::Value) -> Pod {
        let mut pod = pod(status);
        pod.metadata.uid = Some("uid-of-pod".to_owned());
        let volume =
            json!({"name": "data", "persistentVolumeClaim": {"claimName": "data-shop-0-0"}});
        let spec = json!({"containers": [], "volumes": [volume]});
        pod.spec = serde_json::from_value(spec).unwrap();
        pod
    }

    fn diagnose_with_pvcs(pod: &Pod, event_messages: &[(&str, &str)]) -> Option<String> {
        let pvc = |name: &str| -> PersistentVolumeClaim {
            let pvc = json!({
                "metadata": {"name": name, "uid": name}, "spec": {"storageClassName": "fast"},
                "status": {"phase": "Pending"},
            });
            serde_json::from_value(pvc).unwrap()
        };
        let pvcs = [pvc("data-shop-0-0"), pvc("data-shop-1-0")];
        let event_messages = event_messages
            .iter()
            .map(|(uid, event_message)| ((*uid).to_owned(), (*event_message).to_owned()));
        diagnose_pod(pod, pvcs.iter(), &event_messages.collect()).map(|diagnosis| diagnosis.message)
    }

    #[test]
    fn reports_unbound_pvc_with_class_and_cause() {
        let condition = json!({"type": "PodScheduled", "status": "False", "message": "pod has unbound immediate PersistentVolumeClaims. not found"});
        let pod = pod_with_pvc(&json!({"conditions": [condition]}));
        let expected = "not scheduled: pod has unbound immediate PersistentVolumeClaims. not found; PVC \
             data-shop-0-0 with storage class fast is not bound";
        assert_eq!(diagnose_with_pvcs(&pod, &[]).as_deref(), Some(expected));
        let cause = ("data-shop-0-0", "quota of disks.example is used up");
        let expected = format!("{expected}: {}", cause.1);
        assert_eq!(diagnose_with_pvcs(&pod, &[cause]), Some(expected));
        let cause = (cause.0, r#"storageclass.storage.k8s.io "fast" not found"#);
        let expected =
            "StorageClass fast does not exist, and no PersistentVolume matches PVC data-shop-0-0";
        assert_eq!(diagnose_with_pvcs(&pod, &[cause]).unwrap(), expected);
    }

    #[test]
    fn omits_what_the_scheduler_has_tried() {
        let message = "3 Insufficient cpu. no new claims to deallocate, preemption: 0/3 nodes";
        let condition = json!({"type": "PodScheduled", "status": "False", "message": message});
        let (_, message) = diagnose(&json!({"conditions": [condition]})).unwrap();
        assert_eq!(message, "not scheduled: 3 Insufficient cpu.");
    }

    /// The scheduler can wait minutes for a volume without updating the Pod's status.
    #[test]
    fn falls_back_to_events() {
        let pod = pod_with_pvc(&json!({"phase": "Pending"}));
        assert_eq!(diagnose_with_pvcs(&pod, &[]), None);
        assert_eq!(
            diagnose_with_pvcs(&pod, &[("data-shop-0-0", "no space left")]).as_deref(),
            Some("PVC data-shop-0-0 with storage class fast is not bound: no space left")
        );
        assert_eq!(
            diagnose_with_pvcs(&pod, &[("uid-of-pod", "Multi-Attach error")]).as_deref(),
            Some("containers cannot start: Multi-Attach error")
        );
    }

    #[test]
    fn includes_kubelet_message_and_exit_code() {
        assert_eq!(
            diagnose(
                &json!({"initContainerStatuses": [container_status(&json!({"waiting": {"reason": "ImagePullBackOff", "message": "Back-off pulling image \"mysql:nope\""}}))]})
            ),
            Some((
                "ImagePullBackOff".into(),
                "container mysqld: Back-off pulling image \"mysql:nope\"".into()
            ))
        );
        let mut crashing = container_status(
            &json!({"waiting": {"reason": "CrashLoopBackOff", "message": "back-off 10s"}}),
        );
        crashing["lastState"] = json!({"terminated": {"exitCode": 1}});
        assert_eq!(
            diagnose(&json!({"containerStatuses": [crashing]})),
            Some((
                "CrashLoopBackOff".into(),
                "container mysqld: back-off 10s (last exit code 1)".into()
            ))
        );
    }

    fn container_status(state: &serde_json::Value) -> serde_json::Value {
        json!({"name": "mysqld", "image": "", "imageID": "", "ready": false, "restartCount": 0, "state": state})
    }
}
