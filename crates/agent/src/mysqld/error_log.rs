//! Forwards mysqld's error log as structured logs. Unparsable lines are forwarded verbatim.

use std::{
    io::{self, BufRead, BufReader, PipeWriter, Write},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

use server::error_log::{Errors, Line};
use tokio::{
    sync::{Notify, watch},
    time::timeout,
};

use crate::sql::accounts::generate_password;
use crate::util::lock;

const CATCH_UP_TIMEOUT: Duration = Duration::from_millis(500);

/// Logged on SHUTDOWN and SIGTERM. From then on, waiting commits may succeed without an
/// acknowledgement, even if the shutdown does not complete (fact 5).
const SHUTDOWN_CODE: &str = "MY-013172";
const READY_CODE: &str = "MY-010931";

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

#[derive(Debug)]
pub(crate) struct ErrorLog {
    contents: Arc<Contents>,
    /// The writing end of the process's standard error, and the number of markers written to it.
    pipe: Mutex<(PipeWriter, u64)>,
}

/// What the reading thread has found.
#[derive(Debug)]
struct Contents {
    errors: Mutex<Errors>,
    shutdown: watch::Sender<bool>,
    events: Notify,
    /// mysqld logs here in the traditional format, which `log_error_services` can turn off.
    is_readable: AtomicBool,
    /// A line that no client can make mysqld log, because it is random.
    marker: String,
    markers_read: watch::Sender<u64>,
}

impl ErrorLog {
    /// Returns the log and the standard error for its process. Reads on a dedicated thread, so that
    /// a stalled runtime cannot block mysqld on a full pipe.
    pub(crate) fn spawn_reader() -> io::Result<(Self, PipeWriter)> {
        let (reader, writer) = io::pipe()?;
        let contents = Arc::new(Contents {
            errors: Mutex::default(),
            shutdown: watch::Sender::new(false),
            events: Notify::new(),
            is_readable: AtomicBool::default(),
            marker: generate_password(),
            markers_read: watch::Sender::new(0),
        });
        let found = Arc::clone(&contents);
        thread::Builder::new()
            .name("mysqld-log".to_owned())
            .spawn(move || {
                let mut reader = BufReader::new(reader);
                let mut line = Vec::new();
                while matches!(reader.read_until(b'\n', &mut line), Ok(1..)) {
                    found.process_line(String::from_utf8_lossy(&line).trim_end());
                    line.clear();
                }
            })?;
        let pipe = Mutex::new((writer.try_clone()?, 0));
        Ok((Self { contents, pipe }, writer))
    }

    /// Waits until everything that an ended process has logged is read, and returns whether it is.
    /// The end of the file would come only after the kernel has freed the process's memory.
    async fn catch_up(&self) -> bool {
        let number = {
            let (writer, written) = &mut *lock(&self.pipe);
            let line = format!("\n{}\n", self.contents.marker);
            if writer.write_all(line.as_bytes()).is_err() {
                return false;
            }
            *written += 1;
            *written
        };
        let mut markers = self.contents.markers_read.subscribe();
        let reading = markers.wait_for(|read| *read >= number);
        timeout(CATCH_UP_TIMEOUT, reading).await.is_ok()
    }

    /// Reads the rest of an exited process's log, and returns the errors that explain the exit.
    pub(crate) async fn exit_cause(&self) -> Option<String> {
        if !self.catch_up().await {
            tracing::warn!("timed out waiting for the end of mysqld's error log");
        }
        lock(&self.contents.errors).summary()
    }

    /// Whether the log of an ended process proves that it began no shutdown.
    pub(crate) async fn rules_out_shutdown(&self) -> bool {
        self.catch_up().await
            && self.contents.is_readable.load(Ordering::Relaxed)
            && !self.shutdown_has_begun()
    }

    pub(crate) fn has_error_line(&self) -> bool {
        lock(&self.contents.errors).has_error_line()
    }

    pub(crate) fn shutdown_has_begun(&self) -> bool {
        *self.contents.shutdown.borrow()
    }

    pub(crate) async fn wait_for_shutdown_start(&self) {
        let mut started = self.contents.shutdown.subscribe();
        // Cannot fail, because `self` owns the sender.
        let _begun = started.wait_for(|started| *started).await;
    }

    /// Returns once an error or a replication message was logged since the previous call. Supports
    /// only one caller.
    pub(crate) async fn wait_for_event(&self) {
        self.contents.events.notified().await;
    }
}

impl Contents {
    fn process_line(&self, text: &str) {
        if text == self.marker {
            self.markers_read.send_modify(|read| *read += 1);
            return;
        }
        lock(&self.errors).add_line(text);
        let Some(line) = Line::parse(text) else {
            if !text.is_empty() {
                tracing::info!(target: "mysqld", "{text}");
            }
            return;
        };
        if line.code == READY_CODE {
            self.is_readable.store(true, Ordering::Relaxed);
        }
        if line.code == SHUTDOWN_CODE {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_readable_log_rules_out_a_shutdown_even_while_the_pipe_is_open() {
        let (log, mut stderr) = ErrorLog::spawn_reader().unwrap();
        assert!(!log.rules_out_shutdown().await);
        let line =
            "2026-01-01T00:00:00.000000Z 0 [System] [MY-010931] [Server] ready for connections";
        writeln!(stderr, "{line}").unwrap();
        assert!(log.rules_out_shutdown().await);
        let line = "2026-01-01T00:00:00.000000Z 0 [System] [MY-013172] [Server] Received SHUTDOWN";
        stderr.write_all(line.as_bytes()).unwrap();
        assert!(!log.rules_out_shutdown().await);
    }
}
