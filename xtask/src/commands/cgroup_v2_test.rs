//! `cargo xtask cgroup-v2-test`

use std::process::ExitCode;

use clap::Args;
use testbed::cluster::guest;
use testbed::host::Progress;

use super::TaskResult;

#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// Stop the guest and fail after this time.
    #[arg(long, default_value_t = 75, value_parser = clap::value_parser!(u32).range(1..))]
    timeout_minutes: u32,
    /// Run the checks; used inside the guest.
    #[arg(long, hide = true)]
    in_guest: bool,
}

pub(crate) fn run(arguments: &Arguments) -> TaskResult {
    if arguments.in_guest {
        guest::run_checks()?;
    } else {
        guest::test_cgroup_v2(arguments.timeout_minutes, &Progress::stderr())?;
    }
    Ok(ExitCode::SUCCESS)
}
