//! Finds the cluster's PVCs that are neither mounted nor needed by an instance.
//!
//! The result is unknown until the Pod and PVC caches are synced, as an unseen Pod may mount one.

use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use k8s_openapi::jiff::Timestamp;
use katazuke_core::observed::{Keeping, KeptBecause, LeftVolume, Seen};
use katazuke_core::record::Ordinal;
use kube::ResourceExt;
use manifests::{labels, names};

use super::super::pvc_usage::{is_of, uses};
use super::{Sources, not_synced};

pub(super) fn left(sources: &Sources<'_>, replicas: u32) -> Seen<Vec<LeftVolume>> {
    let (Some(pods), Some(claims)) = (&sources.pods, &sources.claims) else {
        return Seen::Unknown(not_synced());
    };
    let mut left = Vec::new();
    for (name, claim) in claims {
        let Some((ordinal, generation)) = place(sources, claim) else {
            continue;
        };
        let mounted = pods.values().any(|pod| uses(pod, name));
        if mounted || is_wanted(sources, replicas, ordinal, generation) {
            continue;
        }
        left.push(LeftVolume {
            ordinal,
            generation,
            uid: claim.uid().unwrap_or_default(),
            kept: kept(claim, sources.now_seconds),
        });
    }
    left.sort_by_key(|left| (left.ordinal, left.generation));
    Seen::Present(left)
}

/// Returns the ordinal and generation of a non-terminating PVC of this cluster. A user's copy has
/// the same labels but a different name, and is ignored.
fn place(sources: &Sources<'_>, claim: &PersistentVolumeClaim) -> Option<(Ordinal, u32)> {
    let number = |label: &str| claim.labels().get(label)?.parse::<u32>().ok();
    if !is_of(sources.cluster, claim) || claim.metadata.deletion_timestamp.is_some() {
        return None;
    }
    let (ordinal, generation) = (number(labels::ORDINAL)?, number(labels::GENERATION)?);
    let name = names::volume_claim(&sources.cluster.name_any(), ordinal, generation);
    (claim.name_any() == name).then_some((Ordinal(ordinal), generation))
}

/// Whether an instance uses this volume generation or is going to.
fn is_wanted(sources: &Sources<'_>, replicas: u32, ordinal: Ordinal, generation: u32) -> bool {
    let record = &sources.record;
    let is_there = ordinal.0 < replicas
        || record.primary_ordinal() == Some(ordinal)
        || record.acker(ordinal).is_some();
    is_there && generation == record.generation(ordinal)
}

/// Parses the PVC's retention annotations, if any.
fn kept(claim: &PersistentVolumeClaim, now_seconds: u64) -> Option<Keeping> {
    let annotation = |key: &str| claim.annotations().get(key).map(String::as_str);
    let since = annotation(labels::KEPT_SINCE)?;
    Some(Keeping {
        since: since.to_owned(),
        age_seconds: age_seconds(since, now_seconds),
        why: KeptBecause::parse(annotation(labels::KEPT_BECAUSE).unwrap_or_default()),
    })
}

fn age_seconds(since: &str, now_seconds: u64) -> Option<u64> {
    let since: Timestamp = since.parse().ok()?;
    now_seconds.checked_sub(u64::try_from(since.as_second()).ok()?)
}
