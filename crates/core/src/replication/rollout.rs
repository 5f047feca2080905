//! Finds outdated Pods and chooses the next one to restart.

use crate::observed::{Observed, Pod, Seen};
use crate::record::Ordinal;
use crate::replication::classified::Classified;
use crate::replication::disruption::{
    DisruptionBlocker, check_disruption, check_update, is_behind,
};
use crate::replication::replica_state::ReplicaState;
use crate::replication::switchover::is_primary_pod_deleted;
use crate::requests::manual_fence;
use crate::storage::terminating_pvc;

/// The outdated Pods, excluding terminating and manually fenced ones.
pub(crate) fn outdated_pods(observed: &Observed) -> impl Iterator<Item = (Ordinal, &Pod)> {
    let unfenced = observed
        .instances
        .iter()
        .filter(move |(ordinal, _)| !manual_fence::is_active_or_imminent(observed, **ordinal));
    unfenced.filter_map(|(ordinal, instance)| {
        Some((
            *ordinal,
            instance
                .pod
                .present()
                .filter(|pod| pod.outdated && !pod.deleting)?,
        ))
    })
}

/// The desired instances other than the primary and `except`.
pub(crate) fn other_replicas(
    observed: &Observed,
    except: Ordinal,
) -> impl Iterator<Item = Ordinal> {
    let primary = observed.record.primary_ordinal();
    (0..observed.spec.replicas)
        .map(Ordinal)
        .filter(move |ordinal| *ordinal != except && Some(*ordinal) != primary)
}

/// A former primary that only keeps its clients out counts, because it can acknowledge and take over.
pub(crate) fn is_healthy_replica(observed: &Classified<'_>, ordinal: Ordinal) -> bool {
    let state = observed.replica_state(ordinal);
    is_pod_stable(observed, ordinal)
        && matches!(state, ReplicaState::Acker | ReplicaState::Draining)
}

pub(crate) fn other_replicas_healthy(observed: &Classified<'_>, except: Ordinal) -> bool {
    other_replicas(observed, except).all(|ordinal| is_healthy_replica(observed, ordinal))
        && observed.record.transition.is_none()
}

/// False if the Pod is terminating or due to move to a new volume, even while it still
/// acknowledges.
pub(crate) fn is_pod_stable(observed: &Observed, ordinal: Ordinal) -> bool {
    let instance = observed.instances.get(&ordinal);
    let pod = instance.and_then(|instance| instance.pod.present());
    let pvc = instance.and_then(|instance| instance.pvc.present());
    let newest = observed.record.generation(ordinal);
    pod.is_some_and(|pod| !pod.deleting && !pod.terminated)
        && pvc.is_none_or(|pvc| pvc.generation >= newest)
        && observed
            .agent(ordinal)
            .is_some_and(|agent| !agent.terminating)
}

/// The next instance of a rollout, and whether it may be disrupted now. The primary is last.
pub(crate) fn next_restart(
    observed: &Classified<'_>,
) -> Option<(Ordinal, Result<(), DisruptionBlocker>)> {
    // A surplus Pod would not be recreated, so its volume could no longer be compared.
    let staying = outdated_pods(observed)
        .map(|(ordinal, _)| ordinal)
        .filter(|it| {
            !observed.is_surplus(*it) && !terminating_pvc::is_pod_protected(observed, *it)
        });
    let primary = observed.record.primary_ordinal();
    staying
        .map(|ordinal| (ordinal, check_update(observed, ordinal)))
        .min_by_key(|(ordinal, check)| {
            let is_current = !is_behind(observed, *ordinal);
            // Of the replicas that may restart, one that is behind is missed least.
            (
                Some(*ordinal) == primary,
                check.is_err(),
                check.is_ok() && is_current,
            )
        })
}

/// Whether only the primary is outdated, and the replicas are ready for its switchover.
pub(crate) fn primary_is_last_outdated(observed: &Classified<'_>) -> bool {
    let Some(primary) = observed.record.primary_ordinal() else {
        return false;
    };
    let outdated: Vec<Ordinal> = outdated_pods(observed)
        .map(|(ordinal, _)| ordinal)
        .collect();
    outdated == [primary]
        && observed.spec.replicas > 1
        && check_disruption(observed, primary).is_ok()
}

/// The primary, if no other instance could take over from it.
pub(crate) fn only_instance(observed: &Observed) -> Option<Ordinal> {
    let primary = observed.record.primary_ordinal()?;
    let is_alone = observed.spec.replicas == 1 && observed.record.ackers.is_empty();
    (is_alone && !observed.is_surplus(primary)).then_some(primary)
}

/// Whether the outdated Pod of the only instance is shutting down. Used only for reporting. A Pod
/// that stays after its agent fell silent, or takes its PVC with it, is not a routine restart.
pub fn is_only_instance_restarting(observed: &Observed) -> bool {
    let Some(instance) = only_instance(observed).and_then(|it| observed.instances.get(&it)) else {
        return false;
    };
    let is_silent = matches!(&instance.agent, Seen::Unknown(failure)
        if failure.milliseconds >= observed.spec.silence_milliseconds);
    instance.pod.present().is_some_and(|pod| pod.outdated)
        && instance.pvc.present().is_some_and(|pvc| !pvc.deleting)
        && is_primary_pod_deleted(observed)
        && !is_silent
}
