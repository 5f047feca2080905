//! `cargo xtask mutants`

use std::process::ExitCode;

use crate::mutants::{MutantOptions, all_caught, run_mutants, table};

use super::TaskResult;

#[derive(Debug, clap::Args)]
pub(crate) struct Arguments {
    /// Mutants to run. Defaults to all in testing/sim/mutants.yaml.
    names: Vec<String>,
    /// Also run the core crate's tests against each mutant.
    #[arg(long, alias = "pictures")]
    core_tests: bool,
    /// Number of threads. Defaults to the number of cores.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    threads: Option<u64>,
}

pub(crate) fn run(arguments: &Arguments) -> TaskResult {
    let cores = std::thread::available_parallelism().map_or(1, |cores| cores.get() as u64);
    let lines = run_mutants(&MutantOptions {
        names: arguments.names.clone(),
        core_tests: arguments.core_tests,
        threads: arguments.threads.unwrap_or(cores),
    })?;
    let (table, notes) = table(&lines);
    print!("{table}");
    for note in notes {
        println!("{note}");
    }
    println!("each counterexample is in target/mutants/<mutant>.txt");
    if all_caught(&lines) {
        Ok(ExitCode::SUCCESS)
    } else {
        Ok(ExitCode::FAILURE)
    }
}
