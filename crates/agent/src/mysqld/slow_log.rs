//! Forwards the slow query log as structured logs. mysqld rejects a FIFO (fact 26), so it writes a
//! file in the run directory, which the agent drains without blocking it. Skipped entries are
//! counted and reported.

mod budget;
mod entry;
mod tail;

use std::{
    io,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use crate::options::Options;
use budget::Budget;
use entry::{Entry, Parser};
use tail::Tail;

const PAUSE: Duration = Duration::from_millis(250);
/// Idle polls after which an incomplete entry is flushed, assuming that mysqld crashed.
const PATIENCE_LOOKS: u32 = 4;

/// Starts the reader thread. If that fails, mysqld is started with the slow log disabled.
pub(crate) fn follow(options: &Options) {
    let path = options.slow_log();
    let started = Tail::open(&path).and_then(|tail| {
        thread::Builder::new()
            .name("slow-log".to_owned())
            .spawn(move || Reader::new(tail).run())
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

struct Reader {
    tail: Tail,
    parser: Parser,
    budget: Budget,
    /// Polls since data was last read.
    quiet: u32,
    /// The last read failed, and the error was logged.
    failed: bool,
}

impl Reader {
    fn new(tail: Tail) -> Self {
        Self {
            tail,
            parser: Parser::default(),
            budget: Budget::new(Instant::now()),
            quiet: 0,
            failed: false,
        }
    }

    fn run(mut self) {
        loop {
            let is_quiet = self.look();
            if let Some(skipped) = self.budget.skipped(Instant::now()) {
                tracing::warn!(target: "mysqld.slow", skipped, "skipped slow log entries over the rate limit");
            }
            let strange = self.parser.take_strange();
            if strange > 0 {
                tracing::warn!(target: "mysqld.slow", lines = strange, "skipped unparsable slow log lines");
            }
            if is_quiet {
                thread::sleep(PAUSE);
            }
        }
    }

    /// Forwards new entries. Returns `true` if no data was read.
    fn look(&mut self) -> bool {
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
            self.quiet = 0;
            for entry in self.parser.take(&bytes) {
                tell(&mut self.budget, &entry);
            }
            return false;
        }
        self.quiet = self.quiet.saturating_add(1);
        // mysqld writes each entry at once, so the last one is complete after a pause.
        let entry = match self.quiet {
            1 => None,
            looks if looks <= PATIENCE_LOOKS => self.parser.whole(),
            _ => self.parser.rest(),
        };
        if let Some(entry) = entry {
            tell(&mut self.budget, &entry);
        }
        self.tail.give_back();
        true
    }
}

fn tell(budget: &mut Budget, entry: &Entry) {
    if !budget.admits(Instant::now()) {
        return;
    }
    let Entry {
        mysqld_time,
        user,
        host,
        mysqld_thread,
        query_time_seconds,
        lock_time_seconds,
        rows_sent,
        rows_examined,
        details,
        schema,
        statement,
        statement_bytes,
    } = entry;
    let cut = statement.is_cut();
    tracing::info!(
        target: "mysqld.slow",
        query_time_seconds,
        lock_time_seconds,
        rows_sent,
        rows_examined,
        user,
        host,
        schema = schema.as_deref(),
        statement = statement.text(),
        statement_bytes,
        cut,
        mysqld_time,
        mysqld_thread,
        details = details.as_deref(),
        "slow query"
    );
}
