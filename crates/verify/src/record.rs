//! The write history: one JSON line per attempt, written when the attempt completes. Times come
//! from one monotonic clock, anchored to the wall clock at the start.

use gtid::Gtid;
use serde::{Deserialize, Serialize};

use super::tables::Place;

/// The client number of the probe that measures write availability.
pub const PROBE: u32 = 0;

/// The outcome of a write, as seen by the client.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind")]
pub enum Answer {
    /// The commit succeeded, so the row must never be lost.
    Acknowledged {
        /// `@@server_uuid` of the acknowledging server.
        server: String,
        /// The transaction's GTID, if requested and available.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        gtid: Option<Gtid>,
    },
    /// The write may or may not have committed.
    Unknown {
        /// The error message.
        why: String,
    },
    /// The write definitely did not commit.
    Failed {
        /// The error message.
        why: String,
    },
}

/// The position of an append, determined while its log was locked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    /// The log number.
    pub log: u32,
    /// The position in the log, starting at 1.
    pub position: u64,
    /// The write ID read at the preceding position, or 0 for the first entry.
    pub previous: u64,
}

/// One attempted write.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attempt {
    /// The unique ID of the write and its row.
    pub id: u64,
    /// The client number; 0 is the probe.
    pub client: u32,
    /// Microseconds from the start of the writer to the request.
    pub started_micros: u64,
    /// Microseconds from the start of the writer to the response or timeout.
    pub ended_micros: u64,
    /// The outcome.
    pub answer: Answer,
    /// The log position, for an append that sent its COMMIT.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link: Option<Link>,
}

impl Attempt {
    /// Whether the server acknowledged the commit.
    pub fn is_acknowledged(&self) -> bool {
        matches!(self.answer, Answer::Acknowledged { .. })
    }
}

/// One line of a history file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "line")]
pub enum Line {
    /// The header.
    Begin {
        /// The wall-clock time to which attempt times are relative.
        wall_micros: u64,
        /// The location of the tables, if they were created for this history.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        place: Option<Place>,
    },
    /// One write.
    Attempt(Attempt),
    /// The end marker. If it is missing, the writer was killed and attempts may be missing too.
    End {
        /// The total number of attempts.
        attempts: u64,
    },
}

/// A malformed or incomplete history.
#[derive(Debug, thiserror::Error)]
pub enum RecordError {
    /// A complete line is malformed.
    #[error("failed to parse a history line")]
    Line(#[from] serde_json::Error),
    /// The header is missing.
    #[error("the history has no Begin line")]
    NotBegun,
    /// The end marker is missing or has a different count.
    #[error(
        "the history is incomplete: found {written} attempts, but its End line is missing or declares {declared}"
    )]
    Incomplete {
        /// The number of attempts in the file.
        written: u64,
        /// The number in the end marker, or 0 if there is none.
        declared: u64,
    },
}

/// A write history, possibly incomplete.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct History {
    /// The wall-clock time to which attempt times are relative.
    pub wall_micros: Option<u64>,
    /// The location of the tables, if they were created for this history.
    pub place: Option<Place>,
    /// The attempts, in order of completion.
    pub attempts: Vec<Attempt>,
    /// The attempt count from the end marker.
    pub made: Option<u64>,
    bytes: u64,
}

impl History {
    /// Builds a complete history for tests.
    #[cfg(test)]
    pub(crate) fn of(attempts: Vec<Attempt>) -> Self {
        Self {
            place: None,
            made: Some(attempts.len() as u64),
            attempts,
            wall_micros: Some(0),
            bytes: 0,
        }
    }

    /// Parses the text that follows the bytes already consumed. An unterminated last line is left
    /// for the next call.
    pub fn extend(&mut self, fresh: &str) -> Result<(), RecordError> {
        let whole = fresh.rfind('\n').map_or("", |end| &fresh[..=end]);
        for line in whole.lines() {
            self.take(serde_json::from_str(line)?);
        }
        self.bytes += whole.len() as u64;
        Ok(())
    }

    /// Adds one parsed line.
    pub(crate) fn take(&mut self, line: Line) {
        match line {
            Line::Begin { wall_micros, place } => {
                self.wall_micros = Some(wall_micros);
                self.place = place;
            }
            Line::Attempt(attempt) => self.attempts.push(attempt),
            Line::End { attempts } => self.made = Some(attempts),
        }
    }

    /// Returns the number of bytes parsed so far.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns the history, or an error if it is incomplete.
    pub fn complete(self) -> Result<Self, RecordError> {
        let written = self.attempts.len() as u64;
        match (self.wall_micros, self.made) {
            (None, _) => Err(RecordError::NotBegun),
            (Some(_), Some(made)) if made == written => Ok(self),
            (Some(_), made) => Err(RecordError::Incomplete {
                written,
                declared: made.unwrap_or_default(),
            }),
        }
    }

    /// Converts a time in this history to wall-clock time.
    pub fn on_the_wall(&self, micros: u64) -> u64 {
        self.wall_micros.unwrap_or_default() + micros
    }

    /// Counts the successful probes that started after the given wall-clock time. Attempts are
    /// ordered by completion, so only the most recent ones are scanned.
    pub fn good_probes_since(&self, wall_micros: u64) -> usize {
        let recent = self.attempts.iter().rev();
        let recent =
            recent.take_while(|attempt| self.on_the_wall(attempt.ended_micros) > wall_micros);
        let good = recent.filter(|attempt| {
            let began = self.on_the_wall(attempt.started_micros);
            attempt.client == PROBE && began > wall_micros && attempt.is_acknowledged()
        });
        good.count()
    }

    /// Returns each acknowledged write with the UUID of its server.
    pub fn acknowledged(&self) -> impl Iterator<Item = (&Attempt, &str)> {
        self.attempts
            .iter()
            .filter_map(|attempt| match &attempt.answer {
                Answer::Acknowledged { server, .. } => Some((attempt, server.as_str())),
                Answer::Unknown { .. } | Answer::Failed { .. } => None,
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
    fn a_record_can_be_followed_while_it_is_written() {
        let whole = format!("{BEGIN}{WRITE}{END}");
        let mut history = History::default();
        for end in 0..=whole.len() {
            let from = usize::try_from(history.bytes()).unwrap();
            history.extend(&whole[from..end]).unwrap();
        }
        assert_eq!(history.attempts.len(), 1);
        assert_eq!(history.on_the_wall(2), 7);
        assert!(history.complete().is_ok());
    }

    #[test]
    fn a_record_without_its_end_is_not_evidence() {
        let mut history = History::default();
        assert!(matches!(
            history.clone().complete(),
            Err(RecordError::NotBegun)
        ));
        history.extend(&format!("{BEGIN}{WRITE}")).unwrap();
        assert!(matches!(
            history.complete(),
            Err(RecordError::Incomplete {
                written: 1,
                declared: 0
            })
        ));
    }

    #[test]
    fn a_broken_line_is_an_error() {
        assert!(History::default().extend("{\"line\":\n").is_err());
    }
}
