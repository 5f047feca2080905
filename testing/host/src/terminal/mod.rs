//! Progress output and result tables for long-running tasks.

mod table;

use std::io::{IsTerminal, Write};
use std::time::{Duration, Instant};

pub use table::Table;

use crate::Progress;

/// The minimum interval between waiting messages when standard error is not a terminal.
const NON_TTY_REPORT_INTERVAL: Duration = Duration::from_secs(15);

/// Prints timestamped steps and a status line that updates in place.
#[derive(Debug)]
pub struct Terminal {
    progress: Progress,
    is_tty: bool,
    waiting: Option<Instant>,
}

impl Terminal {
    /// Writes to standard error.
    pub fn new() -> Self {
        Self {
            progress: Progress::stderr(),
            is_tty: std::io::stderr().is_terminal(),
            waiting: None,
        }
    }

    /// A progress reporter with the same start time.
    pub fn progress(&self) -> Progress {
        self.progress
    }

    /// Seconds since the start.
    pub fn seconds(&self) -> f64 {
        self.progress.seconds()
    }

    /// Prints a step.
    pub fn log(&mut self, what: &str) {
        self.clear();
        self.progress.step(what);
    }

    /// Updates the status line. May be called on every poll.
    pub fn show_waiting(&mut self, what: &str) {
        let seconds = self.seconds();
        if self.is_tty {
            let line: String = what.chars().take(100).collect();
            eprint!("\r\x1b[K{seconds:7.1} s  … {line}");
            let _ = std::io::stderr().flush();
            self.waiting = Some(Instant::now());
        } else if self
            .waiting
            .is_none_or(|last| last.elapsed() > NON_TTY_REPORT_INTERVAL)
        {
            if self.waiting.is_some() {
                eprintln!("{seconds:7.1} s  … {what}");
            }
            self.waiting = Some(Instant::now());
        }
    }

    fn clear(&mut self) {
        if self.waiting.take().is_some() && self.is_tty {
            eprint!("\r\x1b[K");
        }
    }
}

impl Default for Terminal {
    fn default() -> Self {
        Self::new()
    }
}
