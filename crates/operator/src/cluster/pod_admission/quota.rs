//! Calculates a ResourceQuota's usage after Pods are replaced, as Kubernetes does in
//! `pkg/quota/v1/evaluator/core/pods.go`. A dry run cannot, because it counts both Pods.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{
    Container, LimitRange, PodSpec, ResourceQuota, ResourceQuotaStatus,
};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use kube::ResourceExt;
use manifests::quantity::to_nano_units;

/// The amount 1 in the units of [`to_nano_units`].
const ONE: i128 = 1_000_000_000;

type Amounts = BTreeMap<String, Quantity>;

/// Describes the first limit that the replacements would exceed. `None` among the predecessors is
/// a Pod that is already gone.
pub(super) fn find_excess(
    quotas: &[ResourceQuota],
    ranges: &[LimitRange],
    mut new: PodSpec,
    predecessors: &[Option<PodSpec>],
) -> Option<String> {
    apply_defaults(&mut new, ranges);
    if let Some(old) = predecessors.iter().flatten().next() {
        copy_injected(&mut new, old);
    }
    quotas.iter().find_map(|quota| {
        let status = quota.status.as_ref()?;
        status.hard.iter().flatten().find_map(|(resource, hard)| {
            let charge = |pod: &PodSpec| is_in_scope(quota, pod).then(|| usage(pod, resource));
            let requested = charge(&new).filter(|it| *it > 0)?;
            let mut used = amount(status.used.as_ref(), resource);
            let mut peak = 0;
            for old in predecessors {
                used += requested - old.as_ref().and_then(charge).unwrap_or(0);
                peak = used.max(peak);
            }
            (peak > to_nano_units(hard)?).then(|| {
                format!(
                    "ResourceQuota {} limits {resource} to {}, but {} is needed",
                    quota.name_any(),
                    hard.0,
                    format_amount(peak)
                )
            })
        })
    })
}

/// Reads the exceeded part of a quota from the API server's refusal.
pub(super) fn from_refusal(message: &str) -> Option<ResourceQuota> {
    let (_, rest) = message.split_once("exceeded quota: ")?;
    let (name, rest) = rest.split_once(", requested: ")?;
    let (used, hard) = rest.split_once(", used: ")?.1.split_once(", limited: ")?;
    let amounts = |list: &str| -> Option<Amounts> {
        let pairs = list.split(',').map(|it| it.split_once('='));
        pairs
            .map(|it| it.map(|(name, amount)| (name.to_owned(), Quantity(amount.to_owned()))))
            .collect()
    };
    let mut quota = ResourceQuota::default();
    quota.metadata.name = Some(name.to_owned());
    quota.status = Some(ResourceQuotaStatus {
        hard: amounts(hard),
        used: amounts(used),
    });
    Some(quota)
}

/// A missing request defaults to the container's limit. LimitRanges fill in what is still missing.
fn apply_defaults(pod: &mut PodSpec, ranges: &[LimitRange]) {
    let fill = |amounts: &mut Option<Amounts>, defaults: Option<&Amounts>| {
        let mut all = defaults.cloned().unwrap_or_default();
        all.extend(amounts.take().unwrap_or_default());
        *amounts = Some(all);
    };
    let init = pod.init_containers.iter_mut().flatten();
    for container in init.chain(&mut pod.containers) {
        let resources = container.resources.get_or_insert_default();
        fill(&mut resources.requests, resources.limits.as_ref());
        let items = ranges
            .iter()
            .flat_map(|it| &it.spec)
            .flat_map(|it| &it.limits);
        for item in items.filter(|it| it.type_ == "Container") {
            fill(&mut resources.limits, item.default.as_ref());
            fill(&mut resources.requests, item.default_request.as_ref());
        }
    }
}

/// Assumes that admission added what only the old Pod has, and will add it again. That overestimates
/// a Pod from which the user removes a sidecar.
fn copy_injected(new: &mut PodSpec, old: &PodSpec) {
    let copy = |to: &mut Vec<Container>, from: &[Container]| {
        for container in from {
            if to.iter().all(|it| it.name != container.name) {
                to.push(container.clone());
            }
        }
    };
    copy(&mut new.containers, &old.containers);
    let init = old.init_containers.as_deref().unwrap_or_default();
    copy(new.init_containers.get_or_insert_default(), init);
    new.overhead.clone_from(&old.overhead);
    if new.priority_class_name.is_none() {
        new.priority_class_name.clone_from(&old.priority_class_name);
    }
}

fn amount(amounts: Option<&Amounts>, name: &str) -> i128 {
    amounts
        .and_then(|it| to_nano_units(it.get(name)?))
        .unwrap_or(0)
}

/// `resource` is a key of a quota, such as `limits.memory` or `cpu`.
fn usage(pod: &PodSpec, resource: &str) -> i128 {
    if matches!(resource, "pods" | "count/pods") {
        return ONE;
    }
    let limit = resource.strip_prefix("limits.");
    let name = limit
        .or(resource.strip_prefix("requests."))
        .unwrap_or(resource);
    let of = |container: &Container| {
        let amounts = container.resources.as_ref().and_then(|it| match limit {
            Some(_) => it.limits.as_ref(),
            None => it.requests.as_ref(),
        });
        amount(amounts, name)
    };
    // An init container runs beside the native sidecars that precede it.
    let mut sidecars: i128 = 0;
    let mut startup: i128 = 0;
    for container in pod.init_containers.iter().flatten() {
        startup = startup.max(sidecars + of(container));
        if container.restart_policy.as_deref() == Some("Always") {
            sidecars += of(container);
        }
    }
    let running: i128 = pod.containers.iter().map(of).sum();
    startup.max(running + sidecars) + amount(pod.overhead.as_ref(), name)
}

