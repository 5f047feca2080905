//! Builds the `Observed` snapshot from cached Kubernetes objects and agent states, without I/O.
//!
//! Anything that could not be observed is `Seen::Unknown` rather than absent.

mod agent;
mod left;
mod memory;
mod route;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use api::MySQLCluster;
use k8s_openapi::api::core::v1::{Node, PersistentVolumeClaim, Pod as KubePod, PodSpec};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use katazuke_core::conditions::ROLLING_OUT;
use katazuke_core::consent::{self, Asked, Consent};
use katazuke_core::last_use::put_off;
use katazuke_core::observed::{
    ByHand, Claim, Instance, Mode, Observed, OnScaleDown, Pod, PutOff, Reads, Rebuild, Refusal,
    Request, Role, Seen, Silence, Spec, Waits, WhenShort,
};
use katazuke_core::record::{Ordinal, Record};
use kube::ResourceExt;

use agent::agent;
pub(super) use agent::received;

use super::labelled::Labelled;
use super::ownership::maker_of_ownerless;
use super::pvc_usage::{is_marked, is_of, uids};
use super::record::read_acknowledge;
use super::story::FENCED;
use super::trouble;
use crate::agents::Said;
use crate::labels;
use crate::resources::Quotes;

/// The inputs from which a snapshot is built.
pub(super) struct Sources<'a> {
    pub cluster: &'a MySQLCluster,
    /// The parsed `status.ha`.
    pub record: Record,
    /// Must be captured before the live HA record is read.
    pub said: &'a BTreeMap<Ordinal, Said>,
    /// How long instances without an agent link count as unreachable.
    pub milliseconds_without_link: u64,
    /// Pods of the cluster by name; `None` while the cache is not synced.
    pub pods: Option<BTreeMap<String, Arc<KubePod>>>,
    /// PVCs of the cluster by name; `None` while the cache is not synced.
    pub claims: Option<BTreeMap<String, Arc<PersistentVolumeClaim>>>,
    /// EndpointSlices of the cluster's Services by name.
    pub slices: BTreeMap<String, Arc<EndpointSlice>>,
    /// Nodes by name.
    pub node: &'a dyn Fn(&str) -> Option<Arc<Node>>,
    /// The spec hash of an up-to-date Pod, if the spec is valid.
    pub spec_hash: &'a dyn Fn(Ordinal) -> Option<String>,
    /// Kubernetes event messages about pending Pods and PVCs.
    pub quotes: &'a Quotes,
    /// Written role labels that may not be in the cache yet.
    pub labelled: &'a Labelled,
    /// How long each timed condition has held.
    pub waits: Waits,
    /// The last rejected command of each instance.
    pub refusals: &'a BTreeMap<Ordinal, Refusal>,
    /// The current Unix time, used to compute ages.
    pub now_seconds: u64,
}

/// Builds the snapshot for one pass.
pub(super) fn observe(sources: &Sources<'_>) -> Observed {
    let name = sources.cluster.name_any();
    let replicas = u32::try_from(sources.cluster.spec.replicas).unwrap_or(0);
    let mut ordinals: BTreeSet<Ordinal> = (0..replicas).map(Ordinal).collect();
    if let Some(pods) = &sources.pods {
        ordinals.extend(pods.keys().filter_map(|pod| ordinal(&name, pod)));
    }
    ordinals.extend(sources.record.primary_ordinal());
    ordinals.extend(sources.record.ackers.iter().map(|acker| acker.ordinal));
    let instances = ordinals
        .into_iter()
        .map(|o| (o, instance(sources, &name, o)))
        .collect();
    let (request, strange_request) = request(sources.cluster);
    put_off(Observed {
        request,
        strange_request,
        is_rolling_out: is_rolling_out(sources.cluster),
        consents: consents(sources.cluster),
        by_hand: by_hand(sources.cluster),
        unknown_annotations: unknown_annotations(sources.cluster),
        writers_led_to: route::writers_led_to(&name, &sources.slices),
        namespace: sources.cluster.namespace().unwrap_or_default(),
        waits: sources.waits.clone(),
        spec: spec(sources.cluster, replicas),
        put_off: PutOff::default(),
        left: left::left(sources, replicas),
        record: sources.record.clone(),
        cluster: name,
        instances,
    })
}

