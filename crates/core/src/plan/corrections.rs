//! Applies a corrected spec to a cluster that has never started (fs-4). Rolling restarts,
//! scale-downs and volume replacement otherwise wait for a primary, which the mistake may prevent.
//!
//! No PVC is deleted here. An instance with an unsuitable volume moves to a new generation, and its
//! old PVC is retained like any other that was replaced.

use super::pods::delete_pod;
use crate::action::Action;
use crate::observed::{FirstPvcs, Instance, Observed, OutdatedPvc, PvcChange, Volume};
use crate::reason::PodDeletionCause;
use crate::record::{Ordinal, Record};

/// The actions of a correction in progress, which are empty while it waits.
pub(super) fn plan(observed: &Observed) -> Option<Vec<Action>> {
    let pvcs = observed.first_start.never_started.as_ref()?;
    if let Some(record) = record_with_new_volume(observed, pvcs) {
        return Some(vec![Action::WriteRecord(Box::new(record))]);
    }
    let mut instances = observed.instances.iter();
    let deletions: Vec<Action> = instances
        .clone()
        .filter_map(|(ordinal, instance)| pod_deletion(observed, *ordinal, instance))
        .collect();
    // The old Pod's agent may still respond, but its volume must not be initialized.
    let is_leaving = instances.any(|(ordinal, it)| mounts_old_volume(observed, *ordinal, it));
    (is_leaving || !deletions.is_empty()).then_some(deletions)
}

/// Also cancels the initialization of the old volume. The record is written by compare-and-swap, so
/// that volume cannot have become the primary's in the meantime.
fn record_with_new_volume(observed: &Observed, pvcs: &FirstPvcs) -> Option<Record> {
    let ordinal = (0..observed.spec.replicas)
        .map(Ordinal)
        .find(|it| has_other_origin(observed, *it) || needs_other_volume(observed, pvcs, *it))?;
    let mut record = observed.record_with_new_volume(ordinal)?;
    if is_initializing(observed, ordinal) {
        record.bootstrap = None;
        record.standby = false;
    }
    Some(record)
}

fn is_initializing(observed: &Observed, ordinal: Ordinal) -> bool {
    let bootstrap = observed.record.bootstrap.as_ref();
    bootstrap.is_some_and(|it| it.instance == ordinal)
}

fn receives_restore(observed: &Observed, ordinal: Ordinal) -> bool {
    ordinal == Ordinal(0) && observed.first_start.has_restore_source
}

/// Whether `spec.source` was added or removed after the initialization began.
fn has_other_origin(observed: &Observed, ordinal: Ordinal) -> bool {
    is_initializing(observed, ordinal)
        && !receives_restore(observed, ordinal)
        && observed.record.standby != observed.spec.source.is_some()
}

fn needs_other_volume(observed: &Observed, pvcs: &FirstPvcs, ordinal: Ordinal) -> bool {
    pvcs.outdated.get(&ordinal).is_some_and(|pvc| {
        let is_obstacle = match pvc.change {
            PvcChange::Unsuitable => true,
            PvcChange::Scheduling => is_unschedulable(observed, ordinal),
        };
        is_obstacle && may_leave_volume(observed, ordinal, *pvc)
    })
}

/// Whether the Pod fits no node, although no outdated or terminating Pod is in its way.
fn is_unschedulable(observed: &Observed, ordinal: Ordinal) -> bool {
    let instances = &observed.instances;
    let mut pods = instances.values().filter_map(|it| it.pod.present());
    let pod = instances.get(&ordinal).and_then(|it| it.pod.present());
    pods.all(|it| !it.outdated && !it.deleting)
        && pod.is_some_and(|it| it.problem_reason.as_deref() == Some("Unschedulable"))
}

/// A volume is kept if it has data, or if a restore or copy is making progress on it.
fn may_leave_volume(observed: &Observed, ordinal: Ordinal, pvc: OutdatedPvc) -> bool {
    if receives_restore(observed, ordinal) {
        let restore = observed.first_start.pending_restore.as_ref();
        return pvc.is_own && restore.is_some_and(|it| it.is_failing);
    }
    if let Some(agent) = observed.agent(ordinal) {
        let is_empty = matches!(
            agent.volume,
            Volume::Empty | Volume::PartialInitialize | Volume::PartialClone
        );
        return is_empty && (agent.job.is_none() || agent.job_failure.is_some());
    }
    let instance = observed.instances.get(&ordinal);
    let pod = instance.and_then(|it| it.pod.present());
    pvc.is_own && pod.is_some_and(|pod| pod.problem.is_some())
}

fn mounts_old_volume(observed: &Observed, ordinal: Ordinal, instance: &Instance) -> bool {
    let newest = observed.record.generation(ordinal);
    let pvc = instance.pvc.present();
    pvc.is_some_and(|pvc| pvc.generation < newest)
}

/// A running Pod that is surplus or outdated may hold the node or quota that another one needs.
fn pod_deletion(observed: &Observed, ordinal: Ordinal, instance: &Instance) -> Option<Action> {
    let pod = instance.pod.present().filter(|pod| !pod.deleting)?;
    if instance.pvc.is_absent() || instance.pvc.present().is_some_and(|pvc| pvc.deleting) {
        let is_stuck = pod.problem.is_some() && observed.agent(ordinal).is_none();
        return is_stuck.then(|| delete_pod(ordinal, pod, PodDeletionCause::PvcDeleted));
    }
    let cause = if mounts_old_volume(observed, ordinal, instance) {
        PodDeletionCause::Rebuild {
            generation: observed.record.generation(ordinal),
            deletes_pvc: false,
        }
    } else if observed.record.bootstrap.is_some() || observed.is_fence_requested(ordinal) {
        return None;
    } else if observed.is_surplus(ordinal) {
        PodDeletionCause::ScaleDown {
            replicas: observed.spec.replicas,
        }
    } else if pod.outdated {
        PodDeletionCause::Outdated
    } else {
        return None;
    };
    Some(delete_pod(ordinal, pod, cause))
}
