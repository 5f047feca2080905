//! `cargo xtask stale-api`, an internal command used by drills.

use std::process::ExitCode;

use testbed::stale_api::{Arguments, execute};

use super::TaskResult;

pub(crate) fn run(arguments: &Arguments) -> TaskResult {
    execute(arguments)?;
    Ok(ExitCode::SUCCESS)
}
