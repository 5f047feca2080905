//! Detects lost transactions. Within one incarnation, the received GTID set must only grow.
//!
//! mysqld silently truncates corrupt relay logs at startup (fact 25), and an administrator can
//! reset them (fact 11). The incarnation is renewed before a smaller set is published.

use std::io;

use gtid::GtidSet;
use wire::{MysqldState, ServerState, VolumeState};

use crate::{
    agent::Agent,
    sql::{
        observe::{self, QueryTimeout},
        session::{Session, SqlError},
    },
    volume::on_disk::VolumeScan,
};

impl Agent {
    /// Checks a volume scan for lost transactions before it is published.
    pub(crate) fn check_scan_for_loss(&self, scan: VolumeScan) -> VolumeState {
        let VolumeScan { volume, damage } = scan;
        let result = match (&volume, damage) {
            (_, Some(damage)) => self.record_transaction_loss(&damage.to_string()),
            (VolumeState::Data { on_disk }, None) => {
                let actual = on_disk.binlog.union(&on_disk.relay);
                self.record_loss_if_missing(&self.received_gtids(), &actual)
            }
            (
                VolumeState::Empty
                | VolumeState::Partial { .. }
                | VolumeState::Unreadable { .. }
                | VolumeState::Locked,
                None,
            ) => Ok(()),
        };
        match result {
            Ok(()) => volume,
            Err(error) => VolumeState::Unreadable {
                message: format!(
                    "transactions were lost, and the agent failed to record the loss: {error}"
                ),
            },
        }
    }

    /// The last published received GTID set. Empty if mysqld was not running.
    fn received_gtids(&self) -> GtidSet {
        match self.state().mysqld {
            MysqldState::Running { server } => server.received(),
            MysqldState::Starting | MysqldState::Gated { .. } => GtidSet::default(),
        }
    }

    /// Persists that a replication filter was seen. Skipped rows stay missing after it is removed.
    pub(crate) fn record_replication_filter(&self, filter: String) {
        let result = self.update_record(|record| {
            if record.filtered.is_none() {
                tracing::warn!(
                    filter,
                    "replication filter detected; this instance may be missing rows"
                );
                record.filtered = Some(filter);
            }
        });
        if let Err(error) = result {
            tracing::error!(%error, "failed to record the replication filter");
        }
    }

    fn record_loss_if_missing(&self, expected: &GtidSet, actual: &GtidSet) -> io::Result<()> {
        let missing = expected.subtract(actual);
        if missing.is_empty() {
            return Ok(());
        }
        self.record_transaction_loss(&format!(
            "previously received transactions {missing} are missing"
        ))
    }

    fn record_transaction_loss(&self, reason: &str) -> io::Result<()> {
        tracing::warn!(
            reason = reason,
            "instance may have lost received transactions; renewing its incarnation"
        );
        self.renew_incarnation()
    }
}

/// Compares mysqld's GTIDs with the preceding volume scan, before publishing its state.
pub(crate) async fn check_loss_at_startup(
    agent: &Agent,
    session: &mut Session,
) -> Result<(), SqlError> {
    let VolumeState::Data { on_disk } = agent.state().volume else {
        return Ok(());
    };
    // A rollback removes transactions on purpose and changes the server UUID.
    if on_disk.rollback.is_some() {
        return Ok(());
    }
    let expected = on_disk.binlog.union(&on_disk.relay);
    recheck_missing_gtids(agent, session, QueryTimeout::Standard, &expected).await
}

/// Compares a poll result with the previous one before it is published.
pub(crate) async fn check_loss_since_last_poll(
    agent: &Agent,
    session: &mut Session,
    query_timeout: QueryTimeout,
    now: &ServerState,
) -> Result<(), SqlError> {
    let missing = agent.received_gtids().subtract(&now.received());
    if missing.is_empty() {
        return Ok(());
    }
    // Confirm with a fresh read: a poll is not atomic and can race with a command.
    recheck_missing_gtids(agent, session, query_timeout, &missing).await
}

async fn recheck_missing_gtids(
    agent: &Agent,
    session: &mut Session,
    query_timeout: QueryTimeout,
    expected: &GtidSet,
) -> Result<(), SqlError> {
    let actual = observe::received_gtids(session, query_timeout).await?;
    agent
        .record_loss_if_missing(expected, &actual)
        .map_err(|error| SqlError::UnexpectedResult {
            statement: "renew incarnation".to_owned(),
            detail: error.to_string(),
        })
}
