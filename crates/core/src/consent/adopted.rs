//! Approval to reconstruct the HA record from the agents' state (R4). The version, primary and
//! server UUID must match exactly.

use super::{Consent, Subject, handled, open};
use crate::adoption::{Rebuilt, newest, rebuilt, takes_over};
use crate::observed::{Mode, Observed};
use crate::record::Record;
use crate::situation::Situation;

/// Proof that an administrator approved the reconstruction, by annotation or by `spec.adopt` on a
/// cluster with an empty HA record.
#[derive(Debug, Clone, PartialEq)]
pub struct Adopted {
    consent: Option<Consent>,
    rebuilt: Rebuilt,
}

impl Adopted {
    /// The reconstructed record, with the approval marked as handled.
    pub(crate) fn record(&self, observed: &Observed) -> Record {
        let record = self.rebuilt.record(observed);
        match &self.consent {
            Some(consent) => handled(record, consent),
            None => record,
        }
    }
}

/// The adoption approval that applies now, if any.
pub(crate) fn adopted(observed: &Observed) -> Option<Adopted> {
    let named = open(observed).find_map(|consent| matching(observed, consent).ok());
    named.or_else(|| by_spec(observed))
}

/// Treats `spec.adopt`, which names the volumes' previous cluster, as the approval.
fn by_spec(observed: &Observed) -> Option<Adopted> {
    let acts = match observed.spec.mode {
        Mode::Run | Mode::Offline => takes_over(observed),
        Mode::Paused | Mode::Deleting => false,
    };
    let rebuilt = acts.then(|| rebuilt(observed).ok()).flatten()?;
    Some(Adopted {
        consent: None,
        rebuilt,
    })
}

pub(super) fn hindrance(
    observed: &Observed,
    situation: Situation,
    consent: &Consent,
) -> Option<String> {
    if situation != Situation::StatusBehind {
        return Some(format!("it is no answer to {situation}"));
    }
    matching(observed, consent).err()
}

fn matching(observed: &Observed, consent: &Consent) -> Result<Adopted, String> {
    let Ok(Subject::Record {
        version,
        primary,
        uuid,
    }) = &consent.subject
    else {
        return Err("it names no record".to_owned());
    };
    let newest = newest(observed).map_or(0, |(_, version)| version);
    if newest <= observed.record.version {
        return Err(format!(
            "no agent has seen more than status.ha holds, which is version {}",
            observed.record.version
        ));
    }
    if *version != newest {
        return Err(format!(
            "it names version {version}, and the newest that an agent has seen is {newest}"
        ));
    }
    let rebuilt = rebuilt(observed)?;
    let recorded = rebuilt.primary();
    if *primary != recorded.ordinal || *uuid != recorded.uuid {
        return Err(format!(
            "it names {} with server {uuid}, and the primary of version {version} is {} with server {}",
            observed.name(*primary),
            observed.name(recorded.ordinal),
            recorded.uuid
        ));
    }
    match observed.spec.mode {
        Mode::Paused => Err("spec.paused is true: nothing is done until it is false".to_owned()),
        Mode::Deleting => Err("the resource is being deleted".to_owned()),
        Mode::Run | Mode::Offline => Ok(Adopted {
            consent: Some(consent.clone()),
            rebuilt,
        }),
    }
}
