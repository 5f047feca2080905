//! `cargo xtask crashes`: kills the operator before and after each of its calls, and runs random
//! fault sequences.

use std::num::NonZeroUsize;
use std::process::ExitCode;

use super::TaskResult;

#[derive(Debug, clap::Args)]
pub(crate) struct Arguments {
    /// Number of random fault sequences, with seeds starting at 0.
    #[arg(long, default_value_t = 100)]
    storms: u64,
    /// Crash at about this many calls per scenario instead of at every call.
    #[arg(long)]
    calls: Option<NonZeroUsize>,
}

pub(crate) fn run(arguments: &Arguments) -> TaskResult {
    let calls = arguments.calls.map(|calls| calls.to_string());
    let status = testbed::host::cargo_command()
        .args(["test", "--workspace", "--test", "operator_loop"])
        .args(["--", "--nocapture", "crashes::", "storms::"])
        .env("KATAZUKE_CRASHES", calls.as_deref().unwrap_or("all"))
        .env("KATAZUKE_STORMS", format!("0..{}", arguments.storms))
        .status()?;
    if status.success() {
        Ok(ExitCode::SUCCESS)
    } else {
        Ok(ExitCode::FAILURE)
    }
}
