//! `cargo xtask stale-api`, an internal command used by drills.

use std::process::ExitCode;

use testbed::stale::{Arguments, execute};

use super::Done;

pub(crate) fn run(arguments: &Arguments) -> Done {
    execute(arguments)?;
    Ok(ExitCode::SUCCESS)
}
