//! Runs one seed: bootstrap, fault phase, recovery phase and final checks.

use std::collections::BTreeSet;

use katazuke_core::Situation;
use katazuke_core::observed::{Reads, WhenShort};
use katazuke_core::record::Acknowledge;

use crate::catalogue::Scenario;
use crate::tally::Tally;
use crate::world::{Setting, World};

const BEGIN: u64 = 60_000;
const FAULTS: u64 = 60_000;
const RECOVER: u64 = 300_000;
const CONSENTS: u32 = 6;
/// The interval between convergence checks after the last write.
const APPLY_ROUND: u64 = 5_000;
const APPLY_ROUNDS_MAX: u32 = 60;
/// How long the operator must be idle for the cluster to count as recovered.
const QUIET: u64 = 12_000;

/// How a run ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum End {
    /// Healthy and quiet.
    Healthy,
    /// Held by a named situation that the faults of this seed explain.
    Held(String),
    /// An invariant broke, or nothing explains why it is not Healthy.
    Violated(String),
}

impl End {
    /// Returns the number and name of the violated invariant.
    pub fn broken(&self) -> Option<&str> {
        match self {
            End::Violated(why) => why.split(':').next(),
            End::Healthy | End::Held(_) => None,
        }
    }
}

/// A seed and optional overrides of what it generates.
#[derive(Debug, Clone, Default)]
pub struct Case {
    /// The seed.
    pub seed: u64,
    /// So many instances, whatever the seed says.
    pub replicas: Option<u32>,
    /// This level, whatever the seed says.
    pub acknowledge: Option<Acknowledge>,
    /// This story among the faults, whatever the seed says.
    pub story: Option<u32>,
    /// This fault of the catalogue alone, done to a cluster of three.
    pub scenario: Option<&'static Scenario>,
    /// Of the faults that the seed draws only those with these numbers; all, if none are named.
    pub kept: Option<BTreeSet<usize>>,
    /// Whether to keep what happens as lines, plans in the core's notation.
    pub traced: bool,
}

impl Case {
    /// Creates a configuration without overrides.
    pub fn of(seed: u64) -> Case {
        Case {
            seed,
            ..Case::default()
        }
    }

    /// Runs the simulation.
    pub fn run(&self) -> Outcome {
        play(self)
    }
}

/// The result of one run.
#[derive(Debug, Clone)]
pub struct Outcome {
    /// The seed.
    pub seed: u64,
    /// Its end.
    pub end: End,
    /// How many faults the seed draws.
    pub faults: usize,
    /// Events from the first fault to the end.
    pub events: u64,
    /// What happened on the way.
    pub tally: Tally,
    /// Of everything that happened, in order.
    pub hash: u64,
    /// Lines, if asked for.
    pub trace: Vec<String>,
}

/// Runs a seed.
pub fn run(seed: u64) -> Outcome {
    Case::of(seed).run()
}

/// Runs a seed and records a trace, with plans in core's notation.
pub fn run_traced(seed: u64) -> Outcome {
    Case {
        traced: true,
        ..Case::of(seed)
    }
    .run()
}

fn setting(case: &Case) -> Setting {
    let drawn = drawn_setting(case.seed);
    if let Some(scenario) = case.scenario {
        return Setting {
            replicas: 3,
            acknowledge: scenario.acknowledge,
            when_short: WhenShort::Block,
            ..drawn
        };
    }
    Setting {
        replicas: case.replicas.unwrap_or(drawn.replicas),
        acknowledge: case.acknowledge.unwrap_or(drawn.acknowledge),
        ..drawn
    }
}

fn drawn_setting(seed: u64) -> Setting {
    let mut rng = fastrand::Rng::with_seed(seed ^ 0x5eed);
    let replicas = match rng.u32(0..100) {
        0..6 => 1,
        6..18 => 2,
        18..72 => 3,
        72..82 => 4,
        _ => 5,
    };
    let acknowledge = match rng.u32(0..4) {
        0 => Acknowledge::Fsynced,
        _ => Acknowledge::Received,
    };
    let when_short = match rng.u32(0..5) {
        0 => WhenShort::Continue,
        _ => WhenShort::Block,
    };
    let reads = match rng.u32(0..4) {
        0 => Reads::Strict,
        _ => Reads::Available,
    };
    Setting {
        replicas,
        acknowledge,
        when_short,
        reads,
    }
}

