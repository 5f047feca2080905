//! `cargo xtask mutants`

use std::process::ExitCode;

use xtask::mutants::{Wanted, all_caught, run_mutants, table};

use super::Done;

/// Which mutants.
#[derive(Debug, clap::Args)]
pub(crate) struct Arguments {
    /// Only these; all of testing/sim/mutants.yaml, if none is named.
    names: Vec<String>,
    /// Ask the core's own tests, too.
    #[arg(long)]
    pictures: bool,
    /// Threads; as many as there are cores where it is not said.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    threads: Option<u64>,
}

pub(crate) fn run(arguments: &Arguments) -> Done {
    let cores = std::thread::available_parallelism().map_or(1, |cores| cores.get() as u64);
    let lines = run_mutants(&Wanted {
        names: arguments.names.clone(),
        pictures: arguments.pictures,
        threads: arguments.threads.unwrap_or(cores),
    })?;
    let (table, notes) = table(&lines);
    print!("{table}");
    for note in notes {
        println!("{note}");
    }
    println!("each counterexample is in target/mutants/<mutant>.txt");
    match all_caught(&lines) {
        true => Ok(ExitCode::SUCCESS),
        false => Ok(ExitCode::FAILURE),
    }
}
