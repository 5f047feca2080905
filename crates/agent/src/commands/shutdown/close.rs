//! Makes a server read-only for a shutdown. It keeps serving while blocking sessions roll back.

use std::{sync::Arc, time::Duration};

use tokio::time::{Instant, sleep};

use super::applier;
use crate::commands::access::blockers::{self, Blocker};
use crate::error::CommandError;
use crate::jobs::semisync::stall::CommitStallDetector;
use crate::operations::{CommandSession, last_server_state};
use crate::sql::session::SqlError;
use crate::state::Agent;
use crate::state::running::RunningMysqld;

/// How long one attempt waits for rollbacks. Commands can run between attempts.
const ROLLBACK_TIMEOUT: Duration = Duration::from_millis(750);
/// Limit for obstacles other than rollbacks, such as a commit on a full volume.
const BLOCKED_TIMEOUT: Duration = Duration::from_secs(30);
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

enum Attempt {
    ReadOnly,
    RollingBack,
}

/// Returns the command connection once `super_read_only` has taken effect, so that writes cannot be
/// enabled again. The caller limits the time for rollbacks.
pub(super) async fn make_read_only<'a>(
    agent: &'a Arc<Agent>,
    running: &'a RunningMysqld,
) -> Result<CommandSession<'a>, CommandError> {
    let was_stalled = last_server_state(&agent.published).is_some_and(|it| it.semi_sync.stalled);
    let mut stall = CommitStallDetector::default();
    let mut blocked_since = Instant::now();
    loop {
        let mut context = CommandSession::acquire(agent, running).await?;
        let server = context.observe().await?;
        if server.read_only {
            return Ok(context);
        }
        // Only SIGKILL ends these commits without confirming them (facts 5 to 7).
        if stall.is_stalled(&server) || (was_stalled && server.semi_sync.waiting > 0) {
            return Err(super::commits_are_waiting());
        }
        match attempt(&mut context).await {
            Ok(Attempt::ReadOnly) => return Ok(context),
            Ok(Attempt::RollingBack) => blocked_since = Instant::now(),
            // The statement may still be pending, so the server's state is unknown.
            Err(error @ CommandError::Sql(_)) => return Err(error),
            Err(error) if blocked_since.elapsed() >= BLOCKED_TIMEOUT => return Err(error),
            Err(error) => tracing::info!(%error, "mysqld is not read-only yet; retrying"),
        }
        drop(context);
        sleep(RETRY_INTERVAL).await;
    }
}

async fn attempt(context: &mut CommandSession<'_>) -> Result<Attempt, CommandError> {
    // A failure here leaves no `SET` pending, so the attempt can be repeated.
    let remaining = end_blockers(context).await.map_err(CommandError::failed)?;
    if remaining.iter().any(|blocker| blocker.is_committing) {
        let sessions = blockers::describe(&remaining);
        return Err(CommandError::failed(format!(
            "a commit has not finished: {sessions}"
        )));
    }
    if !remaining.is_empty() {
        return Ok(Attempt::RollingBack);
    }
    blockers::force_read_only(context).await?;
    Ok(Attempt::ReadOnly)
}

async fn end_blockers(context: &mut CommandSession<'_>) -> Result<Vec<Blocker>, SqlError> {
    // A primary has an applier if it replicates from an external source.
    applier::interrupt_if_busy(&mut context.session).await?;
    let found = blockers::find(context, Instant::now() + blockers::STATEMENT_GRACE_PERIOD).await?;
    blockers::end(context, &found, Instant::now() + ROLLBACK_TIMEOUT).await
}
