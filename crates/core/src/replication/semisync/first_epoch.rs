//! Tells a restored cluster from an empty one before either has reached its initial k (section 9).

use crate::observed::{Observed, Server};
use crate::record::{Epoch, Record};

/// Whether the first primary started with restored data, and has not reached its initial k. Its
/// GTIDs show that, however the data reached the volume. A standby's source still serves its clients.
pub(crate) fn is_newly_restored(observed: &Observed) -> bool {
    let record = &observed.record;
    let has_history = |server: &Server| server.executed.uuids().any(|uuid| uuid != server.uuid);
    has_never_required_acks(record)
        && !record.standby
        && observed.primary_server().is_some_and(has_history)
}

/// Whether `spec.reads` and `whenShort` do not apply yet. A restored cluster does not wait, because
/// its first clone can take hours.
pub(crate) fn awaits_initial_acks(observed: &Observed) -> bool {
    has_never_required_acks(&observed.record) && !is_newly_restored(observed)
}

fn has_never_required_acks(record: &Record) -> bool {
    record.k == 0 && record.epoch <= Epoch(1)
}
