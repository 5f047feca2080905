//! `CatchUp`: applies all received transactions. There is no overall timeout. Client sessions are
//! killed only if the applier stops making progress (fo-4).

use std::{sync::Arc, time::Duration};

use gtid::GtidSet;
use tokio::time::{Instant, sleep};
use wire::{JobKind, Outcome, Server};

use super::{ActError, Hands, running};
use crate::{agent::Agent, sql::accounts::kill_clients};

/// How long to wait before replying and continuing in the background.
const AT_ONCE: Duration = Duration::from_millis(300);
const STEP: Duration = Duration::from_millis(10);
/// After this long without progress, a client is assumed to hold a lock.
const STALLED: Duration = Duration::from_secs(3);

enum Progress {
    Applied,
    Behind(GtidSet),
}

/// Returns `Done` if the backlog is applied quickly, otherwise `Started`.
pub(crate) async fn catch_up(agent: &Arc<Agent>) -> Result<Outcome, ActError> {
    let running = running(agent)?;
    let mut hands = Hands::on(agent, &running).await?;
    let deadline = Instant::now() + AT_ONCE;
    loop {
        match step(&mut hands).await? {
            Progress::Applied => return Ok(Outcome::Done),
            Progress::Behind(_) if Instant::now() < deadline => sleep(STEP).await,
            Progress::Behind(_) => break,
        }
    }
    drop(hands);
    agent.begin_job(JobKind::CatchUp, "applying relay logs");
    let agent = Arc::clone(agent);
    tokio::spawn(async move {
        let failure = until_applied(&agent)
            .await
            .err()
            .map(|error| error.to_string());
        agent.end_job(failure);
    });
    Ok(Outcome::Started)
}

async fn step(hands: &mut Hands<'_>) -> Result<Progress, ActError> {
    let server = hands.observe().await?;
    let Server {
        executed,
        replication,
        ..
    } = server;
    let Some(replication) = replication else {
        return Ok(Progress::Applied);
    };
    let missing = replication.retrieved.subtract(&executed);
    if missing.is_empty() {
        return Ok(Progress::Applied);
    }
    if !replication.applier {
        if let Some(error) = replication.applier_error {
            return Err(ActError::NotReached(format!(
                "the replication applier failed: {error}"
            )));
        }
        hands.session.run("START REPLICA SQL_THREAD").await?;
    }
    Ok(Progress::Behind(missing))
}

async fn until_applied(agent: &Arc<Agent>) -> Result<(), ActError> {
    let mut before = GtidSet::default();
    let mut moved = Instant::now();
    loop {
        let running = running(agent)?;
        let mut hands = Hands::on(agent, &running).await?;
        let missing = match step(&mut hands).await? {
            Progress::Applied => return Ok(()),
            Progress::Behind(missing) => missing,
        };
        if missing != before {
            agent.job_stage(&format!("{} transactions to apply", missing.count()), None);
            before = missing;
            moved = Instant::now();
        } else if moved.elapsed() > STALLED {
            tracing::warn!("replication applier is stalled; killing client sessions");
            kill_clients(&mut hands.session).await?;
            moved = Instant::now();
        }
        drop(hands);
        sleep(STEP).await;
    }
}
