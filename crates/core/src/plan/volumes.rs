//! Retains, reuses and deletes PVCs. A PVC is deleted only after the HA record lists it as pending
//! deletion.

use super::{Steps, leave};
use crate::action::Action;
use crate::disposal::{Deletable, Disposal, disposal, kept_for_seconds};
use crate::message::Render;
use crate::observed::{Claim, KeptBecause, LeftVolume, Mysqld, Observed, Seen};
use crate::reason::{PvcRetentionCause, StorageReason};
use crate::record::{GivenUp, Ordinal, Record};

/// Records a scaled-down PVC as pending deletion before its Pod is deleted (R1). The same write
/// raises the generation, so that a scale-up uses a new volume.
pub(super) fn give_up(observed: &Observed) -> Option<Record> {
    let (ordinal, claim) = undecided(observed)
        .find(|(ordinal, _)| disposal(observed, *ordinal) == Disposal::Delete)?;
    let mut next = observed.on_new_volume(ordinal)?;
    next.given_up.push(GivenUp {
        instance: ordinal,
        generation: claim.generation,
        volume: claim.uid.clone(),
    });
    Some(next)
}

/// Records the oldest expired replaced PVC as pending deletion. PVCs expire one at a time, because
/// this runs only while `Healthy` and a pending deletion ends that.
pub(super) fn expired(observed: &Observed) -> Option<Record> {
    let left = observed.left.present()?.iter();
    let due = left.filter_map(|volume| {
        let age = volume.kept.as_ref()?.age_seconds?;
        (age >= kept_for_seconds(observed, volume)?).then_some((age, volume))
    });
    let (_, oldest) = due.max_by_key(|(age, _)| *age)?;
    let mut next = observed.record.next();
    next.given_up.push(GivenUp {
        instance: oldest.ordinal,
        generation: oldest.generation,
        volume: oldest.uid.clone(),
    });
    Some(next)
}

/// Drops pending deletions whose PVC is gone, terminating or now retained by a user.
pub(super) fn forget(observed: &Observed) -> Option<Record> {
    let Seen::Present(left) = &observed.left else {
        return None;
    };
    let in_use = |uid: &str| {
        let mut instances = observed.instances.values();
        instances.any(|instance| match &instance.claim {
            Seen::Present(claim) => claim.uid == uid,
            Seen::Absent => false,
            Seen::Unknown(_) => true,
        })
    };
    let is_left = |uid: &str| {
        let mut left = left.iter();
        left.any(|volume| volume.uid == uid && !volume.is_kept_by_hand())
    };
    let is_there = |uid: &str| is_left(uid) || in_use(uid);
    let mut next = observed.record.next();
    next.given_up.retain(|given_up| is_there(&given_up.volume));
    (next.given_up != observed.record.given_up).then_some(next)
}

/// The stopped surplus instances whose PVC still needs a retention decision.
fn undecided(observed: &Observed) -> impl Iterator<Item = (Ordinal, &Claim)> {
    leave::leaving(observed).filter_map(|ordinal| {
        let instance = observed.instances.get(&ordinal)?;
        let stopped = instance
            .agent
            .present()
            .is_none_or(|agent| matches!(agent.mysqld, Mysqld::Gated { .. }));
        let claim = instance.claim.present()?;
        let decided = is_decided(observed, &instance.claim);
        (stopped && !decided && instance.pod.present().is_some()).then_some((ordinal, claim))
    })
}

/// Whether the PVC is retained, pending deletion, terminating or gone, so that the scale-down can
/// proceed to the Pod.
pub(super) fn is_decided(observed: &Observed, claim: &Seen<Claim>) -> bool {
    match claim {
        Seen::Present(claim) => {
            claim.kept || claim.deleting || observed.record.given_up(&claim.uid).is_some()
        }
        Seen::Absent => true,
        Seen::Unknown(_) => false,
    }
}

/// Plans retention annotations and PVC deletions.
pub(super) fn plan(observed: &Observed) -> Steps {
    let mut steps = Steps::default();
    for (ordinal, claim) in undecided(observed) {
        if let Disposal::Keep { gtids, why } = disposal(observed, ordinal) {
            steps.push(Action::KeepVolume {
                ordinal,
                generation: claim.generation,
                uid: claim.uid.clone(),
                gtids,
                why: why.render(observed),
            });
        }
    }
    for (ordinal, instance) in &observed.instances {
        if let Some(claim) = instance.claim.present().filter(|claim| claim.marked)
            && !observed.is_extra(*ordinal)
        {
            steps.push(Action::UseVolume {
                ordinal: *ordinal,
                generation: claim.generation,
                uid: claim.uid.clone(),
            });
        }
    }
    for volume in observed.left.present().into_iter().flatten() {
        steps.others.extend(left(observed, volume));
    }
    steps
}

fn left(observed: &Observed, volume: &LeftVolume) -> Option<Action> {
    if observed.record.given_up(&volume.uid).is_some() && !volume.is_kept_by_hand() {
        return Deletable::proven_by(observed, volume).map(Action::DeleteVolume);
    }
    let LeftVolume {
        ordinal,
        generation,
        uid,
        kept,
    } = volume;
    let newest = observed.record.generation(*ordinal);
    let why = match (*generation < newest, observed.is_extra(*ordinal)) {
        (true, _) => KeptBecause::Replaced(newest).to_string(),
        (false, true) => PvcRetentionCause::NotCompared.render(observed),
        (false, false) => PvcRetentionCause::Unused.render(observed),
    };
    kept.is_none().then(|| Action::KeepVolume {
        ordinal: *ordinal,
        generation: *generation,
        uid: uid.clone(),
        gtids: None,
        why,
    })
}

/// Describes the first PVC that is pending deletion.
pub(crate) fn is_being_deleted(observed: &Observed) -> Option<StorageReason> {
    let GivenUp {
        instance,
        generation,
        volume: _,
    } = observed.record.given_up.first()?;
    Some(StorageReason::PendingDeletion {
        instance: *instance,
        generation: *generation,
    })
}
