//! Finds the offset at which to truncate the last binlog to roll back its final transactions (facts
//! 1, 3 and 4). Unsupported content is an error.

use std::io::{Read, Seek};

use binlog::kind;
use gtid::{Gtid, GtidSet};

use super::{BinlogError, BinlogScan, Event};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TruncationRange {
    /// End of the file header: the format description and Previous_gtids events.
    pub(crate) header_end: u64,
    /// Offset of the first transaction to remove.
    pub(crate) start: u64,
    /// End of the last complete transaction. A partial one may follow.
    pub(crate) end: u64,
    pub(crate) gtids: GtidSet,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum TruncationRangeError {
    #[error(transparent)]
    Binlog(#[from] BinlogError),
    #[error("the in-use flag is not set, so its transactions are already committed")]
    NotInUse,
    #[error("the file ends with a Stop or Rotate event")]
    FileClosed,
    #[error("the file contains transactions with tagged GTIDs or without GTIDs")]
    UnsupportedGtid,
    #[error("transaction {0} must be kept but follows the truncation point")]
    KeptTransactionFollows(Gtid),
}

impl TruncationRange {
    /// Returns `None` if all transactions in the file are in `kept`.
    pub(crate) fn find(
        file: impl Read + Seek,
        kept: &GtidSet,
    ) -> Result<Option<Self>, TruncationRangeError> {
        let mut scan = BinlogScan::default();
        let mut finder = TruncationPointFinder::default();
        scan.resume_with_callback(file, |event, gtid| finder.visit_event(event, gtid, kept))?;
        let gtids = scan.gtids.subtract(kept);
        if gtids.is_empty() {
            return Ok(None);
        }
        match (scan.in_use, finder.refusal) {
            (false, _) => Err(TruncationRangeError::NotInUse),
            (true, Some(refusal)) => Err(refusal),
            (true, None) => Ok(finder.start.map(|start| Self {
                header_end: finder.header_end.unwrap_or(start),
                start,
                end: scan.complete,
                gtids,
            })),
        }
    }
}

#[derive(Default)]
struct TruncationPointFinder {
    header_end: Option<u64>,
    start: Option<u64>,
    refusal: Option<TruncationRangeError>,
}

impl TruncationPointFinder {
    fn visit_event(&mut self, event: &Event, gtid: Option<&Gtid>, kept: &GtidSet) {
        match (event.kind(), gtid) {
            (kind::GTID, Some(gtid)) => {
                self.header_end.get_or_insert(event.at);
                match (self.start, kept.contains_gtid(gtid)) {
                    (None, true) | (Some(_), false) => {}
                    (None, false) => self.start = Some(event.at),
                    (Some(_), true) => self
                        .record_error(TruncationRangeError::KeptTransactionFollows(gtid.clone())),
                }
            }
            (kind::GTID | kind::GTID_TAGGED | kind::ANONYMOUS_GTID, _) => {
                self.record_error(TruncationRangeError::UnsupportedGtid);
            }
            (kind::STOP | kind::ROTATE, _) => self.record_error(TruncationRangeError::FileClosed),
            (_, _) => {}
        }
    }

    fn record_error(&mut self, reason: TruncationRangeError) {
        self.refusal.get_or_insert(reason);
    }
}
