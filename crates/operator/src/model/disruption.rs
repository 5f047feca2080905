//! Decides from `status.disruption` whether the PodDisruptionBudget holds all evictions.

use api::{DisruptionStatus, MySQLCluster, MySQLClusterSpec, parse_duration_seconds};
use jiff::Timestamp;

pub(crate) fn stored_disruption(cluster: &MySQLCluster) -> Option<&DisruptionStatus> {
    cluster.status.as_ref()?.disruption.as_ref()
}

/// `spec.maxDrainWait`. An invalid value, which is reported as such, blocks no drain.
pub(crate) fn limit_seconds(spec: &MySQLClusterSpec) -> u64 {
    parse_duration_seconds(&spec.max_drain_wait).unwrap_or(0)
}

/// A start in the future, from another leader's clock, cannot prolong a hold without bound.
pub(crate) fn is_limit_reached(spec: &MySQLClusterSpec, since: Timestamp, now: Timestamp) -> bool {
    now.as_second().abs_diff(since.as_second()) >= limit_seconds(spec)
}

/// Checks the spec and the time too, so that a hold ends even if the status is no longer updated.
pub(crate) fn holds_evictions(cluster: &MySQLCluster, now: Timestamp) -> bool {
    let spec = &cluster.spec;
    !spec.paused
        && !spec.offline
        && stored_disruption(cluster)
            .is_some_and(|it| !it.limit_reached && !is_limit_reached(spec, it.since.0, now))
}
