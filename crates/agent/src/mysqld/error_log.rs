//! Forwards mysqld's error log as structured logs. Unparsable lines are forwarded verbatim.

use std::{
    io::{BufRead, BufReader},
    process::ChildStderr,
    sync::{Arc, Mutex},
    thread,
    time::Duration,
};

use tokio::{
    sync::{Notify, watch},
    time::timeout,
};

use crate::util::lock;

const EOF_TIMEOUT: Duration = Duration::from_millis(500);

/// Follow-up errors that must not hide the root cause: "Aborting", an unusable new data directory,
/// failed initialization of plugins, their options or the data dictionary, and an unknown plugin
/// variable after an invalid value.
const SECONDARY_ERROR_CODES: [&str; 6] = [
    "MY-010119",
    "MY-013455",
    "MY-010168",
    "MY-010746",
    "MY-010020",
    "MY-000067",
];

/// Logged on SHUTDOWN, SIGTERM and RESTART. From then on, waiting commits may succeed without an
/// acknowledgement, even if the shutdown does not complete (fact 5).
const SHUTDOWN_CODES: [&str; 2] = ["MY-013172", "MY-013171"];

/// One line in mysqld's traditional format.
#[derive(Debug, PartialEq, Eq)]
struct ErrorLogLine<'a> {
    mysqld_time: &'a str,
    mysqld_thread: &'a str,
    severity: &'a str,
    code: &'a str,
    subsystem: &'a str,
    message: &'a str,
}

macro_rules! forward_line {
    ($level:ident, $line:ident) => {
        tracing::$level!(
            target: "mysqld",
            mysqld_time = $line.mysqld_time,
            mysqld_thread = $line.mysqld_thread,
            severity = $line.severity,
            code = $line.code,
            subsystem = $line.subsystem,
            message = $line.message,
        )
    };
}

#[derive(Debug, Clone)]
pub(crate) struct ErrorLog {
    last_error: Arc<Mutex<Option<String>>>,
    shutdown: Arc<watch::Sender<bool>>,
    events: Arc<Notify>,
    at_eof: watch::Receiver<bool>,
}

impl ErrorLog {
    /// Reads on a dedicated thread, so that a stalled runtime cannot block mysqld on a full pipe.
    pub(crate) fn spawn_reader(stderr: Option<ChildStderr>) -> Self {
        let (end, at_eof) = watch::channel(false);
        let log = Self {
            last_error: Arc::default(),
            shutdown: Arc::new(watch::Sender::new(false)),
            events: Arc::default(),
            at_eof,
        };
        let Some(stderr) = stderr else { return log };
        let reader = log.clone();
        let started = thread::Builder::new()
            .name("mysqld-log".to_owned())
            .spawn(move || {
                let mut stderr = BufReader::new(stderr);
                let mut line = Vec::new();
                while matches!(stderr.read_until(b'\n', &mut line), Ok(1..)) {
                    reader.process_line(String::from_utf8_lossy(&line).trim_end());
                    line.clear();
                }
                end.send_replace(true);
            });
        if let Err(error) = started {
            tracing::error!(%error, "failed to start the mysqld error log reader");
        }
        log
    }

    /// Waits for end of file, with a timeout because another process may still hold the pipe.
    pub(crate) async fn read_to_end(&self) {
        let mut at_eof = self.at_eof.clone();
        if timeout(EOF_TIMEOUT, at_eof.wait_for(|at_eof| *at_eof))
            .await
            .is_err()
        {
            tracing::warn!("timed out waiting for the end of mysqld's error log");
        }
    }

    /// The last line of severity ERROR.
    pub(crate) fn last_error(&self) -> Option<String> {
        lock(&self.last_error).clone()
    }

    pub(crate) fn shutdown_has_begun(&self) -> bool {
        *self.shutdown.borrow()
    }

    pub(crate) async fn wait_for_shutdown_start(&self) {
        let mut started = self.shutdown.subscribe();
        // Cannot fail, because `self` owns the sender.
        let _begun = started.wait_for(|started| *started).await;
    }

    /// Returns once an error or a replication message was logged since the previous call. Supports
    /// only one caller.
    pub(crate) async fn wait_for_event(&self) {
        self.events.notified().await;
    }

    fn process_line(&self, text: &str) {
        let Some(line) = parse(text) else {
            if !text.is_empty() {
                tracing::info!(target: "mysqld", "{text}");
            }
            return;
        };
        if SHUTDOWN_CODES.contains(&line.code) {
            self.shutdown.send_replace(true);
        }
        if line.severity == "ERROR" || line.subsystem == "Repl" {
            self.events.notify_one();
        }
        match line.severity {
            "ERROR" => {
                let mut last = lock(&self.last_error);
                if last.is_none() || !SECONDARY_ERROR_CODES.contains(&line.code) {
                    *last = Some(format!("{} {}", line.code, line.message));
                }
                forward_line!(error, line);
            }
            "Warning" => forward_line!(warn, line),
            _ => forward_line!(info, line),
        }
    }
}

/// `2026-11-30T16:26:12.476359Z 0 [System] [MY-015150] [Server] text`
fn parse(text: &str) -> Option<ErrorLogLine<'_>> {
    let (mysqld_time, rest) = text.split_once(' ')?;
    let (mysqld_thread, rest) = rest.split_once(' ')?;
    let (severity, rest) = rest.strip_prefix('[')?.split_once("] [")?;
    let (code, rest) = rest.split_once("] [")?;
    let (subsystem, message) = rest.split_once("] ")?;
    Some(ErrorLogLine {
        mysqld_time,
        mysqld_thread,
        severity,
        code,
        subsystem,
        message,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_error_log_line() {
        let line =
            parse("2026-11-30T16:26:12.476359Z 0 [ERROR] [MY-010119] [Server] Aborting [now] x");
        assert_eq!(
            line,
            Some(ErrorLogLine {
                mysqld_time: "2026-11-30T16:26:12.476359Z",
                mysqld_thread: "0",
                severity: "ERROR",
                code: "MY-010119",
                subsystem: "Server",
                message: "Aborting [now] x"
            })
        );
    }

    #[test]
    fn does_not_parse_other_formats() {
        assert_eq!(parse("mysqld: Can't open file"), None);
        assert_eq!(parse(""), None);
    }
}
