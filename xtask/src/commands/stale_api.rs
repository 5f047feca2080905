//! `cargo xtask stale-api …`, which a drill runs for itself.

use std::process::ExitCode;

use testbed::stale::{Arguments, execute};

use super::Done;

pub(crate) fn run(arguments: &Arguments) -> Done {
    execute(arguments)?;
    Ok(ExitCode::SUCCESS)
}
