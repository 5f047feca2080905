//! The plugin's error type.

use crate::exit::Exit;

/// A user-facing error message with its exit code.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Problem {
    exit: Exit,
    message: String,
}

impl Problem {
    /// An operation failed.
    pub fn failed(sentence: impl Into<String>) -> Self {
        Self::new(Exit::Failed, sentence)
    }

    /// The named object does not exist.
    pub fn not_there(sentence: impl Into<String>) -> Self {
        Self::new(Exit::NotThere, sentence)
    }

    /// The request is invalid, ambiguous or unconfirmed.
    pub fn refused(sentence: impl Into<String>) -> Self {
        Self::new(Exit::Refused, sentence)
    }

    pub(crate) fn new(exit: Exit, sentence: impl Into<String>) -> Self {
        Self {
            exit,
            message: sentence.into(),
        }
    }

    /// Returns the exit status for this error.
    pub fn exit(&self) -> Exit {
        self.exit
    }
}
