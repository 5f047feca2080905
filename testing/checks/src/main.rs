//! The tasks of `cargo xtask` that need no Kubernetes client, and so compile much sooner. The
//! launcher in testing/runner builds and runs this program.

mod commands;
mod mutants;
mod tidy;

use std::process::ExitCode;

use clap::Parser;

#[derive(Debug, Parser)]
#[command(bin_name = "cargo xtask")]
enum Task {
    /// Check style, dependencies and links.
    Tidy,
    /// Simulate the failover logic with seeded MySQL, Kubernetes and network faults.
    Sim(commands::sim::Arguments),
    /// Disable each safety rule in turn and check that the simulator detects it.
    Mutants(commands::mutants::Arguments),
}

fn main() -> ExitCode {
    let done = match Task::parse() {
        Task::Tidy => commands::tidy::run(),
        Task::Sim(arguments) => Ok(commands::sim::run(&arguments)),
        Task::Mutants(arguments) => commands::mutants::run(&arguments),
    };
    done.unwrap_or_else(|error| {
        eprintln!("error: {}", host::format_error_chain(error.as_ref()));
        ExitCode::FAILURE
    })
}
