//! `cargo xtask e2e`: runs selected drills or random faults.

use std::process::ExitCode;

use clap::Args;
use drills::drill::{self, Drill, DrillSchedule};
use testbed::host::{project_root, read, write};

use super::TaskResult;

#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// Run the drill with this number; may be repeated.
    #[arg(long, conflicts_with_all = ["all", "random"])]
    scenario: Vec<u16>,
    /// Every drill instead of the default selection.
    #[arg(long)]
    all: bool,
    /// List the drills.
    #[arg(long, conflicts_with_all = ["all", "random", "scenario"])]
    list: bool,
    /// Inject this many random faults or fault pairs under continuous write load.
    #[arg(long)]
    random: Option<u32>,
    /// Inject this many signals, kills, freezes, force deletes and switchovers in quick succession,
    /// under 16 writers. Even seeds use the durability level Fsynced.
    #[arg(long, conflicts_with_all = ["all", "list", "random", "record", "scenario"])]
    dense: Option<usize>,
    /// Seed for --random and --dense.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Merge the results into target/e2e/results.md and signals.md.
    #[arg(long)]
    record: bool,
}

pub(crate) fn run(arguments: &Arguments) -> TaskResult {
    if arguments.list {
        for drill in drill::all() {
            println!("{drill:?} ({:?}, {:?})", drill.setup, drill.often);
        }
        return Ok(ExitCode::SUCCESS);
    }
    if let Some(faults) = arguments.random {
        let round = drill::run_random(faults, arguments.seed)?;
        super::soak::print_summary(std::slice::from_ref(&round));
        round.result?;
        return Ok(ExitCode::SUCCESS);
    }
    if let Some(faults) = arguments.dense {
        drill::run_dense(faults, arguments.seed)?;
        return Ok(ExitCode::SUCCESS);
    }
    let reports = drill::run(&select_drills(arguments)?)?;
    println!("\n{}", drill::table(&reports));
    if arguments.record {
        save_results(&reports)?;
    }
    let all_passed = !reports.is_empty() && reports.iter().all(|report| report.result.is_ok());
    Ok(if all_passed {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

fn select_drills(arguments: &Arguments) -> Result<Vec<&'static Drill>, drill::DrillError> {
    if !arguments.scenario.is_empty() {
        let numbers = arguments.scenario.iter();
        return numbers.map(|number| drill::by_number(*number)).collect();
    }
    let wanted = |drill: &&Drill| arguments.all || drill.often == DrillSchedule::Always;
    Ok(drill::all().iter().filter(wanted).collect())
}

type Render = fn(&str, &[drill::DrillReport]) -> String;

const TABLES: [(&str, Render); 2] = [
    ("results", drill::results_markdown),
    ("signals", drill::signals_markdown),
];

/// Keeps the rows of drills that were not run.
fn save_results(reports: &[drill::DrillReport]) -> Result<(), Box<dyn std::error::Error>> {
    for (name, render) in TABLES {
        let path = project_root().join(format!("target/e2e/{name}.md"));
        let previous = if path.exists() {
            read(&path)?
        } else {
            String::new()
        };
        write(&path, render(&previous, reports))?;
    }
    Ok(())
}
