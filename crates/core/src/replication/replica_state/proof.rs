//! Proves that errant transactions were never acknowledged (re-3). In a strict epoch, every
//! confirmed commit reached k members, so the successor started with all of them (`kept`). Anything
//! else that the former primary wrote was never confirmed to a client. A missing report fails the
//! proof, because that agent might know that the epoch was not strict.

use gtid::{GtidSet, Uuid};

use crate::observed::{Agent, DataDirState, Observed};
use crate::reason::RollbackBlocker;
use crate::record::{Epoch, FormerPrimary, Ordinal};
use crate::replication::standby;

/// Proves every errant GTID unacknowledged and returns the latest epoch involved. This also covers
/// a replica that received them from a former primary.
pub(super) fn prove_unacknowledged(
    observed: &Observed,
    errant: &GtidSet,
    agent: &Agent,
    data: Option<&DataDirState>,
) -> Result<Epoch, RollbackBlocker> {
    let mut epoch = Epoch(0);
    for uuid in errant.uuids() {
        // A standby confirms no commit to a client.
        if standby::is_from_source(observed, uuid)
            && standby::may_roll_back(observed, &errant.only(uuid))
        {
            epoch = observed.record.epoch;
            continue;
        }
        let former = strict_former_primary(observed, uuid)?;
        if !errant.only(uuid).intersect(&former.kept).is_empty() {
            return Err(RollbackBlocker::KeptAtFailover {
                uuid,
                gtids: errant.only(uuid).intersect(&former.kept),
            });
        }
        epoch = epoch.max(former.epoch);
        let own = agent.uuid() == Some(uuid);
        if agent.not_strict.contains(&former.epoch) {
            return Err(RollbackBlocker::ReportedByOwnAgent {
                epoch: former.epoch,
            });
        }
        match data {
            Some(data) if own => check_no_clean_shutdown(data, &errant.only(uuid))?,
            Some(_) | None if own => {}
            Some(_) | None => check_epoch_strict_on_all_agents(observed, former)?,
        }
    }
    Ok(epoch)
}

fn strict_former_primary(
    observed: &Observed,
    uuid: Uuid,
) -> Result<&FormerPrimary, RollbackBlocker> {
    let Some(former) = observed.record.former_primary(uuid) else {
        let mut agents = observed
            .instances
            .keys()
            .filter_map(|ordinal| observed.agent(*ordinal));
        return Err(if agents.any(|agent| agent.uuid() == Some(uuid)) {
            RollbackBlocker::NotFromFormerPrimary(uuid)
        } else {
            // They may come from an external source, which a new primary does not inherit.
            RollbackBlocker::FromExternalServer(uuid)
        });
    };
    if !former.strict {
        return Err(RollbackBlocker::EpochNotStrict {
            uuid,
            epoch: former.epoch,
        });
    }
    Ok(former)
}

/// Checks every agent for a `notStrict` mark, since only the former primary's agent has it.
fn check_epoch_strict_on_all_agents(
    observed: &Observed,
    former: &FormerPrimary,
) -> Result<(), RollbackBlocker> {
    let epoch = former.epoch;
    if former.unasked {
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
fn check_no_clean_shutdown(data: &DataDirState, errant: &GtidSet) -> Result<(), RollbackBlocker> {
    let in_last_binlogs = data
        .last_binlogs
        .iter()
        .fold(GtidSet::new(), |all, file| all.union(&file.gtids));
    let in_binlog = errant.intersect(&data.binlog);
    if !in_last_binlogs.contains(&in_binlog) {
        return Err(RollbackBlocker::InOlderBinlogs);
    }
    let first = data
        .last_binlogs
        .iter()
        .position(|file| !file.gtids.intersect(&in_binlog).is_empty());
    let stopped = first.is_some_and(|first| {
        data.last_binlogs
            .iter()
            .skip(first)
            .any(|file| file.stopped)
    });
    if stopped {
        Err(RollbackBlocker::CleanShutdown)
    } else {
        Ok(())
    }
}
