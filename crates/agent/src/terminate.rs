//! SIGTERM handling: gives the operator time for a switchover, then stops mysqld without confirming
//! unacknowledged commits (clustering.md, section 13).

use std::{sync::Arc, time::Duration};

use tokio::time::{Instant, sleep};
use wire::Mysqld;

use crate::{acts::end, agent::Agent, faults::ballast};

const SWITCHOVER: Duration = Duration::from_secs(10);
const STEP: Duration = Duration::from_millis(50);

/// Returns after mysqld has exited.
pub(crate) async fn terminate(agent: &Arc<Agent>) {
    tracing::info!("received termination signal; shutting down");
    agent.publish(|state| state.terminating = true);
    ballast::clear(&agent.options);
    let deadline = Instant::now() + SWITCHOVER;
    while needed(agent) && Instant::now() < deadline {
        sleep(STEP).await;
    }
    end::end(agent).await;
}

/// Whether this is a primary that still accepts clients, even if it is read-only or replicates from
/// an external source. Replicas can stop immediately.
fn needed(agent: &Agent) -> bool {
    match agent.state().mysqld {
        Mysqld::Running { server } => !server.offline && !server.is_replica(),
        Mysqld::Gated { .. } | Mysqld::Starting => false,
    }
}
