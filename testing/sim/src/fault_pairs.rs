//! Injects every pair of faults into a Healthy three-instance cluster, for every target and at
//! several intervals. Random seeds cover other event orders.

use katazuke_core::observed::{ReadPolicy, ReplicaShortagePolicy};
use katazuke_core::record::{DurabilityLevel, Ordinal};

use crate::agent_config::AgentConfig;
use crate::event::Event;
use crate::explore::Report;
use crate::faults::{Direction, Fault};
use crate::run::{RunOutcome, bootstrap, run_faults_and_recovery};
use crate::signals::Recipient;
use crate::world::{ClusterConfig, Simulation};

/// The second fault occurs immediately, within a pass, during fencing, while writes are being
/// enabled, or after the detection timeout.
const FAULT_INTERVALS_MS: [u64; 5] = [0, 60, 250, 900, 5_600];
const INSTANCE_COUNT: u32 = 3;
const FAULT_DURATION_MS: u64 = 8_000;

fn candidate_faults() -> Vec<Fault> {
    let mut candidates = vec![
        Fault::AllNodesDie(FAULT_DURATION_MS),
        Fault::OperatorDies(0, 2_000),
        Fault::OperatorPauses(0, FAULT_DURATION_MS),
        Fault::ApiDown(FAULT_DURATION_MS / 2),
        Fault::Switchover(Some(Ordinal(1))),
        Fault::ChangeDurability,
    ];
    for victim in (0..INSTANCE_COUNT).map(|ordinal| Some(Ordinal(ordinal))) {
        candidates.extend([
            Fault::KillMysqld(victim),
            Fault::KillAgent(victim),
            Fault::ForceDelete(victim),
            Fault::Delete(victim),
            Fault::NodeDies(victim, FAULT_DURATION_MS),
            Fault::LoseDisk(victim, FAULT_DURATION_MS),
            Fault::Isolate(victim, Direction::Both, FAULT_DURATION_MS),
            Fault::Isolate(victim, Direction::To, FAULT_DURATION_MS),
            Fault::Isolate(victim, Direction::From, FAULT_DURATION_MS),
            Fault::CutFromOperators(victim, Direction::Both, FAULT_DURATION_MS),
            Fault::Freeze(victim, FAULT_DURATION_MS),
            Fault::Signal(victim, Recipient::Mysqld),
            Fault::NodeShutsDown {
                victim,
                grace_ms: 1_000,
                away_ms: FAULT_DURATION_MS,
            },
        ]);
    }
    candidates
}

/// Runs every fault pair on `threads` threads.
pub fn run_fault_pairs(threads: u64) -> Report {
    let threads = threads.max(1);
    let mut report = Report::default();
    std::thread::scope(|scope| {
        let parts: Vec<_> = (0..threads)
            .map(|part| scope.spawn(move || run_shard(part, threads)))
            .collect();
        for part in parts {
            match part.join() {
                Ok(part) => report.merge(part),
                Err(panic) => std::panic::resume_unwind(panic),
            }
        }
    });
    report.unrecovered.sort();
    report.violated.sort();
    report
}

fn run_shard(part: u64, threads: u64) -> Report {
    let mut report = Report::default();
    let setting = ClusterConfig {
        replicas: INSTANCE_COUNT,
        acknowledge: DurabilityLevel::Received,
        when_short: ReplicaShortagePolicy::Block,
        reads: ReadPolicy::Available,
    };
    let mut healthy = Simulation::new(1, setting, false);
    healthy.agents = AgentConfig::TYPICAL;
    healthy.states = Some(std::collections::BTreeSet::new());
    if !bootstrap(&mut healthy) {
        report.violated.push((
            0,
            "L0 Bootstraps: the cluster did not become Healthy".to_owned(),
        ));
        return report;
    }
    let candidates = candidate_faults();
    let mut number = 0;
    for first in &candidates {
        for second in &candidates {
            for gap in FAULT_INTERVALS_MS {
                number += 1;
                if number % threads == part {
                    let mut outcome = run_pair(&healthy, number, *first, *second, gap);
                    report.states.append(&mut outcome.1);
                    report.add_outcome(outcome.0);
                }
            }
        }
    }
    report
}

type StateHashes = std::collections::BTreeSet<u64>;

fn run_pair(
    healthy: &Simulation,
    number: u64,
    first: Fault,
    second: Fault,
    gap: u64,
) -> (RunOutcome, StateHashes) {
    let mut world = healthy.clone();
    world.faults_until = world.now + 20_000;
    world.schedule(500, Event::Fault(first));
    world.schedule(500 + gap, Event::Fault(second));
    let mut outcome = run_faults_and_recovery(&mut world, number, 20_000);
    if let crate::run::RunVerdict::Violated(why) | crate::run::RunVerdict::Unrecovered(why) =
        &mut outcome.end
    {
        *why = format!("{first:?}, {gap} ms, {second:?}: {why}");
    }
    (outcome, world.states.take().unwrap_or_default())
}
