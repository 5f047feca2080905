//! The approvals suggested in `status.why`. Each names the current state, so it approves only what
//! the administrator has read.

use gtid::GtidSet;

use super::accepted::holder;
use super::{Consent, Kind, parse};
use crate::adoption::{Rebuilt, rebuilt};
use crate::observed::{Agent, Observed};
use crate::record::Ordinal;
use crate::semisync::others;
use crate::situation::Situation;
use crate::standing::{Standing, standing};

fn command(observed: &Observed, kind: Kind, value: &str) -> String {
    format!(
        "kubectl -n {} annotate mysqlcluster {} --overwrite mysql.katazuke.dev/{}='{value}'",
        observed.namespace,
        observed.cluster,
        kind.word()
    )
}

fn one_word(set: &GtidSet) -> String {
    set.to_string().split_whitespace().collect()
}

/// The reason why an instance could not serve all its data. Such an instance does not displace
/// other candidates.
fn unfit(observed: &Observed, ordinal: Ordinal) -> Option<String> {
    let agent = observed.agent(ordinal)?;
    let filtered = agent.server().and_then(|server| server.filtered.as_ref());
    let filtered = filtered.map(|_| "it was filtered, so rows are missing".to_owned());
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

/// One suggestion per candidate, with a warning if the candidate is unusable.
fn primaries(observed: &Observed, kind: Kind) -> Vec<String> {
    let one = |(ordinal, set): &(Ordinal, GtidSet)| {
        let value = primary_value(observed, *ordinal, set);
        let command = command(observed, kind, &value);
        match unfit(observed, *ordinal) {
            None => format!(": {command}"),
            Some(why) => format!(
                ", though {} cannot take over as it is ({why}): {command}",
                observed.name(*ordinal)
            ),
        }
    };
    candidates(observed).iter().map(one).collect()
}

/// Suggests a usable candidate that has the approved GTID set and more.
pub(super) fn keeps_more(observed: &Observed, kind: Kind, kept: &GtidSet) -> Option<String> {
    let all = candidates(observed);
    let (ordinal, set) = all.iter().find(|(other, set)| {
        unfit(observed, *other).is_none() && set.contains(kept) && set != kept
    })?;
    Some(format!(
        "{} holds all of that, and {}. This keeps both: {}",
        observed.name(*ordinal),
        set.subtract(kept),
        command(observed, kind, &primary_value(observed, *ordinal, set))
    ))
}

fn sentence(intro: &str, commands: &[String]) -> String {
    match commands.is_empty() {
        true => String::new(),
        false => format!(". {intro}{}", commands.join(" or")),
    }
}

/// Suggests `accept-loss`; empty if no instance has data.
pub(crate) fn to_accept(observed: &Observed) -> String {
    sentence(
        "If what is missing will never come back, this goes on without it",
        &primaries(observed, Kind::AcceptLoss),
    )
}

/// Suggests `choose` for diverged instances.
pub(crate) fn to_choose(observed: &Observed) -> String {
    sentence(
        "One of them wins by this, and what only the others have stays out of the cluster with them",
        &primaries(observed, Kind::Choose),
    )
}

/// Suggests `adopt` for a lost HA record (R4).
pub(crate) fn to_adopt(observed: &Observed, rebuilt: &Rebuilt) -> String {
    format!(
        "Restore status.ha of the resource from a newer copy; where there is none, this rebuilds it from what the agents know: {}",
        command(observed, Kind::Adopt, &adopt_value(observed, rebuilt))
    )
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

/// The command that approves saving and rolling back errant transactions.
pub(crate) fn discard_command(
    observed: &Observed,
    ordinal: Ordinal,
    errant: &GtidSet,
) -> Option<String> {
    let value = discard_value(observed, ordinal, errant)?;
    Some(command(observed, Kind::Discard, &value))
}

fn discard_value(observed: &Observed, ordinal: Ordinal, errant: &GtidSet) -> Option<String> {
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
