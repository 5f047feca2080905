//! Runs sysbench's `oltp_read_write` from the client host.

use std::fs::File;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread::JoinHandle;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use testbed::harness::TestHarness;
use testbed::host::{HostError, project_root, read, start, write};
use testbed::workload::WorkloadTarget;

const RESTART_INTERVAL: Duration = Duration::from_millis(250);

/// The caller adds its options, and `prepare`, `run` or `cleanup`.
pub(super) fn command(
    harness: &TestHarness,
    target: &WorkloadTarget,
) -> Result<Command, HostError> {
    let WorkloadTarget { address, login, .. } = target;
    // The file keeps the password out of process listings and error messages.
    let file = project_root().join("target/demo/sysbench.cnf");
    write(&file, format!("mysql-password={}\n", login.password))?;
    let mut command = harness.cluster.on_client_host();
    command
        .args(["timeout", "2m", "sysbench"])
        .arg(format!("--config-file={}", file.display()))
        .arg(format!("--mysql-host={}", address.ip()))
        .arg(format!("--mysql-user={}", login.user))
        .arg(format!("--mysql-db={}", login.database))
        .args(["--rand-type=uniform", "oltp_read_write"]);
    Ok(command)
}

/// sysbench exits when a connection closes, and Debian's build crashes if it is told to reconnect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum OnExit {
    Restart,
    End,
}

/// Runs sysbench until it is stopped or dropped.
pub(super) struct SteadyLoad {
    pub(super) log: PathBuf,
    stop: Sender<()>,
    thread: JoinHandle<Result<(), HostError>>,
}

impl SteadyLoad {
    pub(super) fn start(mut command: Command, on_exit: OnExit) -> Result<Self, HostError> {
        let log = project_root().join("target/demo/sysbench.log");
        let failed = |source| HostError::File {
            operation: "create",
            path: log.clone(),
            source,
        };
        let output = File::create(&log).map_err(failed)?;
        command
            .args(["--time=0", "--report-interval=1", "run"])
            .stdin(Stdio::null())
            .stderr(output.try_clone().map_err(failed)?)
            .stdout(output);
        let (stop, stopped) = mpsc::channel();
        let thread = std::thread::spawn(move || keep_running(&mut command, on_exit, &stopped));
        Ok(Self { log, stop, thread })
    }

    /// The transactions in each second that sysbench has reported so far.
    pub(super) fn rates(&self) -> Result<Vec<u64>, HostError> {
        Ok(read(&self.log)?.lines().filter_map(parse_rate).collect())
    }

    /// Returns once sysbench has exited.
    pub(super) fn stop(self) -> Result<(), HostError> {
        drop(self.stop);
        let result = self.thread.join();
        result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }
}

fn keep_running(
    command: &mut Command,
    on_exit: OnExit,
    stopped: &Receiver<()>,
) -> Result<(), HostError> {
    let mut child = start(command)?;
    while stopped.recv_timeout(RESTART_INTERVAL) == Err(RecvTimeoutError::Timeout) {
        if on_exit == OnExit::Restart && matches!(child.try_wait(), Ok(Some(_))) {
            child = start(command)?;
        }
    }
    // `timeout` forwards SIGTERM to sysbench. The child is not reaped yet, so the PID is its own.
    let _ = kill(Pid::from_raw(child.id().cast_signed()), Signal::SIGTERM);
    let _ = child.wait();
    Ok(())
}

/// Rounds to whole transactions per second.
fn parse_rate(line: &str) -> Option<u64> {
    let (rate, _) = line.split_once(" tps: ")?.1.split_once(' ')?;
    let hundredths: u64 = rate.replace('.', "").parse().ok()?;
    Some((hundredths + 50) / 100)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_complete_report_has_a_rate() {
        let lines = [
            "[ 1s ] thds: 4 tps: 19.96 qps: 399.20 (r/w/o: 279.44/79.84/39.92)",
            "[ 1s ] queue length: 0, concurrency: 0",
            "[ 2s ] thds: 4 tps: 2",
        ];
        assert_eq!(lines.map(parse_rate), [Some(20), None, None]);
    }
}
