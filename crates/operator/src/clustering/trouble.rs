//! Explains why a Pod is not running, using kubelet, scheduler and provisioner messages.

use k8s_openapi::api::core::v1::{ContainerState, ContainerStatus, PersistentVolumeClaim, Pod};
use kube::ResourceExt;

use crate::resources::Quotes;

/// Container waiting reasons that are part of a normal start.
const PASSING: [&str; 2] = ["ContainerCreating", "PodInitializing"];
/// The reason used when a Pod is stuck but only events, not its status, show the cause.
const NOT_BEGUN: &str = "NotBegun";

/// The reason why a Pod is not running.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Trouble {
    /// A Kubernetes reason such as `ImagePullBackOff` or `Unschedulable`.
    pub reason: String,
    pub sentence: String,
}

/// Returns the first problem in startup order: scheduling, init containers, containers. If the
/// status shows none, falls back to events about the Pod or its unbound PVCs.
pub(super) fn of<'a>(
    pod: &Pod,
    claims: impl Iterator<Item = &'a PersistentVolumeClaim>,
    quotes: &Quotes,
) -> Option<Trouble> {
    let unbound = unbound(pod, claims, quotes);
    let Some(Trouble { reason, sentence }) = in_status(pod) else {
        let quoted = quotes.get(&pod.uid().unwrap_or_default());
        let quoted = quoted.map(|quote| format!("containers cannot start: {quote}"));
        // A PVC is bound before its Pod is assigned to a node.
        let waits = unbound.into_iter().find(|claim| claim.is_quoted);
        let sentence = quoted.or_else(|| waits.map(|claim| claim.sentence))?;
        let reason = NOT_BEGUN.to_owned();
        return Some(Trouble { reason, sentence });
    };
    // The scheduler reports unbound PVCs without their names or the cause.
    let words = sentence.to_lowercase();
    let about_claims = ["persistentvolumeclaim", "storageclass"]
        .iter()
        .any(|word| words.contains(word));
    let claims = unbound
        .into_iter()
        .filter(|claim| about_claims || claim.is_quoted);
    let sentences: Vec<String> = [sentence]
        .into_iter()
        .chain(claims.map(|claim| claim.sentence))
        .collect();
    Some(Trouble {
        reason,
        sentence: sentences.join("; "),
    })
}

/// A PVC that a Pod is waiting for.
struct Unbound {
    sentence: String,
    /// Whether an event gives the cause.
    is_quoted: bool,
}

fn unbound<'a>(
    pod: &Pod,
    claims: impl Iterator<Item = &'a PersistentVolumeClaim>,
    quotes: &Quotes,
) -> Vec<Unbound> {
    let volumes = pod
        .spec
        .iter()
        .flat_map(|spec| spec.volumes.iter().flatten());
    let used: Vec<&str> = volumes
        .filter_map(|volume| Some(volume.persistent_volume_claim.as_ref()?.claim_name.as_str()))
        .collect();
    let waits = |claim: &&PersistentVolumeClaim| {
        let phase = claim.status.as_ref().and_then(|s| s.phase.as_deref());
        phase != Some("Bound") && used.contains(&claim.name_any().as_str())
    };
    let unbound = claims.filter(waits).map(|claim| {
        let class = claim.spec.as_ref();
        let class = class.and_then(|spec| spec.storage_class_name.as_deref());
        let class = class.map_or("without a storage class".to_owned(), |class| {
            format!("with storage class {class}")
        });
        let quote = quotes.get(&claim.uid().unwrap_or_default());
        let why = quote.map_or(String::new(), |quote| format!(": {quote}"));
        Unbound {
            sentence: format!("PVC {} {class} is not bound{why}", claim.name_any()),
            is_quoted: quote.is_some(),
        }
    });
    unbound.collect()
}

fn in_status(pod: &Pod) -> Option<Trouble> {
    let status = pod.status.as_ref()?;
    scheduling(pod).or_else(|| {
        let init = status.init_container_statuses.iter().flatten();
        let main = status.container_statuses.iter().flatten();
        init.chain(main).find_map(container)
    })
}

fn scheduling(pod: &Pod) -> Option<Trouble> {
    let conditions = pod.status.as_ref()?.conditions.as_ref()?;
    let condition = conditions
        .iter()
        .find(|c| c.type_ == "PodScheduled" && c.status == "False")?;
    let reason = condition
        .reason
        .clone()
        .unwrap_or_else(|| "Unschedulable".to_owned());
    let words = condition.message.clone().unwrap_or_else(|| reason.clone());
    Some(Trouble {
        sentence: format!("not scheduled: {words}"),
        reason,
    })
}

