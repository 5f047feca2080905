//! Fault sequences of the catalogue scenarios. Each must fit in the fault phase.

use katazuke_core::record::Ordinal;

use crate::faults::{Direction, Fault};
use crate::signals::Recipient;
use crate::world::Simulation;

/// Exceeds the failure detection timeout.
pub(super) const LONG_FAULT_MS: u64 = 20_000;
/// Lasts until the end of the fault phase.
pub(super) const WHOLE_PHASE_MS: u64 = 55_000;

fn shuffled_replicas(world: &mut Simulation) -> [Ordinal; 2] {
    let primary = world.api.record.primary_ordinal().unwrap_or(Ordinal(0));
    let mut others: Vec<Ordinal> = world.ordinals().filter(|one| *one != primary).collect();
    if world.rng.bool() {
        others.reverse();
    }
    let at = |index: usize| others.get(index).copied().unwrap_or(primary);
    [at(0), at(1)]
}

pub(super) fn isolate(_: &mut Simulation) -> Vec<(u64, Fault)> {
    vec![
        (0, Fault::Isolate(None, Direction::Both, WHOLE_PHASE_MS)),
        (
            0,
            Fault::CutFromOperators(None, Direction::Both, WHOLE_PHASE_MS),
        ),
    ]
}

/// All agents remain reachable from the operators.
pub(super) fn cut_replication(world: &mut Simulation) -> Vec<(u64, Fault)> {
    let cut = |replica| {
        (
            0,
            Fault::CutLink(None, replica, Direction::Both, WHOLE_PHASE_MS),
        )
    };
    shuffled_replicas(world).map(cut).into()
}

pub(super) fn restart_with_waiters(world: &mut Simulation) -> Vec<(u64, Fault)> {
    let [one, other] = shuffled_replicas(world);
    vec![
        (0, Fault::Freeze(Some(one), 8_000)),
        (0, Fault::Freeze(Some(other), 8_000)),
        (2_000, Fault::KillMysqld(None)),
    ]
}

pub(super) fn shutdown_with_waiters(world: &mut Simulation) -> Vec<(u64, Fault)> {
    let [one, other] = shuffled_replicas(world);
    vec![
        (0, Fault::CutLink(None, one, Direction::Both, 6_000)),
        (0, Fault::CutLink(None, other, Direction::Both, 6_000)),
        (2_000, Fault::Signal(None, Recipient::Mysqld)),
    ]
}

pub(super) fn backlog_then_primary(world: &mut Simulation) -> Vec<(u64, Fault)> {
    let [one, other] = shuffled_replicas(world);
    vec![
        (0, Fault::StallApplier(one, LONG_FAULT_MS)),
        (0, Fault::StallApplier(other, LONG_FAULT_MS)),
        (2_000, Fault::KillMysqld(Some(one))),
        (50, Fault::KillMysqld(None)),
    ]
}

pub(super) fn replica_power_and_primary_disk(world: &mut Simulation) -> Vec<(u64, Fault)> {
    let [one, _] = shuffled_replicas(world);
    vec![
        (0, Fault::NodeDies(Some(one), 400)),
        (10, Fault::LoseDisk(None, 8_000)),
    ]
}

pub(super) fn one_down_then_primary(world: &mut Simulation) -> Vec<(u64, Fault)> {
    let [one, _] = shuffled_replicas(world);
    vec![
        (0, Fault::NodeDies(Some(one), WHOLE_PHASE_MS)),
        (38_000, Fault::KillMysqld(None)),
    ]
}

pub(super) fn both_down(world: &mut Simulation) -> Vec<(u64, Fault)> {
    let down = |replica| (0, Fault::NodeDies(Some(replica), LONG_FAULT_MS));
    shuffled_replicas(world).map(down).into()
}

/// The replicas' agents remain responsive.
pub(super) fn both_frozen(world: &mut Simulation) -> Vec<(u64, Fault)> {
    let frozen = |replica| (0, Fault::Freeze(Some(replica), LONG_FAULT_MS));
    shuffled_replicas(world).map(frozen).into()
}

pub(super) fn replica_disk_full(world: &mut Simulation) -> Vec<(u64, Fault)> {
    let [one, _] = shuffled_replicas(world);
    vec![(0, Fault::FillDisk(Some(one), LONG_FAULT_MS))]
}

pub(super) fn lag_then_primary(world: &mut Simulation) -> Vec<(u64, Fault)> {
    let [one, _] = shuffled_replicas(world);
    vec![
        (0, Fault::StallApplier(one, WHOLE_PHASE_MS)),
        (5_000, Fault::NodeDies(None, WHOLE_PHASE_MS)),
    ]
}

pub(super) fn torn_relay_log(world: &mut Simulation) -> Vec<(u64, Fault)> {
    let [one, _] = shuffled_replicas(world);
    vec![
        (0, Fault::StallApplier(one, LONG_FAULT_MS)),
        (2_000, Fault::NodeDies(Some(one), 400)),
    ]
}

