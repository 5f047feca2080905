//! Handlers for the operator's commands. Each checks its preconditions when it runs and succeeds if
//! its effect is already in place.

pub(crate) mod access;
pub(crate) mod app_account;
pub(crate) mod catch_up;
pub(crate) mod clone;
pub(crate) mod commit_empty;
pub(crate) mod delete_archive;
pub(crate) mod discard;
pub(crate) mod dispatch;
pub(crate) mod durability;
pub(crate) mod fence;
pub(crate) mod initialize;
pub(crate) mod peer_accounts;
pub(crate) mod promote;
pub(crate) mod replicate;
pub(crate) mod shutdown;
pub(crate) mod truncate_binlog;
pub(crate) mod variables;

use std::{io, sync::Arc};

use tokio::sync::MutexGuard;
use wire::{CommandOutcome, JobKind, MysqldState, RecordRevision, RejectionReason, ServerState};

use crate::agent::{Agent, RunningMysqld};
use crate::lock;
use crate::semisync::loss_detection;
use crate::sql::observe::{QueryTimeout, observe};
use crate::sql::session::{Session, SqlError};
use crate::volume::archive::ArchiveError;
use crate::volume::record::AgentRecordError;
use crate::volume::truncation::TruncationError;

/// Must be called before deleting relay logs or data.
fn renew_incarnation(agent: &Agent) -> Result<(), CommandError> {
    agent
        .renew_incarnation()
        .map_err(|source| CommandError::Io {
            operation: "renew the incarnation",
            source,
        })
}

/// A command was refused or failed.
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

/// Exclusive use of the command connection to a running mysqld.
pub(crate) struct CommandSession<'a> {
    pub(crate) agent: &'a Arc<Agent>,
    pub(crate) running: &'a RunningMysqld,
    pub(crate) session: MutexGuard<'a, Session>,
}

impl<'a> CommandSession<'a> {
    /// Locks the command connection. Refused until mysqld has finished starting.
    pub(crate) async fn acquire(
        agent: &'a Arc<Agent>,
        running: &'a RunningMysqld,
    ) -> Result<Self, CommandError> {
        if !lock(&running.state).startup_complete {
            return Err(CommandError::wrong_state("mysqld is still starting"));
        }
        Ok(Self {
            agent,
            running,
            session: running.command_session.lock().await,
        })
    }

    /// Locks the command connection. Refused if a newer version arrived while waiting.
    pub(crate) async fn acquire_for_version(
        stamp: RecordRevision,
        agent: &'a Arc<Agent>,
        running: &'a RunningMysqld,
    ) -> Result<Self, CommandError> {
        let context = Self::acquire(agent, running).await?;
        let record = agent
            .record()
            .ok_or_else(CommandError::volume_unavailable)?;
        if stamp.version < record.seen.version {
            return Err(CommandError::superseded(record.seen.version));
        }
        Ok(context)
    }

    /// Queries mysqld and publishes its state.
    pub(crate) async fn observe(&mut self) -> Result<ServerState, SqlError> {
        let poll_start = self.agent.begin_observation(self.running);
        let datadir = &self.agent.options.datadir;
        let observation = observe(
            &mut self.session,
            QueryTimeout::Standard,
            poll_start,
            datadir,
            &self.running.binlog,
        )
        .await?;
        let mut server = observation.server.clone();
        loss_detection::check_loss_since_last_poll(
            self.agent,
            &mut self.session,
            QueryTimeout::Standard,
            &server,
        )
        .await?;
        self.agent.publish_observation(self.running, observation);
        server.read_only &= lock(&self.running.state).read_only;
        Ok(server)
    }
}

pub(crate) fn require_running(agent: &Agent) -> Result<Arc<RunningMysqld>, CommandError> {
    agent
        .running()
        .ok_or_else(|| CommandError::wrong_state("mysqld is not running"))
}

/// Refused while mysqld is running or starting.
pub(crate) fn require_stopped(agent: &Agent) -> Result<(), CommandError> {
    if agent.running().is_some() || !matches!(agent.state().mysqld, MysqldState::Gated { .. }) {
        return Err(CommandError::wrong_state("mysqld must be stopped first"));
    }
    Ok(())
}

/// Whether a job of this kind is running. Refused if a different job is running.
pub(crate) fn is_job_running(agent: &Agent, kind: JobKind) -> Result<bool, CommandError> {
    match agent.state().job {
        None => Ok(false),
        Some(job) if job.kind == kind => Ok(true),
        Some(job) => Err(CommandError::wrong_state(format!(
            "a {} job is in progress: {}",
            job.kind, job.stage
        ))),
    }
}
