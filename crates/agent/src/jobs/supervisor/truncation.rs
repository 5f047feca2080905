//! Verifies the result of a binlog truncation when mysqld starts.

use wire::{RollbackMarker, RollbackMethod, VolumeState};

use crate::options::Options;
use crate::sql::session::{Session, SqlError};
use crate::state::published::PublishedState;
use crate::state::running::RunningMysqld;
use crate::volume::record;

/// Checks that no truncated transaction survived recovery (fact 2), and otherwise marks the data
/// for discarding. Runs once per start, before the server state is published.
pub(crate) async fn verify_truncation(
    options: &Options,
    published: &PublishedState,
    running: &RunningMysqld,
    session: &mut Session,
) -> Result<(), SqlError> {
    const EXECUTED: &str = "SELECT @@global.gtid_executed AS executed";
    let agent_dir = &options.agent_dir;
    let failed = |error: record::AgentRecordError| SqlError::unexpected(EXECUTED, error);
    let Some(marker) = record::read_rollback_marker(agent_dir).map_err(failed)? else {
        return Ok(());
    };
    let executed = session
        .query_gtids(EXECUTED, "executed")
        .await?
        .ok_or_else(|| SqlError::unexpected(EXECUTED, "no rows returned"))?;
    let remaining = executed.subtract(&marker.kept);
    if remaining.is_empty() && marker.method == RollbackMethod::Trim {
        record::remove_rollback_marker(agent_dir).map_err(failed)?;
        published.publish(|state| {
            if let VolumeState::Data { on_disk } = &mut state.volume {
                on_disk.rollback = None;
            }
        });
        tracing::info!(uuid = %marker.uuid, epoch = marker.epoch, "rolled back unacknowledged transactions");
        return Ok(());
    }
    let reason =
        format!("InnoDB had already committed {remaining}, which was truncated from the binlog");
    let discard = RollbackMarker {
        method: RollbackMethod::Discard,
        fallback_reason: reason.clone(),
        ..marker
    };
    record::write_rollback_marker(agent_dir, &discard).map_err(failed)?;
    tracing::error!(reason = %reason, "rollback failed; killing mysqld to re-clone the instance");
    running.child.kill().await;
    Err(SqlError::unexpected(EXECUTED, reason))
}
