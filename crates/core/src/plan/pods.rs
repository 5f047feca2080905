//! Creates missing Pods and restarts outdated ones, one at a time. A Pod is created only after its
//! predecessor is confirmed gone.

use super::Steps;
use crate::action::{Action, Directive};
use crate::adoption::{newest_volume, takes_over};
use crate::by_hand;
use crate::last_use;
use crate::observed::{Mysqld, Observed, Pod, Seen};
use crate::reason::PodDeletionCause;
use crate::record::Ordinal;
use crate::standing::{Standing, standing};

/// Creates Pods for required instances, including recorded members beyond `spec.replicas`. Waits
/// while the agent of a force-deleted Pod still responds.
pub(super) fn missing(observed: &Observed) -> Vec<Action> {
    absent(observed)
        .filter_map(|ordinal| {
            // Adoption uses only existing volumes.
            let generation = match takes_over(observed) {
                true => newest_volume(observed, ordinal)?,
                false => observed.record.generation(ordinal),
            };
            Some(Action::CreateInstance {
                ordinal,
                generation,
            })
        })
        .collect()
}

/// The required instances that have neither a Pod nor a responding agent.
fn absent(observed: &Observed) -> impl Iterator<Item = Ordinal> {
    let instances = observed.instances.iter();
    instances
        .filter(|(ordinal, instance)| {
            observed.is_needed(**ordinal)
                && instance.pod.is_absent()
                && instance.agent.present().is_none()
        })
        .map(|(ordinal, _)| *ordinal)
}

/// Creates Pods on each instance's newest existing volume, so that the agents can report their
/// stored records while `status.ha` is stale (R4).
pub(super) fn to_be_heard(observed: &Observed) -> Vec<Action> {
    let mut actions = ended(observed).others;
    actions.extend(absent(observed).filter_map(|ordinal| {
        Some(Action::CreateInstance {
            ordinal,
            generation: newest_volume(observed, ordinal)?,
        })
    }));
    actions
}

/// For `spec.offline`, stops every mysqld and deletes the Pods. PVCs are kept.
pub(super) fn offline(observed: &Observed) -> Steps {
    let mut steps = Steps::default();
    for (ordinal, instance) in &observed.instances {
        let Seen::Present(pod) = &instance.pod else {
            continue;
        };
        let running = observed
            .agent(*ordinal)
            .is_some_and(|agent| !matches!(agent.mysqld, Mysqld::Gated { .. }));
        if running {
            steps.order(observed, *ordinal, Directive::Stop);
        } else if !pod.deleting {
            steps.push(delete(*ordinal, pod, PodDeletionCause::Offline));
        }
    }
    steps
}

fn delete(ordinal: Ordinal, pod: &Pod, cause: PodDeletionCause) -> Action {
    Action::DeletePod {
        ordinal,
        uid: pod.uid.clone(),
        why: cause.to_string(),
    }
}

/// Restarts one outdated Pod: replicas first, and the primary after a switchover.
pub(super) fn restarts(observed: &Observed) -> Steps {
    let mut steps = repairs(observed);
    if outdated(observed).any(|(ordinal, pod)| is_ill(observed, ordinal, pod)) {
        return steps;
    }
    let primary = observed.record.primary_ordinal();
    let alone = observed.spec.replicas == 1;
    // A surplus Pod would not be recreated, so its volume could no longer be compared.
    let mut staying = outdated(observed).filter(|(ordinal, _)| !observed.is_extra(*ordinal));
    let next = staying.find(|(ordinal, _)| {
        (Some(*ordinal) != primary || alone) && !last_use::is_held(observed, *ordinal)
    });
    if let Some((ordinal, pod)) = next
        && others_are_well(observed, ordinal)
    {
        steps.push(delete(ordinal, pod, PodDeletionCause::Outdated));
    }
    steps
}

/// Restarts an outdated, unhealthy Pod immediately, because the new spec may fix it.
pub(super) fn repairs(observed: &Observed) -> Steps {
    let mut steps = ended(observed);
    let ill = outdated(observed).find(|(ordinal, pod)| is_ill(observed, *ordinal, pod));
    if let Some((ordinal, pod)) = ill {
        steps.push(delete(ordinal, pod, PodDeletionCause::OutdatedAndUnhealthy));
    }
    steps
}

