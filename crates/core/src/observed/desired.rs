//! The desired state from the spec and annotations, and the durations of timed conditions.

use std::collections::{BTreeMap, BTreeSet};

use gtid::GtidSet;

use super::SourceRequest;
use crate::record::{DurabilityLevel, Ordinal};

/// How long each condition in [`crate::waits`] has held. A new leader starts from zero.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WaitDurations {
    /// The primary has too few semi-sync replicas.
    pub too_few_ackers_milliseconds: u64,
    /// The primary does not accept writes.
    pub unwritable_milliseconds: u64,
    /// The primary's volume is full.
    pub disk_full_milliseconds: u64,
    /// The Kubernetes-managed endpoints of the primary Service lack the primary.
    pub misrouted_milliseconds: u64,
    /// The role labels would not select exactly the writable primary.
    pub mislabeled_milliseconds: u64,
    /// The primary Service is pinned although the role labels are correct.
    pub redundant_pin_milliseconds: u64,
    /// The members are being fenced or a new primary is being promoted.
    pub moving_primary_milliseconds: u64,
    /// A semi-sync replica is lagging.
    pub lagging_milliseconds: BTreeMap<Ordinal, u64>,
    /// A volume has high fsync latency.
    pub slow_milliseconds: BTreeMap<Ordinal, u64>,
    /// An applier is stopped by a disk-full error.
    pub applier_stopped_milliseconds: BTreeMap<Ordinal, u64>,
    /// The primary is read-only for a switchover.
    pub frozen_milliseconds: u64,
    /// The time since an instance's last rejected or timed-out switchover freeze.
    pub freeze_failed_milliseconds: BTreeMap<Ordinal, u64>,
    /// The time since the primary Service last routed to a former primary.
    pub stale_endpoint_milliseconds: BTreeMap<Ordinal, u64>,
    /// A member is ready to take over from a primary that is still starting.
    pub overtaken_milliseconds: u64,
    /// The time since each replica was last behind, if that was recently.
    pub caught_up_milliseconds: BTreeMap<Ordinal, u64>,
    /// The same for a receive backlog, until the replica is seen to have everything.
    pub received_late_milliseconds: BTreeMap<Ordinal, u64>,
    /// What the primary had committed long enough ago for a current replica to have it.
    pub earlier_gtids: GtidSet,
}

/// The part of the spec that clustering depends on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Spec {
    /// The desired number of instances.
    pub replicas: u32,
    /// The desired durability level.
    pub acknowledge: DurabilityLevel,
    /// What commits do when too few semi-sync replicas are attached.
    pub when_short: ReplicaShortagePolicy,
    /// Whether the primary serves reads before k replicas hold all its data.
    pub reads: ReadPolicy,
    /// The lag beyond which a replica leaves the replica Service; 0 means no limit.
    pub max_replica_lag_seconds: u64,
    /// The failure detection timeout.
    pub silence_milliseconds: u64,
    /// Whether re-cloning needs approval.
    pub rebuild: RebuildPolicy,
    /// What happens to a PVC after a scale-down.
    pub on_scale_down: ScaleDownPolicy,
    /// Retention of replaced PVCs, at least that of rolled-back transactions; 0 means forever.
    pub keep_old_volume_seconds: u64,
    /// Retention of rolled-back transactions; 0 means forever.
    pub keep_archive_seconds: u64,
    /// Whether `spec.adopt` or the `adopt-volumes` annotation names a deleted cluster whose volumes are reused.
    pub adopts: bool,
    /// `spec.source`, if set.
    pub source: Option<SourceRequest>,
    /// The demotion that `source` requests, or that its promotion names.
    pub demotion_id: Option<String>,
    pub mode: OperatingMode,
}

/// Spec changes that are deferred to protect the data on a terminating PVC.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeferredChanges {
    /// `spec.offline`.
    pub offline: bool,
    /// `spec.replicas`, if it requests a scale-down.
    pub replicas: Option<u32>,
}

/// `spec.durability.whenShort`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReplicaShortagePolicy {
    /// Commits wait for replicas.
    Block,
    /// Commits continue without acknowledgements (k = 0).
    Continue,
}

/// `spec.reads`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadPolicy {
    /// Reads are enabled after a timeout.
    Available,
    /// Reads stay disabled until writes are enabled.
    Strict,
}

/// `spec.rebuild.policy`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RebuildPolicy {
    /// Re-clone automatically if no acknowledged data is lost.
    Auto,
    /// Re-clone only with approval.
    Manual,
}

/// `spec.deletion.onScaleDown`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScaleDownPolicy {
    /// Retain the PVC.
    Retain,
    /// Delete the PVC if the primary has all its transactions.
    Delete,
}

/// The operating mode of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OperatingMode {
    /// Normal.
    Run,
    /// `spec.paused`: observe and report, act on nothing.
    Paused,
    /// `spec.offline`: stop all instances, keep the volumes.
    Offline,
    /// The resource is being deleted.
    Deleting,
}

/// A switchover requested by annotation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SwitchoverRequest {
    /// The idempotency key.
    pub id: String,
    /// The target instance; `None` selects the best replica.
    pub to: Option<Ordinal>,
}

/// The `mysql.katazuke.dev/fenced` annotation. It is declarative and applies while present.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ManualFences {
    /// The instances that the annotation names.
    pub requested: BTreeSet<Ordinal>,
    /// Those that the status already shows as fenced. An administrator may be working on them.
    pub active: BTreeSet<Ordinal>,
    /// Entries that are not instance names.
    pub invalid: Vec<String>,
}

impl ManualFences {
    /// Parses instance names separated by commas or whitespace.
    pub fn parse(cluster: &str, text: &str) -> Self {
        let mut fences = Self::default();
        let entries = text.split(|c: char| c == ',' || c.is_whitespace());
        for entry in entries.filter(|entry| !entry.is_empty()) {
            let number = entry
                .strip_prefix(cluster)
                .and_then(|rest| rest.strip_prefix('-')?.parse().ok());
            match number {
                Some(number) => {
                    fences.requested.insert(Ordinal(number));
                }
                None => fences.invalid.push(entry.to_owned()),
            }
        }
        fences
    }
}
