//! Approval of a forced promotion (section 6, override). The instance, GTID set and epoch must
//! match exactly, and the situation must be one without automatic recovery.

use gtid::GtidSet;

use super::offer::keeps_more;
use super::{Consent, Kind, Subject, handled, open};
use crate::by_hand;
use crate::observed::{Agent, Mysqld, Observed};
use crate::reason::{ApprovalBlocker, TargetBlocker};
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
) -> Option<ApprovalBlocker> {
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
) -> Result<Accepted, ApprovalBlocker> {
    let Ok(Subject::Primary {
        epoch,
        instance,
        gtids,
    }) = &consent.subject
    else {
        return Err(ApprovalBlocker::WrongKind);
    };
    let record = &observed.record;
    if *epoch != record.epoch {
        return Err(ApprovalBlocker::WrongEpoch(*epoch));
    }
    if !answers(consent.kind, situation) {
        return Err(ApprovalBlocker::WrongSituation(situation));
    }
    let missing = record.watermark.subtract(gtids);
    if consent.kind == Kind::Choose && !missing.is_empty() {
        return Err(ApprovalBlocker::OmitsAcknowledged(missing));
    }
    let blocked = |blocker| ApprovalBlocker::Target(*instance, blocker);
    let member = holder(observed, *instance).map_err(blocked)?;
    let received = observed
        .agent(*instance)
        .and_then(Agent::received)
        .ok_or_else(|| blocked(TargetBlocker::GtidsUnknown))?;
    if received != *gtids {
        return Err(blocked(TargetBlocker::GtidMismatch {
            actual: received,
            approved: gtids.clone(),
        }));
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
pub(super) fn holder(observed: &Observed, ordinal: Ordinal) -> Result<Member, TargetBlocker> {
    if observed.record.primary_ordinal() == Some(ordinal) {
        return Err(TargetBlocker::IsFailedPrimary);
    }
    if !others(observed).any(|other| other == ordinal) {
        return Err(TargetBlocker::NotFound);
    }
    if by_hand::is_out(observed, ordinal) {
        return Err(TargetBlocker::ManuallyFenced);
    }
    let Some(agent) = observed.agent(ordinal) else {
        return Err(TargetBlocker::Unreachable);
    };
    if agent.gated_data().is_some_and(|data| data.undo.is_some()) {
        return Err(TargetBlocker::RollingBack);
    }
    let starts = matches!(agent.mysqld, Mysqld::Starting);
    match agent.uuid() {
        Some(uuid) => Ok(Member {
            ordinal,
            uuid,
            incarnation: agent.incarnation.clone(),
        }),
        None if starts => Err(TargetBlocker::Starting),
        None => Err(TargetBlocker::NoData),
    }
}
