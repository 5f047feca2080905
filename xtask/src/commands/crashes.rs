//! `cargo xtask crashes`: the operator is killed before and after every one of
//! its calls, and seeds of storms. The tests themselves say which were taken.

use std::num::NonZeroUsize;
use std::process::ExitCode;

use super::Done;

/// How much.
#[derive(Debug, clap::Args)]
pub(crate) struct Arguments {
    /// Seeds of storms, from 0.
    #[arg(long, default_value_t = 100)]
    storms: u64,
    /// Crash at about this many calls per scenario instead of at every call.
    #[arg(long)]
    calls: Option<NonZeroUsize>,
}

pub(crate) fn run(arguments: &Arguments) -> Done {
    let calls = arguments.calls.map(|calls| calls.to_string());
    let status = testbed::host::cargo_command()
        .args(["test", "--workspace", "--test", "operator_loop"])
        .args(["--", "--nocapture", "crashes::", "storms::"])
        .env("KATAZUKE_CRASHES", calls.as_deref().unwrap_or("all"))
        .env("KATAZUKE_STORMS", format!("0..{}", arguments.storms))
        .status()?;
    match status.success() {
        true => Ok(ExitCode::SUCCESS),
        false => Ok(ExitCode::FAILURE),
    }
}
