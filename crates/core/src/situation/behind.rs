//! Detects a stale or lost HA record (R4) and explains how to recover.

use super::{Diagnosis, Situation};
use crate::adoption::{newest, newest_volume, rebuilt, takes_over, volume_of_later};
use crate::consent::to_adopt;
use crate::observed::{Memory, Mode, Observed, Volume};
use crate::reason::{AdoptionReason, Reason};
use crate::record::Ordinal;

/// Returns `StatusBehind` if an agent or a volume is newer than the record.
pub(super) fn status_behind(observed: &Observed) -> Option<Diagnosis> {
    let version = observed.record.version;
    if version == 0
        && let Some(ordinal) = volume_of_nobody(observed)
    {
        let reason = match observed.spec.adopts {
            true => AdoptionReason::ForeignVolume(ordinal),
            false => AdoptionReason::UnexpectedData(ordinal),
        };
        return Some(Diagnosis::new(Situation::StatusBehind, reason));
    }
    let Some((witness, seen)) = newest(observed).filter(|(_, seen)| *seen > version) else {
        return made_later(observed);
    };
    if takes_over(observed) {
        return Some(Diagnosis::new(Situation::StatusBehind, goes_on(observed)));
    }
    let next: Reason = match rebuilt(observed) {
        Ok(rebuilt) => to_adopt(observed, &rebuilt).into(),
        Err(blocker) => AdoptionReason::CannotReconstruct(blocker).into(),
    };
    let summary = AdoptionReason::NewerVersion {
        instance: witness,
        version: seen,
    };
    Some(Diagnosis::new(Situation::StatusBehind, summary).with([next]))
}

/// Detects a stale record from a PVC's generation, before its agent has reported.
fn made_later(observed: &Observed) -> Option<Diagnosis> {
    let volume = volume_of_later(observed).filter(|_| !takes_over(observed))?;
    let reason = AdoptionReason::NewerVolume {
        volume: volume.clone(),
        is_needed: observed.is_needed(volume.ordinal),
    };
    Some(Diagnosis::new(Situation::StatusBehind, reason))
}

/// The progress of `spec.adopt` after agents have reported their stored records.
fn goes_on(observed: &Observed) -> AdoptionReason {
    if let Some(lacking) = lacking(observed) {
        return lacking;
    }
    let rebuilt = match rebuilt(observed) {
        Ok(rebuilt) => rebuilt,
        Err(blocker) => return AdoptionReason::CannotAdopt(blocker),
    };
    let (primary, version) = (rebuilt.primary().ordinal, rebuilt.version());
    match observed.spec.mode {
        Mode::Paused => AdoptionReason::Paused { primary, version },
        Mode::Run | Mode::Offline | Mode::Deleting => AdoptionReason::Adopting { primary, version },
    }
}

/// The progress of `spec.adopt` before any agent has reported.
pub(super) fn taking_over(observed: &Observed) -> AdoptionReason {
    if observed.left.present().is_none() {
        return AdoptionReason::ListingPvcs;
    }
    lacking(observed).unwrap_or(AdoptionReason::AwaitingAgents)
}

/// Reports desired instances that have no volume to adopt.
fn lacking(observed: &Observed) -> Option<AdoptionReason> {
    let wanted = (0..observed.spec.replicas).map(Ordinal);
    let lacks = |ordinal: &Ordinal| newest_volume(observed, *ordinal).is_none();
    let missing: Vec<Ordinal> = wanted.filter(lacks).collect();
    let known = observed.left.present().is_some();
    (known && !missing.is_empty()).then_some(AdoptionReason::MissingPvcs(missing))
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
