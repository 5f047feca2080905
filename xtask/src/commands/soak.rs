//! `cargo xtask soak`: injects random faults for a given duration.

use std::process::ExitCode;

use clap::Args;
use drills::drill::{self, SeedResult, SoakReport};

use super::TaskResult;

#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// Duration in minutes. Work in progress is completed.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    minutes: u64,
    /// The first seed to run after the regression seeds. Random by default.
    #[arg(long)]
    seed: Option<u64>,
}

pub(crate) fn run(arguments: &Arguments) -> TaskResult {
    let seed = arguments.seed.unwrap_or_else(|| fastrand::u32(..).into());
    let SoakReport {
        rounds,
        fatal_error,
    } = drill::soak(arguments.minutes, seed)?;
    print_summary(&rounds);
    if let Some(why) = fatal_error {
        return Err(why.into());
    }
    let all_passed = !rounds.is_empty() && rounds.iter().all(|round| round.result.is_ok());
    Ok(if all_passed {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

/// Prints the results of all rounds.
pub(crate) fn print_summary(rounds: &[SeedResult]) {
    println!(
        "\n{}\n{}",
        drill::seed_table(rounds),
        drill::seed_summary(rounds)
    );
}