/// Replaces Pods that cannot recover by themselves, even if no agent is reachable. A member's Pod
/// that may have run is left for the kubelet to restart, because a failover may need its
/// incarnation (fo-2).
pub(super) fn revivals(observed: &Observed) -> Steps {
    let mut steps = ended(observed);
    for (ordinal, pod) in outdated(observed) {
        let proves = observed.record.acker(ordinal).is_some() && !never_ran(pod);
        if pod.trouble.is_some() && observed.agent(ordinal).is_none() && !proves {
            steps.push(delete(
                ordinal,
                pod,
                PodDeletionCause::OutdatedAndNotStarting,
            ));
        }
    }
    steps
}

/// Whether the Pod's reason implies that no container was created. See the kubelet's
/// `images/types.go` and `kuberuntime/kuberuntime_container.go`.
fn never_ran(pod: &Pod) -> bool {
    let reason = pod.trouble_reason.as_deref();
    reason.is_some_and(|reason| {
        [
            "Unschedulable",
            "ErrImagePull",
            "ImagePullBackOff",
            "ErrImageNeverPull",
            "InvalidImageName",
            "CreateContainerConfigError",
        ]
        .contains(&reason)
    })
}

fn ended(observed: &Observed) -> Steps {
    let mut steps = Steps::default();
    for (ordinal, instance) in &observed.instances {
        let Some(pod) = instance
            .pod
            .present()
            .filter(|pod| pod.ended && !pod.deleting)
        else {
            continue;
        };
        steps.push(delete(*ordinal, pod, PodDeletionCause::Terminated));
    }
    steps
}

/// The outdated Pods, excluding terminating and manually fenced ones.
fn outdated(observed: &Observed) -> impl Iterator<Item = (Ordinal, &Pod)> {
    let instances = observed.instances.iter();
    let free = instances.filter(move |(ordinal, _)| !by_hand::is_left_alone(observed, **ordinal));
    free.filter_map(|(ordinal, instance)| {
        Some((
            *ordinal,
            instance
                .pod
                .present()
                .filter(|pod| pod.outdated && !pod.deleting)?,
        ))
    })
}

fn is_ill(observed: &Observed, ordinal: Ordinal, pod: &Pod) -> bool {
    let fails_to_start = observed.agent(ordinal).is_some_and(
        |agent| matches!(agent.mysqld, Mysqld::Gated { failed_starts, .. } if failed_starts > 0),
    );
    let fails_to_work = observed
        .agent(ordinal)
        .is_some_and(|agent| agent.job_failure.is_some());
    fails_to_start || fails_to_work || (pod.trouble.is_some() && observed.agent(ordinal).is_none())
}

pub(crate) fn others_are_well(observed: &Observed, except: Ordinal) -> bool {
    let primary = observed.record.primary_ordinal();
    (0..observed.spec.replicas)
        .map(Ordinal)
        .filter(|ordinal| *ordinal != except && Some(*ordinal) != primary)
        .all(|ordinal| stays(observed, ordinal) && standing(observed, ordinal) == Standing::Acker)
        && observed.record.transition.is_none()
}

/// False if the Pod is terminating or due to move to a new volume, even while it still
/// acknowledges.
fn stays(observed: &Observed, ordinal: Ordinal) -> bool {
    let instance = observed.instances.get(&ordinal);
    let pod = instance.and_then(|instance| instance.pod.present());
    let claim = instance.and_then(|instance| instance.claim.present());
    let newest = observed.record.generation(ordinal);
    pod.is_some_and(|pod| !pod.deleting && !pod.ended)
        && claim.is_none_or(|claim| claim.generation >= newest)
        && observed
            .agent(ordinal)
            .is_some_and(|agent| !agent.terminating)
}

/// Whether only the primary is outdated and all replicas are healthy, so it can switch over.
pub(super) fn primary_is_last_outdated(observed: &Observed) -> bool {
    let Some(primary) = observed.record.primary_ordinal() else {
        return false;
    };
    let outdated: Vec<Ordinal> = outdated(observed).map(|(ordinal, _)| ordinal).collect();
    outdated == [primary] && observed.spec.replicas > 1 && others_are_well(observed, primary)
}
