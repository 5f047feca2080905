//! The plugin's error type.

use crate::exit::ExitStatus;

/// A user-facing error message with its exit code.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct PluginError {
    exit: ExitStatus,
    message: String,
}

impl PluginError {
    /// An operation failed.
    pub fn failed(message: impl Into<String>) -> Self {
        Self::new(ExitStatus::Failed, message)
    }

    /// The named object does not exist.
    pub fn not_found(message: impl Into<String>) -> Self {
        Self::new(ExitStatus::NotFound, message)
    }

    /// The request is invalid, ambiguous or unconfirmed.
    pub fn refused(message: impl Into<String>) -> Self {
        Self::new(ExitStatus::Refused, message)
    }

    pub(crate) fn new(exit: ExitStatus, message: impl Into<String>) -> Self {
        Self {
            exit,
            message: message.into(),
        }
    }

    pub fn exit_status(&self) -> ExitStatus {
        self.exit
    }
}
