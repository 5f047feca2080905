//! Observes what decides the first start of a cluster: its restore, and the state of its PVCs.

use std::collections::BTreeMap;
use std::sync::Arc;

use api::{MySQLCluster, RESTORED, Reason};
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use katazuke_core::Ordinal;
use katazuke_core::observed::{
    FirstPvcs, FirstStart, OutdatedPvc, PendingRestore, PvcChange, RestoredPvc, UnboundPvc,
};
use kube::ResourceExt;
use manifests::backup::predecessor::effective_restore;
use manifests::names;
use manifests::origin::Origin;

use super::SnapshotInputs;
use crate::backup::awaits_restore;
use crate::context::ResourceReport;
use crate::context::backup::BackupReport;
use crate::model::earlier_volumes::EarlierVolumes;
use crate::model::first_volumes::{
    Expansion, class_of, has_never_started, has_scheduling_changed, has_unsuitable_volume,
    is_replaceable, was_never_bound,
};
use crate::model::pod_diagnosis::missing_class;
use crate::model::pvc_usage::is_cluster_pvc;

pub(super) fn observe_first_start(
    inputs: &SnapshotInputs<'_>,
    resources: &ResourceReport,
    backup: &BackupReport,
) -> FirstStart {
    let cluster = inputs.cluster;
    // Until the cache is synced, the restored PVC counts as missing and no generation as free, so a
    // restore only waits.
    let pvcs = || inputs.pvcs.iter().flatten().map(|(_, pvc)| &**pvc);
    let volumes = EarlierVolumes::new(cluster, pvcs());
    let restored = backup.condition(RESTORED);
    let synced = inputs.pvcs.as_ref();
    FirstStart {
        has_served: volumes.has_cluster_served(),
        has_restore_source: effective_restore(cluster).is_some(),
        pending_restore: awaits_restore(cluster).then(|| PendingRestore {
            message: restored.map(|it| it.message.clone()),
            is_failing: restored.is_some_and(|it| it.status == "False"),
            has_unignored_data: volumes.uid_to_ignore().is_some(),
            free_generations: volumes.free_generations(),
        }),
        restored_pvc: Origin::of(cluster).restored_generation().map(|generation| {
            let name = names::pvc(&cluster.name_any(), 0, generation);
            let pvc = synced.and_then(|pvcs| pvcs.get(&name));
            let is_own = pvc.is_some_and(|it| is_cluster_pvc(cluster, it));
            RestoredPvc { generation, is_own }
        }),
        never_started: synced
            .filter(|_| has_never_started(cluster, pvcs()))
            .map(|pvcs| observe_first_pvcs(inputs, resources, pvcs)),
    }
}

fn observe_first_pvcs(
    inputs: &SnapshotInputs<'_>,
    resources: &ResourceReport,
    pvcs: &BTreeMap<String, Arc<PersistentVolumeClaim>>,
) -> FirstPvcs {
    let cluster = inputs.cluster;
    let replicas = u32::try_from(cluster.spec.replicas).unwrap_or(0);
    let outdated = (0..replicas).map(Ordinal).filter_map(|ordinal| {
        let generation = inputs.record.generation(ordinal);
        let pvc = pvcs.get(&names::pvc(&cluster.name_any(), ordinal.0, generation))?;
        Some((ordinal, compare_with_spec(cluster, resources, pvc)?))
    });
    let events = inputs.event_messages;
    let stuck = pvcs
        .values()
        .find(|pvc| was_never_bound(pvc) && pvc.uid().is_some_and(|uid| events.contains_key(&uid)));
    FirstPvcs {
        outdated: outdated.collect(),
        unbound: stuck.map(|pvc| match class_of(pvc) {
            Some(_) if missing_class(pvc, events).is_some() => UnboundPvc::WithMissingClass,
            Some(_) => UnboundPvc::WithClass,
            None => UnboundPvc::WithoutClass,
        }),
    }
}

fn compare_with_spec(
    cluster: &MySQLCluster,
    resources: &ResourceReport,
    pvc: &PersistentVolumeClaim,
) -> Option<OutdatedPvc> {
    let spec = &resources.valid_spec.as_ref()?.cluster;
    let is_own = is_cluster_pvc(cluster, pvc);
    let conditions = &resources.conditions;
    let is_rejected = conditions
        .iter()
        .any(|it| it.reason == Reason::VolumeCannotGrow);
    // The PVC that an earlier cluster has left is never expanded.
    let expansion = if is_rejected || !is_own {
        Expansion::Impossible
    } else {
        Expansion::Possible
    };
    let change = if has_unsuitable_volume(spec, pvc, expansion) {
        PvcChange::Unsuitable
    } else if has_scheduling_changed(spec, pvc) {
        PvcChange::Scheduling
    } else {
        return None;
    };
    is_replaceable(pvc).then_some(OutdatedPvc { change, is_own })
}
