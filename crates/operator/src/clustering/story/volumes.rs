//! Events for scale-down and for retaining, reusing and deleting PVCs.

use katazuke_core::last_use;
use katazuke_core::record::{Ordinal, Record};
use katazuke_core::{Action, Observed, kept_for_seconds};

use super::archived::period;
use super::{Former, Told, instance};
use crate::events::Reason;

fn claim(observed: &Observed, of: Ordinal, generation: u32) -> String {
    manifests::names::volume_claim(&observed.cluster, of.0, generation)
}

/// Returns the event reason and message for a successful PVC action.
pub(super) fn volume(observed: &Observed, action: &Action) -> Option<(Reason, String)> {
    match action {
        Action::KeepVolume {
            ordinal,
            generation,
            uid: _,
            gtids,
            why,
        } => {
            let name = claim(observed, *ordinal, *generation);
            let holds = gtids.as_ref().map_or_else(
                || "Its GTID set is unknown.".to_owned(),
                |gtids| format!("Its GTID set is {gtids}."),
            );
            Some((
                Reason::VolumeKept,
                format!(
                    "PVC {name} was retained: {}. {holds}",
                    why.trim_end_matches('.')
                ),
            ))
        }
        Action::UseVolume {
            ordinal,
            generation,
            uid: _,
        } => {
            let name = claim(observed, *ordinal, *generation);
            let note = format!("Retained PVC {name} is being reused, if its data is compatible.");
            Some((Reason::VolumeUsedAgain, note))
        }
        Action::DeleteVolume(deletable) => {
            let name = claim(observed, deletable.ordinal(), deletable.generation());
            let note = format!("Unused PVC {name} was deleted.");
            Some((Reason::VolumeDeleted, note))
        }
        Action::Record(_)
        | Action::Order { .. }
        | Action::Role { .. }
        | Action::LeadWriters { .. }
        | Action::CreateInstance { .. }
        | Action::DeletePod { .. } => None,
    }
}

/// Reports the PVCs that this HA record update marks for deletion.
pub(super) fn given_up(observed: &Observed, after: &Record) -> Vec<Told> {
    let before = &observed.record;
    let new = after
        .given_up
        .iter()
        .filter(|given_up| before.given_up(&given_up.volume).is_none());
    new.map(|given_up| {
        let name = claim(observed, given_up.instance, given_up.generation);
        let why = replaced(observed, &given_up.volume).unwrap_or_else(|| {
            format!(
                "spec.replicas is {}, spec.deletion.onScaleDown is Delete, and the primary has all \
             its transactions",
                observed.spec.replicas
            )
        });
        let note = format!("PVC {name} will be deleted: {why}.");
        instance(given_up.instance, Reason::VolumeGivenUp, note)
    })
    .collect()
}

/// Explains the deletion of a replaced PVC whose retention period has expired.
fn replaced(observed: &Observed, volume: &str) -> Option<String> {
    let mut left = observed.left.present()?.iter();
    let volume = left.find(|left| left.uid == volume)?;
    let kept_for = period(kept_for_seconds(observed, volume)?);
    let why = &volume.kept.as_ref()?.why;
    Some(format!(
        "{why}, and its retention period of {kept_for} has expired (the longer of \
         keepOldVolumeFor and keepArchiveFor in spec.rebuild)"
    ))
}

/// Reports an instance that has just become surplus to `spec.replicas`.
pub(super) fn leaves(observed: &Observed, of: Ordinal, now: &Former, was: &Former) -> Option<Told> {
    (now.leaves && !was.leaves).then(|| {
        let note = format!(
            "Scaling down: {} will be removed because spec.replicas is {}.",
            observed.name(of),
            observed.spec.replicas
        );
        instance(of, Reason::InstanceLeaves, note)
    })
}

/// Reports an instance whose PVC has just started terminating.
pub(super) fn loses(observed: &Observed, of: Ordinal, now: &Former, was: &Former) -> Option<Told> {
    let note = last_use::sentence(observed).filter(|_| now.loses_volume && !was.loses_volume)?;
    Some(instance(of, Reason::VolumeBeingDeleted, note))
}
