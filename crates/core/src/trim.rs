//! Decides whether errant transactions can be truncated from the last binlog before crash recovery
//! commits them. The caller justifies the rollback itself (re-3). A false positive is detected
//! after startup (fact 2), and a false negative costs a clone.

use gtid::{GtidSet, Uuid};

use crate::observed::OnDisk;
use crate::reason::TruncationBlocker;

/// Checks the preconditions for truncation.
pub(crate) fn trimmable(data: &OnDisk, tail: &GtidSet) -> Result<(), TruncationBlocker> {
    let Some(last) = data.tail.last() else {
        return Err(TruncationBlocker::NoBinlog);
    };
    if data.binlog.intersect(tail).is_empty() {
        return Err(TruncationBlocker::OnlyInRelayLogs);
    }
    let foreign = foreign(data.uuid, tail);
    if !foreign.is_empty() {
        return Err(TruncationBlocker::Replicated(foreign));
    }
    let older = data.tail.iter().rev().skip(1);
    let older = older.fold(data.relay.clone(), |all, file| all.union(&file.gtids));
    let elsewhere = tail.subtract(&last.gtids).union(&tail.intersect(&older));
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
    match is_its_end(&last.order, tail) {
        true => Ok(()),
        false => Err(TruncationBlocker::NotAtEnd),
    }
}

/// The GTIDs from other servers. Only a server's own transactions wait for acknowledgements.
fn foreign(own: Option<Uuid>, tail: &GtidSet) -> GtidSet {
    match own {
        Some(own) => tail.subtract(&tail.only(own)),
        None => tail.clone(),
    }
}

/// Whether the file contains all errant transactions, with no retained one after any of them.
fn is_its_end(order: &[GtidSet], tail: &GtidSet) -> bool {
    let mut begun = false;
    let mut found = GtidSet::new();
    for interval in order {
        let (goes, stays) = (interval.intersect(tail), interval.subtract(tail));
        let first_that_goes = goes
            .intervals()
            .map(|(_, _, numbers)| numbers.first())
            .min();
        let last_that_stays = stays
            .intervals()
            .map(|(_, _, numbers)| numbers.last())
            .max();
        let follows = first_that_goes.is_some() && last_that_stays > first_that_goes;
        if follows || (begun && last_that_stays.is_some()) {
            return false;
        }
        begun |= first_that_goes.is_some();
        found = found.union(&goes);
    }
    found == *tail
}
