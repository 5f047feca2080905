//! Volumes that no instance uses.

use std::fmt::{Display, Formatter};

use super::Observed;
use crate::record::{Ordinal, Record, VolumeGeneration};

/// A PVC of this cluster that no Pod uses and the HA record assigns to no instance. Terminating
/// PVCs are excluded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnusedPvc {
    /// The instance that used the PVC.
    pub ordinal: Ordinal,
    pub generation: u32,
    pub uid: String,
    /// The retention annotations, if present.
    pub retention: Option<RetentionMark>,
}

impl UnusedPvc {
    /// Whether the PVC is retained for a reason other than replacement, such as one a user wrote.
    pub(crate) fn is_manually_retained(&self) -> bool {
        let kept = self.retention.as_ref();
        kept.is_some_and(|kept| matches!(kept.reason, RetentionReason::Other(_)))
    }
}

/// The annotations on a retained PVC.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RetentionMark {
    /// The value of the `kept-since` annotation; empty if a user set only `kept-because`.
    pub since: String,
    /// The time since then; `None` if the timestamp is invalid or in the future.
    pub age_seconds: Option<u64>,
    pub reason: RetentionReason,
}

/// The `kept-because` annotation. Only replaced PVCs expire, so a user can keep a PVC by writing
/// any other reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RetentionReason {
    /// The instance was rebuilt on this volume generation.
    Replaced(u32),
    /// Any other text, possibly empty.
    Other(String),
}

/// Stored in a PVC annotation and parsed again, so this text must not be reworded.
const REPLACED_BY: &str = "it was replaced by generation ";

impl RetentionReason {
    /// Parses the annotation value.
    pub fn parse(text: &str) -> Self {
        let by = text
            .strip_prefix(REPLACED_BY)
            .and_then(|generation| generation.parse().ok());
        by.map_or_else(|| Self::Other(text.to_owned()), Self::Replaced)
    }
}

impl Display for RetentionReason {
    fn fmt(&self, f: &mut Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Replaced(by) => write!(f, "{REPLACED_BY}{by}"),
            Self::Other(text) => f.write_str(text),
        }
    }
}

impl Observed {
    /// The next record, with a new volume generation for the instance. `None` if the PVCs are not
    /// known yet.
    pub fn record_with_new_volume(&self, ordinal: Ordinal) -> Option<Record> {
        Some(self.record_with_volume(ordinal, self.free_generation(ordinal)?))
    }

    /// A generation above that of every existing PVC, so that no old data is reused even after a
    /// status restore. A prepared PVC is skipped too, because it may be bound to a lost node.
    pub(crate) fn free_generation(&self, ordinal: Ordinal) -> Option<u32> {
        let prepared = self.prepared_pvcs.iter().filter(|it| it.ordinal == ordinal);
        let unused = self
            .unused_pvcs
            .present()?
            .iter()
            .filter(|volume| volume.ordinal == ordinal);
        let instance = self.instances.get(&ordinal);
        let pvc = instance.and_then(|instance| instance.pvc.present());
        let newest = unused
            .map(|volume| volume.generation)
            .chain(pvc.map(|pvc| pvc.generation))
            .chain(prepared.map(|pvc| pvc.generation))
            .fold(self.record.generation(ordinal), u32::max);
        Some(newest + 1)
    }

    pub(crate) fn record_with_volume(&self, ordinal: Ordinal, generation: u32) -> Record {
        let mut next = self.record.next();
        next.generations.retain(|entry| entry.ordinal != ordinal);
        next.generations.push(VolumeGeneration {
            ordinal,
            generation,
        });
        next
    }

    pub(crate) fn unused_pvc_name(&self, volume: &UnusedPvc) -> String {
        format!("data-{}-{}", self.name(volume.ordinal), volume.generation)
    }

    /// The name of an instance's current PVC.
    pub(crate) fn pvc_name(&self, ordinal: Ordinal) -> String {
        let pvc = self
            .instances
            .get(&ordinal)
            .and_then(|instance| instance.pvc.present());
        let generation = pvc.map_or_else(|| self.record.generation(ordinal), |pvc| pvc.generation);
        format!("data-{}-{generation}", self.name(ordinal))
    }
}
