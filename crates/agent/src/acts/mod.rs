//! Handlers for the operator's commands. Each checks its preconditions when it runs and succeeds if
//! its effect is already in place.

pub(crate) mod app;
pub(crate) mod archives;
pub(crate) mod catch_up;
pub(crate) mod clone;
pub(crate) mod discard;
pub(crate) mod end;
pub(crate) mod fence;
pub(crate) mod follow;
pub(crate) mod initialise;
pub(crate) mod level;
pub(crate) mod peers;
pub(crate) mod promote;
pub(crate) mod serve;
pub(crate) mod settings;
pub(crate) mod trim;

use std::{io, sync::Arc};

use tokio::sync::MutexGuard;
use wire::{JobKind, Mysqld, Outcome, Refusal, Server, Stamp};

use crate::{
    agent::{Agent, Running},
    life, lock,
    sql::{
        observe::{Patience, observe},
        session::{Session, SqlError},
    },
    volume::{archive::ArchiveError, record::RecordError, trim::TrimError},
};

/// Must be called before deleting relay logs or data.
fn renew_incarnation(agent: &Agent) -> Result<(), ActError> {
    agent.renew_incarnation().map_err(|source| ActError::Io {
        doing: "renew the incarnation",
        source,
    })
}

/// A command was refused or failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ActError {
    /// A precondition does not hold.
    #[error("{message}")]
    Refused { refusal: Refusal, message: String },
    #[error(transparent)]
    Sql(#[from] SqlError),
    #[error(transparent)]
    Record(#[from] RecordError),
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    #[error(transparent)]
    Trim(#[from] TrimError),
    #[error("failed to {doing}: {source}")]
    Io {
        doing: &'static str,
        source: io::Error,
    },
    /// The command ran but did not reach the desired state.
    #[error("{0}")]
    NotReached(String),
}

impl ActError {
    pub(crate) fn refused(refusal: Refusal, message: impl Into<String>) -> Self {
        Self::Refused {
            refusal,
            message: message.into(),
        }
    }

    pub(crate) fn wrong_state(message: impl Into<String>) -> Self {
        Self::refused(Refusal::WrongState, message)
    }

    pub(crate) fn volume_not_ours() -> Self {
        Self::wrong_state(
            "the data volume is locked by another process, or the agent's record.json is unreadable",
        )
    }

    pub(crate) fn overtaken(seen: u64) -> Self {
        Self::refused(
            Refusal::Stale,
            format!("the command was superseded by HA record version {seen}"),
        )
    }
}

impl From<ActError> for Outcome {
    fn from(error: ActError) -> Self {
        let message = error.to_string();
        match error {
            ActError::Refused { refusal, .. } => Self::Refused { refusal, message },
            ActError::Sql(_)
            | ActError::Record(_)
            | ActError::Archive(_)
            | ActError::Trim(_)
            | ActError::Io { .. }
            | ActError::NotReached(_) => Self::Failed { message },
        }
    }
}

/// Exclusive use of the command connection to a running mysqld.
pub(crate) struct Hands<'a> {
    pub(crate) agent: &'a Arc<Agent>,
    pub(crate) running: &'a Running,
    pub(crate) session: MutexGuard<'a, Session>,
}

impl<'a> Hands<'a> {
    /// Locks the command connection. Refused until mysqld has finished starting.
    pub(crate) async fn on(agent: &'a Arc<Agent>, running: &'a Running) -> Result<Self, ActError> {
        if !lock(&running.facts).answered {
            return Err(ActError::wrong_state("mysqld is still starting"));
        }
        Ok(Self {
            agent,
            running,
            session: running.orders.lock().await,
        })
    }

    /// Locks the command connection. Refused if a newer version arrived while waiting.
    pub(crate) async fn under(
        stamp: Stamp,
        agent: &'a Arc<Agent>,
        running: &'a Running,
    ) -> Result<Self, ActError> {
        let hands = Self::on(agent, running).await?;
        let record = agent.record().ok_or_else(ActError::volume_not_ours)?;
        if stamp.version < record.seen.version {
            return Err(ActError::overtaken(record.seen.version));
        }
        Ok(hands)
    }

    /// Queries mysqld and publishes its state.
    pub(crate) async fn observe(&mut self) -> Result<Server, SqlError> {
        let begun = self.agent.begin_observation(self.running);
        let datadir = &self.agent.options.datadir;
        let observation = observe(
            &mut self.session,
            Patience::Bounded,
            begun,
            datadir,
            &self.running.binlog,
        )
        .await?;
        let mut server = observation.server.clone();
        life::compare_with_before(self.agent, &mut self.session, Patience::Bounded, &server)
            .await?;
        self.agent.publish_observation(self.running, observation);
        server.read_only &= lock(&self.running.facts).read_only;
        Ok(server)
    }
}

pub(crate) fn running(agent: &Agent) -> Result<Arc<Running>, ActError> {
    agent
        .running()
        .ok_or_else(|| ActError::wrong_state("mysqld is not running"))
}

/// Refused while mysqld is running or starting.
pub(crate) fn gated(agent: &Agent) -> Result<(), ActError> {
    if agent.running().is_some() || !matches!(agent.state().mysqld, Mysqld::Gated { .. }) {
        return Err(ActError::wrong_state("mysqld must be stopped first"));
    }
    Ok(())
}

/// Whether a job of this kind is running. Refused if a different job is running.
pub(crate) fn under_way(agent: &Agent, kind: JobKind) -> Result<bool, ActError> {
    match agent.state().job {
        None => Ok(false),
        Some(job) if job.kind == kind => Ok(true),
        Some(job) => Err(ActError::wrong_state(format!(
            "a {} job is in progress: {}",
            job.kind, job.stage
        ))),
    }
}
