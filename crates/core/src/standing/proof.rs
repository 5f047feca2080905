//! Proves that errant transactions were never acknowledged (re-3). A missing report fails the
//! proof.

use gtid::{GtidSet, Uuid};

use crate::observed::{Agent, Observed, OnDisk};
use crate::record::{Deposed, Ordinal};

/// Proves every errant GTID unacknowledged and returns the latest epoch involved. This also covers
/// a replica that received them from a former primary.
pub(super) fn proved_unacknowledged(
    observed: &Observed,
    errant: &GtidSet,
    agent: &Agent,
    data: Option<&OnDisk>,
) -> Result<u64, String> {
    let mut epoch = 0;
    for uuid in errant.uuids() {
        let deposed = strict_record(observed, uuid)?;
        if !errant.only(uuid).intersect(&deposed.kept).is_empty() {
            return Err(format!(
                "{} was kept when server {uuid} was deposed",
                errant.only(uuid).intersect(&deposed.kept)
            ));
        }
        epoch = epoch.max(deposed.epoch);
        let own = agent.uuid() == Some(uuid);
        if agent.not_strict.contains(&deposed.epoch) {
            return Err(format!(
                "its agent noted that it may have answered OK without acknowledgements in epoch {}",
                deposed.epoch
            ));
        }
        match data {
            Some(data) if own => never_stopped_after(data, &errant.only(uuid))?,
            Some(_) | None if own => {}
            Some(_) | None => nobody_noted(observed, deposed)?,
        }
    }
    Ok(epoch)
}

fn strict_record(observed: &Observed, uuid: Uuid) -> Result<&Deposed, String> {
    let Some(deposed) = observed.record.deposed(uuid) else {
        let mut agents = observed
            .instances
            .keys()
            .filter_map(|of| observed.agent(*of));
        let migrated = match agents.any(|agent| agent.uuid() == Some(uuid)) {
            true => "",
            // They may come from an external source, which a new primary does not inherit.
            false => {
                ". If data is migrated from that server into this cluster, discard nothing: \
                 have the primary replicate from it again, and this instance returns by itself"
            }
        };
        return Err(format!(
            "no deposed record of server {uuid} says what was acknowledged{migrated}"
        ));
    };
    if !deposed.strict {
        return Err(format!(
            "epoch {} of server {uuid} was not strict: it may have answered OK without acknowledgements",
            deposed.epoch
        ));
    }
    Ok(deposed)
}

/// Checks every agent for a `notStrict` mark, since only the former primary's agent has it.
fn nobody_noted(observed: &Observed, deposed: &Deposed) -> Result<(), String> {
    let epoch = deposed.epoch;
    if deposed.unasked {
        return Err(format!(
            "an instance left that could not be asked what it noted of epoch {epoch}"
        ));
    }
    for ordinal in (0..observed.spec.replicas).map(Ordinal) {
        match observed.agent(ordinal) {
            None => {
                return Err(format!(
                    "the agent of {} has to be asked what it noted of epoch {epoch}",
                    observed.name(ordinal)
                ));
            }
            Some(agent) if agent.not_strict.contains(&epoch) => {
                return Err(format!(
                    "the agent of {} noted that it may have answered OK without acknowledgements in epoch {epoch}",
                    observed.name(ordinal)
                ));
            }
            Some(_) => {}
        }
    }
    Ok(())
}

/// Fails if a clean shutdown followed the transactions, which may have confirmed them (fact 5).
fn never_stopped_after(data: &OnDisk, errant: &GtidSet) -> Result<(), String> {
    let in_tail = data
        .tail
        .iter()
        .fold(GtidSet::new(), |all, file| all.union(&file.gtids));
    let in_binlog = errant.intersect(&data.binlog);
    if !in_tail.contains(&in_binlog) {
        return Err("they reach back beyond its last two binlog files".to_owned());
    }
    let first = data
        .tail
        .iter()
        .position(|file| !file.gtids.intersect(&in_binlog).is_empty());
    let stopped = first.is_some_and(|first| data.tail.iter().skip(first).any(|file| file.stopped));
    match stopped {
        true => Err(
            "a clean shutdown follows them, which may have answered OK to waiting clients"
                .to_owned(),
        ),
        false => Ok(()),
    }
}
