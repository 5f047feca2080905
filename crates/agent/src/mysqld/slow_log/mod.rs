//! Forwards the slow query log as structured logs. mysqld rejects a FIFO (fact 26), so it writes a
//! file in the run directory, which the agent drains without blocking it. Skipped entries are
//! counted and reported.

mod entry;
mod rate_limit;
mod tail;

use std::{
    io,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use crate::options::Options;
use entry::{SlowLogEntry, SlowLogParser};
use rate_limit::RateLimiter;
use tail::FileTailer;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The interval once no entry is pending.
const IDLE_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Idle polls after which an incomplete entry is flushed, assuming that mysqld crashed.
const MAX_IDLE_POLLS: u32 = 4;

/// Starts the reader thread. If that fails, mysqld is started with the slow log disabled.
pub(crate) fn spawn_reader(options: &Options) {
    let path = options.slow_log_path();
    let started = FileTailer::open(&path).and_then(|tail| {
        thread::Builder::new()
            .name("slow-log".to_owned())
            .spawn(move || SlowLogReader::new(tail).run())
    });
    if let Err(error) = started {
        tracing::warn!(%error, file = %path.display(), "failed to start the slow log reader");
        remove(&path);
    }
}

/// Without a reader, the in-memory file would grow indefinitely.
fn remove(path: &Path) {
    match std::fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            tracing::warn!(%error, file = %path.display(), "failed to remove the slow log");
        }
        Ok(()) | Err(_) => {}
    }
}

struct SlowLogReader {
    tail: FileTailer,
    parser: SlowLogParser,
    limiter: RateLimiter,
    /// Polls since data was last read.
    idle_polls: u32,
    /// The last read failed, and the error was logged.
    failed: bool,
}

impl SlowLogReader {
    fn new(tail: FileTailer) -> Self {
        Self {
            tail,
            parser: SlowLogParser::default(),
            limiter: RateLimiter::new(Instant::now()),
            idle_polls: 0,
            failed: false,
        }
    }

    fn run(mut self) {
        loop {
            let is_idle = self.poll();
            if let Some(skipped) = self.limiter.take_skipped(Instant::now()) {
                tracing::warn!(target: "mysqld.slow", skipped, "skipped slow log entries over the rate limit");
            }
            let unparsed = self.parser.take_unparsed_count();
            if unparsed > 0 {
                tracing::warn!(target: "mysqld.slow", lines = unparsed, "skipped unparsable slow log lines");
            }
            if is_idle {
                thread::sleep(if self.idle_polls > MAX_IDLE_POLLS {
                    IDLE_POLL_INTERVAL
                } else {
                    POLL_INTERVAL
                });
            }
        }
    }

    /// Forwards new entries. Returns `true` if no data was read.
    fn poll(&mut self) -> bool {
        let bytes = match self.tail.read() {
            Ok(bytes) => bytes,
            Err(error) => {
                if !self.failed {
                    tracing::warn!(%error, "failed to read the slow log");
                }
                self.failed = true;
                return true;
            }
        };
        self.failed = false;
        if !bytes.is_empty() {
            self.idle_polls = 0;
            for entry in self.parser.feed(&bytes) {
                log_entry(&mut self.limiter, &entry);
            }
            return false;
        }
        self.idle_polls = self.idle_polls.saturating_add(1);
        // mysqld writes each entry at once, so the last one is complete after a pause.
        let entry = match self.idle_polls {
            1 => None,
            polls if polls <= MAX_IDLE_POLLS => self.parser.take_complete_entry(),
            _ => self.parser.flush(),
        };
        if let Some(entry) = entry {
            log_entry(&mut self.limiter, &entry);
        }
        self.tail.free_consumed_bytes();
        true
    }
}

fn log_entry(limiter: &mut RateLimiter, entry: &SlowLogEntry) {
    if !limiter.try_acquire(Instant::now()) {
        return;
    }
    tracing::info!(
        target: "mysqld.slow",
        query_time_seconds = entry.query_time_seconds,
        lock_time_seconds = entry.lock_time_seconds,
        rows_sent = entry.rows_sent,
        rows_examined = entry.rows_examined,
        user = entry.user,
        host = entry.host,
        schema = entry.schema.as_deref(),
        statement = entry.statement.text(),
        statement_bytes = entry.statement_bytes,
        cut = entry.statement.is_truncated(),
        mysqld_time = entry.mysqld_time,
        mysqld_thread = entry.mysqld_thread,
        details = entry.details.as_deref(),
        "slow query"
    );
}
