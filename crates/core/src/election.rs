//! Elects the new primary among the fenced members by their GTID sets (fo-3, fo-4). Pod readiness
//! and role labels play no part.

use gtid::GtidSet;

use crate::observed::Observed;
use crate::reason::PromotionBlocker;
use crate::record::Ordinal;
use crate::semisync::{Fenced, FencedMember};

/// A backlog that is applied in about a second, which costs less downtime than a second change of
/// primary.
const SOON_APPLIED_MAX: u128 = 1_000;

/// The result of an election.
#[derive(Debug, Clone, PartialEq)]
pub enum Election {
    /// This member holds everything and has applied it.
    Elected(Candidate),
    /// This member has received everything and is still applying it.
    Applying(Ordinal),
    /// This member has received everything, but its mysqld is stopped.
    Boot(Ordinal),
    /// Two members each have transactions that the other lacks (fo-3).
    Diverged(Vec<(Ordinal, GtidSet)>),
    /// The members lack part of the watermark (fo-3).
    AckedDataMissing(GtidSet),
    /// Every member that holds everything has a broken applier, or does not start (fo-4).
    ApplierBroken(Vec<(Ordinal, PromotionBlocker)>),
    /// Every fenced member is a former primary that has not been verified.
    Nobody,
}

/// The winner of an election.
#[derive(Debug, Clone, PartialEq)]
pub struct Candidate {
    /// The member to promote.
    pub member: FencedMember,
    /// Every transaction that can have been acknowledged (U).
    pub everything: GtidSet,
    /// The other fenced members that have all of U. They form the new semi-sync set (K′).
    pub ackers: Vec<FencedMember>,
}

/// Elects a primary among the fenced members.
pub fn elect(observed: &Observed, fenced: &Fenced) -> Election {
    let eligible: Vec<&FencedMember> = fenced
        .members()
        .iter()
        .filter(|m| observed.record.deposed(m.member.uuid).is_none())
        .collect();
    let Some(everything) = maximum(&eligible) else {
        return match eligible.is_empty() {
            true => Election::Nobody,
            false => Election::Diverged(received_sets(&eligible)),
        };
    };
    if !everything.contains(&observed.record.watermark) {
        let missing = observed.record.watermark.subtract(&everything);
        return Election::AckedDataMissing(missing);
    }
    let mut holders: Vec<&FencedMember> = eligible
        .into_iter()
        .filter(|m| m.received == everything)
        .collect();
    holders.sort_by_key(|holder| {
        let left = everything.subtract(&holder.executed).count();
        let ordinal = holder.member.ordinal;
        let server = observed.server(ordinal);
        (
            server.is_some_and(|server| server.filtered.is_some()),
            holder.version.is_none(),
            holder.version,
            observed.is_full(ordinal),
            left > SOON_APPLIED_MAX,
            // A manually fenced primary would need another switchover.
            observed.is_fenced_by_hand(ordinal),
            left,
            ordinal,
        )
    });
    choose(observed, fenced, &holders, everything)
}

/// The largest received set; `None` if there are no members or their sets have diverged.
fn maximum(members: &[&FencedMember]) -> Option<GtidSet> {
    let mut maximum: Option<&GtidSet> = None;
    for member in members {
        maximum = match maximum {
            None => Some(&member.received),
            Some(so_far) if member.received.contains(so_far) => Some(&member.received),
            Some(so_far) if so_far.contains(&member.received) => Some(so_far),
            Some(_) => return None,
        };
    }
    maximum.cloned()
}

fn choose(
    observed: &Observed,
    fenced: &Fenced,
    holders: &[&FencedMember],
    everything: GtidSet,
) -> Election {
    let mut broken = Vec::new();
    for holder in holders {
        let ordinal = holder.member.ordinal;
        if holder.executed.contains(&everything) && holder.version.is_some() {
            // Verified non-members join K only through admission.
            let ackers = fenced
                .members()
                .iter()
                .filter(|m| m.member.ordinal != ordinal && m.received == everything)
                .filter(|m| observed.record.ackers.contains(&m.member))
                .cloned()
                .collect();
            return Election::Elected(Candidate {
                member: (*holder).clone(),
                everything,
                ackers,
            });
        }
        match &holder.hindrance {
            None if holder.version.is_none() => return Election::Boot(ordinal),
            None => return Election::Applying(ordinal),
            Some(error) => broken.push((ordinal, error.clone())),
        }
    }
    Election::ApplierBroken(broken)
}

fn received_sets(members: &[&FencedMember]) -> Vec<(Ordinal, GtidSet)> {
    members
        .iter()
        .map(|fenced| (fenced.member.ordinal, fenced.received.clone()))
        .collect()
}