fn is_in_scope(quota: &ResourceQuota, pod: &PodSpec) -> bool {
    let class = pod.priority_class_name.as_ref();
    let is_best_effort = usage(pod, "cpu") == 0 && usage(pod, "memory") == 0;
    let matches = |scope: &str, operator: &str, values: &[String]| match (scope, operator) {
        ("NotTerminating", _) => true,
        ("BestEffort", _) => is_best_effort,
        ("NotBestEffort", _) => !is_best_effort,
        ("PriorityClass", "In") => class.is_some_and(|it| values.contains(it)),
        ("PriorityClass", "NotIn") => class.is_none_or(|it| !values.contains(it)),
        ("PriorityClass", _) => class.is_some() == (operator == "Exists"),
        _ => false,
    };
    quota.spec.iter().all(|spec| {
        let selectors = spec.scope_selector.iter();
        let mut expressions = selectors.flat_map(|it| &it.match_expressions).flatten();
        spec.scopes
            .iter()
            .flatten()
            .all(|it| matches(it, "Exists", &[]))
            && expressions.all(|it| {
                matches(
                    &it.scope_name,
                    &it.operator,
                    it.values.as_deref().unwrap_or_default(),
                )
            })
    })
}

/// Rounds up. Only sizes reach 2²⁰.
fn format_amount(amount: i128) -> String {
    let (unit, suffix) = if amount >= ONE << 20 {
        (ONE << 20, "Mi")
    } else if amount % ONE == 0 {
        (ONE, "")
    } else {
        (ONE / 1000, "m")
    };
    format!(
        "{}{suffix}",
        amount.unsigned_abs().div_ceil(unit.unsigned_abs())
    )
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value, json};

    use super::*;

    fn container(name: &str, memory: &str) -> Value {
        let amounts = json!({"memory": memory});
        json!({"name": name, "resources": {"requests": amounts, "limits": amounts}})
    }

    /// Replaces `count` Pods that have 1Gi and an injected sidecar, with 512Mi of the quota left.
    fn excess(new: Value, count: usize, scope: &Value) -> Option<String> {
        let quota = json!({"metadata": {"name": "team"}, "spec": scope, "status": {
            "hard": {"pods": "3", "requests.memory": "4Gi", "requests.storage": "1Gi"},
            "used": {"pods": "3", "requests.memory": "3584Mi", "requests.storage": "9Gi"},
        }});
        let item = json!({"type": "Container", "defaultRequest": {"memory": "1Gi"}});
        let range = from_value(json!({"spec": {"limits": [item]}})).unwrap();
        let old = json!({"containers": [container("mysqld", "1Gi"), container("mesh", "128Mi")]});
        let old: Vec<Option<PodSpec>> = vec![from_value(old).unwrap(); count];
        find_excess(
            &[from_value(quota).unwrap()],
            &[range],
            from_value(new).unwrap(),
            &old,
        )
    }

    #[test]
    fn counts_the_growth_of_every_pod() {
        let sized = |memory: &str| {
            let mysqld = json!({"name": "mysqld", "resources": {"limits": {"memory": memory}}});
            json!({"initContainers": [container("agent", memory)], "containers": [mysqld]})
        };
        let mut with_sidecar = sized("1Gi");
        with_sidecar["initContainers"] = json!([{"name": "log", "restartPolicy": "Always"}]);
        for (new, count, needed) in [
            (sized("1Gi"), 3, None),
            (sized("1536Mi"), 1, None),
            (sized("1537Mi"), 1, Some("4097Mi")),
            (sized("1536Mi"), 3, Some("5120Mi")),
            (with_sidecar, 1, Some("4608Mi")),
        ] {
            let expected = needed.map(|it| {
                format!("ResourceQuota team limits requests.memory to 4Gi, but {it} is needed")
            });
            assert_eq!(excess(new, count, &json!({})), expected);
        }
    }

    #[test]
    fn a_quota_that_is_known_only_from_its_refusal_allows_a_restart_but_no_growth() {
        let refusal = "pods \"shop-0\" is forbidden: exceeded quota: org, requested: \
                       limits.memory=2Gi,pods=1, used: limits.memory=1Gi,pods=1, limited: \
                       limits.memory=1536Mi,pods=1";
        let quotas = [from_refusal(refusal).unwrap()];
        let pod =
            |memory| from_value(json!({"containers": [container("mysqld", memory)]})).unwrap();
        let excess = |memory| find_excess(&quotas, &[], pod(memory), &[Some(pod("1Gi"))]);
        assert_eq!(excess("1Gi"), None);
        let expected = "ResourceQuota org limits limits.memory to 1536Mi, but 2048Mi is needed";
        assert_eq!(excess("2Gi").as_deref(), Some(expected));
    }

    #[test]
    fn pod_that_enters_a_scope_frees_nothing_there() {
        let high = json!({"scopeName": "PriorityClass", "operator": "In", "values": ["high"]});
        let scope = json!({"scopeSelector": {"matchExpressions": [high]}});
        let mut new = json!({"containers": [container("mysqld", "8Gi")]});
        assert_eq!(excess(new.clone(), 1, &scope), None);
        new["priorityClassName"] = json!("high");
        let expected = "ResourceQuota team limits pods to 3, but 4 is needed";
        assert_eq!(excess(new, 1, &scope).as_deref(), Some(expected));
    }
}
