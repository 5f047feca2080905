//! Where the data of a cluster without a primary comes from, and whether its PVCs fit the spec.

use std::collections::BTreeMap;

use crate::record::{Ordinal, VolumeGeneration};

/// What decides the first start of a cluster. It is empty once a primary is recorded.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FirstStart {
    /// A PVC of this cluster has had a role. That outlasts the cluster's status and Pods.
    pub has_served: bool,
    /// `spec.restore` or a selected predecessor names the backups for the first instance.
    pub has_restore_source: bool,
    pub pending_restore: Option<PendingRestore>,
    pub restored_pvc: Option<RestoredPvc>,
    /// Set if the PVCs show that no client can have used the cluster, and that it is not meant to
    /// use earlier data.
    pub never_started: Option<FirstPvcs>,
}

/// A restore that has not put its data on the first volume, or has not selected its source yet.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PendingRestore {
    /// The message of the condition `Restored`.
    pub message: Option<String>,
    /// That condition is False.
    pub is_failing: bool,
    /// An earlier cluster has left data, and the `ignore-volumes` annotation does not name it.
    pub has_unignored_data: bool,
    /// The generations that avoid the names of earlier clusters' PVCs; empty if there are none.
    pub free_generations: Vec<VolumeGeneration>,
}

/// The first instance's PVC, as prepared by `kubectl katazuke restore --replace`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RestoredPvc {
    pub generation: u32,
    /// The PVC exists and belongs to this cluster.
    pub is_own: bool,
}

/// The PVCs of a cluster that has never started.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FirstPvcs {
    /// The replaceable PVCs of the recorded generations that were bound under another spec.
    pub outdated: BTreeMap<Ordinal, OutdatedPvc>,
    /// A PVC that was never bound, and about which Kubernetes has reported an event.
    pub unbound: Option<UnboundPvc>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OutdatedPvc {
    pub change: PvcChange,
    /// This cluster created the PVC, rather than an earlier one with its name.
    pub is_own: bool,
}

/// How the spec has changed since a PVC was requested.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PvcChange {
    /// The volume cannot satisfy the class, the size or the permitted nodes.
    Unsuitable,
    /// Other scheduling rules or resources may rule out the volume's node or zone.
    Scheduling,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UnboundPvc {
    WithClass,
    /// Kubernetes reports that its StorageClass does not exist.
    WithMissingClass,
    WithoutClass,
}
