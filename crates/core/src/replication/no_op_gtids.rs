//! Errant transactions that change no data, such as `FLUSH STATUS` on a replica (re-6).
//!
//! The primary commits an empty transaction for each. That needs a writable primary and
//! acknowledgements, so no comparison of GTID sets may wait for it: they ignore these GTIDs.

use gtid::{Gtid, GtidSet};

use crate::observed::{Observed, Server};
use crate::replication::semisync::{FencedMember, replica_ordinals};

/// The size limit of one command, because each empty transaction waits for acknowledgements.
const BATCH_SIZE_MAX: usize = 100;

/// The GTIDs that the replicas' agents prove to change no data. The proof covers every copy.
///
/// Those of a current or unverified former primary do not count. They are part of its history, and
/// retaining one would prevent truncating the unacknowledged transactions before it.
pub(crate) fn no_op_gtids(observed: &Observed) -> GtidSet {
    let record = &observed.record;
    let reported = replica_ordinals(observed)
        .filter_map(|ordinal| observed.agent(ordinal))
        .fold(GtidSet::new(), |all, agent| all.union(&agent.no_op_gtids));
    let current = record.primary.iter().map(|primary| primary.uuid);
    let former = record.deposed.iter().map(|former| former.uuid);
    current
        .chain(former)
        .fold(reported, |all, uuid| all.subtract(&all.only(uuid)))
}

/// The GTIDs that a replica of this primary may have without being errant.
pub(crate) fn allowed_gtids(observed: &Observed, primary: &Server) -> GtidSet {
    primary.written().union(&no_op_gtids(observed))
}

/// The part of `gtids` that a new primary must have. It still needs the entire watermark.
pub(crate) fn required_gtids(observed: &Observed, gtids: &GtidSet) -> GtidSet {
    gtids.subtract(&no_op_gtids(observed).subtract(&observed.record.watermark))
}

/// The next watermark: what the new primary and all its members have. Their sets differ only in
/// no-op GTIDs, and requiring one that a member lacks could block the next failover.
pub(crate) fn shared_gtids(primary: &FencedMember, ackers: &[FencedMember]) -> GtidSet {
    ackers
        .iter()
        .fold(primary.received.clone(), |shared, acker| {
            shared.intersect(&acker.received)
        })
}

/// The next no-op GTIDs for which the primary needs empty transactions.
pub(crate) fn next_empty_transactions(observed: &Observed, primary: &Server) -> GtidSet {
    let missing = no_op_gtids(observed).subtract(&primary.written());
    let each = missing.intervals().flat_map(|(uuid, tag, interval)| {
        (interval.first()..=interval.last())
            .filter_map(move |number| Gtid::new(uuid, tag.cloned(), number))
    });
    each.take(BATCH_SIZE_MAX).collect()
}
