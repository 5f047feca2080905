//! `cargo xtask workload`, an internal command used by the demo and tests.

use std::process::ExitCode;

use testbed::workload::{Command, execute};

use super::Done;

pub(crate) fn run(command: Command) -> Done {
    execute(command)?;
    Ok(ExitCode::SUCCESS)
}
