//! Detects a stale or lost HA record (R4) and explains how to recover.

use super::{Judgement, Situation, judged};
use crate::adoption::{
    made_to_be_heard, newest, newest_volume, rebuilt, takes_over, volume_of_later,
};
use crate::consent::to_adopt;
use crate::observed::{Memory, Mode, Observed, Volume};
use crate::record::Ordinal;

/// Returns `StatusBehind` if an agent or a volume is newer than the record.
pub(super) fn status_behind(observed: &Observed) -> Option<Judgement> {
    let version = observed.record.version;
    if version == 0
        && let Some(ordinal) = volume_of_nobody(observed)
    {
        let name = observed.name(ordinal);
        if observed.spec.adopts {
            let why = format!(
                "the volume of {name} is not of the cluster that spec.adopt names, or tells of no record. Nothing is done. \
                 Make the resource anew, with the label mysql.katazuke.dev/cluster-uid of the volumes that it is to go on with"
            );
            return Some(judged(Situation::StatusBehind, why));
        }
        let why = format!(
            "the volume of {name} holds data and status.ha is empty: the resource was created again over kept volumes, or its status was lost. \
             Nothing is done. Give the cluster another name, remove the kept PersistentVolumeClaims, \
             make the resource anew with spec.adopt to go on with them, or restore status.ha"
        );
        return Some(judged(Situation::StatusBehind, why));
    }
    let Some((witness, seen)) = newest(observed).filter(|(_, seen)| *seen > version) else {
        return made_later(observed);
    };
    if takes_over(observed) {
        return Some(judged(Situation::StatusBehind, goes_on(observed)));
    }
    let next = match rebuilt(observed) {
        Ok(rebuilt) => to_adopt(observed, &rebuilt),
        Err(why) => format!(
            "It is not rebuilt from what the agents know: {why}. Otherwise restore status.ha of the resource from a newer copy"
        ),
    };
    let why = format!(
        "{} has seen version {seen} of the record and status.ha holds version {version}: status was lost or restored from an older copy. \
         Nothing is done. {next}",
        observed.name(witness)
    );
    Some(judged(Situation::StatusBehind, why))
}

/// Detects a stale record from a PVC's generation, before its agent has reported.
fn made_later(observed: &Observed) -> Option<Judgement> {
    let volume = volume_of_later(observed).filter(|_| !takes_over(observed))?;
    let next = match observed.is_needed(volume.ordinal) {
        false => format!(
            "Write {} into spec.replicas: {} is made on that volume, and heard",
            volume.ordinal.0 + 1,
            observed.name(volume.ordinal)
        ),
        true => made_to_be_heard(observed, volume.ordinal),
    };
    let why = format!(
        "the volume {} was made after what status.ha holds, which is version {} and names generation {} of it: status was lost or restored from an older copy. \
         Nothing else is done. {next}. Otherwise restore status.ha of the resource from a newer copy; where nobody needs what is on that volume, delete the claim, \
         or mark it as one that is kept: kubectl -n {} annotate pvc {} mysql.katazuke.dev/kept-since=\"$(date -u +%FT%TZ)\"",
        observed.claim_name(volume),
        observed.record.version,
        observed.record.generation(volume.ordinal),
        observed.namespace,
        observed.claim_name(volume),
    );
    Some(judged(Situation::StatusBehind, why))
}

/// The progress of `spec.adopt` after agents have reported their stored records.
fn goes_on(observed: &Observed) -> String {
    if let Some(lacking) = lacking(observed) {
        return lacking;
    }
    let rebuilt = match rebuilt(observed) {
        Ok(rebuilt) => rebuilt,
        Err(why) => return format!("spec.adopt: the volumes are not gone on with: {why}"),
    };
    let held = match observed.spec.mode {
        Mode::Paused => "; nothing is done until spec.paused is false",
        Mode::Run | Mode::Offline | Mode::Deleting => "",
    };
    format!(
        "spec.adopt: {} becomes primary, as the volumes name it in version {}{held}",
        observed.name(rebuilt.primary().ordinal),
        rebuilt.version()
    )
}

/// The progress of `spec.adopt` before any agent has reported.
pub(super) fn taking_over(observed: &Observed) -> String {
    if observed.left.present().is_none() {
        return "spec.adopt: which volumes there are is not known yet".to_owned();
    }
    lacking(observed).unwrap_or_else(|| {
        "spec.adopt: waiting for the agents to say what is on the volumes".to_owned()
    })
}

/// Reports desired instances that have no volume to adopt.
fn lacking(observed: &Observed) -> Option<String> {
    let wanted = (0..observed.spec.replicas).map(Ordinal);
    let lacks = |ordinal: &Ordinal| newest_volume(observed, *ordinal).is_none();
    let names: Vec<String> = wanted.filter(lacks).map(|of| observed.name(of)).collect();
    let known = observed.left.present().is_some();
    (known && !names.is_empty()).then(|| {
        format!(
            "spec.adopt: the former cluster left no volume of {}. Nothing is made anew in its place. \
             Write into spec.replicas how many instances left one; the cluster's uid is the label mysql.katazuke.dev/cluster-uid of their claims",
            names.join(", ")
        )
    })
}

/// An instance that has data but no stored record of this cluster.
fn volume_of_nobody(observed: &Observed) -> Option<Ordinal> {
    let mut all = observed.instances.keys().copied();
    all.find(|ordinal| {
        observed.agent(*ordinal).is_some_and(|agent| {
            matches!(agent.volume, Volume::Data(_))
                && (agent.seen_version == 0 || agent.memory == Memory::OfAnotherResource)
        })
    })
}