pub(super) fn relay_log_damaged(world: &mut Simulation) -> Vec<(u64, Fault)> {
    let [one, _] = shuffled_replicas(world);
    vec![
        (0, Fault::StallApplier(one, LONG_FAULT_MS)),
        (3_000, Fault::DamageRelayLogs(one)),
    ]
}

pub(super) fn long_partition(world: &mut Simulation) -> Vec<(u64, Fault)> {
    let [one, other] = shuffled_replicas(world);
    vec![
        (
            0,
            Fault::CutLink(None, one, Direction::Both, WHOLE_PHASE_MS),
        ),
        (
            0,
            Fault::CutLink(Some(one), other, Direction::Both, WHOLE_PHASE_MS),
        ),
        (
            0,
            Fault::CutFromOperators(Some(one), Direction::Both, WHOLE_PHASE_MS),
        ),
    ]
}

pub(super) fn errant_write(world: &mut Simulation) -> Vec<(u64, Fault)> {
    let [one, _] = shuffled_replicas(world);
    vec![
        (0, Fault::ErrantWrite(one)),
        (5_000, Fault::KillMysqld(None)),
    ]
}

pub(super) fn donor_dies(world: &mut Simulation) -> Vec<(u64, Fault)> {
    let [one, other] = shuffled_replicas(world);
    let delay = world.random_between(2_500, 7_000);
    vec![
        (0, Fault::LoseDisk(Some(one), 1_000)),
        (delay, Fault::KillMysqld(Some(other))),
    ]
}

pub(super) fn recipient_dies(world: &mut Simulation) -> Vec<(u64, Fault)> {
    let [one, _] = shuffled_replicas(world);
    let delay = world.random_between(2_500, 7_000);
    vec![
        (0, Fault::LoseDisk(Some(one), 1_000)),
        (delay, Fault::KillAgent(Some(one))),
        (1_500, Fault::KillAgent(Some(one))),
        (1_500, Fault::KillAgent(Some(one))),
    ]
}

/// Deletes the Pods one at a time, the primary's last.
pub(super) fn rolling_restart(world: &mut Simulation) -> Vec<(u64, Fault)> {
    let [one, other] = shuffled_replicas(world);
    vec![
        (0, Fault::Delete(Some(one))),
        (15_000, Fault::Delete(Some(other))),
        (15_000, Fault::Delete(None)),
    ]
}

pub(super) fn all_killed(world: &mut Simulation) -> Vec<(u64, Fault)> {
    let kill = |ordinal| (0, Fault::KillMysqld(Some(ordinal)));
    world.ordinals().map(kill).collect()
}

pub(super) fn all_power_and_primary_disk(_: &mut Simulation) -> Vec<(u64, Fault)> {
    vec![
        (0, Fault::LoseDisk(None, 4_000)),
        (0, Fault::AllNodesDie(4_000)),
    ]
}

pub(super) fn all_power_and_replica_disk(world: &mut Simulation) -> Vec<(u64, Fault)> {
    let [one, _] = shuffled_replicas(world);
    vec![
        (0, Fault::LoseDisk(Some(one), 4_000)),
        (0, Fault::AllNodesDie(4_000)),
    ]
}

pub(super) fn failover_twice(world: &mut Simulation) -> Vec<(u64, Fault)> {
    let delay = world.random_between(500, 4_000);
    vec![
        (0, Fault::KillMysqld(None)),
        (delay, Fault::KillMysqld(None)),
    ]
}

/// An operator is paused after planning, and acts after losing leadership.
pub(super) fn delayed_action(_: &mut Simulation) -> Vec<(u64, Fault)> {
    vec![
        (0, Fault::OperatorPauses(0, LONG_FAULT_MS)),
        (0, Fault::OperatorPauses(1, 9_000)),
        (100, Fault::KillMysqld(None)),
        (LONG_FAULT_MS, Fault::KillMysqld(None)),
    ]
}

pub(super) fn operator_dies(world: &mut Simulation) -> Vec<(u64, Fault)> {
    let delay = world.random_between(20, 1_500);
    vec![
        (0, Fault::KillMysqld(None)),
        (delay, Fault::OperatorDies(0, 3_000)),
        (0, Fault::OperatorDies(1, 1_000)),
        (4_000, Fault::OperatorDies(1, 3_000)),
    ]
}

pub(super) fn two_operators(world: &mut Simulation) -> Vec<(u64, Fault)> {
    let delay = world.random_between(20, 400);
    vec![
        (0, Fault::OperatorPauses(0, LONG_FAULT_MS)),
        (0, Fault::OperatorPauses(1, LONG_FAULT_MS / 2)),
        (delay, Fault::KillMysqld(None)),
    ]
}

pub(super) fn api_down(_: &mut Simulation) -> Vec<(u64, Fault)> {
    vec![
        (0, Fault::ApiDown(LONG_FAULT_MS)),
        (2_000, Fault::KillMysqld(None)),
    ]
}
