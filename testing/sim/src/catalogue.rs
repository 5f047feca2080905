//! The drill catalogue as simulator scenarios. The seed varies timing, latencies and clients, but
//! not the fault sequence.

mod elsewhere;
mod rows;

use katazuke_core::record::Acknowledge;

use crate::faults::{Fault, Way};
use crate::invariants::ERRANT_ELECTED;
use crate::run::{Case, End, Outcome};
use crate::world::World;

pub use elsewhere::{ELSEWHERE, Elsewhere};
use rows::{LONG, VERY_LONG};

/// A fault sequence and its expected outcome.
#[derive(Debug, Clone, Copy)]
pub struct Scenario {
    /// Its number there.
    pub number: u16,
    /// Its name there.
    pub name: &'static str,
    /// The level of the cluster of three that it is done to.
    pub acknowledge: Acknowledge,
    /// One of these is counted in every world: that it bit, or what was done about it.
    pub each: &'static [&'static str],
    /// One of these is counted in some world: what only chance lets happen.
    pub some: &'static [&'static str],
    /// None of these in any run.
    pub never: &'static [&'static str],
    row: fn(&mut World) -> Vec<(u64, Fault)>,
}

/// The result of running a scenario with several seeds.
#[derive(Debug, Clone)]
pub struct Played {
    /// How many.
    pub seeds: u64,
    /// What was wrong, each with its seed.
    pub wrong: Vec<(u64, String)>,
}

impl Scenario {
    /// Runs the scenario with one seed.
    pub fn run(&'static self, seed: u64, traced: bool) -> Outcome {
        Case {
            scenario: Some(self),
            traced,
            ..Case::of(seed)
        }
        .run()
    }

    /// Runs the scenario with seeds `0..seeds` and collects the failures.
    pub fn play(&'static self, seeds: u64) -> Played {
        let mut wrong = Vec::new();
        let mut bit = self.some.is_empty();
        for seed in 0..seeds {
            let outcome = self.run(seed, false);
            bit |= self.some.iter().any(|word| outcome.tally.of(word) > 0);
            wrong.extend(self.wrong(&outcome).map(|why| (seed, why)));
        }
        if !bit {
            wrong.push((0, format!("never occurred: {}", self.some.join(", "))));
        }
        Played { seeds, wrong }
    }

    /// Returns a message if the outcome differs from the expected one.
    pub fn wrong(&self, outcome: &Outcome) -> Option<String> {
        match &outcome.end {
            End::Violated(why) => return Some(why.clone()),
            End::Held(why) => return Some(format!("did not recover: {why}")),
            End::Healthy => {}
        }
        let counted = |word: &&&str| outcome.tally.of(word) > 0;
        if let Some(word) = self.never.iter().find(counted) {
            return Some(format!("{word}: {}", outcome.tally.of(word)));
        }
        let none = !self.each.is_empty() && !self.each.iter().any(|word| counted(&word));
        none.then(|| format!("expected one of: {}", self.each.join(", ")))
    }

    /// Schedules the fault sequence from a random start time.
    pub(crate) fn faults(&self, world: &mut World) -> Vec<(u64, Fault)> {
        let mut at = world.between(200, 4_000);
        (self.row)(world)
            .into_iter()
            .map(|(wait, fault)| {
                at += wait;
                (at, fault)
            })
            .collect()
    }
}

const fn scenario(
    number: u16,
    name: &'static str,
    row: fn(&mut World) -> Vec<(u64, Fault)>,
    each: &'static [&'static str],
    never: &'static [&'static str],
) -> Scenario {
    Scenario {
        number,
        name,
        acknowledge: Acknowledge::Received,
        each,
        some: &[],
        never,
        row,
    }
}

const fn sometimes(some: &'static [&'static str], of: Scenario) -> Scenario {
    Scenario { some, ..of }
}

const fn fsynced(of: Scenario) -> Scenario {
    Scenario {
        acknowledge: Acknowledge::Fsynced,
        ..of
    }
}

