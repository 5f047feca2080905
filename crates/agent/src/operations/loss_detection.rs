//! Detects lost transactions. Within one incarnation, the received GTID set must only grow.
//!
//! mysqld silently truncates corrupt relay logs at startup (fact 25), and an administrator can
//! reset them (fact 11). The incarnation is renewed before a smaller set is published.

use gtid::GtidSet;
use wire::{ServerState, VolumeState};

use crate::sql::observe::{self, QueryTimeout};
use crate::sql::session::{Session, SqlError};
use crate::state::published::PublishedState;
use crate::state::record_store::RecordStore;

/// Compares mysqld's GTIDs with the preceding volume scan, before publishing its state.
pub(crate) async fn check_loss_at_startup(
    published: &PublishedState,
    record_store: &RecordStore,
    session: &mut Session,
) -> Result<(), SqlError> {
    let VolumeState::Data { on_disk } = published.get().volume else {
        return Ok(());
    };
    // A rollback removes transactions on purpose and changes the server UUID.
    if on_disk.rollback.is_some() {
        return Ok(());
    }
    let expected = on_disk.binlog.union(&on_disk.relay);
    recheck_missing_gtids(record_store, session, QueryTimeout::Standard, &expected).await
}

/// Compares a poll result with the previous one before it is published.
pub(crate) async fn check_loss_since_last_poll(
    published: &PublishedState,
    record_store: &RecordStore,
    session: &mut Session,
    query_timeout: QueryTimeout,
    now: &ServerState,
) -> Result<(), SqlError> {
    let missing = published.received_gtids().subtract(&now.received());
    if missing.is_empty() {
        return Ok(());
    }
    // Confirm with a fresh read: a poll is not atomic and can race with a command.
    recheck_missing_gtids(record_store, session, query_timeout, &missing).await
}

async fn recheck_missing_gtids(
    record_store: &RecordStore,
    session: &mut Session,
    query_timeout: QueryTimeout,
    expected: &GtidSet,
) -> Result<(), SqlError> {
    let actual = observe::received_gtids(session, query_timeout).await?;
    record_store
        .record_loss_if_missing(expected, &actual)
        .map_err(|error| SqlError::unexpected("renew incarnation", error))
}
