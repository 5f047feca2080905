//! Recognizes statements that ran before a backup's snapshot, although the backup lacks their GTIDs.
//!
//! Some statements, such as `DROP TABLE IF EXISTS` of a missing table, commit no InnoDB
//! transaction. If one runs in the last moment of a clone, the clone gets the GTIDs of later
//! transactions, but not its own. A replay would then drop the table that was created after it.

use std::io::{self, Read};

use gtid::GtidSet;

use crate::{events::SummaryReader, transactions::Transaction};

/// Bounds the memory for a statement that is inspected.
const STATEMENT_BYTES_MAX: u64 = 1 << 20;

/// Whether the backup has a later transaction of the same origin, by number and by log position.
/// `ahead` are the backup's transactions that follow in the log.
pub(super) fn is_candidate(transaction: &Transaction, ahead: &GtidSet) -> bool {
    let gtid = &transaction.gtid;
    transaction.remaining_bytes <= STATEMENT_BYTES_MAX
        && ahead.intervals().any(|(uuid, tag, interval)| {
            (uuid, tag) == (gtid.uuid(), gtid.tag()) && interval.last() > gtid.number()
        })
}

/// Whether the events are one statement without row events. Commits are ordered, so the backup has
/// its effect. InnoDB rows always come with their GTID, so they are never left out.
pub(super) fn is_statement(preamble: &[u8], events: &[u8]) -> io::Result<bool> {
    let summary = SummaryReader::open(preamble.chain(events))?.next_summary()?;
    Ok(summary
        .is_some_and(|it| !it.is_incomplete && it.tables.is_empty() && it.statements.len() == 1))
}
