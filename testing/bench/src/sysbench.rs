//! Runs sysbench and reads its reports.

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
/// Uniform writes reach every key range, and do not make the threads wait for each other's row locks.
const DISTRIBUTION: &str = "--rand-type=uniform";

/// For the database `shop` on this host, as an account whose password is its name. The caller adds
/// the address and the workload.
pub fn on_loopback(account: &str) -> Command {
    let mut command = Command::new("sysbench");
    command
        .arg(format!("--mysql-user={account}"))
        .arg(format!("--mysql-password={account}"))
        .args(["--mysql-db=shop", DISTRIBUTION]);
    command
}

/// Runs `oltp_read_write`. The caller adds its options, and `prepare`, `run` or `cleanup`.
pub fn on_client_host(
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
        .args([DISTRIBUTION, "oltp_read_write"]);
    Ok(command)
}

/// sysbench exits when a connection closes, and Debian's build crashes if it is told to reconnect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnExit {
    Restart,
    End,
}

/// Runs sysbench until it is stopped or dropped.
pub struct SteadyLoad {
    pub log: PathBuf,
    stop: Sender<()>,
    thread: JoinHandle<Result<(), HostError>>,
}

impl SteadyLoad {
    pub fn start(mut command: Command, on_exit: OnExit) -> Result<Self, HostError> {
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
    pub fn rates(&self) -> Result<Vec<u64>, HostError> {
        Ok(read(&self.log)?.lines().filter_map(parse_rate).collect())
    }

    /// Returns once sysbench has exited.
    pub fn stop(self) -> Result<(), HostError> {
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

/// The transactions per second in the final report, which exclude the time for connecting.
pub fn mean_rate(report: &str) -> Option<f64> {
    let (_, line) = report.split_once("transactions:")?;
    line.split_once('(')?.1.split(' ').next()?.parse().ok()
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

    #[test]
    fn the_mean_rate_is_that_of_the_transactions() {
        let report = "transactions: 8325 (8287.5 per sec.)\nqueries: 16650 (16575.0 per sec.)";
        assert_eq!([report, "FATAL"].map(mean_rate), [Some(8287.5), None]);
    }
}
