//! The effects of faults on a model instance.

use jiff::{SignedDuration, Timestamp};
use wire::Fault;

/// Whether the fault keeps an instance from writing and acknowledging.
pub fn keeps_from_serving(fault: Fault) -> bool {
    match fault {
        Fault::Kill
        | Fault::Stop
        | Fault::Freeze { .. }
        | Fault::Fill { .. }
        | Fault::Cut { .. } => true,
        Fault::Slow { .. } | Fault::Silence { .. } | Fault::Change { .. } => false,
    }
}

/// The operator reverts changed settings after five seconds.
pub fn is_put_back((_, fault, until): &(String, Fault, Timestamp), now: Timestamp) -> bool {
    let begun = *until - SignedDuration::from_secs(i64::from(fault.seconds()));
    matches!(fault, Fault::Change { .. }) && now >= begun + SignedDuration::from_secs(5)
}
