//! Kills the operator leader repeatedly, so that its successor must resume from stored state.

use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;

use testbed::cluster::Cluster;
use testbed::harness::{HarnessError, TestHarness};

/// Intervals between kills. They exceed the Lease duration (6 s) so that a leader is elected, and
/// vary so that kills hit different steps.
const PAUSES_MILLISECONDS: [u64; 7] = [9_000, 7_300, 11_700, 8_100, 10_400, 7_900, 12_600];

/// A background thread that runs until stopped.
pub(super) struct OperatorKiller {
    stop: Sender<()>,
    thread: JoinHandle<Result<u32, HarnessError>>,
}

impl OperatorKiller {
    pub(super) fn start() -> Self {
        let (stop, stopped) = channel();
        let thread = std::thread::spawn(move || kill_until_stopped(&stopped));
        Self { stop, thread }
    }

    /// Stops the thread and returns the number of kills.
    pub(super) fn stop(self) -> Result<u32, HarnessError> {
        // Sending fails if the thread has already exited.
        let _ = self.stop.send(());
        self.thread
            .join()
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }
}

fn kill_until_stopped(stopped: &Receiver<()>) -> Result<u32, HarnessError> {
    let harness = TestHarness::new(Cluster::attach()?)?;
    let mut killed = 0;
    for pause in PAUSES_MILLISECONDS.into_iter().cycle() {
        match stopped.recv_timeout(Duration::from_millis(pause)) {
            Ok(()) | Err(RecvTimeoutError::Disconnected) => return Ok(killed),
            Err(RecvTimeoutError::Timeout) => {}
        }
        // This fails while there is no leader.
        if harness.kill_operator().is_ok() {
            killed += 1;
        }
    }
    Ok(killed)
}
