//! Starts a new cluster on the PVCs that `kubectl katazuke restore --replace` has prepared.
//!
//! The plugin labels them only after the HA record has their generation, and the restored PVC last.
//! From then on, this is an ordinary first start, in which the agent installs the restored data.

use api::MySQLCluster;
use katazuke_core::observed::OperatingMode;
use katazuke_core::record::VolumeGeneration;
use katazuke_core::{Action, Judgement, Observed, Ordinal, Plan, Situation, Version};
use manifests::names;
use manifests::replacement::restored_generation;

use super::managed_cluster::ManagedCluster;
use crate::model::earlier_volumes::EarlierVolumes;
use crate::model::pvc_usage::is_cluster_pvc;

/// Instances that are added later must also avoid the names of the replaced cluster's PVCs.
const INSTANCES_MAX: u32 = 9;

/// Replaces the plan until the cluster has the restored PVC. The plan would create an empty one.
pub(super) fn wait_for_pvc(
    managed: &ManagedCluster,
    cluster: &MySQLCluster,
    observed: &Observed,
    judgement: &mut Judgement,
    plan: &mut Plan,
) {
    let is_starting = observed.record.primary.is_none() && observed.spec.mode == OperatingMode::Run;
    let Some(generation) = restored_generation(cluster).filter(|_| is_starting) else {
        return;
    };
    let name = names::pvc(&observed.cluster, 0, generation);
    let pvcs = managed.context.caches.pvcs.for_cluster(&managed.key);
    let volumes = EarlierVolumes::new(cluster, pvcs.values().map(|pvc| &**pvc));
    let has_pvc = pvcs
        .get(&name)
        .is_some_and(|it| is_cluster_pvc(cluster, it));
    // A cluster that has served has only lost its status.
    if has_pvc || volumes.has_cluster_served() {
        return;
    }
    judgement.situation = Situation::Bootstrapping;
    judgement.why = format!(
        "No instance starts until the restored PVC {name} belongs to this cluster. If `kubectl \
         katazuke restore --replace` was interrupted, run it again."
    );
    let mut instances = observed.instances.values();
    let is_new = observed.record.version == Version(0)
        && observed.unused_pvcs.present().is_some()
        && instances.all(|instance| instance.pod.is_absent());
    *plan = if is_new {
        let mut record = observed.record.next();
        let entry = |ordinal| VolumeGeneration {
            ordinal: Ordinal(ordinal),
            generation,
        };
        record.generations = (0..INSTANCES_MAX).map(entry).collect();
        Plan::Do(vec![Action::WriteRecord(Box::new(record))])
    } else {
        Plan::Wait(judgement.why.clone())
    };
}
