//! Decides which states a simulated agent sends. Like the real agent, it coalesces replication
//! progress while nothing else changes.

use std::time::Duration;

use tokio::time::Instant;
use wire::{AgentState, MysqldState};

/// How long every change is sent immediately after a significant one.
const ACTIVE_DURATION: Duration = Duration::from_secs(5);
/// The real agent's limit for the age of a primary's progress.
const PROGRESS_AGE_MAX: Duration = Duration::from_millis(600);

/// The state of one watch stream.
pub struct Coalescer {
    sent: Option<AgentState>,
    sent_at: Instant,
    active_until: Instant,
}

impl Default for Coalescer {
    fn default() -> Self {
        Self {
            sent: None,
            sent_at: Instant::now(),
            active_until: Instant::now(),
        }
    }
}

impl Coalescer {
    /// Returns the state if it must be sent now.
    pub fn offer(&mut self, state: AgentState) -> Option<AgentState> {
        let now = Instant::now();
        let mut is_significant = true;
        if let Some(sent) = &mut self.sent {
            sent.sequence = state.sequence;
            if *sent == state {
                return None;
            }
            is_significant = with_progress_of(&state, sent.clone()) != state;
        }
        if is_significant {
            self.active_until = now + ACTIVE_DURATION;
        }
        if now >= self.active_until && now - self.sent_at < PROGRESS_AGE_MAX {
            return None;
        }
        self.sent = Some(state.clone());
        self.sent_at = now;
        Some(state)
    }
}

/// Copies the fields that change with every transaction.
fn with_progress_of(current: &AgentState, mut state: AgentState) -> AgentState {
    if let (MysqldState::Running { server: from }, MysqldState::Running { server: to }) =
        (&current.mysqld, &mut state.mysqld)
    {
        to.executed.clone_from(&from.executed);
        to.last_binlog_gtids.clone_from(&from.last_binlog_gtids);
        to.binlog_end.clone_from(&from.binlog_end);
        to.semi_sync.waiting = from.semi_sync.waiting;
        if let (Some(from), Some(to)) = (&from.replication, &mut to.replication) {
            to.retrieved.clone_from(&from.retrieved);
            to.position.clone_from(&from.position);
        }
    }
    state
}
