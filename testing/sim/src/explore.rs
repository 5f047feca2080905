//! Runs a range of seeds in parallel. The result is independent of the thread count.

use crate::coverage::EventCounters;
use crate::run::{RunOutcome, RunVerdict, run};

/// The combined results of several runs.
#[derive(Debug, Clone, Default)]
pub struct Report {
    /// The number of runs.
    pub seeds: u64,
    /// The number of runs that ended Healthy and idle.
    pub healthy: u64,
    /// The runs that ended in an explained situation, with their seeds.
    pub unrecovered: Vec<(u64, String)>,
    /// The violations, with their seeds.
    pub violated: Vec<(u64, String)>,
    /// The summed counters.
    pub tally: EventCounters,
    /// The combined hash of all runs.
    pub hash: u64,
    /// The hashes of the distinct judged states, if they were collected.
    pub states: std::collections::BTreeSet<u64>,
}

impl Report {
    pub(crate) fn add_outcome(&mut self, outcome: RunOutcome) {
        let RunOutcome {
            seed,
            end,
            tally,
            hash,
            trace: _,
            faults: _,
            events: _,
        } = outcome;
        self.seeds += 1;
        self.tally.merge(&tally);
        self.hash ^= hash.rotate_left(u32::try_from(seed % 64).unwrap_or(0));
        match end {
            RunVerdict::Healthy => self.healthy += 1,
            RunVerdict::Unrecovered(why) => self.unrecovered.push((seed, why)),
            RunVerdict::Violated(why) => self.violated.push((seed, why)),
        }
    }

    pub(crate) fn merge(&mut self, other: Report) {
        self.seeds += other.seeds;
        self.healthy += other.healthy;
        self.unrecovered.extend(other.unrecovered);
        self.violated.extend(other.violated);
        self.tally.merge(&other.tally);
        self.hash ^= other.hash;
        self.states.extend(other.states);
    }
}

pub fn run_seeds(first: u64, count: u64, threads: u64) -> Report {
    let threads = threads.max(1);
    let mut report = Report::default();
    std::thread::scope(|scope| {
        let parts: Vec<_> = (0..threads)
            .map(|part| scope.spawn(move || run_shard(first, count, part, threads)))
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

fn run_shard(first: u64, count: u64, part: u64, threads: u64) -> Report {
    let mut report = Report::default();
    for seed in (first..first + count).filter(|seed| seed % threads == part) {
        report.add_outcome(run(seed));
    }
    report
}