/// Parses the ordinal from an instance name, such as `2` from `shop-2`.
pub fn ordinal(cluster: &str, instance: &str) -> Option<Ordinal> {
    let number = instance.strip_prefix(cluster)?.strip_prefix('-')?;
    number.parse().ok().map(Ordinal)
}

fn spec(cluster: &MySQLCluster, replicas: u32) -> Spec {
    let spec = &cluster.spec;
    let mode = if cluster.metadata.deletion_timestamp.is_some() {
        Mode::Deleting
    } else if spec.paused {
        Mode::Paused
    } else if spec.offline {
        Mode::Offline
    } else {
        Mode::Run
    };
    Spec {
        replicas,
        acknowledge: read_acknowledge(spec.durability.acknowledge),
        when_short: match spec.durability.when_short {
            api::WhenShort::Block => WhenShort::Block,
            api::WhenShort::Continue => WhenShort::Continue,
        },
        reads: match spec.reads {
            api::Reads::Available => Reads::Available,
            api::Reads::Strict => Reads::Strict,
        },
        silence_milliseconds: u64::try_from(spec.failover.silence_seconds).unwrap_or(5) * 1000,
        rebuild: match spec.rebuild.policy {
            api::RebuildPolicy::Auto => Rebuild::Auto,
            api::RebuildPolicy::Manual => Rebuild::Manual,
        },
        on_scale_down: match spec.deletion.on_scale_down {
            api::OnScaleDown::Retain => OnScaleDown::Retain,
            api::OnScaleDown::Delete => OnScaleDown::Delete,
        },
        // An invalid period becomes 0, which disables deletion.
        keep_old_volume_seconds: spec.rebuild.old_volume_kept_for_seconds().unwrap_or(0),
        keep_archive_seconds: api::period_seconds(&spec.rebuild.keep_archive_for).unwrap_or(0),
        adopts: spec.adopt.is_some(),
        mode,
    }
}

/// Returns the parsed switchover request, or the annotation's text if it is malformed.
fn request(cluster: &MySQLCluster) -> (Option<Request>, Option<String>) {
    let Some(text) = cluster.annotations().get(manifests::labels::SWITCHOVER) else {
        return (None, None);
    };
    match Request::parse(&cluster.name_any(), text) {
        Ok(request) => (request, None),
        Err(text) => (None, Some(text)),
    }
}

fn is_rolling_out(cluster: &MySQLCluster) -> bool {
    let conditions = cluster.status.iter().flat_map(|status| &status.conditions);
    let mut reasons = conditions.filter(|condition| condition.type_ == "Ready");
    reasons.any(|condition| condition.reason == ROLLING_OUT)
}

fn by_hand(cluster: &MySQLCluster) -> ByHand {
    let name = cluster.name_any();
    let Some(text) = cluster.annotations().get(manifests::labels::FENCED) else {
        return ByHand::default();
    };
    let instances = cluster.status.iter().flat_map(|status| &status.instances);
    let out = instances
        .filter(|instance| instance.situation == FENCED)
        .filter_map(|instance| ordinal(&name, &instance.name));
    ByHand {
        out: out.collect(),
        ..ByHand::parse(&name, text)
    }
}

/// Parses the approval annotations, at most one of each kind.
fn consents(cluster: &MySQLCluster) -> Vec<Consent> {
    let name = cluster.name_any();
    let annotations = cluster.annotations();
    let found = |kind: consent::Kind| {
        let key = format!("{}{}", labels::PREFIX, kind.word());
        Some(consent::parse(&name, kind, annotations.get(&key)?))
    };
    consent::Kind::ALL.into_iter().filter_map(found).collect()
}