fn container(status: &ContainerStatus) -> Option<Trouble> {
    let ContainerState {
        waiting,
        terminated,
        running: _,
    } = status.state.as_ref()?;
    if let Some(waiting) = waiting {
        let reason = waiting
            .reason
            .clone()
            .filter(|r| !PASSING.contains(&r.as_str()))?;
        let words = waiting.message.clone().unwrap_or_else(|| reason.clone());
        let ended = status
            .last_state
            .as_ref()
            .and_then(|last| last.terminated.as_ref());
        let ended = ended.map(|last| format!(" (last exit code {})", last.exit_code));
        return Some(Trouble {
            sentence: format!(
                "container {}: {words}{}",
                status.name,
                ended.unwrap_or_default()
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
    Some(Trouble {
        sentence: format!(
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

    fn pod(status: &serde_json::Value) -> Pod {
        serde_json::from_value(json!({"metadata": {"name": "shop-0"}, "status": status})).unwrap()
    }

    fn said(status: &serde_json::Value) -> Option<(String, String)> {
        let found = of(&pod(status), std::iter::empty(), &Quotes::new());
        found.map(|trouble| (trouble.reason, trouble.sentence))
    }

    #[test]
    fn a_pod_that_starts_or_runs_is_in_no_trouble() {
        assert_eq!(said(&json!({})), None);
        assert_eq!(
            said(
                &json!({"containerStatuses": [status(&json!({"waiting": {"reason": "ContainerCreating"}}))]})
            ),
            None
        );
        assert_eq!(
            said(&json!({"containerStatuses": [status(&json!({"running": {}}))]})),
            None
        );
        assert_eq!(
            said(&json!({"containerStatuses": [status(&json!({"terminated": {"exitCode": 0}}))]})),
            None
        );
    }

    #[test]
    fn the_scheduler_is_quoted() {
        let condition = json!({"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "0/3 nodes are available: 3 Insufficient memory."});
        assert_eq!(
            said(&json!({"conditions": [condition]})),
            Some((
                "Unschedulable".into(),
                "not scheduled: 0/3 nodes are available: 3 Insufficient memory.".into()
            ))
        );
    }

    fn mounts(status: &serde_json::Value) -> Pod {
        let mut pod = pod(status);
        pod.metadata.uid = Some("uid-of-pod".to_owned());
        let volume =
            json!({"name": "data", "persistentVolumeClaim": {"claimName": "data-shop-0-0"}});
        let spec = json!({"containers": [], "volumes": [volume]});
        pod.spec = serde_json::from_value(spec).unwrap();
        pod
    }

    fn with_claims(pod: &Pod, quotes: &[(&str, &str)]) -> Option<String> {
        let claim = |name: &str| -> PersistentVolumeClaim {
            let claim = json!({
                "metadata": {"name": name, "uid": name}, "spec": {"storageClassName": "fast"},
                "status": {"phase": "Pending"},
            });
            serde_json::from_value(claim).unwrap()
        };
        let claims = [claim("data-shop-0-0"), claim("data-shop-1-0")];
        let quotes = quotes.iter();
        let quotes = quotes.map(|(uid, quote)| ((*uid).to_owned(), (*quote).to_owned()));
        of(pod, claims.iter(), &quotes.collect()).map(|trouble| trouble.sentence)
    }

    #[test]
    fn a_claim_that_is_not_bound_is_named_with_its_class_and_why() {
        let condition = json!({"type": "PodScheduled", "status": "False", "message": "pod has unbound immediate PersistentVolumeClaims. not found"});
        let pod = mounts(&json!({"conditions": [condition]}));
        let said = "not scheduled: pod has unbound immediate PersistentVolumeClaims. not found; PVC \
             data-shop-0-0 with storage class fast is not bound";
        assert_eq!(with_claims(&pod, &[]).as_deref(), Some(said));
        let why = ("data-shop-0-0", "quota of disks.example is used up");
        let said = format!("{said}: {}", why.1);
        assert_eq!(with_claims(&pod, &[why]), Some(said));
    }

    /// The scheduler can wait minutes for a volume without updating the Pod's status.
    #[test]
    fn a_pod_whose_status_is_silent_is_in_trouble_when_somebody_says_so() {
        let pod = mounts(&json!({"phase": "Pending"}));
        assert_eq!(with_claims(&pod, &[]), None);
        assert_eq!(
            with_claims(&pod, &[("data-shop-0-0", "no space left")]).as_deref(),
            Some("PVC data-shop-0-0 with storage class fast is not bound: no space left")
        );
        assert_eq!(
            with_claims(&pod, &[("uid-of-pod", "Multi-Attach error")]).as_deref(),
            Some("containers cannot start: Multi-Attach error")
        );
    }

    #[test]
    fn the_kubelet_is_quoted_with_the_container_and_its_last_end() {
        assert_eq!(
            said(
                &json!({"initContainerStatuses": [status(&json!({"waiting": {"reason": "ImagePullBackOff", "message": "Back-off pulling image \"mysql:nope\""}}))]})
            ),
            Some((
                "ImagePullBackOff".into(),
                "container mysqld: Back-off pulling image \"mysql:nope\"".into()
            ))
        );
        let mut crashing =
            status(&json!({"waiting": {"reason": "CrashLoopBackOff", "message": "back-off 10s"}}));
        crashing["lastState"] = json!({"terminated": {"exitCode": 1}});
        assert_eq!(
            said(&json!({"containerStatuses": [crashing]})),
            Some((
                "CrashLoopBackOff".into(),
                "container mysqld: back-off 10s (last exit code 1)".into()
            ))
        );
    }

    fn status(state: &serde_json::Value) -> serde_json::Value {
        json!({"name": "mysqld", "image": "", "imageID": "", "ready": false, "restartCount": 0, "state": state})
    }
}
