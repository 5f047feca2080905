//! `CatchUp`: applies all received transactions. There is no overall timeout. Client sessions are
//! killed only if the applier stops making progress (fo-4).

use std::{sync::Arc, time::Duration};

use gtid::GtidSet;
use tokio::time::{Instant, sleep};
use wire::{CommandOutcome, JobKind, ServerState};

use super::{CommandError, CommandSession, require_running};
use crate::{agent::Agent, sql::accounts::kill_clients};

/// How long to wait before replying and continuing in the background.
const REPLY_TIMEOUT: Duration = Duration::from_millis(300);
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// After this long without progress, a client is assumed to hold a lock.
const STALL_TIMEOUT: Duration = Duration::from_secs(3);

enum ApplierProgress {
    Applied,
    Behind(GtidSet),
}

/// Returns `Done` if the backlog is applied quickly, otherwise `Started`.
pub(crate) async fn catch_up(agent: &Arc<Agent>) -> Result<CommandOutcome, CommandError> {
    let running = require_running(agent)?;
    let mut context = CommandSession::acquire(agent, &running).await?;
    let deadline = Instant::now() + REPLY_TIMEOUT;
    loop {
        match poll_applier(&mut context).await? {
            ApplierProgress::Applied => return Ok(CommandOutcome::Done),
            ApplierProgress::Behind(_) if Instant::now() < deadline => sleep(POLL_INTERVAL).await,
            ApplierProgress::Behind(_) => break,
        }
    }
    drop(context);
    agent.begin_job(JobKind::CatchUp, "applying relay logs");
    let agent = Arc::clone(agent);
    tokio::spawn(async move {
        let failure = wait_until_applied(&agent)
            .await
            .err()
            .map(|error| error.to_string());
        agent.end_job(failure);
    });
    Ok(CommandOutcome::Started)
}

async fn poll_applier(context: &mut CommandSession<'_>) -> Result<ApplierProgress, CommandError> {
    let server = context.observe().await?;
    let ServerState {
        executed,
        replication,
        ..
    } = server;
    let Some(replication) = replication else {
        return Ok(ApplierProgress::Applied);
    };
    let missing = replication.retrieved.subtract(&executed);
    if missing.is_empty() {
        return Ok(ApplierProgress::Applied);
    }
    if !replication.applier {
        if let Some(error) = replication.applier_error {
            return Err(CommandError::Failed(format!(
                "the replication applier failed: {error}"
            )));
        }
        context.session.execute("START REPLICA SQL_THREAD").await?;
    }
    Ok(ApplierProgress::Behind(missing))
}

async fn wait_until_applied(agent: &Arc<Agent>) -> Result<(), CommandError> {
    let mut before = GtidSet::default();
    let mut last_progress = Instant::now();
    loop {
        let running = require_running(agent)?;
        let mut context = CommandSession::acquire(agent, &running).await?;
        let missing = match poll_applier(&mut context).await? {
            ApplierProgress::Applied => return Ok(()),
            ApplierProgress::Behind(missing) => missing,
        };
        if missing != before {
            agent.set_job_stage(&format!("{} transactions to apply", missing.count()), None);
            before = missing;
            last_progress = Instant::now();
        } else if last_progress.elapsed() > STALL_TIMEOUT {
            tracing::warn!("replication applier is stalled; killing client sessions");
            kill_clients(&mut context.session).await?;
            last_progress = Instant::now();
        }
        drop(context);
        sleep(POLL_INTERVAL).await;
    }
}
