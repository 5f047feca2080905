//! Approvals to discard errant transactions or replace a volume. They name a server UUID or PVC UID
//! that is never reused, so an applied approval cannot match again.

use gtid::GtidSet;

use super::{Consent, Subject, handled, open};
use crate::by_hand;
use crate::last_use;
use crate::observed::{Agent, Mysqld, Observed, Volume};
use crate::reason::TargetBlocker;
use crate::record::{Ordinal, Record};
use crate::semisync::attached;

/// Proof that an administrator approved discarding a server's errant transactions (re-4).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LetGo {
    epoch: u64,
}

impl LetGo {
    /// The epoch of the rollback, which names the directory of the saved transactions.
    pub fn epoch(&self) -> u64 {
        self.epoch
    }
}

/// Proof that an administrator approved replacing an instance's volume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GivenUp {
    consent: Consent,
    instance: Ordinal,
}

impl GivenUp {
    /// The next record, with a new volume generation and the approval marked as handled.
    pub(crate) fn record(&self, observed: &Observed) -> Option<Record> {
        let next = observed.on_new_volume(self.instance)?;
        Some(handled(next, &self.consent))
    }
}

/// The approval that covers all of `errant` on this instance's server, if any.
pub(crate) fn let_go(observed: &Observed, ordinal: Ordinal, errant: &GtidSet) -> Option<LetGo> {
    let mine = observed.agent(ordinal).and_then(Agent::addressee)?;
    open(observed).find_map(|consent| match consent.subject.as_ref().ok()? {
        Subject::Tail {
            instance,
            uuid,
            gtids,
        } => {
            let named = *instance == ordinal && *uuid == mine && gtids.contains(errant);
            (named && hindrance(observed, consent).is_none()).then_some(LetGo {
                epoch: observed.record.epoch,
            })
        }
        Subject::Primary { .. } | Subject::Volume { .. } | Subject::Record { .. } => None,
    })
}

/// The rebuild approval that applies now, if any.
pub(crate) fn given_up(observed: &Observed) -> Option<GivenUp> {
    open(observed).find_map(|consent| match consent.subject.as_ref().ok()? {
        Subject::Volume { instance, .. } => {
            hindrance(observed, consent).is_none().then(|| GivenUp {
                consent: consent.clone(),
                instance: *instance,
            })
        }
        Subject::Primary { .. } | Subject::Tail { .. } | Subject::Record { .. } => None,
    })
}

/// Marks a discard approval as handled once the instance no longer has the named server UUID.
pub(crate) fn done(observed: &Observed) -> Option<Record> {
    let consent = open(observed).find(|consent| match &consent.subject {
        Ok(Subject::Tail { instance, uuid, .. }) => observed
            .agent(*instance)
            .is_some_and(|agent| is_another(agent, *uuid)),
        Ok(Subject::Primary { .. } | Subject::Volume { .. } | Subject::Record { .. }) | Err(_) => {
            false
        }
    })?;
    Some(handled(observed.record.next(), consent))
}

fn is_another(agent: &Agent, uuid: gtid::Uuid) -> bool {
    match (&agent.mysqld, &agent.volume) {
        (Mysqld::Running(server), _) => server.uuid != uuid,
        (Mysqld::Starting, _)
        | (Mysqld::Gated { .. }, Volume::Locked | Volume::Unreadable(_) | Volume::PartialClone) => {
            false
        }
        (Mysqld::Gated { .. }, Volume::Empty | Volume::PartialInitialise) => true,
        (Mysqld::Gated { .. }, Volume::Data(data)) => {
            data.undo.is_none() && data.uuid.is_some_and(|other| other != uuid)
        }
    }
}

pub(super) fn hindrance(
    observed: &Observed,
    consent: &Consent,
) -> Option<(Ordinal, TargetBlocker)> {
    let (instance, claim) = match consent.subject.as_ref().ok()? {
        Subject::Tail { instance, .. } => (*instance, None),
        Subject::Volume { instance, claim } => (*instance, Some(claim)),
        Subject::Primary { .. } | Subject::Record { .. } => return None,
    };
    let Some(seen) = observed.instances.get(&instance) else {
        return Some((instance, TargetBlocker::NotFound));
    };
    if observed.record.primary_ordinal() == Some(instance) {
        return Some((instance, TargetBlocker::IsPrimary));
    }
    if by_hand::is_left_alone(observed, instance) {
        return Some((instance, TargetBlocker::ManuallyFenced));
    }
    let Some(claim) = claim else {
        return Some((instance, tail_hindrance(observed, instance, consent)?));
    };
    let acknowledging = attached(observed);
    let others = acknowledging.iter().filter(|other| **other != instance);
    if acknowledging.contains(&instance) && others.count() < observed.record.k as usize {
        let required = observed.record.k;
        return Some((instance, TargetBlocker::NeededAsAcker { required }));
    }
    let present = seen.claim.present()?;
    if present.uid != *claim {
        let (actual, approved) = (present.uid.clone(), claim.clone());
        return Some((instance, TargetBlocker::PvcMismatch { actual, approved }));
    }
    if let Some(more) = last_use::held_alone(observed, instance).filter(|_| present.deleting) {
        return Some((instance, TargetBlocker::OnlyCopy(more)));
    }
    let known = present.generation == observed.record.generation(instance);
    (!known).then_some((instance, TargetBlocker::AlreadyRebuilding))
}

/// Reports errant transactions that the approval does not cover. Having none is not an error: they
/// may be rolled back already, or not yet compared.
fn tail_hindrance(
    observed: &Observed,
    instance: Ordinal,
    consent: &Consent,
) -> Option<TargetBlocker> {
    let Ok(Subject::Tail { uuid, gtids, .. }) = &consent.subject else {
        return None;
    };
    let agent = observed.agent(instance)?;
    if agent.addressee() != Some(*uuid) {
        return None;
    }
    let primary = observed.primary_server()?;
    let more = agent.received()?.subtract(&primary.written());
    // The primary's own transactions may be newer than its last report.
    let errant = more.subtract(&more.only(primary.uuid));
    let unnamed = errant.subtract(gtids);
    (!unnamed.is_empty()).then_some(TargetBlocker::UnlistedGtids(unnamed))
}
