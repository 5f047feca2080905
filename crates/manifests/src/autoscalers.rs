//! The annotations that tell cluster-autoscaler and Karpenter whether to remove an instance's node.
//! They are not part of the spec hash, so the operator changes them on running Pods.

use crate::labels::{
    DO_NOT_DISRUPT, DO_NOT_DISRUPT_BY_DEFAULT, Labels, SAFE_TO_EVICT, SAFE_TO_EVICT_BY_DEFAULT,
};
use crate::validate::ValidatedCluster;

/// Each annotation, and the marker that records the value that the operator gave it.
pub const ANNOTATIONS: [(&str, &str); 2] = [
    (SAFE_TO_EVICT, SAFE_TO_EVICT_BY_DEFAULT),
    (DO_NOT_DISRUPT, DO_NOT_DISRUPT_BY_DEFAULT),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClusterPhase {
    /// A standby copies its source. An eviction would discard the copy.
    Seeding,
    Normal,
}

/// The annotations that `spec.podTemplate` leaves to the operator, with their markers.
pub fn default_annotations(cluster: &ValidatedCluster, phase: ClusterPhase) -> Labels {
    let overrides = &cluster.pod_template.annotations;
    let accepts_eviction = overrides.get(SAFE_TO_EVICT).is_some_and(|it| it == "true");
    let (safe_to_evict, do_not_disrupt) = match phase {
        ClusterPhase::Seeding => (Some("false"), Some("true")),
        ClusterPhase::Normal if cluster.replicas > 1 => (Some("true"), None),
        ClusterPhase::Normal if accepts_eviction => (None, None),
        // Evicting a single instance is an outage. Its emptyDirs already stop cluster-autoscaler.
        ClusterPhase::Normal => (None, Some("true")),
    };
    let mut annotations = Labels::new();
    for ((key, marker), value) in ANNOTATIONS.into_iter().zip([safe_to_evict, do_not_disrupt]) {
        if let Some(value) = value.filter(|_| !overrides.contains_key(key)) {
            annotations.extend([key, marker].map(|key| (key.to_owned(), value.to_owned())));
        }
    }
    annotations
}
