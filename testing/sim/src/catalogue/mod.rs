//! The drill catalogue as simulator scenarios. The seed varies timing, latencies and clients, but
//! not the fault sequence.

mod sequences;
mod unmodeled;

use katazuke_core::record::DurabilityLevel;

use crate::faults::{Direction, Fault};
use crate::invariants::ERRANT_ELECTED;
use crate::run::{RunConfig, RunOutcome, RunVerdict};
use crate::world::Simulation;

use sequences::{LONG_FAULT_MS, WHOLE_PHASE_MS};
pub use unmodeled::{UNMODELED_FAULTS, UnmodeledFault};

/// A fault sequence and its expected outcome.
#[derive(Debug, Clone, Copy)]
pub struct Scenario {
    /// The number in the drill catalogue.
    pub number: u16,
    /// The name in the drill catalogue.
    pub name: &'static str,
    /// The durability level of the three-instance cluster.
    pub acknowledge: DurabilityLevel,
    /// Every run must increment one of these counters, which shows that the fault took effect.
    pub each: &'static [&'static str],
    /// At least one run must increment one of these counters, which depend on timing.
    pub some: &'static [&'static str],
    /// No run may increment these counters.
    pub never: &'static [&'static str],
    sequence: fn(&mut Simulation) -> Vec<(u64, Fault)>,
}

/// The result of running a scenario with several seeds.
#[derive(Debug, Clone)]
pub struct ScenarioReport {
    /// The number of runs.
    pub seeds: u64,
    /// The failures, each with its seed.
    pub failures: Vec<(u64, String)>,
}

impl Scenario {
    /// Runs the scenario with one seed.
    pub fn run(&'static self, seed: u64, traced: bool) -> RunOutcome {
        RunConfig {
            scenario: Some(self),
            traced,
            ..RunConfig::from_seed(seed)
        }
        .run()
    }

    /// Runs the scenario with seeds `0..seeds` and collects the failures.
    pub fn run_seeds(&'static self, seeds: u64) -> ScenarioReport {
        let mut failures = Vec::new();
        let mut bit = self.some.is_empty();
        for seed in 0..seeds {
            let outcome = self.run(seed, false);
            bit |= self.some.iter().any(|word| outcome.tally.get(word) > 0);
            failures.extend(self.check_outcome(&outcome).map(|why| (seed, why)));
        }
        if !bit {
            failures.push((0, format!("never occurred: {}", self.some.join(", "))));
        }
        ScenarioReport { seeds, failures }
    }

    /// Returns a message if the outcome differs from the expected one.
    pub fn check_outcome(&self, outcome: &RunOutcome) -> Option<String> {
        match &outcome.end {
            RunVerdict::Violated(why) => return Some(why.clone()),
            RunVerdict::Unrecovered(why) => return Some(format!("did not recover: {why}")),
            RunVerdict::Healthy => {}
        }
        let counted = |word: &&&str| outcome.tally.get(word) > 0;
        if let Some(word) = self.never.iter().find(counted) {
            return Some(format!("{word}: {}", outcome.tally.get(word)));
        }
        let none = !self.each.is_empty() && !self.each.iter().any(|word| counted(&word));
        none.then(|| format!("expected one of: {}", self.each.join(", ")))
    }

    /// Schedules the fault sequence from a random start time.
    pub(crate) fn faults(&self, world: &mut Simulation) -> Vec<(u64, Fault)> {
        let mut at = world.random_between(200, 4_000);
        (self.sequence)(world)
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
    sequence: fn(&mut Simulation) -> Vec<(u64, Fault)>,
    each: &'static [&'static str],
    never: &'static [&'static str],
) -> Scenario {
    Scenario {
        number,
        name,
        acknowledge: DurabilityLevel::Received,
        each,
        some: &[],
        never,
        sequence,
    }
}

const fn expect_in_some_run(some: &'static [&'static str], of: Scenario) -> Scenario {
    Scenario { some, ..of }
}

const fn with_fsync(of: Scenario) -> Scenario {
    Scenario {
        acknowledge: DurabilityLevel::Fsynced,
        ..of
    }
}

