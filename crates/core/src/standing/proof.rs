//! Proves that errant transactions were never acknowledged (re-3). A missing report fails the
//! proof.

use gtid::{GtidSet, Uuid};

use crate::observed::{Agent, Observed, OnDisk};
use crate::reason::RollbackBlocker;
use crate::record::{Deposed, Ordinal};

/// Proves every errant GTID unacknowledged and returns the latest epoch involved. This also covers
/// a replica that received them from a former primary.
pub(super) fn proved_unacknowledged(
    observed: &Observed,
    errant: &GtidSet,
    agent: &Agent,
    data: Option<&OnDisk>,
) -> Result<u64, RollbackBlocker> {
    let mut epoch = 0;
    for uuid in errant.uuids() {
        let deposed = strict_record(observed, uuid)?;
        if !errant.only(uuid).intersect(&deposed.kept).is_empty() {
            return Err(RollbackBlocker::KeptAtFailover {
                uuid,
                gtids: errant.only(uuid).intersect(&deposed.kept),
            });
        }
        epoch = epoch.max(deposed.epoch);
        let own = agent.uuid() == Some(uuid);
        if agent.not_strict.contains(&deposed.epoch) {
            return Err(RollbackBlocker::ReportedByOwnAgent {
                epoch: deposed.epoch,
            });
        }
        match data {
            Some(data) if own => never_stopped_after(data, &errant.only(uuid))?,
            Some(_) | None if own => {}
            Some(_) | None => nobody_noted(observed, deposed)?,
        }
    }
    Ok(epoch)
}

fn strict_record(observed: &Observed, uuid: Uuid) -> Result<&Deposed, RollbackBlocker> {
    let Some(deposed) = observed.record.deposed(uuid) else {
        let mut agents = observed
            .instances
            .keys()
            .filter_map(|of| observed.agent(*of));
        return Err(match agents.any(|agent| agent.uuid() == Some(uuid)) {
            true => RollbackBlocker::NotFromFormerPrimary(uuid),
            // They may come from an external source, which a new primary does not inherit.
            false => RollbackBlocker::FromExternalServer(uuid),
        });
    };
    if !deposed.strict {
        return Err(RollbackBlocker::EpochNotStrict {
            uuid,
            epoch: deposed.epoch,
        });
    }
    Ok(deposed)
}

/// Checks every agent for a `notStrict` mark, since only the former primary's agent has it.
fn nobody_noted(observed: &Observed, deposed: &Deposed) -> Result<(), RollbackBlocker> {
    let epoch = deposed.epoch;
    if deposed.unasked {
        return Err(RollbackBlocker::InstanceRemoved { epoch });
    }
    for ordinal in (0..observed.spec.replicas).map(Ordinal) {
        match observed.agent(ordinal) {
            None => {
                return Err(RollbackBlocker::AgentUnreachable {
                    instance: ordinal,
                    epoch,
                });
            }
            Some(agent) if agent.not_strict.contains(&epoch) => {
                return Err(RollbackBlocker::ReportedByAgent {
                    instance: ordinal,
                    epoch,
                });
            }
            Some(_) => {}
        }
    }
    Ok(())
}

/// Fails if a clean shutdown followed the transactions, which may have confirmed them (fact 5).
fn never_stopped_after(data: &OnDisk, errant: &GtidSet) -> Result<(), RollbackBlocker> {
    let in_tail = data
        .tail
        .iter()
        .fold(GtidSet::new(), |all, file| all.union(&file.gtids));
    let in_binlog = errant.intersect(&data.binlog);
    if !in_tail.contains(&in_binlog) {
        return Err(RollbackBlocker::InOlderBinlogs);
    }
    let first = data
        .tail
        .iter()
        .position(|file| !file.gtids.intersect(&in_binlog).is_empty());
    let stopped = first.is_some_and(|first| data.tail.iter().skip(first).any(|file| file.stopped));
    match stopped {
        true => Err(RollbackBlocker::CleanShutdown),
        false => Ok(()),
    }
}
