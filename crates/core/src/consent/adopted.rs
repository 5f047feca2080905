//! Approval to reconstruct the HA record from the agents' state (R4). The version, primary and
//! server UUID must match exactly.

use super::{Consent, Subject, handled, open};
use crate::adoption::{Rebuilt, newest, rebuilt, takes_over};
use crate::observed::{Mode, Observed};
use crate::reason::ApprovalBlocker;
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
) -> Option<ApprovalBlocker> {
    if situation != Situation::StatusBehind {
        return Some(ApprovalBlocker::WrongSituation(situation));
    }
    matching(observed, consent).err()
}

fn matching(observed: &Observed, consent: &Consent) -> Result<Adopted, ApprovalBlocker> {
    let Ok(Subject::Record {
        version,
        primary,
        uuid,
    }) = &consent.subject
    else {
        return Err(ApprovalBlocker::WrongKind);
    };
    let newest = newest(observed).map_or(0, |(_, version)| version);
    if newest <= observed.record.version {
        return Err(ApprovalBlocker::StatusCurrent);
    }
    if *version != newest {
        return Err(ApprovalBlocker::WrongVersion {
            approved: *version,
            newest,
        });
    }
    let rebuilt = rebuilt(observed).map_err(ApprovalBlocker::CannotReconstruct)?;
    let recorded = rebuilt.primary();
    if *primary != recorded.ordinal || *uuid != recorded.uuid {
        return Err(ApprovalBlocker::WrongPrimary {
            instance: *primary,
            uuid: *uuid,
            recorded: recorded.clone(),
        });
    }
    match observed.spec.mode {
        Mode::Paused => Err(ApprovalBlocker::Paused),
        Mode::Deleting => Err(ApprovalBlocker::Deleting),
        Mode::Run | Mode::Offline => Ok(Adopted {
            consent: Some(consent.clone()),
            rebuilt,
        }),
    }
}
