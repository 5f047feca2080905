//! Decides whether errant transactions can be truncated from the last binlog before crash recovery
//! commits them. The caller justifies the rollback itself (re-3). A false positive is detected
//! after startup (fact 2), and a false negative costs a clone.

use gtid::{GtidSet, Uuid};

use crate::observed::DataDirState;
use crate::reason::TruncationBlocker;

/// Checks the preconditions for truncation.
pub(crate) fn check_truncatable(
    data: &DataDirState,
    errant: &GtidSet,
) -> Result<(), TruncationBlocker> {
    let Some(last) = data.last_binlogs.last() else {
        return Err(TruncationBlocker::NoBinlog);
    };
    if data.binlog.intersect(errant).is_empty() {
        return Err(TruncationBlocker::OnlyInRelayLogs);
    }
    let foreign = foreign_gtids(data.uuid, errant);
    if !foreign.is_empty() {
        return Err(TruncationBlocker::Replicated(foreign));
    }
    let older = data
        .last_binlogs
        .iter()
        .rev()
        .skip(1)
        .fold(data.relay.clone(), |all, file| all.union(&file.gtids));
    let elsewhere = errant
        .subtract(&last.gtids)
        .union(&errant.intersect(&older));
    if !elsewhere.is_empty() {
        return Err(TruncationBlocker::OutsideLastBinlog(elsewhere));
    }
    if !last.in_use || last.stopped {
        return Err(TruncationBlocker::AlreadyRecovered);
    }
    if last.gtids.has_tags() {
        return Err(TruncationBlocker::TaggedGtids);
    }
    if last.order.is_empty() {
        return Err(TruncationBlocker::OrderUnknown);
    }
    if is_binlog_suffix(&last.order, errant) {
        Ok(())
    } else {
        Err(TruncationBlocker::NotAtEnd)
    }
}

/// The GTIDs from other servers. Only a server's own transactions wait for acknowledgements.
fn foreign_gtids(own: Option<Uuid>, errant: &GtidSet) -> GtidSet {
    match own {
        Some(own) => errant.subtract(&errant.only(own)),
        None => errant.clone(),
    }
}

/// Whether the file contains all errant transactions, with no retained one after any of them.
fn is_binlog_suffix(order: &[GtidSet], errant: &GtidSet) -> bool {
    let mut in_suffix = false;
    let mut found = GtidSet::new();
    for interval in order {
        let removed = interval.intersect(errant);
        let retained = interval.subtract(errant);
        let first_removed = removed
            .intervals()
            .map(|(_, _, numbers)| numbers.first())
            .min();
        let last_retained = retained
            .intervals()
            .map(|(_, _, numbers)| numbers.last())
            .max();
        let follows = first_removed.is_some() && last_retained > first_removed;
        if follows || (in_suffix && last_retained.is_some()) {
            return false;
        }
        in_suffix |= first_removed.is_some();
        found = found.union(&removed);
    }
    found == *errant
}
