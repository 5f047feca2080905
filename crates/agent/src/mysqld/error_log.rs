//! Forwards mysqld's error log as structured logs. Unparsable lines are forwarded verbatim.

use std::{
    io::{BufRead, BufReader},
    process::ChildStderr,
    sync::{Arc, Mutex},
    thread,
    time::Duration,
};

use server::error_log::{Errors, Line};
use tokio::{
    sync::{Notify, watch},
    time::timeout,
};

use crate::util::lock;

const EOF_TIMEOUT: Duration = Duration::from_millis(500);

/// Logged on SHUTDOWN, SIGTERM and RESTART. From then on, waiting commits may succeed without an
/// acknowledgement, even if the shutdown does not complete (fact 5).
const SHUTDOWN_CODES: [&str; 2] = ["MY-013172", "MY-013171"];

macro_rules! forward_line {
    ($level:ident, $line:ident) => {
        tracing::$level!(
            target: "mysqld",
            mysqld_time = $line.time,
            mysqld_thread = $line.thread,
            severity = $line.severity,
            code = $line.code,
            subsystem = $line.subsystem,
            message = $line.message,
        )
    };
}

#[derive(Debug, Clone)]
pub(crate) struct ErrorLog {
    errors: Arc<Mutex<Errors>>,
    shutdown: Arc<watch::Sender<bool>>,
    events: Arc<Notify>,
    at_eof: watch::Receiver<bool>,
}

impl ErrorLog {
    /// Reads on a dedicated thread, so that a stalled runtime cannot block mysqld on a full pipe.
    pub(crate) fn spawn_reader(stderr: Option<ChildStderr>) -> Self {
        let (end, at_eof) = watch::channel(false);
        let log = Self {
            errors: Arc::default(),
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
    async fn read_to_end(&self) {
        let mut at_eof = self.at_eof.clone();
        if timeout(EOF_TIMEOUT, at_eof.wait_for(|at_eof| *at_eof))
            .await
            .is_err()
        {
            tracing::warn!("timed out waiting for the end of mysqld's error log");
        }
    }

    /// Reads the rest of an exited process's log, and returns the errors that explain the exit.
    pub(crate) async fn exit_cause(&self) -> Option<String> {
        self.read_to_end().await;
        lock(&self.errors).summary()
    }

    pub(crate) fn has_error_line(&self) -> bool {
        lock(&self.errors).has_error_line()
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
        lock(&self.errors).add_line(text);
        let Some(line) = Line::parse(text) else {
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
            "ERROR" => forward_line!(error, line),
            "Warning" => forward_line!(warn, line),
            _ => forward_line!(info, line),
        }
    }
}
