//! `cargo xtask soak`: injects random faults for a given duration.

use std::process::ExitCode;

use clap::Args;
use drills::drill::{self, Round, Soaked};

use super::Done;

#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// Duration in minutes. Work in progress is completed.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    minutes: u64,
    /// The first seed to run after the regression seeds. Random by default.
    #[arg(long)]
    seed: Option<u64>,
}

pub(crate) fn run(arguments: &Arguments) -> Done {
    let seed = arguments.seed.unwrap_or_else(|| fastrand::u32(..).into());
    let Soaked { rounds, broke_off } = drill::soak(arguments.minutes, seed)?;
    tell(&rounds);
    if let Some(why) = broke_off {
        return Err(why.into());
    }
    let all_passed = !rounds.is_empty() && rounds.iter().all(|round| round.result.is_ok());
    Ok(match all_passed {
        true => ExitCode::SUCCESS,
        false => ExitCode::FAILURE,
    })
}

/// Prints the results of all rounds.
pub(crate) fn tell(rounds: &[Round]) {
    println!("\n{}\n{}", drill::rounds(rounds), drill::sentences(rounds));
}
