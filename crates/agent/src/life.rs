//! Detects lost transactions. Within one incarnation, the received GTID set must only grow.
//!
//! mysqld silently truncates corrupt relay logs at startup (fact 25), and an administrator can
//! reset them (fact 11). The incarnation is renewed before a smaller set is published.

use std::io;

use gtid::GtidSet;
use wire::{Mysqld, Server, Volume};

use crate::{
    agent::Agent,
    sql::{
        observe::{self, Patience},
        session::{Session, SqlError},
    },
    volume::on_disk::Found,
};

impl Agent {
    /// Checks a volume scan for lost transactions before it is published.
    pub(crate) fn as_far_as_it_lives(&self, found: Found) -> Volume {
        let Found { volume, damage } = found;
        let result = match (&volume, damage) {
            (_, Some(damage)) => self.end_life(&damage.to_string()),
            (Volume::Data { on_disk }, None) => {
                let has = on_disk.binlog.union(&on_disk.relay);
                self.end_life_without(&self.received(), &has)
            }
            (
                Volume::Empty | Volume::Partial { .. } | Volume::Unreadable { .. } | Volume::Locked,
                None,
            ) => Ok(()),
        };
        match result {
            Ok(()) => volume,
            Err(error) => Volume::Unreadable {
                message: format!(
                    "transactions were lost, and the agent failed to record the loss: {error}"
                ),
            },
        }
    }

    /// The last published received GTID set. Empty if mysqld was not running.
    fn received(&self) -> GtidSet {
        match self.state().mysqld {
            Mysqld::Running { server } => server.received(),
            Mysqld::Starting | Mysqld::Gated { .. } => GtidSet::default(),
        }
    }

    /// Persists that a replication filter was seen. Skipped rows stay missing after it is removed.
    pub(crate) fn note_filter(&self, filter: String) {
        let noted = self.amend_record(|record| {
            if record.filtered.is_none() {
                tracing::warn!(
                    filter,
                    "replication filter detected; this instance may be missing rows"
                );
                record.filtered = Some(filter);
            }
        });
        if let Err(error) = noted {
            tracing::error!(%error, "failed to record the replication filter");
        }
    }

    fn end_life_without(&self, had: &GtidSet, has: &GtidSet) -> io::Result<()> {
        let missing = had.subtract(has);
        if missing.is_empty() {
            return Ok(());
        }
        self.end_life(&format!(
            "previously received transactions {missing} are missing"
        ))
    }

    fn end_life(&self, why: &str) -> io::Result<()> {
        tracing::warn!(
            reason = why,
            "instance may have lost received transactions; renewing its incarnation"
        );
        self.renew_incarnation()
    }
}

/// Compares mysqld's GTIDs with the preceding volume scan, before publishing its state.
pub(crate) async fn compare_with_the_files(
    agent: &Agent,
    session: &mut Session,
) -> Result<(), SqlError> {
    let Volume::Data { on_disk } = agent.state().volume else {
        return Ok(());
    };
    // A rollback removes transactions on purpose and changes the server UUID.
    if on_disk.undo.is_some() {
        return Ok(());
    }
    let had = on_disk.binlog.union(&on_disk.relay);
    end_life_if_it_lacks(agent, session, Patience::Bounded, &had).await
}

/// Compares a poll result with the previous one before it is published.
pub(crate) async fn compare_with_before(
    agent: &Agent,
    session: &mut Session,
    patience: Patience,
    now: &Server,
) -> Result<(), SqlError> {
    let missing = agent.received().subtract(&now.received());
    if missing.is_empty() {
        return Ok(());
    }
    // Confirm with a fresh read: a poll is not atomic and can race with a command.
    end_life_if_it_lacks(agent, session, patience, &missing).await
}

async fn end_life_if_it_lacks(
    agent: &Agent,
    session: &mut Session,
    patience: Patience,
    had: &GtidSet,
) -> Result<(), SqlError> {
    let has = observe::received(session, patience).await?;
    agent
        .end_life_without(had, &has)
        .map_err(|error| SqlError::Answer {
            statement: "renew incarnation".to_owned(),
            what: error.to_string(),
        })
}
