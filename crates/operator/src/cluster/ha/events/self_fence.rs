//! The event for `FenceSelf`, which kills a former primary or a replica that was made writable.

use katazuke_core::Observed;
use katazuke_core::record::Ordinal;
use katazuke_core::replication::replica_state::{ReplicaState, classify_replica};

use crate::events::EventReason;

/// Returns the event reason and message. For a writable replica, the message explains what to do
/// instead.
pub(super) fn self_fence_event(observed: &Observed, ordinal: Ordinal) -> (EventReason, String) {
    let was_primary = observed.record.primary_ordinal() == Some(ordinal);
    if let ReplicaState::TakesWrites(reason) = classify_replica(observed, ordinal)
        && !was_primary
    {
        return (EventReason::SettingPutBack, reason);
    }
    let message =
        "The old primary was fenced: mysqld was killed and will not restart in this epoch.";
    (EventReason::PrimaryFenced, message.to_owned())
}
