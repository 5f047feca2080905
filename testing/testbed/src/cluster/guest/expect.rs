//! Assertions of the guest's checks. Each prints a line when it holds.

use std::time::{Duration, Instant};

use crate::cluster::ClusterError;

use super::failure;

/// By the guest's clock.
const WAIT_TIMEOUT: Duration = Duration::from_mins(5);
/// Longer than the harness's interval, because polling competes for the emulated CPU.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(super) fn check(expectation: &str, holds: bool) -> Result<(), ClusterError> {
    if !holds {
        return Err(failure(format!("expected: {expectation}")));
    }
    println!("ok: {expectation}");
    Ok(())
}

pub(super) fn wait_for<T>(
    expectation: &str,
    mut probe: impl FnMut() -> Option<T>,
) -> Result<T, ClusterError> {
    let deadline = Instant::now() + WAIT_TIMEOUT;
    while Instant::now() < deadline {
        if let Some(value) = probe() {
            println!("ok: {expectation}");
            return Ok(value);
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    Err(failure(format!(
        "expected within {WAIT_TIMEOUT:?}: {expectation}"
    )))
}
