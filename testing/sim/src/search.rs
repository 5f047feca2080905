//! Runs seeds until an invariant is violated, for mutation testing. The lowest failing seed of a
//! batch is reported, so the result is independent of the thread count.

use katazuke_core::record::DurabilityLevel;

use crate::origin::Origin;
use crate::run::RunConfig;
use crate::shrink::{Counterexample, shrink};
use crate::standby::demotion::has_demotion;

const BATCH_SIZE: u64 = 16;
/// Skips the seeds without a demotion, and leaves the others unchanged.
const DEMOTION_STORY: u32 = 104;
/// The same for the seeds whose cluster simply starts empty.
const ORIGIN_STORY: u32 = 105;

/// The seeds to run and the invariants to look for.
#[derive(Debug, Clone, Default)]
pub struct SearchOptions {
    /// The maximum number of seeds.
    pub seeds: u64,
    /// The first seed.
    pub first: u64,
    /// Overrides the number of instances.
    pub replicas: Option<u32>,
    /// Overrides the durability level.
    pub acknowledge: Option<DurabilityLevel>,
    /// Overrides the fault sequence (testing/sim/src/fault_sequences.rs).
    pub story: Option<u32>,
    /// Numbers of the invariants that count (`I1`); all, if none are named.
    pub invariants: Vec<String>,
}

/// The result of a search.
#[derive(Debug, Clone)]
pub struct SearchResult {
    /// Seeds that were run.
    pub seeds: u64,
    /// Violations of invariants that do not count here, each with its first seed.
    pub others: Vec<(u64, String)>,
    pub caught: Option<Counterexample>,
}

/// Runs seeds until one violates a target invariant, then shrinks that run.
pub fn find_violation(options: &SearchOptions, threads: u64) -> SearchResult {
    let mut hunt = SearchResult {
        seeds: 0,
        others: Vec::new(),
        caught: None,
    };
    while hunt.seeds < options.seeds {
        let from = options.first + hunt.seeds;
        let count = BATCH_SIZE.min(options.seeds - hunt.seeds);
        hunt.seeds += count;
        for (seed, broken) in run_batch(options, from, count, threads.max(1)) {
            if is_target_invariant(options, &broken) {
                hunt.seeds = seed - options.first + 1;
                hunt.caught = shrink(&run_config(options, seed));
                return hunt;
            }
            if hunt.others.iter().all(|(_, known)| *known != broken) {
                hunt.others.push((seed, broken));
            }
        }
    }
    hunt
}

fn run_config(options: &SearchOptions, seed: u64) -> RunConfig {
    RunConfig {
        replicas: options.replicas,
        acknowledge: options.acknowledge,
        story: options
            .story
            .filter(|it| ![DEMOTION_STORY, ORIGIN_STORY].contains(it)),
        ..RunConfig::from_seed(seed)
    }
}

fn is_target_invariant(options: &SearchOptions, broken: &str) -> bool {
    let number = broken.split(' ').next().unwrap_or_default();
    options.invariants.is_empty() || options.invariants.iter().any(|wanted| wanted == number)
}

/// Returns the violations in a batch, sorted by seed.
fn run_batch(options: &SearchOptions, from: u64, count: u64, threads: u64) -> Vec<(u64, String)> {
    let some = |part: u64| {
        let seeds = (from..from + count).filter(move |seed| seed % threads == part);
        seeds
            .filter(|seed| options.story != Some(DEMOTION_STORY) || has_demotion(*seed))
            .filter(|seed| options.story != Some(ORIGIN_STORY) || Origin::of(*seed).is_some())
            .filter_map(|seed| {
                let end = run_config(options, seed).run().end;
                Some((seed, end.violated_invariant()?.to_owned()))
            })
            .collect::<Vec<_>>()
    };
    let mut broken = Vec::new();
    std::thread::scope(|scope| {
        let parts: Vec<_> = (0..threads)
            .map(|part| scope.spawn(move || some(part)))
            .collect();
        for part in parts {
            match part.join() {
                Ok(part) => broken.extend(part),
                // A panicked worker must fail the run.
                Err(panic) => std::panic::resume_unwind(panic),
            }
        }
    });
    broken.sort();
    broken
}
