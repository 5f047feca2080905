//! Searches for an invariant violation and prints the result as `key=value` lines. `cargo xtask
//! mutants` builds and runs this binary once per mutant.

use std::process::ExitCode;

use katazuke_core::record::DurabilityLevel;
use sim::{SearchBudget, SearchOptions, SearchResult, check_model, find_violation};

/// Exceeds the state count of any practical mutant budget.
const STATES_MAX: usize = 3_000_000;

fn main() -> ExitCode {
    let mut options = SearchOptions::default();
    let mut threads = 1;
    for word in std::env::args().skip(1) {
        if let Some(budget) = word.strip_prefix("exhaust=") {
            return run_model_check(budget);
        }
        if !parse_argument(&word, &mut options, &mut threads) {
            eprintln!(
                "error: `{word}`: expected seeds=, first=, replicas=, acknowledge=, story=, invariants= or threads="
            );
            return ExitCode::FAILURE;
        }
    }
    print_result(&find_violation(&options, threads));
    ExitCode::SUCCESS
}

/// Applies one `key=value` argument. Returns `false` if it is invalid.
fn parse_argument(word: &str, options: &mut SearchOptions, threads: &mut u64) -> bool {
    let Some((key, value)) = word.split_once('=') else {
        return false;
    };
    let number = value.parse::<u64>().ok();
    match (key, number) {
        ("seeds", Some(number)) => options.seeds = number,
        ("first", Some(number)) => options.first = number,
        ("threads", Some(number)) => *threads = number,
        ("replicas", Some(number)) => options.replicas = u32::try_from(number).ok(),
        ("story", Some(number)) => options.story = u32::try_from(number).ok(),
        ("invariants", None) => {
            options.invariants = value.split(',').map(str::to_owned).collect();
        }
        ("acknowledge", None) => {
            options.acknowledge = match value {
                "Received" => Some(DurabilityLevel::Received),
                "Fsynced" => Some(DurabilityLevel::Fsynced),
                _ => return false,
            };
        }
        _ => return false,
    }
    true
}

/// Runs the model checker. The budget is faults, delayed actions, stale observations, writes,
/// switchover requests, signals and lapses.
fn run_model_check(text: &str) -> ExitCode {
    let numbers: Vec<u8> = text.split(',').filter_map(|n| n.parse().ok()).collect();
    let [faults, late, stale, writes, requests, signals, lapses] = numbers[..] else {
        eprintln!("error: `exhaust={text}`: expected seven numbers");
        return ExitCode::FAILURE;
    };
    let budget = SearchBudget {
        faults,
        late,
        stale,
        writes,
        requests,
        signals,
        lapses,
        versions: 12,
    };
    let found = check_model(budget, STATES_MAX);
    println!("seeds={}", found.states);
    match &found.broken {
        None => println!("missed"),
        Some(broken) => {
            println!("broken={}", broken.split(':').next().unwrap_or_default());
            println!("events={}", found.path.len());
            println!("lines={}", found.path.len());
            for line in found.path.iter().chain([broken]) {
                println!("|{line}");
            }
        }
    }
    ExitCode::SUCCESS
}

fn print_result(hunt: &SearchResult) {
    println!("seeds={}", hunt.seeds);
    for (seed, broken) in &hunt.others {
        println!("other={broken} (seed {seed})");
    }
    let Some(shrunk) = &hunt.caught else {
        println!("missed");
        return;
    };
    println!(
        "broken={}",
        shrunk.outcome.end.violated_invariant().unwrap_or_default()
    );
    println!("seed={}", shrunk.outcome.seed);
    println!("faults={}", shrunk.faults);
    println!("events={}", shrunk.outcome.events);
    println!("lines={}", shrunk.lines);
    println!("runs={}", shrunk.runs);
    for line in shrunk.outcome.trace.iter().flat_map(|line| line.lines()) {
        println!("|{line}");
    }
    println!("caught");
}
