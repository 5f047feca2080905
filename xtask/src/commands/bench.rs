//! `cargo xtask bench`

use std::process::ExitCode;

use clap::{Args, Subcommand};
use drills::bench::{BenchScenario, bench, table};
use xtask::tests::measure_rejoin;

use super::TaskResult;

#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// Run only this benchmark; may be repeated.
    #[arg(long = "only", value_enum, default_values_t = BenchScenario::ALL)]
    parts: Vec<BenchScenario>,
    #[command(subcommand)]
    what: Option<Benchmark>,
}

#[derive(Debug, Subcommand)]
enum Benchmark {
    /// Compare binary log truncation and re-cloning for rejoining a former primary. Needs no
    /// Kubernetes.
    Rejoin {
        /// Data size in MB. Needs twice as much disk space.
        #[arg(long, default_value_t = 0)]
        megabytes: u64,
    },
}

pub(crate) fn run(arguments: &Arguments) -> TaskResult {
    if let Some(Benchmark::Rejoin { megabytes }) = arguments.what {
        measure_rejoin(megabytes)?;
        return Ok(ExitCode::SUCCESS);
    }
    let rows = bench(&arguments.parts)?;
    println!("\n{}", table(&rows));
    Ok(ExitCode::SUCCESS)
}
