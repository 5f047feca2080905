//! Approval of a forced promotion (section 6, override). The instance, GTID set and epoch must
//! match exactly, and the situation must be one without automatic recovery.

use gtid::GtidSet;

use super::offer::keeps_more;
use super::{Consent, Kind, Subject, handled, open};
use crate::by_hand;
use crate::observed::{Agent, Mysqld, Observed};
use crate::record::{Member, Ordinal, Record};
use crate::semisync::{FencedMember, fenced_member, others};
use crate::situation::Situation;

/// Proof that an administrator approved promoting this server with this GTID set in the current
/// epoch.
#[derive(Debug, Clone, PartialEq)]
pub struct Accepted {
    consent: Consent,
    member: Member,
    everything: GtidSet,
}

impl Accepted {
    /// The server to promote.
    pub fn member(&self) -> &Member {
        &self.member
    }

    /// The server's GTID set, which becomes the new watermark.
    pub fn everything(&self) -> &GtidSet {
        &self.everything
    }

    /// Marks the approval as handled in `next`.
    pub(crate) fn remember(&self, next: Record) -> Record {
        handled(next, &self.consent)
    }

    /// The server, once it is fenced and has exactly the approved GTID set.
    pub(crate) fn fenced(&self, observed: &Observed, since: u64) -> Option<FencedMember> {
        fenced_member(observed, &self.member, since)
            .ok()
            .filter(|fenced| fenced.received == self.everything)
    }
}

/// The promotion approval that applies in this situation, if any.
pub(crate) fn accepted(observed: &Observed, situation: Situation) -> Option<Accepted> {
    open(observed).find_map(|consent| matching(observed, situation, consent).ok())
}

pub(super) fn hindrance(
    observed: &Observed,
    situation: Situation,
    consent: &Consent,
) -> Option<String> {
    matching(observed, situation, consent).err()
}

/// Whether this kind of approval applies to the situation.
fn answers(kind: Kind, situation: Situation) -> bool {
    match situation {
        Situation::Blocked | Situation::AckedDataMissing | Situation::AckedDataUncertain => {
            kind == Kind::AcceptLoss
        }
        Situation::Diverged => kind == Kind::Choose,
        Situation::Deleting
        | Situation::StatusBehind
        | Situation::Paused
        | Situation::Offline
        | Situation::Bootstrapping
        | Situation::FailingOver
        | Situation::SwitchingOver
        | Situation::Promoting
        | Situation::ApplierBroken
        | Situation::PrimaryUnclear
        | Situation::Resuming
        | Situation::Opening
        | Situation::DiskFull
        | Situation::WritesWaiting
        | Situation::Unprotected
        | Situation::Degraded
        | Situation::Healthy => false,
    }
}

fn matching(
    observed: &Observed,
    situation: Situation,
    consent: &Consent,
) -> Result<Accepted, String> {
    let Ok(Subject::Primary {
        epoch,
        instance,
        gtids,
    }) = &consent.subject
    else {
        return Err("it names no primary".to_owned());
    };
    let record = &observed.record;
    if *epoch != record.epoch {
        return Err(format!(
            "it names epoch {epoch}, and the epoch is {}",
            record.epoch
        ));
    }
    if !answers(consent.kind, situation) {
        return Err(format!("it is no answer to {situation}"));
    }
    let missing = record.watermark.subtract(gtids);
    if consent.kind == Kind::Choose && !missing.is_empty() {
        return Err(format!(
            "{missing} was acknowledged before and is not in gtids=: that is accept-loss"
        ));
    }
    let member = holder(observed, *instance)?;
    let received = observed
        .agent(*instance)
        .and_then(Agent::received)
        .ok_or_else(|| format!("what {} holds is not known yet", observed.name(*instance)))?;
    if received != *gtids {
        return Err(format!(
            "{} holds {received}, not {gtids}",
            observed.name(*instance)
        ));
    }
    // An instance with more data may have returned since the approval was written.
    match keeps_more(observed, consent.kind, gtids) {
        None => Ok(Accepted {
            consent: consent.clone(),
            member,
            everything: received,
        }),
        Some(why) => Err(why),
    }
}

/// The instance's current identity, if it is eligible for a forced promotion.
pub(super) fn holder(observed: &Observed, ordinal: Ordinal) -> Result<Member, String> {
    let name = observed.name(ordinal);
    if observed.record.primary_ordinal() == Some(ordinal) {
        return Err(format!(
            "{name} is the primary of the epoch that it would end"
        ));
    }
    if !others(observed).any(|other| other == ordinal) {
        return Err(format!("there is no instance {name}"));
    }
    if by_hand::is_out(observed, ordinal) {
        return Err(format!("{name} is fenced by hand"));
    }
    let Some(agent) = observed.agent(ordinal) else {
        return Err(format!("the agent of {name} does not answer"));
    };
    if agent.gated_data().is_some_and(|data| data.undo.is_some()) {
        return Err(format!("a tail of {name} is being undone"));
    }
    let starts = matches!(agent.mysqld, Mysqld::Starting);
    match agent.uuid() {
        Some(uuid) => Ok(Member {
            ordinal,
            uuid,
            incarnation: agent.incarnation.clone(),
        }),
        None if starts => Err(format!("mysqld of {name} is starting")),
        None => Err(format!("{name} holds no data")),
    }
}
