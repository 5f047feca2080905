//! `cargo xtask soak`: faults by chance until the time is up.

use std::process::ExitCode;

use clap::Args;
use drills::drill::{self, Round, Soaked};

use super::Done;

#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// For so long; what has begun is ended.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    minutes: u64,
    /// The first seed, after those that once failed; any where it is not said.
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

/// The closing table.
pub(crate) fn tell(rounds: &[Round]) {
    println!("\n{}\n{}", drill::rounds(rounds), drill::sentences(rounds));
}
