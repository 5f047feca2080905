//! When a cluster must wait for restored data. A Pod that started earlier would get an empty
//! database (fs-1 to fs-3).

use crate::observed::{Observed, OperatingMode, PendingRestore};
use crate::record::Version;

/// The restore from a backup that the instances wait for. An adoption takes precedence.
pub(crate) fn awaited_restore(observed: &Observed) -> Option<&PendingRestore> {
    let restore = observed.first_start.pending_restore.as_ref();
    restore.filter(|_| !observed.spec.adopts)
}

/// Whether the cluster has done nothing yet, and may leave the PVCs of earlier clusters behind.
pub(crate) fn is_new_cluster(observed: &Observed, restore: &PendingRestore) -> bool {
    let mut instances = observed.instances.values();
    observed.record.version == Version(0)
        && observed.spec.mode == OperatingMode::Run
        && instances.all(|instance| instance.pod.present().is_none())
        && !observed.first_start.has_served
        && !restore.has_unignored_data
}

/// The generation of the PVC that `kubectl katazuke restore --replace` has yet to hand over.
///
/// The plugin labels its PVCs only after the HA record has their generation, and the restored PVC
/// last. From then on, this is an ordinary first start, in which the agent installs the data.
pub(crate) fn awaited_pvc_generation(observed: &Observed) -> Option<u32> {
    let pvc = observed.first_start.restored_pvc?;
    let is_starting = observed.record.primary.is_none() && observed.spec.mode == OperatingMode::Run;
    // A cluster that has served has only lost its status.
    (is_starting && !pvc.is_own && !observed.first_start.has_served).then_some(pvc.generation)
}
