//! `cargo xtask sim --catalogue`: runs each fault scenario with several seeds. A scenario fails if
//! its fault had no effect.

use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};

use host::terminal::Table;
use sim::{Scenario, ScenarioReport, UNMODELED_FAULTS, scenarios};

/// Seeds per scenario. They vary timing, latency and clients.
const SEEDS: u64 = 12;

pub(super) fn run(numbers: &[u16], seed: Option<u64>) -> ExitCode {
    let chosen: Vec<&'static Scenario> = scenarios()
        .iter()
        .filter(|scenario| numbers.is_empty() || numbers.contains(&scenario.number))
        .collect();
    let unknown = numbers
        .iter()
        .find(|number| chosen.iter().all(|scenario| scenario.number != **number));
    if let Some(number) = unknown {
        println!("there is no scenario {number} in the simulator; --catalogue runs all");
        return ExitCode::FAILURE;
    }
    match (seed, chosen.as_slice()) {
        (Some(seed), [scenario]) => run_with_trace(scenario, seed),
        (Some(_), _) => {
            println!("--seed needs one --scenario");
            ExitCode::FAILURE
        }
        (None, all) => run_and_print_table(all, numbers.is_empty()),
    }
}

fn run_with_trace(scenario: &'static Scenario, seed: u64) -> ExitCode {
    let outcome = scenario.run(seed, true);
    for line in &outcome.trace {
        println!("{line}");
    }
    match scenario.check_outcome(&outcome) {
        None => {
            println!("{} {}, seed {seed}: passed", scenario.number, scenario.name);
            ExitCode::SUCCESS
        }
        Some(why) => {
            println!("{} {}, seed {seed}: {why}", scenario.number, scenario.name);
            ExitCode::FAILURE
        }
    }
}

fn run_and_print_table(chosen: &[&'static Scenario], all: bool) -> ExitCode {
    let mut table = Table::new(&["no.", "fault", "seeds", "result"]);
    let mut good = true;
    for (scenario, played) in run_in_parallel(chosen) {
        good &= played.failures.is_empty();
        table.row([
            scenario.number.to_string(),
            scenario.name.to_owned(),
            played.seeds.to_string(),
            format_result(&played),
        ]);
    }
    println!("{table}");
    if all {
        for one in UNMODELED_FAULTS {
            println!(
                "{} {} is not simulated; covered by {} in {}",
                one.number, one.name, one.text, one.file
            );
        }
    }
    if good {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

/// Runs the scenarios on all cores and returns the results in catalogue order.
fn run_in_parallel(chosen: &[&'static Scenario]) -> Vec<(&'static Scenario, ScenarioReport)> {
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let next = AtomicUsize::new(0);
    let done = Mutex::new(Vec::new());
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                while let Some(scenario) = chosen.get(next.fetch_add(1, Ordering::Relaxed)) {
                    let played = scenario.run_seeds(SEEDS);
                    let mut done = done.lock().unwrap_or_else(PoisonError::into_inner);
                    done.push((*scenario, played));
                }
            });
        }
    });
    let mut done = done.into_inner().unwrap_or_else(PoisonError::into_inner);
    done.sort_by_key(|(scenario, _)| scenario.number);
    done
}

fn format_result(played: &ScenarioReport) -> String {
    match played.failures.first() {
        None => "passed".to_owned(),
        Some((seed, why)) => format!(
            "FAILED for {} seeds: --seed {seed}: {why}",
            played.failures.len()
        ),
    }
}
