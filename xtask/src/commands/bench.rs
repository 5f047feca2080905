//! `cargo xtask bench`

use std::process::ExitCode;

use clap::{Args, Subcommand};
use drills::bench::{Part, bench, table};
use xtask::tests::measure_rejoin;

use super::Done;

#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// Run only this benchmark; may be repeated.
    #[arg(long = "only", value_enum, default_values_t = Part::ALL)]
    parts: Vec<Part>,
    #[command(subcommand)]
    what: Option<What>,
}

#[derive(Debug, Subcommand)]
enum What {
    /// Compare binary log truncation and re-cloning for rejoining a former primary. Needs no
    /// Kubernetes.
    Rejoin {
        /// Data size in MB. Needs twice as much disk space.
        #[arg(long, default_value_t = 0)]
        megabytes: u64,
    },
}

pub(crate) fn run(arguments: &Arguments) -> Done {
    if let Some(What::Rejoin { megabytes }) = arguments.what {
        measure_rejoin(megabytes)?;
        return Ok(ExitCode::SUCCESS);
    }
    let rows = bench(&arguments.parts)?;
    println!("\n{}", table(&rows));
    Ok(ExitCode::SUCCESS)
}
