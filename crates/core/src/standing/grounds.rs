//! The justifications for rolling back errant transactions.

use gtid::GtidSet;

use super::Standing;
use crate::consent::discard_value;
use crate::observed::Observed;
use crate::reason::{RollbackBlocker, TruncationBlocker};
use crate::record::Ordinal;

/// Why errant transactions may be rolled back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ground {
    /// They are proven unacknowledged (re-3).
    Proved,
    /// An administrator approved it (re-4).
    Consented,
    /// The rollback is in progress and was justified when it started.
    Begun,
}

/// The state for errant transactions that need a discard approval (re-4).
pub(super) fn unproven(
    observed: &Observed,
    ordinal: Ordinal,
    errant: GtidSet,
    blocker: RollbackBlocker,
) -> Standing {
    Standing::ErrantUnproven {
        approval: discard_value(observed, ordinal, &errant),
        why: blocker,
        errant,
    }
}

/// The agent's message, if it rejected the binlog truncation.
pub(super) fn refused_trim(observed: &Observed, ordinal: Ordinal) -> Option<TruncationBlocker> {
    let refusal = observed.instances.get(&ordinal)?.refusal.as_ref()?;
    (refusal.act == "Trim").then(|| TruncationBlocker::AgentError(refusal.message.clone()))
}