/// The primary resumes or is replaced, whichever is proven safe first.
const RECOVERY_COUNTERS: &[&str] = &["failovers", "switchovers", "resumed in place"];
const PRIMARY_CHANGE_COUNTERS: &[&str] = &["failovers", "switchovers"];
const UNCERTAIN_DATA_COUNTERS: &[&str] = &["acknowledged data uncertain"];
const DATA_LOSS_COUNTERS: &[&str] = &[
    "acknowledged data uncertain",
    "acknowledged data missing",
    "data loss approvals",
];

const SCENARIOS: &[Scenario] = &[
    scenario(
        1,
        "KillPrimaryMysqld",
        |_| vec![(0, Fault::KillMysqld(None))],
        RECOVERY_COUNTERS,
        DATA_LOSS_COUNTERS,
    ),
    scenario(
        3,
        "ForceDeletePrimaryPod",
        |_| vec![(0, Fault::ForceDelete(None))],
        RECOVERY_COUNTERS,
        DATA_LOSS_COUNTERS,
    ),
    scenario(
        4,
        "FreezePrimary",
        |_| vec![(0, Fault::Freeze(None, WHOLE_PHASE_MS))],
        &["failovers"],
        DATA_LOSS_COUNTERS,
    ),
    scenario(
        6,
        "IsolatePrimary",
        sequences::isolate,
        &["failovers"],
        DATA_LOSS_COUNTERS,
    ),
    scenario(
        7,
        "CutReplicationOnly",
        sequences::cut_replication,
        &["failovers"],
        DATA_LOSS_COUNTERS,
    ),
    scenario(
        8,
        "CutOperatorFromPrimary",
        |_| {
            vec![(
                0,
                Fault::CutFromOperators(None, Direction::Both, LONG_FAULT_MS),
            )]
        },
        &["primary unclear"],
        PRIMARY_CHANGE_COUNTERS,
    ),
    scenario(
        10,
        "PrimaryNodePowerLoss",
        |_| vec![(0, Fault::NodeDies(None, LONG_FAULT_MS))],
        &["failovers"],
        DATA_LOSS_COUNTERS,
    ),
    scenario(
        11,
        "PrimaryDiskLost",
        |_| vec![(0, Fault::LoseDisk(None, 8_000))],
        &["failovers"],
        DATA_LOSS_COUNTERS,
    ),
    scenario(
        12,
        "PrimaryRestartWithUnacked",
        sequences::restart_with_waiters,
        RECOVERY_COUNTERS,
        DATA_LOSS_COUNTERS,
    ),
    scenario(
        14,
        "ShutdownWhileWaiting",
        sequences::shutdown_with_waiters,
        &["signals passed to the agent"],
        &["commits without acknowledgement"],
    ),
    scenario(
        15,
        "PrimaryDiskFull",
        |_| vec![(0, Fault::FillDisk(None, WHOLE_PHASE_MS))],
        PRIMARY_CHANGE_COUNTERS,
        DATA_LOSS_COUNTERS,
    ),
    scenario(
        21,
        "BacklogThenPrimary",
        sequences::backlog_then_primary,
        RECOVERY_COUNTERS,
        DATA_LOSS_COUNTERS,
    ),
    scenario(
        23,
        "ReplicaPowerAndPrimaryDisk",
        sequences::replica_power_and_primary_disk,
        UNCERTAIN_DATA_COUNTERS,
        &[],
    ),
    scenario(
        25,
        "OneReplicaDownThenPrimary",
        sequences::one_down_then_primary,
        RECOVERY_COUNTERS,
        DATA_LOSS_COUNTERS,
    ),
    scenario(
        26,
        "BothReplicasDown",
        sequences::both_down,
        &["writes waiting"],
        PRIMARY_CHANGE_COUNTERS,
    ),
    scenario(
        27,
        "ReplicaDiskFull",
        sequences::replica_disk_full,
        &["semi-sync replicas fenced at the source"],
        PRIMARY_CHANGE_COUNTERS,
    ),
    scenario(
        28,
        "ReplicaLag",
        sequences::lag_then_primary,
        &["failovers"],
        DATA_LOSS_COUNTERS,
    ),
    expect_in_some_run(
        &["unsynced relay logs lost"],
        scenario(
            30,
            "TornRelayLog",
            sequences::torn_relay_log,
            &[],
            PRIMARY_CHANGE_COUNTERS,
        ),
    ),
    scenario(
        31,
        "RelayLogDamaged",
        sequences::relay_log_damaged,
        &["relay logs truncated at startup"],
        PRIMARY_CHANGE_COUNTERS,
    ),
    scenario(
        32,
        "LongPartition",
        sequences::long_partition,
        &["semi-sync replicas fenced at the source"],
        PRIMARY_CHANGE_COUNTERS,
    ),
    scenario(
        33,
        "ReplicaErrantWrite",
        sequences::errant_write,
        &["failovers"],
        &[ERRANT_ELECTED, "diverged"],
    ),
    expect_in_some_run(
        &["clones failed"],
        scenario(34, "CloneDonorDies", sequences::donor_dies, &[], &[]),
    ),
    expect_in_some_run(
        &["clones interrupted"],
        scenario(
            35,
            "CloneRecipientKilled",
            sequences::recipient_dies,
            &[],
            PRIMARY_CHANGE_COUNTERS,
        ),
    ),
    scenario(
        37,
        "RestartEveryServerRolling",
        sequences::rolling_restart,
        &["switchovers"],
        &["failovers"],
    ),
    scenario(
        38,
        "RestartEveryServerAtOnce",
        sequences::all_killed,
        RECOVERY_COUNTERS,
        DATA_LOSS_COUNTERS,
    ),
    scenario(
        39,
        "AllNodesPowerLoss",
        |_| vec![(0, Fault::AllNodesDie(5_000))],
        &["cold starts"],
        DATA_LOSS_COUNTERS,
    ),
    scenario(
        40,
        "AllPowerAndPrimaryDisk",
        sequences::all_power_and_primary_disk,
        UNCERTAIN_DATA_COUNTERS,
        &[],
    ),
    scenario(
        41,
        "AllPowerAndAckerDisk",
        sequences::all_power_and_replica_disk,
        &["disks lost"],
        DATA_LOSS_COUNTERS,
    ),
    scenario(
        43,
        "FailoverTwice",
        sequences::failover_twice,
        RECOVERY_COUNTERS,
        DATA_LOSS_COUNTERS,
    ),
    scenario(
        45,
        "LateAction",
        sequences::delayed_action,
        &[
            "stale commands rejected",
            "actions delayed by operator pause",
        ],
        DATA_LOSS_COUNTERS,
    ),
    scenario(
        46,
        "OperatorCrash",
        sequences::operator_dies,
        RECOVERY_COUNTERS,
        DATA_LOSS_COUNTERS,
    ),
    scenario(
        47,
        "TwoOperators",
        sequences::two_operators,
        &["actions delayed by operator pause", "HA record conflicts"],
        DATA_LOSS_COUNTERS,
    ),
    scenario(
        48,
        "ApiServerDown",
        sequences::api_down,
        RECOVERY_COUNTERS,
        DATA_LOSS_COUNTERS,
    ),
    expect_in_some_run(
        &["commits without acknowledgement"],
        scenario(
            61,
            "SemiSyncTurnedOff",
            |_| vec![(0, Fault::SemiSyncOff(None))],
            &[],
            PRIMARY_CHANGE_COUNTERS,
        ),
    ),
    with_fsync(scenario(
        123,
        "ReplicaPowerAndPrimaryDiskFsynced",
        sequences::replica_power_and_primary_disk,
        &["failovers"],
        DATA_LOSS_COUNTERS,
    )),
    scenario(
        126,
        "BothReplicasStopped",
        sequences::both_frozen,
        &["writes waiting"],
        PRIMARY_CHANGE_COUNTERS,
    ),
    with_fsync(scenario(
        139,
        "AllNodesPowerLossFsynced",
        |_| vec![(0, Fault::AllNodesDie(5_000))],
        &["cold starts"],
        DATA_LOSS_COUNTERS,
    )),
    with_fsync(scenario(
        140,
        "AllPowerAndPrimaryDiskFsynced",
        sequences::all_power_and_primary_disk,
        &["failovers"],
        DATA_LOSS_COUNTERS,
    )),
];

/// Every scenario, in order.
pub fn scenarios() -> &'static [Scenario] {
    SCENARIOS
}