/// Returns unrecognized annotations with the operator's prefix, so that typos can be reported.
fn unknown_annotations(cluster: &MySQLCluster) -> Vec<String> {
    let keys = cluster.annotations().keys();
    let ours = keys.filter_map(|key| key.strip_prefix(labels::PREFIX));
    let is_known = |word: &&str| Asked::known().any(|asked| asked.word() == *word);
    ours.filter(|word| !is_known(word))
        .map(str::to_owned)
        .collect()
}

fn instance(sources: &Sources<'_>, cluster: &str, of: Ordinal) -> Instance {
    let name = format!("{cluster}-{of}");
    let of_pod = sources
        .pods
        .as_ref()
        .and_then(|pods| pods.get(&name)?.spec.as_ref());
    let mounted = of_pod
        .and_then(|pod| mounted_generation(pod, cluster, of))
        .unwrap_or_else(|| sources.record.generation(of));
    let pod = match &sources.pods {
        None => Seen::Unknown(not_synced()),
        Some(pods) => pods
            .get(&name)
            .map_or(Seen::Absent, |pod| seen_pod(sources, of, pod)),
    };
    let claim = match &sources.claims {
        None => Seen::Unknown(not_synced()),
        Some(claims) => claims
            .get(&manifests::names::volume_claim(cluster, of.0, mounted))
            // With `spec.adopt` set, ignore PVCs from any other cluster.
            .filter(|claim| sources.cluster.spec.adopt.is_none() || is_of(sources.cluster, claim))
            .map_or(Seen::Absent, |claim| seen_claim(claim, mounted)),
    };
    let agent = match sources.said.get(&of) {
        Some(Said::Fresh(fresh)) => {
            let uids = uids(sources.cluster);
            Seen::Present(agent(cluster, &uids, fresh, sources.now_seconds))
        }
        Some(Said::Silent { milliseconds, why }) => Seen::Unknown(Silence {
            milliseconds: *milliseconds,
            why: why.clone(),
        }),
        None => Seen::Unknown(Silence {
            milliseconds: sources.milliseconds_without_link,
            why: sources
                .pods
                .as_ref()
                .and_then(|pods| strange(sources.cluster, pods.get(&name)?))
                .unwrap_or_else(|| "the Pod has no IP address".to_owned()),
        }),
    };
    let refusal = sources
        .refusals
        .get(&of)
        .filter(|refusal| refusal.version == sources.record.version)
        .cloned();
    Instance {
        pod,
        claim,
        agent,
        refusal,
    }
}

/// Returns the volume generation that a Pod mounts. During a rebuild it is older than the one in
/// the HA record.
fn mounted_generation(pod: &PodSpec, cluster: &str, of: Ordinal) -> Option<u32> {
    let prefix = format!("data-{cluster}-{of}-");
    pod.volumes.as_ref()?.iter().find_map(|volume| {
        let claim = &volume.persistent_volume_claim.as_ref()?.claim_name;
        claim.strip_prefix(&prefix)?.parse().ok()
    })
}

fn not_synced() -> Silence {
    let why = "the operator's Kubernetes cache is not synced yet".to_owned();
    Silence {
        milliseconds: 0,
        why,
    }
}

fn seen_claim(claim: &PersistentVolumeClaim, generation: u32) -> Seen<Claim> {
    Seen::Present(Claim {
        uid: claim.uid().unwrap_or_default(),
        generation,
        served: claim.labels().contains_key(manifests::labels::ROLE),
        kept: claim
            .annotations()
            .contains_key(manifests::labels::KEPT_SINCE),
        marked: is_marked(claim),
        deleting: claim.metadata.deletion_timestamp.is_some(),
    })
}

