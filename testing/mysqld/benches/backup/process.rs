//! Runs a `katazuke backup` command, and records its log and peak memory.

use std::{
    io::{BufRead, BufReader},
    process::{Child, Command, Stdio},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};

use crate::tier::instance::KATAZUKE_BINARY;

const SAMPLE_INTERVAL: Duration = Duration::from_millis(20);

pub(crate) struct Process {
    child: Child,
    log: Option<JoinHandle<Vec<(Duration, String)>>>,
    peak_kibibytes: Option<JoinHandle<u64>>,
    started: Instant,
}

/// A command that succeeded.
pub(crate) struct Finished {
    pub(crate) duration: Duration,
    /// The peak resident memory, without mysqld's.
    pub(crate) megabytes: u64,
    log: Vec<(Duration, String)>,
}

fn read_peak_kibibytes(pid: u32) -> Option<u64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let line = status
        .lines()
        .find_map(|line| line.strip_prefix("VmHWM:"))?;
    line.split_whitespace().next()?.parse().ok()
}

impl Process {
    pub(crate) fn start(arguments: &[String]) -> Self {
        let mut command = Command::new(KATAZUKE_BINARY.get().unwrap());
        command
            .arg("backup")
            .args(arguments)
            .arg("--listen=127.0.0.1:0");
        let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
        let started = Instant::now();
        let pid = child.id();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let log = move || {
            lines
                .map(|line| (started.elapsed(), line.unwrap()))
                .collect()
        };
        let sample = move || {
            let mut peak = 0;
            while let Some(kibibytes) = read_peak_kibibytes(pid) {
                peak = kibibytes;
                thread::park_timeout(SAMPLE_INTERVAL);
            }
            peak
        };
        Self {
            child,
            log: Some(thread::spawn(log)),
            peak_kibibytes: Some(thread::spawn(sample)),
            started,
        }
    }

    pub(crate) fn terminate(self) -> Finished {
        kill(
            Pid::from_raw(self.child.id().cast_signed()),
            Signal::SIGTERM,
        )
        .unwrap();
        self.wait()
    }

    pub(crate) fn wait(mut self) -> Finished {
        let status = self.child.wait().unwrap();
        let finished = Finished {
            duration: self.started.elapsed(),
            megabytes: self.peak_kibibytes.take().unwrap().join().unwrap() * 1024 / 1_000_000,
            log: self.log.take().unwrap().join().unwrap(),
        };
        assert!(status.success(), "{:#?}", finished.log);
        finished
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _already_exited = self.child.kill();
    }
}

impl Finished {
    /// The time between the first log lines that contain `from` and `to`.
    pub(crate) fn between(&self, from: &str, to: &str) -> Duration {
        let time = |text| self.log.iter().find(|it| it.1.contains(text)).unwrap().0;
        time(to).saturating_sub(time(from))
    }
}
