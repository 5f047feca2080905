//! `Stop` and `Kill`. SIGTERM is used only if no commit can be waiting for an acknowledgement,
//! because a clean shutdown reports success to waiting clients (fact 5).

use std::{sync::Arc, time::Duration};

use tokio::time::timeout;
use wire::Outcome;

use super::{ActError, Hands, fence, serve};
use crate::agent::{Agent, Running};

/// Time allowed for becoming read-only before a shutdown.
const SHUT_BOUND: Duration = Duration::from_secs(5);
const SHUTDOWN_BOUND: Duration = Duration::from_secs(30);
/// How long `Stop` waits before replying. Most shutdowns finish sooner.
const ANSWER: Duration = Duration::from_secs(2);

/// Kills mysqld with SIGKILL.
pub(crate) async fn kill(agent: &Arc<Agent>) -> Outcome {
    fence::kill(agent).await;
    Outcome::Done
}

/// Shuts mysqld down. A slow shutdown continues in the background so that it does not block the
/// operator.
pub(crate) async fn stop(agent: &Arc<Agent>) -> Outcome {
    let worker = Arc::clone(agent);
    let ending = tokio::spawn(async move { end(&worker).await });
    match timeout(ANSWER, ending).await {
        Ok(Ok(())) => Outcome::Done,
        Ok(Err(error)) => Outcome::Failed {
            message: error.to_string(),
        },
        Err(_) => Outcome::Started,
    }
}

/// Shuts mysqld down cleanly if that is safe, otherwise kills it. Returns after it exits.
pub(crate) async fn end(agent: &Arc<Agent>) {
    let Some(running) = agent.running() else {
        return;
    };
    match timeout(SHUT_BOUND * 3, ask_to_end(agent, &running)).await {
        Ok(Ok(())) => {
            if timeout(SHUTDOWN_BOUND, running.child.wait()).await.is_err() {
                tracing::warn!("shutdown timed out; killing mysqld");
                running.child.kill().await;
            }
        }
        Ok(Err(error)) => {
            tracing::warn!(%error, "a clean shutdown could confirm unacknowledged commits; killing mysqld");
            running.child.kill().await;
        }
        Err(_) => {
            tracing::warn!("mysqld is unresponsive; killing it");
            running.child.kill().await;
        }
    }
    fence::gone(agent, &running).await;
}

/// Sends SIGTERM once `super_read_only` has taken effect and no commits are waiting. Holds the
/// command connection so that writes cannot be enabled in between.
async fn ask_to_end(agent: &Arc<Agent>, running: &Running) -> Result<(), ActError> {
    let mut hands = Hands::on(agent, running).await?;
    // An earlier command has already made these checks.
    if running.child.is_asked_to_end() {
        return Ok(());
    }
    if !hands.observe().await?.read_only {
        serve::shut(&mut hands, SHUT_BOUND).await?;
    }
    if hands.observe().await?.semi_sync.waiting > 0 {
        return Err(ActError::wrong_state(
            "commits are waiting for semi-sync acknowledgements",
        ));
    }
    running.child.ask_to_end();
    Ok(())
}
