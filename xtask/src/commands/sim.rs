//! `cargo xtask sim`: traces one seed or summarizes many.

mod catalogue;

use std::process::ExitCode;

use sim::{
    Case, End, Exhausted, LARGER, Outcome, Report, USUAL, WANTED, exhaust, exhaust_all, explore,
    run_traced, shrink,
};

#[derive(Debug, clap::Args)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "independent command-line flags"
)]
pub(crate) struct Arguments {
    /// Run one seed and print its trace.
    #[arg(long, conflicts_with = "seeds")]
    seed: Option<u64>,
    /// Reduce a failing seed to the faults needed to reproduce the violation.
    #[arg(long, requires = "seed")]
    shrink: bool,
    /// Number of seeds.
    #[arg(long, default_value_t = 2_000)]
    seeds: u64,
    /// The first seed.
    #[arg(long, default_value_t = 0)]
    first: u64,
    /// Number of threads. Defaults to the number of cores.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    threads: Option<u64>,
    /// Run every pair of faults, at several intervals, on a healthy three-instance cluster.
    #[arg(long, conflicts_with_all = ["seed", "seeds", "exhaustive"])]
    pairs: bool,
    /// Explore every state of a bounded three-instance model.
    #[arg(long, conflicts_with_all = ["seed", "seeds"])]
    exhaustive: bool,
    /// Run this catalogue scenario; may be repeated. With --seed, print its trace.
    #[arg(long, conflicts_with_all = ["seeds", "exhaustive", "pairs"])]
    scenario: Vec<u16>,
    /// Run every scenario in the fault catalogue.
    #[arg(long, conflicts_with_all = ["seed", "seeds", "exhaustive", "pairs", "scenario"])]
    catalogue: bool,
    /// Use larger fault budgets for --exhaustive.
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
        println!("{} distinct observed states evaluated", report.states.len());
        return verdict(&report, 0);
    }
    let report = explore(arguments.first, arguments.seeds, threads);
    say(&report);
    verdict(&report, arguments.seeds)
}

/// Limits memory use. A search that reaches the limit fails as incomplete.
const STATES_MAX: usize = 40_000_000;

fn exhaustive(larger: bool, threads: u64) -> ExitCode {
    let budgets = if larger { LARGER } else { USUAL };
    let all = exhaust_all(&budgets, STATES_MAX, usize::try_from(threads).unwrap_or(1));
    for found in &all {
        println!(
            "{:?}: {} states, {} steps, maximum depth {}{}",
            found.budget,
            found.states,
            found.steps,
            found.depth,
            if found.complete { "" } else { "; INCOMPLETE" }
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
        "shrunk to {} of {} faults, with {} events and {} trace lines from the first fault; {} \
         runs",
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
        "{} seeds: {} ended Healthy and idle, {} blocked with a reported reason, {} violated an \
         invariant; hash {:016x}",
        report.seeds,
        report.healthy,
        report.held.len(),
        report.violated.len(),
        report.hash
    );
    for (seed, why) in &report.held {
        println!("blocked   --seed {seed}: {why}");
    }
    for (seed, why) in &report.violated {
        println!("VIOLATED  --seed {seed}: {why}");
    }
}

/// Fails on a violation, or if a run of at least 2,000 seeds misses a coverage point.
fn verdict(report: &Report, seeds: u64) -> ExitCode {
    let missing = report.tally.missing();
    if !missing.is_empty() {
        println!(
            "coverage points not reached (out of {}): {}",
            WANTED.len(),
            missing.join(", ")
        );
    }
    match report.violated.is_empty() && (missing.is_empty() || seeds < 2_000) {
        true => ExitCode::SUCCESS,
        false => ExitCode::FAILURE,
    }
}
