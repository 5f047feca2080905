//! Fault sequences of the catalogue scenarios. Each must fit in the fault phase.

use katazuke_core::record::Ordinal;

use crate::faults::{Fault, Way};
use crate::world::World;

/// Exceeds the failure detection timeout.
pub(super) const LONG: u64 = 20_000;
/// Lasts until the end of the fault phase.
pub(super) const VERY_LONG: u64 = 55_000;

fn replicas(world: &mut World) -> [Ordinal; 2] {
    let primary = world.api.record.primary_ordinal().unwrap_or(Ordinal(0));
    let mut others: Vec<Ordinal> = world.ordinals().filter(|one| *one != primary).collect();
    if world.rng.bool() {
        others.reverse();
    }
    let at = |index: usize| others.get(index).copied().unwrap_or(primary);
    [at(0), at(1)]
}

pub(super) fn isolate(_: &mut World) -> Vec<(u64, Fault)> {
    vec![
        (0, Fault::Isolate(None, Way::Both, VERY_LONG)),
        (0, Fault::CutFromOperators(None, Way::Both, VERY_LONG)),
    ]
}

/// All agents remain reachable from the operators.
pub(super) fn cut_replication(world: &mut World) -> Vec<(u64, Fault)> {
    let cut = |replica| (0, Fault::Cut(None, replica, Way::Both, VERY_LONG));
    replicas(world).map(cut).into()
}

pub(super) fn restart_with_waiters(world: &mut World) -> Vec<(u64, Fault)> {
    let [one, other] = replicas(world);
    vec![
        (0, Fault::Freeze(Some(one), 8_000)),
        (0, Fault::Freeze(Some(other), 8_000)),
        (2_000, Fault::KillMysqld(None)),
    ]
}

pub(super) fn shutdown_with_waiters(world: &mut World) -> Vec<(u64, Fault)> {
    let [one, other] = replicas(world);
    vec![
        (0, Fault::Cut(None, one, Way::Both, 6_000)),
        (0, Fault::Cut(None, other, Way::Both, 6_000)),
        (2_000, Fault::Sigterm(None)),
    ]
}

pub(super) fn backlog_then_primary(world: &mut World) -> Vec<(u64, Fault)> {
    let [one, other] = replicas(world);
    vec![
        (0, Fault::StallApplier(one, LONG)),
        (0, Fault::StallApplier(other, LONG)),
        (2_000, Fault::KillMysqld(Some(one))),
        (50, Fault::KillMysqld(None)),
    ]
}

pub(super) fn replica_power_and_primary_disk(world: &mut World) -> Vec<(u64, Fault)> {
    let [one, _] = replicas(world);
    vec![
        (0, Fault::NodeDies(Some(one), 400)),
        (10, Fault::LoseDisk(None, 8_000)),
    ]
}

pub(super) fn one_down_then_primary(world: &mut World) -> Vec<(u64, Fault)> {
    let [one, _] = replicas(world);
    vec![
        (0, Fault::NodeDies(Some(one), VERY_LONG)),
        (38_000, Fault::KillMysqld(None)),
    ]
}

pub(super) fn both_down(world: &mut World) -> Vec<(u64, Fault)> {
    let down = |replica| (0, Fault::NodeDies(Some(replica), LONG));
    replicas(world).map(down).into()
}

/// The replicas' agents remain responsive.
pub(super) fn both_frozen(world: &mut World) -> Vec<(u64, Fault)> {
    let frozen = |replica| (0, Fault::Freeze(Some(replica), LONG));
    replicas(world).map(frozen).into()
}

pub(super) fn replica_disk_full(world: &mut World) -> Vec<(u64, Fault)> {
    let [one, _] = replicas(world);
    vec![(0, Fault::FillDisk(Some(one), LONG))]
}

pub(super) fn lag_then_primary(world: &mut World) -> Vec<(u64, Fault)> {
    let [one, _] = replicas(world);
    vec![
        (0, Fault::StallApplier(one, VERY_LONG)),
        (5_000, Fault::NodeDies(None, VERY_LONG)),
    ]
}

pub(super) fn torn_relay_log(world: &mut World) -> Vec<(u64, Fault)> {
    let [one, _] = replicas(world);
    vec![
        (0, Fault::StallApplier(one, LONG)),
        (2_000, Fault::NodeDies(Some(one), 400)),
    ]
}

