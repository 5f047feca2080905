//! Interprets `spec.backup.restorePredecessor` and `requirePredecessor`. A Job selects the
//! predecessor, the status records it, and from then on it acts like a `spec.restore`.

use api::{MySQLCluster, RestoreSpec};
use wire::backup::IGNORE_BACKUPS;

/// Whether either field is set, and nothing else supplies the initial data.
pub fn is_requested(cluster: &MySQLCluster) -> bool {
    let spec = &cluster.spec;
    let is_set = spec.backup.as_ref().and_then(|it| it.restore_predecessor) == Some(true)
        || is_required(cluster);
    is_set
        && spec.restore.is_none()
        && spec.adopt.is_none()
        && spec.source.is_none()
        && crate::replacement::restored_generation(cluster).is_none()
}

/// Whether a search that finds no predecessor keeps the cluster from starting.
pub fn is_required(cluster: &MySQLCluster) -> bool {
    let backup = cluster.spec.backup.as_ref();
    backup.and_then(|it| it.require_predecessor) == Some(true)
}

/// The recorded predecessor, as `namespace/name/UID`.
pub fn selected(cluster: &MySQLCluster) -> Option<&str> {
    let restore = cluster.status.as_ref()?.restore.as_ref()?;
    restore.predecessor.as_deref()
}

/// `spec.restore`, or its equivalent for the recorded predecessor.
pub fn effective_restore(cluster: &MySQLCluster) -> Option<RestoreSpec> {
    cluster.spec.restore.clone().or_else(|| {
        Some(RestoreSpec {
            cluster: selected(cluster)?.to_owned(),
            store: cluster.spec.backup.as_ref()?.store.clone(),
            ..RestoreSpec::default()
        })
    })
}

/// Parses a list of UIDs. Messages name clusters as `namespace/name/UID`, which is accepted too.
pub(crate) fn ignored_uids(cluster: &MySQLCluster) -> Vec<String> {
    let annotations = cluster.metadata.annotations.as_ref();
    let list = annotations.and_then(|all| all.get(IGNORE_BACKUPS));
    let entries = list.iter().flat_map(|it| it.split([',', ' ', '\n']));
    let uids = entries.filter_map(|entry| entry.rsplit('/').next());
    uids.filter(|uid| !uid.is_empty())
        .map(str::to_owned)
        .collect()
}
