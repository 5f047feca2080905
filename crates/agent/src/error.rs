//! The error of commands, and of the jobs and steps that they share code with.

use std::{fmt, io};

use wire::{CommandOutcome, RejectionReason};

use crate::sql::session::SqlError;
use crate::volume::archive::ArchiveError;
use crate::volume::record::AgentRecordError;
use crate::volume::truncation::TruncationError;

#[derive(Debug, thiserror::Error)]
pub(crate) enum CommandError {
    #[error("{message}")]
    Refused {
        refusal: RejectionReason,
        message: String,
    },
    #[error(transparent)]
    Sql(#[from] SqlError),
    #[error(transparent)]
    Record(#[from] AgentRecordError),
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    #[error(transparent)]
    Trim(#[from] TruncationError),
    #[error("failed to {operation}: {source}")]
    Io {
        operation: &'static str,
        source: io::Error,
    },
    #[error("{0}")]
    Failed(String),
}

impl CommandError {
    pub(crate) fn refused(refusal: RejectionReason, message: impl Into<String>) -> Self {
        Self::Refused {
            refusal,
            message: message.into(),
        }
    }

    pub(crate) fn wrong_state(message: impl Into<String>) -> Self {
        Self::refused(RejectionReason::WrongState, message)
    }

    pub(crate) fn failed(message: impl fmt::Display) -> Self {
        Self::Failed(message.to_string())
    }

    pub(crate) fn job_in_progress(job: &wire::JobProgress) -> Self {
        Self::wrong_state(format!("a {} job is in progress: {}", job.kind, job.stage))
    }

    pub(crate) fn not_writable() -> Self {
        Self::wrong_state("the instance is not a writable primary")
    }

    pub(crate) fn volume_unavailable() -> Self {
        Self::wrong_state(
            "the data volume is locked by another process, or the agent's record.json is unreadable",
        )
    }

    pub(crate) fn superseded(seen: u64) -> Self {
        Self::refused(
            RejectionReason::Stale,
            format!("the command was superseded by HA record version {seen}"),
        )
    }
}

impl From<CommandError> for CommandOutcome {
    fn from(error: CommandError) -> Self {
        let message = error.to_string();
        match error {
            CommandError::Refused { refusal, .. } => Self::Refused { refusal, message },
            CommandError::Sql(_)
            | CommandError::Record(_)
            | CommandError::Archive(_)
            | CommandError::Trim(_)
            | CommandError::Io { .. }
            | CommandError::Failed(_) => Self::Failed { message },
        }
    }
}

pub(crate) fn failed_to(operation: &'static str) -> impl Fn(io::Error) -> CommandError + Copy {
    move |source| CommandError::Io { operation, source }
}

/// Runs file I/O on a blocking thread. A panic is reported as a failure of `operation`.
pub(crate) async fn run_blocking<T: Send + 'static>(
    operation: &'static str,
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, CommandError> {
    let result = tokio::task::spawn_blocking(work).await;
    result
        .map_err(io::Error::other)
        .flatten()
        .map_err(failed_to(operation))
}
