//! Reads a cluster's demotions, and which request in `spec.source` can still act (sb-5).

use api::{DemotionRecord, HaRecord, MySQLCluster, PromotionPolicy};

pub(crate) fn ha_record(cluster: &MySQLCluster) -> Option<&HaRecord> {
    cluster.status.as_ref()?.ha.as_ref()
}

fn demotions(cluster: &MySQLCluster) -> Option<&DemotionRecord> {
    ha_record(cluster)?.demotion.as_ref()
}

pub(crate) fn is_standby(cluster: &MySQLCluster) -> bool {
    ha_record(cluster).is_some_and(|it| it.standby)
}

/// Whether the cluster is demoted and has not replicated since.
pub(crate) fn awaits_peer(cluster: &MySQLCluster) -> bool {
    demotions(cluster).is_some_and(|it| it.awaits_peer)
}

/// Whether the source is known to be a MySQLCluster.
pub(crate) fn has_peer(cluster: &MySQLCluster) -> bool {
    demotions(cluster).is_some_and(|it| it.has_peer)
}

pub(crate) fn last_demotion(cluster: &MySQLCluster) -> Option<&String> {
    demotions(cluster)?.ids.last()
}

/// The ID of a demotion that is requested, but not yet recorded.
pub(crate) fn pending_demotion(cluster: &MySQLCluster) -> Option<&String> {
    cluster.open_demotion().filter(|_| !is_standby(cluster))
}

/// A standby's `spec.source.promote`, unless the operator ignores it.
pub(crate) fn pending_promotion(cluster: &MySQLCluster) -> Option<PromotionPolicy> {
    let source = cluster.spec.source.as_ref()?;
    let is_named =
        last_demotion(cluster).is_none_or(|id| source.promote_after.as_ref() == Some(id));
    source.promote.filter(|_| is_named && is_standby(cluster))
}
