//! Errant transactions that change no data, such as `FLUSH STATUS` on a replica (re-6).
//!
//! The primary commits an empty transaction for each. That needs a writable primary and
//! acknowledgements, so no comparison of GTID sets may wait for it: they ignore these GTIDs.

use gtid::{Gtid, GtidSet};

use crate::observed::{Agent, Observed, Server};
use crate::replication::semisync::{FencedMember, replica_ordinals};

/// The size limit of one command, because each empty transaction waits for acknowledgements.
const BATCH_SIZE_MAX: usize = 100;

/// The GTIDs that the replicas' agents prove to change no data. The proof covers every copy.
/// The primary's own transactions never count.
pub(crate) fn no_op_gtids(observed: &Observed) -> GtidSet {
    let reported = replica_ordinals(observed)
        .filter_map(|ordinal| observed.agent(ordinal))
        .filter(|agent| !agent.no_op_gtids.is_empty() && !may_need_rollback(observed, agent))
        .fold(GtidSet::new(), |all, agent| all.union(&agent.no_op_gtids));
    match &observed.record.primary {
        Some(primary) => reported.subtract(&reported.only(primary.uuid)),
        None => reported,
    }
}

/// Whether this is a former primary with other extra transactions. Retaining a no-op transaction
/// would prevent truncating those before it.
fn may_need_rollback(observed: &Observed, agent: &Agent) -> bool {
    let mut former = agent
        .no_op_gtids
        .uuids()
        .filter_map(|uuid| observed.record.former_primary(uuid));
    former.any(|former| {
        let harmless = former.kept.union(&agent.no_op_gtids);
        agent
            .received()
            .is_none_or(|received| !harmless.contains(&received.only(former.uuid)))
    })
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
