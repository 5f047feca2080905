//! Runs seeds until an invariant is violated, for mutation testing. The lowest failing seed of a
//! batch is reported, so the result is independent of the thread count.

use katazuke_core::record::Acknowledge;

use crate::run::Case;
use crate::shrink::{Shrunk, shrink};

const ROW: u64 = 16;

/// The seeds to run and the invariants to look for.
#[derive(Debug, Clone, Default)]
pub struct Quarry {
    /// So many seeds at most.
    pub seeds: u64,
    /// The first of them.
    pub first: u64,
    /// So many instances in every world.
    pub replicas: Option<u32>,
    /// This level in every world.
    pub acknowledge: Option<Acknowledge>,
    /// This row of faults in every world (testing/sim/src/stories.rs).
    pub story: Option<u32>,
    /// Numbers of the invariants that count (`I1`); all, if none are named.
    pub invariants: Vec<String>,
}

/// The result of a search.
#[derive(Debug, Clone)]
pub struct Hunt {
    /// Seeds that were run.
    pub seeds: u64,
    /// Violations of invariants that do not count here, each with its first seed.
    pub others: Vec<(u64, String)>,
    /// The counterexample.
    pub caught: Option<Shrunk>,
}

/// Runs seeds until one violates a target invariant, then shrinks that run.
pub fn hunt(quarry: &Quarry, threads: u64) -> Hunt {
    let mut hunt = Hunt {
        seeds: 0,
        others: Vec::new(),
        caught: None,
    };
    while hunt.seeds < quarry.seeds {
        let from = quarry.first + hunt.seeds;
        let count = ROW.min(quarry.seeds - hunt.seeds);
        hunt.seeds += count;
        for (seed, broken) in row(quarry, from, count, threads.max(1)) {
            if counts(quarry, &broken) {
                hunt.seeds = seed - quarry.first + 1;
                hunt.caught = shrink(&case(quarry, seed));
                return hunt;
            }
            if hunt.others.iter().all(|(_, known)| *known != broken) {
                hunt.others.push((seed, broken));
            }
        }
    }
    hunt
}

fn case(quarry: &Quarry, seed: u64) -> Case {
    Case {
        replicas: quarry.replicas,
        acknowledge: quarry.acknowledge,
        story: quarry.story,
        ..Case::of(seed)
    }
}

fn counts(quarry: &Quarry, broken: &str) -> bool {
    let number = broken.split(' ').next().unwrap_or_default();
    quarry.invariants.is_empty() || quarry.invariants.iter().any(|wanted| wanted == number)
}

/// Returns the violations in a batch, sorted by seed.
fn row(quarry: &Quarry, from: u64, count: u64, threads: u64) -> Vec<(u64, String)> {
    let some = |part: u64| {
        let seeds = (from..from + count).filter(move |seed| seed % threads == part);
        seeds
            .filter_map(|seed| {
                let end = case(quarry, seed).run().end;
                Some((seed, end.broken()?.to_owned()))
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
                // Somebody has to hear of it, and not as a run that went well.
                Err(panic) => std::panic::resume_unwind(panic),
            }
        }
    });
    broken.sort();
    broken
}
