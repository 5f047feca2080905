//! `cargo xtask sim`: traces one seed or summarizes many.

mod catalogue;

use std::process::ExitCode;

use sim::{
    DEFAULT_BUDGETS, EXTENDED_BUDGETS, ModelCheckReport, REQUIRED_COUNTERS, Report, RunConfig,
    RunOutcome, RunVerdict, check_budgets, run_fault_pairs, run_seeds, run_traced, shrink,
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
        return run_seed(seed, arguments.shrink);
    }
    let cores = std::thread::available_parallelism().map_or(1, |cores| cores.get() as u64);
    let threads = arguments.threads.unwrap_or(cores);
    if arguments.exhaustive {
        return run_exhaustive(arguments.larger, threads);
    }
    if arguments.pairs {
        let report = run_fault_pairs(threads);
        print_report(&report);
        println!("{} distinct observed states evaluated", report.states.len());
        return check_report(&report, 0);
    }
    let report = run_seeds(arguments.first, arguments.seeds, threads);
    print_report(&report);
    check_report(&report, arguments.seeds)
}

/// Limits memory use. A search that reaches the limit fails as incomplete.
const STATES_MAX: usize = 40_000_000;

fn run_exhaustive(larger: bool, threads: u64) -> ExitCode {
    let budgets = if larger {
        EXTENDED_BUDGETS
    } else {
        DEFAULT_BUDGETS
    };
    let all = check_budgets(&budgets, STATES_MAX, usize::try_from(threads).unwrap_or(1));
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
    let good = |found: &ModelCheckReport| found.complete && found.broken.is_none();
    if all.iter().all(good) {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

fn run_seed(seed: u64, shrinks: bool) -> ExitCode {
    let shrunk = shrinks
        .then(|| shrink(&RunConfig::from_seed(seed)))
        .flatten();
    let Some(shrunk) = shrunk else {
        return print_outcome(seed, &run_traced(seed));
    };
    let code = print_outcome(seed, &shrunk.outcome);
    println!(
        "shrunk to {} of {} faults, with {} events and {} trace lines from the first fault; {} \
         runs",
        shrunk.faults, shrunk.outcome.faults, shrunk.outcome.events, shrunk.lines, shrunk.runs
    );
    code
}

fn print_outcome(seed: u64, outcome: &RunOutcome) -> ExitCode {
    for line in &outcome.trace {
        println!("{line}");
    }
    println!("seed {seed}, hash {:016x}: {:?}", outcome.hash, outcome.end);
    match &outcome.end {
        RunVerdict::Healthy | RunVerdict::Unrecovered(_) => ExitCode::SUCCESS,
        RunVerdict::Violated(_) => ExitCode::FAILURE,
    }
}

fn print_report(report: &Report) {
    for line in report.tally.lines() {
        println!("{line}");
    }
    println!(
        "{} seeds: {} ended Healthy and idle, {} blocked with a reported reason, {} violated an \
         invariant; hash {:016x}",
        report.seeds,
        report.healthy,
        report.unrecovered.len(),
        report.violated.len(),
        report.hash
    );
    for (seed, why) in &report.unrecovered {
        println!("blocked   --seed {seed}: {why}");
    }
    for (seed, why) in &report.violated {
        println!("VIOLATED  --seed {seed}: {why}");
    }
}

/// Fails on a violation, or if a run of at least 2,000 seeds misses a coverage point.
fn check_report(report: &Report, seeds: u64) -> ExitCode {
    let missing = report.tally.missing();
    if !missing.is_empty() {
        println!(
            "coverage points not reached (out of {}): {}",
            REQUIRED_COUNTERS.len(),
            missing.join(", ")
        );
    }
    if report.violated.is_empty() && (missing.is_empty() || seeds < 2_000) {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}
