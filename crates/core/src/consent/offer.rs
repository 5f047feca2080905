//! The approvals suggested in `status.why`. Each names the current state, so it approves only what
//! the administrator has read.

use gtid::GtidSet;

use super::accepted::holder;
use super::{Consent, Kind, parse};
use crate::adoption::{Rebuilt, rebuilt};
use crate::observed::{Agent, Observed};
use crate::reason::{ApprovalBlocker, ApprovalOffer, PromotionBlocker, PromotionOption};
use crate::record::Ordinal;
use crate::semisync::others;
use crate::situation::Situation;
use crate::standing::{Standing, standing};

fn one_word(set: &GtidSet) -> String {
    set.to_string().split_whitespace().collect()
}

/// The reason why an instance could not serve all its data. Such an instance does not displace
/// other candidates.
fn unfit(observed: &Observed, ordinal: Ordinal) -> Option<PromotionBlocker> {
    let agent = observed.agent(ordinal)?;
    let filtered = agent.server().and_then(|server| server.filtered.as_ref());
    let filtered = filtered.map(|_| PromotionBlocker::Filtered);
    filtered.or_else(|| agent.hindrance())
}

/// The candidates for a forced promotion, omitting any that a usable instance is ahead of.
fn candidates(observed: &Observed) -> Vec<(Ordinal, GtidSet)> {
    let mut all: Vec<(Ordinal, GtidSet)> = others(observed)
        .filter(|ordinal| holder(observed, *ordinal).is_ok())
        .filter_map(|ordinal| Some((ordinal, observed.agent(ordinal)?.received()?)))
        .collect();
    all.sort_by_key(|(ordinal, _)| unfit(observed, *ordinal).is_some());
    let less = |one: &GtidSet| {
        let mut fit = all
            .iter()
            .filter(|(other, _)| unfit(observed, *other).is_none());
        fit.any(|(_, set)| set.contains(one) && set != one)
    };
    let mut best: Vec<(Ordinal, GtidSet)> = Vec::new();
    for (ordinal, set) in &all {
        if !less(set) && best.iter().all(|(_, other)| other != set) {
            best.push((*ordinal, set.clone()));
        }
    }
    best
}

fn primary_value(observed: &Observed, ordinal: Ordinal, set: &GtidSet) -> String {
    let epoch = observed.record.epoch;
    let name = observed.name(ordinal);
    format!("epoch={epoch} instance={name} gtids={}", one_word(set))
}

fn promotion_option(observed: &Observed, instance: Ordinal, gtids: &GtidSet) -> PromotionOption {
    PromotionOption {
        instance,
        value: primary_value(observed, instance, gtids),
        blocker: unfit(observed, instance),
    }
}

/// Returns one option for each candidate, or `None` if there is no candidate.
fn promotion_options(observed: &Observed) -> Option<Vec<PromotionOption>> {
    let options: Vec<PromotionOption> = candidates(observed)
        .iter()
        .map(|(instance, gtids)| promotion_option(observed, *instance, gtids))
        .collect();
    (!options.is_empty()).then_some(options)
}

/// Suggests a usable candidate that has the approved GTID set and more.
pub(super) fn keeps_more(
    observed: &Observed,
    kind: Kind,
    kept: &GtidSet,
) -> Option<ApprovalBlocker> {
    let all = candidates(observed);
    let (ordinal, set) = all.iter().find(|(other, set)| {
        unfit(observed, *other).is_none() && set.contains(kept) && set != kept
    })?;
    Some(ApprovalBlocker::BetterCandidate {
        kind,
        option: promotion_option(observed, *ordinal, set),
        additional: set.subtract(kept),
    })
}

/// Offers a promotion that accepts data loss. `None` if no instance has data.
pub(crate) fn to_accept(observed: &Observed) -> Option<ApprovalOffer> {
    promotion_options(observed).map(ApprovalOffer::AcceptLoss)
}

/// Offers a choice between diverged replicas.
pub(crate) fn to_choose(observed: &Observed) -> Option<ApprovalOffer> {
    promotion_options(observed).map(ApprovalOffer::Choose)
}

/// Offers to reconstruct a lost HA record (R4).
pub(crate) fn to_adopt(observed: &Observed, rebuilt: &Rebuilt) -> ApprovalOffer {
    ApprovalOffer::Adopt {
        value: adopt_value(observed, rebuilt),
    }
}

fn adopt_value(observed: &Observed, rebuilt: &Rebuilt) -> String {
    let primary = rebuilt.primary();
    format!(
        "version={} primary={} uuid={}",
        rebuilt.version(),
        observed.name(primary.ordinal),
        primary.uuid
    )
}

/// Returns the annotation value that approves discarding these errant transactions.
pub(crate) fn discard_value(
    observed: &Observed,
    ordinal: Ordinal,
    errant: &GtidSet,
) -> Option<String> {
    let uuid = observed.agent(ordinal).and_then(Agent::addressee)?;
    Some(format!(
        "instance={} uuid={uuid} gtids={}",
        observed.name(ordinal),
        one_word(errant)
    ))
}

/// The approvals that would apply now, as they would be parsed from annotations.
pub fn offers(observed: &Observed, situation: Situation) -> Vec<Consent> {
    let read = |kind: Kind, value: &str| parse(&observed.cluster, kind, value);
    let kind = match situation {
        Situation::StatusBehind => {
            let adopt = rebuilt(observed).map(|rebuilt| adopt_value(observed, &rebuilt));
            return adopt
                .map(|value| read(Kind::Adopt, &value))
                .into_iter()
                .collect();
        }
        Situation::Diverged => Kind::Choose,
        Situation::Deleting
        | Situation::Paused
        | Situation::Offline
        | Situation::Bootstrapping
        | Situation::FailingOver
        | Situation::SwitchingOver
        | Situation::Promoting
        | Situation::AckedDataMissing
        | Situation::AckedDataUncertain
        | Situation::ApplierBroken
        | Situation::Blocked
        | Situation::PrimaryUnclear
        | Situation::Resuming
        | Situation::Opening
        | Situation::DiskFull
        | Situation::WritesWaiting
        | Situation::Unprotected
        | Situation::Degraded
        | Situation::Healthy => Kind::AcceptLoss,
    };
    let primaries = candidates(observed)
        .into_iter()
        .map(|(ordinal, set)| read(kind, &primary_value(observed, ordinal, &set)));
    let tails = others(observed).filter_map(|ordinal| {
        let Standing::ErrantUnproven { errant, .. } = standing(observed, ordinal) else {
            return None;
        };
        let value = discard_value(observed, ordinal, &errant)?;
        Some(read(Kind::Discard, &value))
    });
    let primaries = primaries
        .filter(|consent| super::accepted::hindrance(observed, situation, consent).is_none());
    primaries.chain(tails).collect()
}
