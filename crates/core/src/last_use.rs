//! Protects the data on terminating PVCs.
//!
//! A PVC deletion cannot be canceled, and completes when the last Pod that uses the PVC is gone.
//! The operator therefore keeps that Pod until other instances have all its data and the instance
//! is scaled down or moved with `kubectl katazuke rebuild`. It does not block a user's deletion of
//! the Pod, cluster or namespace.

use gtid::GtidSet;

use crate::by_hand;
use crate::message::Render;
use crate::observed::{
    Access, Agent, Claim, Mode, Mysqld, Observed, PutOff, Seen, Server, Spec, Volume,
};
use crate::plan::others_are_well;
use crate::reason::{PvcReleaseBlocker, ScaleDownStep, StorageReason, TerminatingPvcStep};
use crate::record::Ordinal;
use crate::semisync::acknowledging;
use crate::standing::{Standing, standing};

/// With fewer instances, no replica can acknowledge during a rebuild.
const REPLICAS_MIN: u32 = 3;

/// Whether deleting this instance's Pod would delete its data. False once the HA record assigns the
/// instance a newer volume.
pub fn is_last_use(observed: &Observed, ordinal: Ordinal) -> bool {
    let Some(instance) = observed.instances.get(&ordinal) else {
        return false;
    };
    let (Seen::Present(pod), Seen::Present(claim)) = (&instance.pod, &instance.claim) else {
        return false;
    };
    claim.deleting
        && !pod.deleting
        && claim.generation >= observed.record.generation(ordinal)
        && holds_data(observed, ordinal, claim)
}

fn holds_data(observed: &Observed, ordinal: Ordinal, claim: &Claim) -> bool {
    let is_empty = |agent: &Agent| {
        matches!(agent.mysqld, Mysqld::Gated { .. })
            && matches!(
                agent.volume,
                Volume::Empty | Volume::PartialInitialise | Volume::PartialClone
            )
            && agent.archives.is_empty()
    };
    let record = &observed.record;
    let is_member = record.primary_ordinal() == Some(ordinal) || record.acker(ordinal).is_some();
    (claim.served || is_member) && !observed.agent(ordinal).is_some_and(is_empty)
}

fn all(observed: &Observed) -> impl Iterator<Item = Ordinal> {
    let ordinals = observed.instances.keys().copied();
    ordinals.filter(|ordinal| is_last_use(observed, *ordinal))
}

/// Defers `spec.offline` and a scale-down while the instances are needed to copy the data off a
/// terminating PVC.
#[must_use]
pub fn put_off(mut observed: Observed) -> Observed {
    let there: Vec<Ordinal> = all(&observed).collect();
    if observed.record.primary.is_none() || there.is_empty() {
        return observed;
    }
    if observed.spec.mode == Mode::Offline {
        observed.spec.mode = Mode::Run;
        observed.put_off.offline = true;
    }
    let instances = observed.instances.iter();
    let most = instances
        .filter(|(_, instance)| instance.pod.present().is_some())
        .map(|(ordinal, _)| ordinal.0 + 1)
        .max();
    let replicas = observed.spec.replicas;
    // A surplus instance needs no replacement volume.
    if let Some(most) = most.filter(|most| *most > replicas)
        && there.iter().any(|ordinal| !observed.is_extra(*ordinal))
    {
        observed.put_off.replicas = Some(replicas);
        observed.spec.replicas = most;
    }
    observed
}

/// The spec as the user wrote it, including deferred changes.
pub fn asked(observed: &Observed) -> Spec {
    let PutOff { offline, replicas } = observed.put_off;
    let spec = observed.spec.clone();
    Spec {
        mode: if offline { Mode::Offline } else { spec.mode },
        replicas: replicas.unwrap_or(spec.replicas),
        ..spec
    }
}

/// The GTIDs that the instance has and the primary lacks; `None` if empty or unknown.
pub(crate) fn held_alone(observed: &Observed, ordinal: Ordinal) -> Option<GtidSet> {
    let primary = observed.primary_server()?;
    let received = observed.agent(ordinal)?.received()?;
    let more = received.subtract(&primary.written());
    // The primary's own transactions may be newer than its last report.
    let alone = more.subtract(&more.only(primary.uuid));
    (!alone.is_empty()).then_some(alone)
}