/// The primary resumes or is replaced, whichever is proven safe first.
const GOES_ON: &[&str] = &["failovers", "switchovers", "resumed in place"];
const CHANGES: &[&str] = &["failovers", "switchovers"];
const UNCERTAIN: &[&str] = &["acknowledged data uncertain"];
const NO_LOSS_NAMED: &[&str] = &[
    "acknowledged data uncertain",
    "acknowledged data missing",
    "data loss approvals",
];

const ALL: &[Scenario] = &[
    scenario(
        1,
        "KillPrimaryMysqld",
        |_| vec![(0, Fault::KillMysqld(None))],
        GOES_ON,
        NO_LOSS_NAMED,
    ),
    scenario(
        3,
        "ForceDeletePrimaryPod",
        |_| vec![(0, Fault::ForceDelete(None))],
        GOES_ON,
        NO_LOSS_NAMED,
    ),
    scenario(
        4,
        "FreezePrimary",
        |_| vec![(0, Fault::Freeze(None, VERY_LONG))],
        &["failovers"],
        NO_LOSS_NAMED,
    ),
    scenario(
        6,
        "IsolatePrimary",
        rows::isolate,
        &["failovers"],
        NO_LOSS_NAMED,
    ),
    scenario(
        7,
        "CutReplicationOnly",
        rows::cut_replication,
        &["failovers"],
        NO_LOSS_NAMED,
    ),
    scenario(
        8,
        "CutOperatorFromPrimary",
        |_| vec![(0, Fault::CutFromOperators(None, Way::Both, LONG))],
        &["primary unclear"],
        CHANGES,
    ),
    scenario(
        10,
        "PrimaryNodePowerLoss",
        |_| vec![(0, Fault::NodeDies(None, LONG))],
        &["failovers"],
        NO_LOSS_NAMED,
    ),
    scenario(
        11,
        "PrimaryDiskLost",
        |_| vec![(0, Fault::LoseDisk(None, 8_000))],
        &["failovers"],
        NO_LOSS_NAMED,
    ),
    scenario(
        12,
        "PrimaryRestartWithUnacked",
        rows::restart_with_waiters,
        GOES_ON,
        NO_LOSS_NAMED,
    ),
    scenario(
        14,
        "ShutdownWhileWaiting",
        rows::shutdown_with_waiters,
        &["commits without acknowledgement"],
        CHANGES,
    ),
    scenario(
        15,
        "PrimaryDiskFull",
        |_| vec![(0, Fault::FillDisk(None, VERY_LONG))],
        CHANGES,
        NO_LOSS_NAMED,
    ),
    scenario(
        21,
        "BacklogThenPrimary",
        rows::backlog_then_primary,
        GOES_ON,
        NO_LOSS_NAMED,
    ),
    scenario(
        23,
        "ReplicaPowerAndPrimaryDisk",
        rows::replica_power_and_primary_disk,
        UNCERTAIN,
        &[],
    ),
    scenario(
        25,
        "OneReplicaDownThenPrimary",
        rows::one_down_then_primary,
        GOES_ON,
        NO_LOSS_NAMED,
    ),
    scenario(
        26,
        "BothReplicasDown",
        rows::both_down,
        &["writes waiting"],
        CHANGES,
    ),
    scenario(
        27,
        "ReplicaDiskFull",
        rows::replica_disk_full,
        &["semi-sync replicas fenced at the source"],
        CHANGES,
    ),
    scenario(
        28,
        "ReplicaLag",
        rows::lag_then_primary,
        &["failovers"],
        NO_LOSS_NAMED,
    ),
    sometimes(
        &["unsynced relay logs lost"],
        scenario(30, "TornRelayLog", rows::torn_relay_log, &[], CHANGES),
    ),
    scenario(
        31,
        "RelayLogDamaged",
        rows::relay_log_damaged,
        &["relay logs truncated at startup"],
        CHANGES,
    ),
    scenario(
        32,
        "LongPartition",
        rows::long_partition,
        &["semi-sync replicas fenced at the source"],
        CHANGES,
    ),
    scenario(
        33,
        "ReplicaErrantWrite",
        rows::errant_write,
        &["failovers"],
        &[ERRANT_ELECTED, "diverged"],
    ),
    sometimes(
        &["clones failed"],
        scenario(34, "CloneDonorDies", rows::donor_dies, &[], &[]),
    ),
    sometimes(
        &["clones interrupted"],
        scenario(
            35,
            "CloneRecipientKilled",
            rows::recipient_dies,
            &[],
            CHANGES,
        ),
    ),
    scenario(
        37,
        "RestartEveryServerRolling",
        rows::rolling,
        &["switchovers"],
        &["failovers"],
    ),
    scenario(
        38,
        "RestartEveryServerAtOnce",
        rows::all_killed,
        GOES_ON,
        NO_LOSS_NAMED,
    ),
    scenario(
        39,
        "AllNodesPowerLoss",
        |_| vec![(0, Fault::AllNodesDie(5_000))],
        &["cold starts"],
        NO_LOSS_NAMED,
    ),
    scenario(
        40,
        "AllPowerAndPrimaryDisk",
        rows::all_power_and_primary_disk,
        UNCERTAIN,
        &[],
    ),
    scenario(
        41,
        "AllPowerAndAckerDisk",
        rows::all_power_and_replica_disk,
        &["disks lost"],
        NO_LOSS_NAMED,
    ),
    scenario(
        43,
        "FailoverTwice",
        rows::failover_twice,
        GOES_ON,
        NO_LOSS_NAMED,
    ),
    scenario(
        45,
        "LateAction",
        rows::late_action,
        &[
            "stale commands rejected",
            "actions delayed by operator pause",
        ],
        NO_LOSS_NAMED,
    ),
    scenario(
        46,
        "OperatorCrash",
        rows::operator_dies,
        GOES_ON,
        NO_LOSS_NAMED,
    ),
    scenario(
        47,
        "TwoOperators",
        rows::two_operators,
        &["actions delayed by operator pause", "HA record conflicts"],
        NO_LOSS_NAMED,
    ),
    scenario(48, "ApiServerDown", rows::api_down, GOES_ON, NO_LOSS_NAMED),
    sometimes(
        &["commits without acknowledgement"],
        scenario(
            61,
            "SemiSyncTurnedOff",
            |_| vec![(0, Fault::SemiSyncOff(None))],
            &[],
            CHANGES,
        ),
    ),
    fsynced(scenario(
        123,
        "ReplicaPowerAndPrimaryDiskFsynced",
        rows::replica_power_and_primary_disk,
        &["failovers"],
        NO_LOSS_NAMED,
    )),
    scenario(
        126,
        "BothReplicasStopped",
        rows::both_frozen,
        &["writes waiting"],
        CHANGES,
    ),
    fsynced(scenario(
        139,
        "AllNodesPowerLossFsynced",
        |_| vec![(0, Fault::AllNodesDie(5_000))],
        &["cold starts"],
        NO_LOSS_NAMED,
    )),
    fsynced(scenario(
        140,
        "AllPowerAndPrimaryDiskFsynced",
        rows::all_power_and_primary_disk,
        &["failovers"],
        NO_LOSS_NAMED,
    )),
];

/// Every scenario, in order.
pub fn scenarios() -> &'static [Scenario] {
    ALL
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_and_names_are_given_once_and_in_order() {
        assert!(ALL.windows(2).all(|pair| pair[0].number < pair[1].number));
        let names: std::collections::BTreeSet<_> = ALL.iter().map(|one| one.name).collect();
        assert_eq!(names.len(), ALL.len());
    }

    #[test]
    fn a_fault_that_does_not_bite_or_comes_to_something_else_is_wrong() {
        let kill = ALL.iter().find(|one| one.number == 1).unwrap();
        let outcome = kill.run(0, false);
        assert_eq!(kill.wrong(&outcome), None);
        let never = Scenario {
            never: kill.each,
            ..*kill
        };
        assert!(never.wrong(&outcome).is_some());
        let other = Scenario {
            each: UNCERTAIN,
            ..*kill
        };
        assert!(other.wrong(&outcome).is_some());
    }
}