fn seen_pod(sources: &Sources<'_>, of: Ordinal, pod: &KubePod) -> Seen<Pod> {
    let wanted = (sources.spec_hash)(of);
    if let Some(why) = strange(sources.cluster, pod) {
        return Seen::Unknown(Silence {
            milliseconds: 0,
            why,
        });
    }
    let claims = sources.claims.iter().flat_map(BTreeMap::values);
    let trouble = trouble::of(pod, claims.map(Arc::as_ref), sources.quotes);
    // A Pod without a spec hash is not considered outdated, to avoid a needless restart.
    let outdated = manifests::spec_hash(pod)
        .zip(wanted)
        .is_some_and(|(built_from, wanted)| built_from != wanted);
    Seen::Present(Pod {
        uid: pod.uid().unwrap_or_default(),
        deleting: pod.metadata.deletion_timestamp.is_some(),
        ended: ended(pod) || out_of_service(sources, pod),
        role: sources.labelled.role(of, pod),
        outdated,
        trouble_reason: trouble.as_ref().map(|trouble| trouble.reason.clone()),
        trouble: trouble.map(|trouble| trouble.sentence),
    })
}

/// Describes the Pod's owner if the Pod does not belong to this cluster.
fn strange(cluster: &MySQLCluster, pod: &KubePod) -> Option<String> {
    let ours = cluster.metadata.uid.as_deref()?;
    let mut owners = pod.owner_references().iter();
    let name = pod.name_any();
    if let Some(owner) = owners.find(|owner| owner.controller == Some(true)) {
        let other = format!("Pod {name} belongs to {} {}", owner.kind, owner.name);
        return (owner.uid != ours).then_some(other);
    }
    let maker = maker_of_ownerless(pod).filter(|maker| *maker != ours)?;
    let adopted = uids(cluster).contains(&maker);
    let left =
        format!("Pod {name} was left by a deleted MySQLCluster with the same name (UID {maker})");
    Some(match adopted {
        true => format!("{left} and will be replaced"),
        false => format!("{left}; delete the Pod, or set spec.adopt to reuse its volumes"),
    })
}

/// Returns the role encoded in a Pod's labels. Unexpected combinations read as `Promoted`.
pub(super) fn read_role(pod: &KubePod) -> Option<Role> {
    use manifests::labels::{READS, ROLE, ROLE_PRIMARY, ROLE_REPLICA};
    let label = |key| pod.labels().get(key).map(String::as_str);
    match (label(ROLE), label(READS)) {
        (None, None) => None,
        (Some(ROLE_PRIMARY), None) => Some(Role::Primary),
        (Some(ROLE_REPLICA), Some("true")) => Some(Role::Replica),
        (Some(_) | None, _) => Some(Role::Promoted),
    }
}

/// Returns the Pod labels for a role.
pub(super) fn write_role(role: Option<Role>) -> &'static [(&'static str, &'static str)] {
    use manifests::labels::{READS, ROLE, ROLE_PRIMARY, ROLE_REPLICA};
    match role {
        None => &[],
        Some(Role::Primary) => &[(ROLE, ROLE_PRIMARY)],
        Some(Role::Promoted) => &[(ROLE, ROLE_PRIMARY), (READS, "true")],
        Some(Role::Replica) => &[(ROLE, ROLE_REPLICA), (READS, "true")],
    }
}

fn ended(pod: &KubePod) -> bool {
    let phase = pod
        .status
        .as_ref()
        .and_then(|status| status.phase.as_deref());
    matches!(phase, Some("Succeeded" | "Failed"))
}

fn out_of_service(sources: &Sources<'_>, pod: &KubePod) -> bool {
    let node = pod.spec.as_ref().and_then(|spec| spec.node_name.as_deref());
    let Some(node) = node.and_then(sources.node) else {
        return false;
    };
    let taints = node.spec.as_ref().and_then(|spec| spec.taints.as_ref());
    taints.is_some_and(|taints| {
        taints
            .iter()
            .any(|taint| taint.key == labels::OUT_OF_SERVICE)
    })
}

#[cfg(test)]
mod tests;
