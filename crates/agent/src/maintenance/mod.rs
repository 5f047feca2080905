//! Background checks of a running mysqld. Each has its own connection, so a blocked check delays
//! neither the others nor polling.

pub(crate) mod accounts;
pub(crate) mod events;
mod warnings;

use std::{sync::Arc, time::Duration};

use tokio::time::sleep;
use wire::{MysqldState, ServerState};

use crate::agent::{Agent, RunningMysqld};
use crate::lock;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The additional delay between checks while the server is idle.
const IDLE_DELAY: Duration = Duration::from_secs(14);
const RETRY_INTERVAL: Duration = Duration::from_secs(10);
const STARTUP_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Limit on the objects named in one message.
const NAMES_MAX: usize = 5;

/// Runs until it is dropped, when mysqld exits.
pub(crate) async fn run(agent: &Arc<Agent>, running: &RunningMysqld) {
    while !lock(&running.state).startup_complete {
        sleep(STARTUP_POLL_INTERVAL).await;
    }
    tokio::join!(
        accounts::run(agent, running),
        events::run(agent, running),
        warnings::run(agent, running),
        crate::standby::monitor::run(agent, running),
        crate::standby::preflight::warnings::run(agent, running),
        crate::standby::comparison::run(agent, running),
    );
}

fn last_server_state(agent: &Agent) -> Option<Box<ServerState>> {
    match agent.state().mysqld {
        MysqldState::Running { server } => Some(server),
        MysqldState::Starting | MysqldState::Gated { .. } => None,
    }
}

/// Whether this is a primary whose promotion has finished and whose commits complete.
pub(crate) fn is_serving_writes(agent: &Agent, running: &RunningMysqld) -> bool {
    let is_writable = lock(&running.state).is_writable_primary();
    is_writable
        && last_server_state(agent)
            .is_some_and(|server| !server.read_only && !server.offline && !server.semi_sync.stalled)
}

/// Lists the first names for a message. Returns `None` if there are none.
pub(crate) fn list_names(names: &[String]) -> Option<String> {
    let listed = names.chunks(NAMES_MAX).next()?.join(", ");
    Some(if names.len() > NAMES_MAX {
        format!("{listed} and others")
    } else {
        listed
    })
}