/// Checks that the other instances have all the data and stay healthy without this one.
fn is_needless(observed: &Observed, ordinal: Ordinal) -> Result<(), PvcReleaseBlocker> {
    let record = &observed.record;
    if record.primary_ordinal() == Some(ordinal) {
        return Err(PvcReleaseBlocker::IsPrimary);
    }
    if observed.is_fenced_by_hand(ordinal) {
        return Err(PvcReleaseBlocker::ManuallyFenced);
    }
    let is_open = |server: &Server| server.access == Access::Writes;
    if !observed.primary_server().is_some_and(is_open) {
        return Err(PvcReleaseBlocker::PrimaryNotWritable);
    }
    let Some(agent) = observed.agent(ordinal) else {
        return Err(PvcReleaseBlocker::Unreachable(ordinal));
    };
    if agent.received().is_none() && agent.volume != Volume::Empty {
        return Err(PvcReleaseBlocker::ContentsUnknown);
    }
    if let Some(alone) = held_alone(observed, ordinal) {
        return Err(PvcReleaseBlocker::ErrantTransactions(alone));
    }
    if let Some(archive) = agent.archives.first() {
        return Err(PvcReleaseBlocker::RollbackArchive(archive.gtids.clone()));
    }
    let k = by_hand::k_to_keep(observed) as usize;
    let ackers = acknowledging(observed).into_iter();
    let others = ackers.filter(|acker| *acker != ordinal).count();
    if others < k {
        return Err(PvcReleaseBlocker::TooFewAckers {
            required: k,
            available: others,
        });
    }
    match others_are_well(observed, ordinal) {
        true => Ok(()),
        false => Err(PvcReleaseBlocker::OthersUnhealthy),
    }
}

/// Whether the operator must keep this instance's Pod.
pub(crate) fn is_held(observed: &Observed, ordinal: Ordinal) -> bool {
    is_last_use(observed, ordinal) && may_go(observed, ordinal).is_err()
}

/// Checks that the Pod, and so its data, may be deleted. Unless the instance is surplus, that is a
/// rebuild and needs approval.
fn may_go(observed: &Observed, ordinal: Ordinal) -> Result<(), PvcReleaseBlocker> {
    is_needless(observed, ordinal)?;
    // Wait until the instance has joined, because a command may be in flight.
    if !observed.is_extra(ordinal) && standing(observed, ordinal) != Standing::Acker {
        return Err(PvcReleaseBlocker::NotAcker);
    }
    match observed.is_extra(ordinal) {
        true => Ok(()),
        false => Err(PvcReleaseBlocker::NeedsApproval(ordinal)),
    }
}

/// Reports the terminating PVCs and the next step; `None` if there are none.
pub fn sentence(observed: &Observed) -> Option<String> {
    terminating_reason(observed).map(|reason| reason.render(observed))
}

pub(crate) fn terminating_reason(observed: &Observed) -> Option<StorageReason> {
    let instances: Vec<Ordinal> = all(observed).collect();
    let primary = observed.record.primary_ordinal();
    let replica = instances.iter().find(|ordinal| Some(**ordinal) != primary);
    let next = what_is_next(observed, *replica.or(instances.first())?);
    Some(StorageReason::Terminating { instances, next })
}

/// The command that sets the reclaim policy of a PVC's PersistentVolume to `Retain`.
#[must_use]
pub fn keep_disk(namespace: &str, claim: &str) -> String {
    format!(
        "kubectl patch pv $(kubectl -n {namespace} get pvc {claim} -o jsonpath='{{.spec.volumeName}}') \
         -p '{{\"spec\":{{\"persistentVolumeReclaimPolicy\":\"Retain\"}}}}'"
    )
}

fn what_is_next(observed: &Observed, next: Ordinal) -> TerminatingPvcStep {
    let replicas = observed.spec.replicas;
    if observed.primary_server().is_none() {
        return TerminatingPvcStep::RetainVolume(next);
    }
    if observed.is_extra(next) {
        return match may_go(observed, next) {
            Ok(()) => TerminatingPvcStep::ScaleDown(next),
            Err(blocker) => TerminatingPvcStep::ScaleDownBlocked(next, blocker),
        };
    }
    if replicas < REPLICAS_MIN {
        return TerminatingPvcStep::ScaleUp {
            instance: next,
            minimum: REPLICAS_MIN,
        };
    }
    TerminatingPvcStep::Replace(next, may_go(observed, next).err())
}

/// The scale-down progress of a surplus non-member; `None` unless its PVC is terminating.
pub(crate) fn leaves_when(observed: &Observed, ordinal: Ordinal) -> Option<ScaleDownStep> {
    is_last_use(observed, ordinal).then(|| match may_go(observed, ordinal) {
        Ok(()) => ScaleDownStep::ReleasingPvc,
        Err(blocker) => ScaleDownStep::HoldingPvc(blocker),
    })
}