pub(super) fn relay_log_damaged(world: &mut World) -> Vec<(u64, Fault)> {
    let [one, _] = replicas(world);
    vec![
        (0, Fault::StallApplier(one, LONG)),
        (3_000, Fault::DamageRelayLogs(one)),
    ]
}

pub(super) fn long_partition(world: &mut World) -> Vec<(u64, Fault)> {
    let [one, other] = replicas(world);
    vec![
        (0, Fault::Cut(None, one, Way::Both, VERY_LONG)),
        (0, Fault::Cut(Some(one), other, Way::Both, VERY_LONG)),
        (0, Fault::CutFromOperators(Some(one), Way::Both, VERY_LONG)),
    ]
}

pub(super) fn errant_write(world: &mut World) -> Vec<(u64, Fault)> {
    let [one, _] = replicas(world);
    vec![
        (0, Fault::ErrantWrite(one)),
        (5_000, Fault::KillMysqld(None)),
    ]
}

pub(super) fn donor_dies(world: &mut World) -> Vec<(u64, Fault)> {
    let [one, other] = replicas(world);
    let soon = world.between(2_500, 7_000);
    vec![
        (0, Fault::LoseDisk(Some(one), 1_000)),
        (soon, Fault::KillMysqld(Some(other))),
    ]
}

pub(super) fn recipient_dies(world: &mut World) -> Vec<(u64, Fault)> {
    let [one, _] = replicas(world);
    let soon = world.between(2_500, 7_000);
    vec![
        (0, Fault::LoseDisk(Some(one), 1_000)),
        (soon, Fault::KillAgent(Some(one))),
        (1_500, Fault::KillAgent(Some(one))),
        (1_500, Fault::KillAgent(Some(one))),
    ]
}

/// One Pod after the other, the primary's last.
pub(super) fn rolling(world: &mut World) -> Vec<(u64, Fault)> {
    let [one, other] = replicas(world);
    vec![
        (0, Fault::Delete(Some(one))),
        (15_000, Fault::Delete(Some(other))),
        (15_000, Fault::Delete(None)),
    ]
}

pub(super) fn all_killed(world: &mut World) -> Vec<(u64, Fault)> {
    let kill = |ordinal| (0, Fault::KillMysqld(Some(ordinal)));
    world.ordinals().map(kill).collect()
}

pub(super) fn all_power_and_primary_disk(_: &mut World) -> Vec<(u64, Fault)> {
    vec![
        (0, Fault::LoseDisk(None, 4_000)),
        (0, Fault::AllNodesDie(4_000)),
    ]
}

pub(super) fn all_power_and_replica_disk(world: &mut World) -> Vec<(u64, Fault)> {
    let [one, _] = replicas(world);
    vec![
        (0, Fault::LoseDisk(Some(one), 4_000)),
        (0, Fault::AllNodesDie(4_000)),
    ]
}

pub(super) fn failover_twice(world: &mut World) -> Vec<(u64, Fault)> {
    let soon = world.between(500, 4_000);
    vec![
        (0, Fault::KillMysqld(None)),
        (soon, Fault::KillMysqld(None)),
    ]
}

/// An operator is paused after planning, and acts after losing leadership.
pub(super) fn late_action(_: &mut World) -> Vec<(u64, Fault)> {
    vec![
        (0, Fault::OperatorPauses(0, LONG)),
        (0, Fault::OperatorPauses(1, 9_000)),
        (100, Fault::KillMysqld(None)),
        (LONG, Fault::KillMysqld(None)),
    ]
}

pub(super) fn operator_dies(world: &mut World) -> Vec<(u64, Fault)> {
    let soon = world.between(20, 1_500);
    vec![
        (0, Fault::KillMysqld(None)),
        (soon, Fault::OperatorDies(0, 3_000)),
        (0, Fault::OperatorDies(1, 1_000)),
        (4_000, Fault::OperatorDies(1, 3_000)),
    ]
}

pub(super) fn two_operators(world: &mut World) -> Vec<(u64, Fault)> {
    let soon = world.between(20, 400);
    vec![
        (0, Fault::OperatorPauses(0, LONG)),
        (0, Fault::OperatorPauses(1, LONG / 2)),
        (soon, Fault::KillMysqld(None)),
    ]
}

pub(super) fn api_down(_: &mut World) -> Vec<(u64, Fault)> {
    vec![(0, Fault::ApiDown(LONG)), (2_000, Fault::KillMysqld(None))]
}
