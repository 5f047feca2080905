//! `cargo xtask workload`, an internal command used by the demo and tests.

use std::process::ExitCode;

use testbed::workload::{Command, execute};

use super::TaskResult;

pub(crate) fn run(command: Command) -> TaskResult {
    execute(command)?;
    Ok(ExitCode::SUCCESS)
}
