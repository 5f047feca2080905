//! The volumes whose Node is deleted, and the clusters that are rebuilding an instance. Both are
//! found again after a restart, which only lengthens the wait for a Node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::time::Duration;

use katazuke_core::observed::{LostNode, ObservationFailure, Seen};
use katazuke_core::situation::lost_node::REBUILDING_CLUSTERS_MAX;
use tokio::time::Instant;

use crate::agents::saturating_millis;
use crate::k8s::cache::ClusterKey;
use crate::k8s::lock;
use crate::model::volume_host::VolumeHost;

/// How long a rebuild counts while the caches may not show it yet.
const CACHE_DELAY_MAX: Duration = Duration::from_mins(1);
/// How long a rebuild counts while its Pod has no node. New nodes can take minutes to arrive, but
/// a Pod that fits none must not hold up other clusters forever.
const UNSCHEDULED_REBUILD_MAX: Duration = Duration::from_mins(30);

#[derive(Clone)]
pub(crate) enum Finding {
    /// The volume's only host has had no Node since then.
    Lost(VolumeHost, Instant),
    /// The reason why the PersistentVolume or the Nodes could not be read.
    Unknown(String),
}

#[derive(Default)]
pub struct LostNodes {
    /// By the UID of the PVC.
    findings: Mutex<BTreeMap<String, Finding>>,
    /// When each cluster's rebuild began, or was last seen with a scheduled Pod.
    rebuilds: Mutex<BTreeMap<ClusterKey, Instant>>,
}

impl LostNodes {
    pub(crate) fn observe(&self, cluster: &ClusterKey, pvc_uid: &str) -> Seen<LostNode> {
        match self.finding(pvc_uid) {
            Some(Finding::Lost(host, since)) => Seen::Present(LostNode {
                name: host.name,
                milliseconds: saturating_millis(since.elapsed()),
                rebuilds_ahead: rebuilds_ahead(&lock(&self.rebuilds), cluster),
            }),
            Some(Finding::Unknown(reason)) => Seen::Unknown(ObservationFailure {
                milliseconds: 0,
                reason,
            }),
            None => Seen::Absent,
        }
    }

    pub(crate) fn finding(&self, pvc_uid: &str) -> Option<Finding> {
        lock(&self.findings).get(pvc_uid).cloned()
    }

    pub(crate) fn set_finding(&self, pvc_uid: &str, finding: Option<Finding>) {
        let mut findings = lock(&self.findings);
        match finding {
            Some(finding) => findings.insert(pvc_uid.to_owned(), finding),
            None => findings.remove(pvc_uid),
        };
    }

    pub(crate) fn retain_findings(&self, keeps: impl Fn(&str, &Finding) -> bool) {
        lock(&self.findings).retain(|pvc_uid, finding| keeps(pvc_uid, finding));
    }

    /// Counts the cluster as rebuilding. Returns false if others have reached the limit meanwhile.
    pub(crate) fn begin_rebuild(&self, cluster: &ClusterKey) -> bool {
        let mut rebuilds = lock(&self.rebuilds);
        let has_room = rebuilds_ahead(&rebuilds, cluster) < REBUILDING_CLUSTERS_MAX;
        rebuilds.extend(has_room.then(|| (cluster.clone(), Instant::now())));
        has_room
    }

    /// Takes the clusters with an `unfinished` rebuild, and those among them that are `running` it.
    pub(crate) fn update_rebuilds(
        &self,
        unfinished: &BTreeSet<ClusterKey>,
        running: BTreeSet<ClusterKey>,
    ) {
        let mut rebuilds = lock(&self.rebuilds);
        rebuilds.extend(running.into_iter().map(|it| (it, Instant::now())));
        rebuilds.retain(|cluster, at| {
            at.elapsed() < CACHE_DELAY_MAX
                || (unfinished.contains(cluster) && at.elapsed() < UNSCHEDULED_REBUILD_MAX)
        });
    }
}

/// A cluster clones one instance at a time, so it counts once however many it has lost.
fn rebuilds_ahead(rebuilds: &BTreeMap<ClusterKey, Instant>, cluster: &ClusterKey) -> usize {
    if rebuilds.contains_key(cluster) {
        0
    } else {
        rebuilds.len()
    }
}
