//! The plugin's error type.

use axum::http::StatusCode;

use crate::shared::exit::ExitStatus;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct PluginError {
    exit: ExitStatus,
    message: String,
    /// The status with which a Pod rejected an HTTP request. Errors of the API server have none.
    pub(crate) http_status: Option<StatusCode>,
}

impl PluginError {
    pub fn failed(message: impl Into<String>) -> Self {
        Self::new(ExitStatus::Failed, message)
    }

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
            http_status: None,
        }
    }

    pub fn exit_status(&self) -> ExitStatus {
        self.exit
    }
}
