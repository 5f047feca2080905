//! Returns to the previous resources and Pod template if a changed Pod gets no node. Unlike
//! admission, scheduling cannot be tried while the old Pod holds its place.

use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use katazuke_core::record::Ordinal;
use kube::ResourceExt;
use manifests::{ValidatedCluster, labels, names};
use tokio::time::Instant;

use crate::cluster::resources::images::matches_spec;
use crate::cluster::resources::pass::Pass;
use crate::model::pod_diagnosis::{EventMessages, diagnose_pod};
use crate::model::pod_history::request_hash;
use crate::model::record::read_ha_record;
use crate::model::validated_spec::ValidatedSpec;

/// The time for a node autoscaler to add a node. It starts again under a new leader.
const SCHEDULING_TIMEOUT: Duration = Duration::from_mins(5);

/// Any change of this restarts the timer.
#[derive(PartialEq)]
struct Attempt {
    ordinal: Ordinal,
    request: String,
    is_reverted: bool,
}

#[derive(Default)]
pub(crate) struct PodFallback {
    waiting: Option<(Attempt, Instant)>,
}

impl PodFallback {
    /// Returns the refusal if `spec` and `desired` have been given the previous values.
    pub(crate) fn review(
        &mut self,
        pass: Pass<'_>,
        spec: &mut ValidatedSpec,
        desired: &mut ValidatedCluster,
    ) -> Option<String> {
        let waiting = self.waiting.take();
        if spec.pods.is_empty() {
            return None;
        }
        let request = request_hash(desired);
        spec.pods.record_request(&request);
        let mut placed = pass.instance_pods();
        placed.retain(|(ordinal, pod)| ordinal.0 < desired.replicas && has_node(pod));
        if placed.len() == desired.replicas as usize {
            spec.pods.record_all_placed();
            if placed
                .iter()
                .all(|(it, pod)| matches_spec(spec, pass.resource, *it, pod))
            {
                spec.pods.record_rolled_out();
            }
        }
        let mut ordinals = (0..desired.replicas).map(Ordinal);
        let stuck = ordinals.find_map(|it| Some((it, placement_problem(pass, spec, it)?)));
        if let Some((ordinal, problem)) = stuck {
            let attempt = Attempt {
                ordinal,
                request: request.clone(),
                is_reverted: spec.pods.has_failed(),
            };
            let waiting = waiting.filter(|(it, _)| *it == attempt);
            let since = waiting.map_or_else(Instant::now, |(_, since)| since);
            self.waiting = Some((attempt, since));
            // On the same nodes, the Pod that has run before has the better chance.
            let has_alternative =
                !spec.pods.has_failed() || selects_other_nodes(&spec.cluster, desired);
            if since.elapsed() >= SCHEDULING_TIMEOUT && has_alternative {
                spec.pods.record_stuck(&spec.cluster, request, problem);
            }
        }
        let problem = spec.pods.revert(&mut spec.cluster, desired)?;
        Some(format!(
            "A changed Pod got no node within {} minutes, so new Pods use the previous \
             spec.resources and spec.podTemplate. {problem}. Correct or revert the change. To try \
             it again, run `kubectl katazuke restart {} --namespace {}`.",
            SCHEDULING_TIMEOUT.as_secs() / 60,
            pass.key.name,
            pass.key.namespace
        ))
    }
}

fn selects_other_nodes(previous: &ValidatedCluster, desired: &ValidatedCluster) -> bool {
    let (old, new) = (&previous.pod_template, &desired.pod_template);
    old.node_selector != new.node_selector
        || old.affinity != new.affinity
        || old.tolerations != new.tolerations
}

fn has_node(pod: &Pod) -> bool {
    pod.spec.as_ref().is_some_and(|it| it.node_name.is_some())
        || pod.status.as_ref().is_some_and(|it| it.pod_ip.is_some())
}

/// Why an instance has no node with `spec`. One that a scale-up adds has no previous Pod.
fn placement_problem(pass: Pass<'_>, spec: &ValidatedSpec, ordinal: Ordinal) -> Option<String> {
    let caches = &pass.context.caches;
    let generation = read_ha_record(pass.resource).ok()?.generation(ordinal);
    let pvc = names::pvc(&pass.key.name, ordinal.0, generation);
    let pvc = caches.pvcs.get(pass.key, &pvc)?;
    let has_run = generation > 0 || pvc.labels().contains_key(labels::ROLE);
    if !has_run || pass.resource.spec.offline {
        return None;
    }
    let name = names::instance(&pass.key.name, ordinal.0);
    let Some(pod) = caches.pods.get(pass.key, &name) else {
        // Another workload may have taken the quota that the old Pod released.
        return Some(format!("Pod {name} could not be created"));
    };
    if has_node(&pod) || !matches_spec(spec, pass.resource, ordinal, &pod) {
        return None;
    }
    let problem = diagnose_pod(&pod, std::iter::empty(), &EventMessages::new())?.message;
    Some(format!("Pod {name}: {}", problem.trim_end_matches('.')))
}
