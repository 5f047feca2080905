//! `cargo xtask bench`: passes its arguments to the program in testing/bench, which runs xtask's
//! hidden subcommands.

use std::ffi::OsString;
use std::os::unix::process::CommandExt;

use clap::Args;
use runner::process::cargo;
use testbed::host::{HostError, format_command};

use super::TaskResult;

#[derive(Debug, Args)]
#[command(disable_help_flag = true)]
pub(crate) struct Arguments {
    /// `cargo xtask bench --help` lists the benchmarks and their options.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<OsString>,
}

pub(crate) fn run(Arguments { arguments }: &Arguments) -> TaskResult {
    let mut bench = cargo("bench --profile dev --workspace --bench benchmarks --");
    let source = bench.args(arguments).exec();
    let command = format_command(&bench);
    Err(HostError::Start { command, source }.into())
}
