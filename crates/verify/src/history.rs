//! The write history: one JSON line per attempt, written when the attempt completes. Times come
//! from one monotonic clock, anchored to the wall clock at the start.

use gtid::Gtid;
use serde::{Deserialize, Serialize};

use super::tables::TableLocation;

/// The client number of the probe that measures write availability.
pub const PROBE_CLIENT: u32 = 0;
/// The client number of the writes that each log in first, as applications without a pool do.
pub const LOGIN_CLIENT: u32 = u32::MAX;

/// The outcome of a write, as seen by the client.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind")]
pub enum WriteOutcome {
    /// The commit succeeded, so the row must never be lost.
    Acknowledged {
        /// `@@server_uuid` of the acknowledging server.
        server: String,
        /// The transaction's GTID, if requested and available.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        gtid: Option<Gtid>,
    },
    /// The write may or may not have committed.
    Unknown { why: String },
    /// The write definitely did not commit.
    Failed { why: String },
}

/// The position of an append, determined while its log was locked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppendPosition {
    pub log: u32,
    /// The position in the log, starting at 1.
    pub position: u64,
    /// The write ID read at the preceding position, or 0 for the first entry.
    pub previous: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteAttempt {
    /// The unique ID of the write and its row.
    pub id: u64,
    /// The client number; 0 is the probe.
    pub client: u32,
    /// Microseconds from the start of the writer to the request.
    pub started_micros: u64,
    /// Microseconds from the start of the writer to the response or timeout.
    pub ended_micros: u64,
    pub answer: WriteOutcome,
    /// The log position, for an append that sent its COMMIT.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link: Option<AppendPosition>,
}

impl WriteAttempt {
    pub fn is_acknowledged(&self) -> bool {
        matches!(self.answer, WriteOutcome::Acknowledged { .. })
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "line")]
pub enum HistoryLine {
    Begin {
        /// The wall-clock time to which attempt times are relative.
        wall_micros: u64,
        /// The location of the tables, if they were created for this history.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        place: Option<TableLocation>,
    },
    Attempt(WriteAttempt),
    /// The end marker. If it is missing, the writer was killed and attempts may be missing too.
    End {
        attempts: u64,
    },
}

#[derive(Debug, thiserror::Error)]
pub enum InvalidHistoryError {
    #[error("failed to parse a history line")]
    MalformedLine(#[from] serde_json::Error),
    #[error("the history has no Begin line")]
    MissingHeader,
    #[error(
        "the history is incomplete: found {written} attempts, but its End line is missing or declares {declared}"
    )]
    Incomplete { written: u64, declared: u64 },
}

/// A write history, possibly incomplete.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WriteHistory {
    /// The wall-clock time to which attempt times are relative.
    pub wall_micros: Option<u64>,
    /// The location of the tables, if they were created for this history.
    pub location: Option<TableLocation>,
    /// The attempts, in order of completion.
    pub attempts: Vec<WriteAttempt>,
    /// The attempt count from the end marker.
    pub declared_attempts: Option<u64>,
    bytes_consumed: u64,
}

impl WriteHistory {
    #[cfg(test)]
    pub(crate) fn from_attempts(attempts: Vec<WriteAttempt>) -> Self {
        Self {
            location: None,
            declared_attempts: Some(attempts.len() as u64),
            attempts,
            wall_micros: Some(0),
            bytes_consumed: 0,
        }
    }

    /// Parses the text that follows the bytes already consumed. An unterminated last line is left
    /// for the next call.
    pub fn parse_chunk(&mut self, chunk: &str) -> Result<(), InvalidHistoryError> {
        let whole = chunk.rfind('\n').map_or("", |end| &chunk[..=end]);
        for line in whole.lines() {
            self.push_line(serde_json::from_str(line)?);
        }
        self.bytes_consumed += whole.len() as u64;
        Ok(())
    }

    pub(crate) fn push_line(&mut self, line: HistoryLine) {
        match line {
            HistoryLine::Begin { wall_micros, place } => {
                self.wall_micros = Some(wall_micros);
                self.location = place;
            }
            HistoryLine::Attempt(attempt) => self.attempts.push(attempt),
            HistoryLine::End { attempts } => self.declared_attempts = Some(attempts),
        }
    }

    pub fn bytes_consumed(&self) -> u64 {
        self.bytes_consumed
    }

    /// Returns the history, or an error if it is incomplete.
    pub fn require_complete(self) -> Result<Self, InvalidHistoryError> {
        let written = self.attempts.len() as u64;
        match (self.wall_micros, self.declared_attempts) {
            (None, _) => Err(InvalidHistoryError::MissingHeader),
            (Some(_), Some(declared)) if declared == written => Ok(self),
            (Some(_), declared) => Err(InvalidHistoryError::Incomplete {
                written,
                declared: declared.unwrap_or_default(),
            }),
        }
    }

    pub fn to_wall_micros(&self, micros: u64) -> u64 {
        self.wall_micros.unwrap_or_default() + micros
    }

    /// Counts the successful probes that started after the given wall-clock time. Attempts are
    /// ordered by completion, so only the most recent ones are scanned.
    pub fn successful_probes_since(&self, wall_micros: u64) -> usize {
        let recent = self
            .attempts
            .iter()
            .rev()
            .take_while(|attempt| self.to_wall_micros(attempt.ended_micros) > wall_micros);
        let successful = recent.filter(|attempt| {
            let began = self.to_wall_micros(attempt.started_micros);
            attempt.client == PROBE_CLIENT && began > wall_micros && attempt.is_acknowledged()
        });
        successful.count()
    }

    /// Returns each acknowledged write with the UUID of its server.
    pub fn acknowledged_writes(&self) -> impl Iterator<Item = (&WriteAttempt, &str)> {
        self.attempts
            .iter()
            .filter_map(|attempt| match &attempt.answer {
                WriteOutcome::Acknowledged { server, .. } => Some((attempt, server.as_str())),
                WriteOutcome::Unknown { .. } | WriteOutcome::Failed { .. } => None,
            })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BEGIN: &str = "{\"line\":\"Begin\",\"wall_micros\":5}\n";
    const WRITE: &str = "{\"line\":\"Attempt\",\"id\":7,\"client\":1,\"started_micros\":1,\
                         \"ended_micros\":2,\"answer\":{\"kind\":\"Acknowledged\",\"server\":\"a\"}}\n";
    const END: &str = "{\"line\":\"End\",\"attempts\":1}\n";

    #[test]
    fn parses_history_incrementally() {
        let whole = format!("{BEGIN}{WRITE}{END}");
        let mut history = WriteHistory::default();
        for end in 0..=whole.len() {
            let from = usize::try_from(history.bytes_consumed()).unwrap();
            history.parse_chunk(&whole[from..end]).unwrap();
        }
        assert_eq!(history.attempts.len(), 1);
        assert_eq!(history.to_wall_micros(2), 7);
        assert!(history.require_complete().is_ok());
    }

    #[test]
    fn rejects_history_without_end_marker() {
        let mut history = WriteHistory::default();
        assert!(matches!(
            history.clone().require_complete(),
            Err(InvalidHistoryError::MissingHeader)
        ));
        history.parse_chunk(&format!("{BEGIN}{WRITE}")).unwrap();
        assert!(matches!(
            history.require_complete(),
            Err(InvalidHistoryError::Incomplete {
                written: 1,
                declared: 0
            })
        ));
    }

    #[test]
    fn rejects_malformed_line() {
        assert!(WriteHistory::default().parse_chunk("{\"line\":\n").is_err());
    }
}
