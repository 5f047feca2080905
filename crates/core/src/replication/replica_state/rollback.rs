//! The justifications for rolling back errant transactions.

use gtid::GtidSet;

use super::ReplicaState;
use crate::observed::{Observed, RejectedKind};
use crate::reason::{RollbackBlocker, TruncationBlocker};
use crate::record::Ordinal;
use crate::requests::approval::discard_value;

/// Why errant transactions may be rolled back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RollbackJustification {
    /// They are proven unacknowledged (re-3).
    Unacknowledged,
    /// An administrator approved it (re-4).
    Approved,
    /// The rollback is in progress and was justified when it started.
    InProgress,
}

/// The state for errant transactions that need a discard approval (re-4).
pub(super) fn errant_unproven(
    observed: &Observed,
    ordinal: Ordinal,
    errant: GtidSet,
    blocker: RollbackBlocker,
) -> ReplicaState {
    ReplicaState::ErrantUnproven {
        approval: discard_value(observed, ordinal, &errant),
        reason: blocker,
        errant,
    }
}

/// The agent's message, if it rejected the binlog truncation.
pub(super) fn truncation_rejection(
    observed: &Observed,
    ordinal: Ordinal,
) -> Option<TruncationBlocker> {
    let rejection = observed.instances.get(&ordinal)?.rejection.as_ref()?;
    (rejection.kind == RejectedKind::TruncateBinlog)
        .then(|| TruncationBlocker::AgentError(rejection.message.clone()))
}
