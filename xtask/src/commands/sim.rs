//! `cargo xtask sim`: one seed with its trace, or many with what happened in them.

mod catalogue;

use std::process::ExitCode;

use sim::{
    Case, End, Exhausted, LARGER, Outcome, Report, USUAL, WANTED, exhaust, exhaust_all, explore,
    run_traced, shrink,
};

/// Which seeds.
#[derive(Debug, clap::Args)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "they are the switches of a command line, each read by its name"
)]
pub(crate) struct Arguments {
    /// One seed, with its trace.
    #[arg(long, conflicts_with = "seeds")]
    seed: Option<u64>,
    /// Of a seed that violates something, only the faults that it takes.
    #[arg(long, requires = "seed")]
    shrink: bool,
    /// How many seeds.
    #[arg(long, default_value_t = 2_000)]
    seeds: u64,
    /// The first of them.
    #[arg(long, default_value_t = 0)]
    first: u64,
    /// Threads; as many as there are cores where it is not said.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    threads: Option<u64>,
    /// Every pair of faults at every gap of a list, in a Healthy cluster of three.
    #[arg(long, conflicts_with_all = ["seed", "seeds", "exhaustive"])]
    pairs: bool,
    /// Every state of a small world: three instances and what may go wrong.
    #[arg(long, conflicts_with_all = ["seed", "seeds"])]
    exhaustive: bool,
    /// This fault of the catalogue, by its number; may be given again. With a seed: its trace.
    #[arg(long, conflicts_with_all = ["seeds", "exhaustive", "pairs"])]
    scenario: Vec<u16>,
    /// Every fault of the catalogue.
    #[arg(long, conflicts_with_all = ["seed", "seeds", "exhaustive", "pairs", "scenario"])]
    catalogue: bool,
    /// More may go wrong in it.
    #[arg(long, requires = "exhaustive")]
    larger: bool,
}

pub(crate) fn run(arguments: &Arguments) -> ExitCode {
    if arguments.catalogue || !arguments.scenario.is_empty() {
        return catalogue::run(&arguments.scenario, arguments.seed);
    }
    if let Some(seed) = arguments.seed {
        return one(seed, arguments.shrink);
    }
    let cores = std::thread::available_parallelism().map_or(1, |cores| cores.get() as u64);
    let threads = arguments.threads.unwrap_or(cores);
    if arguments.exhaustive {
        return exhaustive(arguments.larger, threads);
    }
    if arguments.pairs {
        let report = exhaust(threads);
        say(&report);
        println!("{} different pictures were judged", report.states.len());
        return verdict(&report, 0);
    }
    let report = explore(arguments.first, arguments.seeds, threads);
    say(&report);
    verdict(&report, arguments.seeds)
}

/// A bound for the memory of the machine, not for what is looked at.
const STATES_MAX: usize = 40_000_000;

fn exhaustive(larger: bool, threads: u64) -> ExitCode {
    let budgets = if larger { LARGER } else { USUAL };
    let all = exhaust_all(&budgets, STATES_MAX, usize::try_from(threads).unwrap_or(1));
    for found in &all {
        println!(
            "{:?}: {} states, {} steps, the deepest after {} steps{}",
            found.budget,
            found.states,
            found.steps,
            found.depth,
            if found.complete {
                ""
            } else {
                "; NOT ALL OF THEM"
            }
        );
        for (situation, states) in &found.situations {
            println!("{states:>9}  {situation}");
        }
        for line in &found.path {
            println!("    {line}");
        }
        if let Some(broken) = &found.broken {
            println!("VIOLATED  {broken}");
        }
    }
    let states: usize = all.iter().map(|found| found.states).sum();
    println!("{states} states");
    let good = |found: &Exhausted| found.complete && found.broken.is_none();
    match all.iter().all(good) {
        true => ExitCode::SUCCESS,
        false => ExitCode::FAILURE,
    }
}

fn one(seed: u64, shrinks: bool) -> ExitCode {
    let shrunk = shrinks.then(|| shrink(&Case::of(seed))).flatten();
    let Some(shrunk) = shrunk else {
        return tell(seed, &run_traced(seed));
    };
    let code = tell(seed, &shrunk.outcome);
    println!(
        "{} of {} faults are left, {} events and {} lines from the first of them; {} runs",
        shrunk.faults, shrunk.outcome.faults, shrunk.outcome.events, shrunk.lines, shrunk.runs
    );
    code
}

fn tell(seed: u64, outcome: &Outcome) -> ExitCode {
    for line in &outcome.trace {
        println!("{line}");
    }
    println!("seed {seed}, hash {:016x}: {:?}", outcome.hash, outcome.end);
    match &outcome.end {
        End::Healthy | End::Held(_) => ExitCode::SUCCESS,
        End::Violated(_) => ExitCode::FAILURE,
    }
}

fn say(report: &Report) {
    for line in report.tally.lines() {
        println!("{line}");
    }
    println!(
        "{} seeds: {} Healthy and quiet at the end, {} held by a named situation, {} violated; hash {:016x}",
        report.seeds,
        report.healthy,
        report.held.len(),
        report.violated.len(),
        report.hash
    );
    for (seed, why) in &report.held {
        println!("held      --seed {seed}: {why}");
    }
    for (seed, why) in &report.violated {
        println!("VIOLATED  --seed {seed}: {why}");
    }
}

/// A run in which something never happened proves nothing about it.
fn verdict(report: &Report, seeds: u64) -> ExitCode {
    let missing = report.tally.missing();
    if !missing.is_empty() {
        println!(
            "never happened, of {} that should: {}",
            WANTED.len(),
            missing.join(", ")
        );
    }
    match report.violated.is_empty() && (missing.is_empty() || seeds < 2_000) {
        true => ExitCode::SUCCESS,
        false => ExitCode::FAILURE,
    }
}
