//! Progress output: one line per step, with the elapsed seconds.

use std::time::Instant;

/// A progress reporter.
#[derive(Debug, Clone, Copy)]
pub struct Progress {
    started: Instant,
    shown: bool,
}

impl Progress {
    /// Prints to standard error.
    pub fn stderr() -> Self {
        Self {
            started: Instant::now(),
            shown: true,
        }
    }

    /// Prints nothing.
    pub fn silent() -> Self {
        Self {
            started: Instant::now(),
            shown: false,
        }
    }

    /// Reports a step.
    pub fn step(&self, what: &str) {
        if self.shown {
            eprintln!("{:7.1} s  {what}", self.seconds());
        }
    }

    /// Seconds since the start.
    pub fn seconds(&self) -> f64 {
        self.started.elapsed().as_secs_f64()
    }
}
