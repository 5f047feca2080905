//! Records the write history in memory, and optionally in a file, while the workload runs.

use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};

use tokio::sync::mpsc;

use super::record::{Attempt, History, Line, RecordError};
use super::tables::Place;
use super::wall_micros;

/// The history could not be written or read.
#[derive(Debug, thiserror::Error)]
pub enum KeepError {
    /// An I/O error.
    #[error("failed to access history file {path}")]
    File {
        /// The path of the history file.
        path: PathBuf,
        /// The underlying error.
        source: std::io::Error,
    },
    /// The contents are malformed or incomplete.
    #[error("invalid write history")]
    Record(#[from] RecordError),
}

/// Appends write attempts to a history.
#[derive(Debug)]
pub struct Keeper {
    file: Option<Lines>,
    history: History,
    made: u64,
}

/// Whether to flush the history file after a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum More {
    /// More lines are queued, so keep buffering.
    Waits,
    /// Flush now.
    Later,
}

impl Keeper {
    /// Starts a history. Attempt times are relative to the wall-clock time `wall_micros`.
    pub fn begin(
        path: Option<&Path>,
        place: Option<Place>,
        wall_micros: u64,
    ) -> Result<Self, KeepError> {
        let mut keeper = Self {
            file: path.map(Lines::create).transpose()?,
            history: History::default(),
            made: 0,
        };
        keeper.take(Line::Begin { wall_micros, place }, More::Later)?;
        Ok(keeper)
    }

    /// Records a completed attempt.
    pub fn keep(&mut self, attempt: Attempt, more: More) -> Result<(), KeepError> {
        self.made += 1;
        self.take(Line::Attempt(attempt), more)
    }

    /// Returns the history recorded so far.
    pub fn history(&self) -> &History {
        &self.history
    }

    /// Writes the end marker. Call this after all writers have stopped.
    pub fn end(mut self) -> Result<History, KeepError> {
        let attempts = self.made;
        self.take(Line::End { attempts }, More::Later)?;
        Ok(self.history)
    }

    fn take(&mut self, line: Line, more: More) -> Result<(), KeepError> {
        if let Some(file) = &mut self.file {
            file.write(&line, more)?;
        }
        self.history.take(line);
        Ok(())
    }
}

/// Records attempts until all senders are dropped. Blocks the calling thread.
pub fn keep_record(
    path: Option<&Path>,
    place: Option<Place>,
    mut attempts: mpsc::UnboundedReceiver<Attempt>,
) -> Result<History, KeepError> {
    let mut keeper = Keeper::begin(path, place, wall_micros())?;
    while let Some(attempt) = attempts.blocking_recv() {
        let more = match attempts.is_empty() {
            true => More::Later,
            false => More::Waits,
        };
        keeper.keep(attempt, more)?;
    }
    keeper.end()
}

/// Reads a history file and checks that it is complete.
pub fn read_record(path: &Path) -> Result<History, KeepError> {
    Ok(read_as_far(path)?.complete()?)
}

/// Reads a history file that may lack its last writes because the writer was killed.
pub fn read_as_far(path: &Path) -> Result<History, KeepError> {
    let text = std::fs::read_to_string(path).map_err(|source| KeepError::File {
        path: path.to_path_buf(),
        source,
    })?;
    let mut history = History::default();
    history.extend(&text)?;
    Ok(history)
}

#[derive(Debug)]
struct Lines {
    path: PathBuf,
    file: BufWriter<File>,
}

impl Lines {
    fn create(path: &Path) -> Result<Self, KeepError> {
        let path = path.to_path_buf();
        match File::create(&path) {
            Ok(file) => Ok(Self {
                path,
                file: BufWriter::new(file),
            }),
            Err(source) => Err(KeepError::File { path, source }),
        }
    }

    fn write(&mut self, line: &Line, more: More) -> Result<(), KeepError> {
        let text = serde_json::to_string(line).map_err(RecordError::from)?;
        let written = writeln!(self.file, "{text}");
        let written = written.and_then(|()| match more {
            More::Waits => Ok(()),
            More::Later => self.file.flush(),
        });
        written.map_err(|source| KeepError::File {
            path: self.path.clone(),
            source,
        })
    }
}
