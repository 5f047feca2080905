//! Records the write history in memory, and optionally in a file, while the workload runs.

use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};

use tokio::sync::mpsc;

use super::history::{HistoryLine, InvalidHistoryError, WriteAttempt, WriteHistory};
use super::tables::TableLocation;
use super::wall_micros;

#[derive(Debug, thiserror::Error)]
pub enum HistoryFileError {
    #[error("failed to access history file {path}")]
    Io {
        path: PathBuf,
        source: std::io::Error,
    },
    #[error("invalid write history")]
    Invalid(#[from] InvalidHistoryError),
}

#[derive(Debug)]
pub struct HistoryRecorder {
    file: Option<HistoryFile>,
    history: WriteHistory,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FlushMode {
    /// More lines are queued, so keep buffering.
    Buffered,
    Immediate,
}

impl HistoryRecorder {
    /// Starts a history. Attempt times are relative to the wall-clock time `wall_micros`.
    pub fn start(
        path: Option<&Path>,
        location: Option<TableLocation>,
        wall_micros: u64,
    ) -> Result<Self, HistoryFileError> {
        let mut recorder = Self {
            file: path.map(HistoryFile::create).transpose()?,
            history: WriteHistory::default(),
        };
        let header = HistoryLine::Begin {
            wall_micros,
            place: location,
        };
        recorder.append_line(header, FlushMode::Immediate)?;
        Ok(recorder)
    }

    pub fn record(
        &mut self,
        attempt: WriteAttempt,
        flush_mode: FlushMode,
    ) -> Result<(), HistoryFileError> {
        self.append_line(HistoryLine::Attempt(attempt), flush_mode)
    }

    pub fn history(&self) -> &WriteHistory {
        &self.history
    }

    /// Writes the end marker. Call this after all writers have stopped.
    pub fn finish(mut self) -> Result<WriteHistory, HistoryFileError> {
        let attempts = self.history.attempts.len() as u64;
        self.append_line(HistoryLine::End { attempts }, FlushMode::Immediate)?;
        Ok(self.history)
    }

    fn append_line(
        &mut self,
        line: HistoryLine,
        flush_mode: FlushMode,
    ) -> Result<(), HistoryFileError> {
        if let Some(file) = &mut self.file {
            file.write_line(&line, flush_mode)?;
        }
        self.history.push_line(line);
        Ok(())
    }
}

/// Records attempts until all senders are dropped. Blocks the calling thread.
pub fn record_history(
    path: Option<&Path>,
    location: Option<TableLocation>,
    mut attempts: mpsc::UnboundedReceiver<WriteAttempt>,
) -> Result<WriteHistory, HistoryFileError> {
    let mut recorder = HistoryRecorder::start(path, location, wall_micros())?;
    while let Some(attempt) = attempts.blocking_recv() {
        let flush_mode = if attempts.is_empty() {
            FlushMode::Immediate
        } else {
            FlushMode::Buffered
        };
        recorder.record(attempt, flush_mode)?;
    }
    recorder.finish()
}

/// Reads a history file and checks that it is complete.
pub fn read_history(path: &Path) -> Result<WriteHistory, HistoryFileError> {
    Ok(read_partial_history(path)?.require_complete()?)
}

/// Reads a history file that may lack its last writes because the writer was killed.
pub fn read_partial_history(path: &Path) -> Result<WriteHistory, HistoryFileError> {
    let text = std::fs::read_to_string(path).map_err(|source| HistoryFileError::Io {
        path: path.to_path_buf(),
        source,
    })?;
    let mut history = WriteHistory::default();
    history.parse_chunk(&text)?;
    Ok(history)
}

#[derive(Debug)]
struct HistoryFile {
    path: PathBuf,
    file: BufWriter<File>,
}

impl HistoryFile {
    fn create(path: &Path) -> Result<Self, HistoryFileError> {
        let path = path.to_path_buf();
        match File::create(&path) {
            Ok(file) => Ok(Self {
                path,
                file: BufWriter::new(file),
            }),
            Err(source) => Err(HistoryFileError::Io { path, source }),
        }
    }

    fn write_line(
        &mut self,
        line: &HistoryLine,
        flush_mode: FlushMode,
    ) -> Result<(), HistoryFileError> {
        let text = serde_json::to_string(line).map_err(InvalidHistoryError::from)?;
        let written = writeln!(self.file, "{text}").and_then(|()| match flush_mode {
            FlushMode::Buffered => Ok(()),
            FlushMode::Immediate => self.file.flush(),
        });
        written.map_err(|source| HistoryFileError::Io {
            path: self.path.clone(),
            source,
        })
    }
}
