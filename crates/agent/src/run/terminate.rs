//! SIGTERM handling: gives the operator time for a switchover, then stops mysqld without confirming
//! unacknowledged commits (clustering.md, section 13).

use std::{sync::Arc, time::Duration};

use tokio::time::{Instant, sleep};
use wire::MysqldState;

use crate::api::faults::ballast;
use crate::commands::shutdown;
use crate::state::Agent;
use crate::state::published::PublishedState;

const SWITCHOVER_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Returns after mysqld has exited.
pub(crate) async fn terminate(agent: &Arc<Agent>) {
    tracing::info!("received termination signal; shutting down");
    agent.published.publish(|state| state.terminating = true);
    ballast::clean_up(&agent.options);
    let deadline = Instant::now() + SWITCHOVER_TIMEOUT;
    while needs_switchover(&agent.published) && Instant::now() < deadline {
        sleep(POLL_INTERVAL).await;
    }
    shutdown::shut_down_mysqld(agent).await;
}

/// Whether this is a primary that still accepts clients, even if it is read-only or replicates from
/// an external source. Replicas can stop immediately.
fn needs_switchover(published: &PublishedState) -> bool {
    match published.get().mysqld {
        MysqldState::Running { server } => !server.offline && !server.is_replica(),
        MysqldState::Gated { .. } | MysqldState::Starting => false,
    }
}