fn play(case: &Case) -> Outcome {
    let seed = case.seed;
    let mut world = World::new(seed, setting(case), case.traced);
    let early = world.rng.u32(0..8) == 0 && case.scenario.is_none();
    if early {
        let until = world.between(500, 12_000);
        settle(&mut world, until, 1_000);
    } else if !begin(&mut world) {
        let end = not_begun(&world);
        return outcome(&mut world, seed, end);
    }
    if case.scenario.is_some() {
        // What is counted is what comes of the fault.
        world.tally = Tally::default();
    }
    world.plan_faults(FAULTS, case);
    finish(&mut world, seed, FAULTS)
}

/// Runs until the cluster first becomes Healthy.
pub(crate) fn begin(world: &mut World) -> bool {
    settle(world, BEGIN, 1_000)
}

/// Runs the fault phase for `faults` ms, then the recovery phase and final checks.
pub(crate) fn finish(world: &mut World, seed: u64, faults: u64) -> Outcome {
    settle(world, world.now + faults, u64::MAX);
    world.heal();
    let mut settled = settle(world, world.now + RECOVER, QUIET);
    for _ in 0..CONSENTS {
        if settled || world.violation.is_some() || matches!(held(world), End::Violated(_)) {
            break;
        }
        world.human_errs();
        settle(world, world.now + QUIET, u64::MAX);
        if !world.human_consents() {
            break;
        }
        settled = settle(world, world.now + RECOVER, QUIET);
    }
    if !settled {
        let end = held(world);
        return outcome(world, seed, end);
    }
    world.writing = false;
    // One that was let in late, as after a consent, has thousands to apply.
    for _ in 0..APPLY_ROUNDS_MAX {
        settle(world, world.now + APPLY_ROUND, u64::MAX);
        if world.is_same_everywhere() {
            break;
        }
    }
    world.check_end();
    outcome(world, seed, End::Healthy)
}

fn outcome(world: &mut World, seed: u64, end: End) -> Outcome {
    let end = match world.violation.take() {
        Some(why) => End::Violated(why),
        None => end,
    };
    Outcome {
        seed,
        end,
        faults: world.planned,
        events: world.events,
        tally: std::mem::take(&mut world.tally),
        hash: world.hash,
        trace: world.trace.take().unwrap_or_default(),
    }
}

fn not_begun(world: &World) -> End {
    let why = world
        .last
        .as_ref()
        .map(|last| last.why.clone())
        .unwrap_or_default();
    End::Violated(format!(
        "L0 Bootstraps: the cluster did not become Healthy: {why}"
    ))
}

/// Runs until it is settled for `quiet`, or `until`.
fn settle(world: &mut World, until: u64, quiet: u64) -> bool {
    let began = world.now;
    while world.violation.is_none() && world.step(until) {
        let since = world.last.as_ref().and_then(|last| last.settled_since);
        let since = since.map(|since| since.max(began));
        let settled = since.is_some_and(|since| world.now.saturating_sub(since) > quiet);
        let healthy = world
            .last
            .as_ref()
            .is_some_and(|last| last.situation == Situation::Healthy);
        if settled && healthy {
            return true;
        }
    }
    false
}

/// Classifies a run that did not become Healthy in time.
fn held(world: &World) -> End {
    let Some(last) = &world.last else {
        return End::Violated("L1 Recovers: the operator never reconciled".to_owned());
    };
    let words = format!("{:?}: {}", last.situation, last.why);
    match explained(world, last.situation) {
        true => End::Held(words),
        false => End::Violated(format!("L1 Recovers: {words}")),
    }
}

/// Whether the situation results from faults beyond the automatic recovery guarantees.
fn explained(world: &World, situation: Situation) -> bool {
    let disk_lost = world.disks_lost > 0;
    let weak = !world.weakly.is_empty();
    match situation {
        // A disk is gone, and with it what a proof would need (sections 3 and 6).
        Situation::Blocked
        | Situation::AckedDataMissing
        | Situation::AckedDataUncertain
        | Situation::Diverged => disk_lost,
        // A tail that somebody may have been told OK for stays (re-4).
        Situation::Degraded
        | Situation::Promoting
        | Situation::Opening
        | Situation::WritesWaiting
        | Situation::Unprotected => world
            .errant_unproven()
            .is_some_and(|why| weak || disk_lost || why.contains("reported possible commits")),
        Situation::Deleting
        | Situation::StatusBehind
        | Situation::Paused
        | Situation::Offline
        | Situation::Bootstrapping
        | Situation::FailingOver
        | Situation::SwitchingOver
        | Situation::ApplierBroken
        | Situation::PrimaryUnclear
        | Situation::Resuming
        | Situation::DiskFull
        | Situation::Healthy => false,
    }
}
