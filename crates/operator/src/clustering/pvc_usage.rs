//! Queries about PVC ownership, retention and mounts, shared by the HA and resources loops.

use api::MySQLCluster;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use kube::{Api, ResourceExt};
use manifests::labels;

/// Returns the UIDs whose volumes the cluster may use: its own and the one in `spec.adopt`.
pub(crate) fn uids(cluster: &MySQLCluster) -> Vec<&str> {
    let former = cluster.spec.adopt.as_ref();
    let former = former.map(|adopt| adopt.cluster_uid.as_str());
    let own = cluster.metadata.uid.as_deref();
    own.into_iter().chain(former).collect()
}

/// Whether the cluster created or adopted the PVC.
pub(crate) fn is_of(cluster: &MySQLCluster, claim: &PersistentVolumeClaim) -> bool {
    let made_by = claim.labels().get(labels::CLUSTER_UID);
    made_by.is_some_and(|uid| uids(cluster).contains(&uid.as_str()))
}

/// Returns the name of a terminating PVC that the Pod mounts, bypassing the cache.
pub(crate) async fn ends_with(
    api: &Api<PersistentVolumeClaim>,
    pod: &Pod,
) -> Result<Option<String>, kube::Error> {
    for name in claims(pod) {
        let claim = api.get_opt(name).await?;
        if claim.is_some_and(|claim| claim.metadata.deletion_timestamp.is_some()) {
            return Ok(Some(name.to_owned()));
        }
    }
    Ok(None)
}

/// Whether the PVC is annotated as retained from a removed instance or a deleted cluster.
pub(crate) fn is_marked(claim: &PersistentVolumeClaim) -> bool {
    let mut marks = [labels::KEPT_SINCE, labels::RETAINED_SINCE].into_iter();
    marks.any(|mark| claim.annotations().contains_key(mark))
}

/// Whether the Pod mounts the named PVC.
pub(crate) fn uses(pod: &Pod, claim: &str) -> bool {
    claims(pod).any(|name| name == claim)
}

/// Returns the names of the PVCs that a Pod mounts.
pub(crate) fn claims(pod: &Pod) -> impl Iterator<Item = &str> {
    let volumes = pod
        .spec
        .iter()
        .flat_map(|spec| spec.volumes.iter().flatten());
    volumes
        .filter_map(|volume| volume.persistent_volume_claim.as_ref())
        .map(|source| source.claim_name.as_str())
}
