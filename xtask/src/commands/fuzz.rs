//! `cargo xtask fuzz`: what is fuzzed, for how long.

use std::process::ExitCode;

use xtask::fuzz::{Fuzzed, gtid};

/// For how long.
#[derive(Debug, clap::Args)]
pub(crate) struct Arguments {
    /// What reads the bytes.
    #[arg(value_enum)]
    target: Target,
    /// How long.
    #[arg(long, default_value_t = 60)]
    seconds: u64,
    /// The same seed tries the same inputs.
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
enum Target {
    /// Sets of GTIDs.
    Gtid,
}

pub(crate) fn run(arguments: &Arguments) -> ExitCode {
    let Fuzzed {
        inputs,
        read,
        kinds,
        broken,
    } = match arguments.target {
        Target::Gtid => gtid(arguments.seconds, arguments.seed),
    };
    println!(
        "{inputs} inputs, {read} of them sets, {kinds} kinds of answers, seed {}",
        arguments.seed
    );
    match broken {
        None => ExitCode::SUCCESS,
        Some((input, why)) => {
            println!("{why}: b\"{}\"", input.escape_ascii());
            ExitCode::FAILURE
        }
    }
}
