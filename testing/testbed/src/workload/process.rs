//! Starts writer and reader processes in the client namespace. A writer exits with its parent,
//! because its standard input closes.

use std::ffi::OsString;
use std::fs::File;
use std::io::{Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use clap::ValueEnum;
use verify::{InvalidHistoryError, TableSnapshot, WriteHistory};

use super::WorkloadError;
use super::arguments::{PASSWORD_VARIABLE, RunArguments, WorkloadTarget};
use crate::host::{create_folder, current_executable, remove_file, run, start};
use crate::image::{BuildProfile, binary_dir};

const STOP_TIMEOUT_SECONDS: u64 = 20;

/// The xtask binary: the current executable, or the debug build when called from a test.
pub fn xtask_binary() -> Result<PathBuf, WorkloadError> {
    let this = current_executable().unwrap_or_default();
    if this.file_stem().is_some_and(|name| name == "xtask") {
        return Ok(this);
    }
    let path = binary_dir(BuildProfile::Debug).join("xtask");
    if path.exists() {
        Ok(path)
    } else {
        Err(WorkloadError::NoProgram { path })
    }
}

fn workload_command(
    namespace: &str,
    verb: &str,
    target: &WorkloadTarget,
) -> Result<Command, WorkloadError> {
    let WorkloadTarget {
        address,
        login,
        table,
    } = target;
    let mut net = OsString::from("--net=/run/netns/");
    net.push(namespace);
    let mut command = Command::new("nsenter");
    command
        .arg(net)
        .arg("--")
        .arg(xtask_binary()?)
        .args(["workload", verb]);
    command.args(["--address", &address.to_string(), "--user", &login.user]);
    command.args(["--database", &login.database, "--table", table]);
    command.env(PASSWORD_VARIABLE, &login.password);
    Ok(command)
}

/// Reads the table back from one server, in the client namespace.
pub fn read_from_namespace(
    namespace: &str,
    target: &WorkloadTarget,
) -> Result<TableSnapshot, WorkloadError> {
    let text = run(&mut workload_command(namespace, "read", target)?)?;
    Ok(serde_json::from_str(&text).map_err(InvalidHistoryError::from)?)
}

/// A running writer process.
#[derive(Debug)]
pub struct Writer {
    child: Child,
    record: PathBuf,
    log: PathBuf,
    history: WriteHistory,
    pause_milliseconds: u64,
}

impl Writer {
    /// Starts a writer in the given network namespace.
    pub fn start(namespace: &str, arguments: &RunArguments) -> Result<Self, WorkloadError> {
        let RunArguments {
            target,
            record,
            clients,
            pause_milliseconds,
            seconds_max,
            probes,
        } = arguments;
        if let Some(folder) = record.parent() {
            create_folder(folder)?;
        }
        remove_file(record)?;
        let log = record.with_extension("log");
        let messages = std::fs::File::create(&log).map_err(|source| WorkloadError::File {
            path: log.clone(),
            source,
        })?;
        let mut command = workload_command(namespace, "run", target)?;
        command
            .arg("--record")
            .arg(record)
            .args(["--clients", &clients.to_string()]);
        command.args(
            probes
                .to_possible_value()
                .map(|it| format!("--probes={}", it.get_name())),
        );
        command.args(["--pause-milliseconds", &pause_milliseconds.to_string()]);
        command.args(["--seconds-max", &seconds_max.to_string()]);
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(messages);
        let child = start(&mut command)?;
        Ok(Self {
            child,
            record: record.clone(),
            log,
            history: WriteHistory::default(),
            pause_milliseconds: *pause_milliseconds,
        })
    }

    pub fn pause_milliseconds(&self) -> u64 {
        self.pause_milliseconds
    }

    /// Changes the pause of each client between two writes.
    pub fn set_pause(&mut self, milliseconds: u64) -> Result<(), WorkloadError> {
        self.pause_milliseconds = milliseconds;
        let Some(input) = &mut self.child.stdin else {
            return Ok(());
        };
        writeln!(input, "{milliseconds}").map_err(|source| WorkloadError::File {
            path: self.log.clone(),
            source,
        })
    }

    /// The history recorded so far.
    pub fn history(&mut self) -> Result<&WriteHistory, WorkloadError> {
        if let Some(status) = self.exit_status()? {
            return Err(WorkloadError::ExitedEarly {
                status,
                log: self.log.clone(),
            });
        }
        self.read_new_history()?;
        Ok(&self.history)
    }

    /// Stops the writer and returns its history. Fails if the history is incomplete.
    pub fn stop(mut self) -> Result<WriteHistory, WorkloadError> {
        self.stop_in_place()
    }

    /// Like `stop`, for a writer that is a field. It cannot be used afterwards.
    pub fn stop_in_place(&mut self) -> Result<WriteHistory, WorkloadError> {
        drop(self.child.stdin.take());
        let deadline = Instant::now() + Duration::from_secs(STOP_TIMEOUT_SECONDS);
        while self.exit_status()?.is_none() {
            if Instant::now() > deadline {
                let log = self.log.clone();
                return Err(WorkloadError::StopTimeout {
                    seconds: STOP_TIMEOUT_SECONDS,
                    log,
                });
            }
            std::thread::sleep(Duration::from_millis(20));
        }
        self.read_new_history()?;
        Ok(std::mem::take(&mut self.history).require_complete()?)
    }

    /// The path of the history file.
    pub fn history_path(&self) -> &Path {
        &self.record
    }

    fn read_new_history(&mut self) -> Result<(), WorkloadError> {
        if !self.record.exists() {
            return Ok(());
        }
        let failed = |source| WorkloadError::File {
            path: self.record.clone(),
            source,
        };
        let mut file = File::open(&self.record).map_err(failed)?;
        file.seek(SeekFrom::Start(self.history.bytes_consumed()))
            .map_err(failed)?;
        let mut fresh = String::new();
        file.read_to_string(&mut fresh).map_err(failed)?;
        Ok(self.history.parse_chunk(&fresh)?)
    }

    fn exit_status(&mut self) -> Result<Option<std::process::ExitStatus>, WorkloadError> {
        let failed = |source| WorkloadError::File {
            path: self.log.clone(),
            source,
        };
        self.child.try_wait().map_err(failed)
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        // Nothing to be done about an error: it has ended, or ends by itself.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
