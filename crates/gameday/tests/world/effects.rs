//! The effects of faults on a model instance.

use jiff::{SignedDuration, Timestamp};
use wire::AgentFault;

/// Whether the fault keeps an instance from writing and acknowledging.
pub fn makes_unavailable(fault: AgentFault) -> bool {
    match fault {
        AgentFault::Kill
        | AgentFault::Stop
        | AgentFault::Freeze { .. }
        | AgentFault::Fill { .. }
        | AgentFault::Cut { .. } => true,
        AgentFault::Slow { .. } | AgentFault::Silence { .. } | AgentFault::Change { .. } => false,
    }
}

/// The operator reverts changed settings after five seconds.
pub fn is_reverted_by_operator(
    (_, fault, until): &(String, AgentFault, Timestamp),
    now: Timestamp,
) -> bool {
    let started = *until - SignedDuration::from_secs(i64::from(fault.seconds()));
    matches!(fault, AgentFault::Change { .. }) && now >= started + SignedDuration::from_secs(5)
}
