//! Finds the offset at which to truncate the last binlog to roll back its final transactions (facts
//! 1, 3 and 4). Unsupported content is an error.

use std::io::{Read, Seek};

use gtid::{Gtid, GtidSet};

use super::{BinlogError, Event, Scan, kind};

/// The range of a binlog to truncate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Cut {
    /// End of the file header: the format description and Previous_gtids events.
    pub(crate) head: u64,
    /// Offset of the first transaction to remove.
    pub(crate) at: u64,
    /// End of the last complete transaction. A partial one may follow.
    pub(crate) end: u64,
    /// The transactions to remove.
    pub(crate) gtids: GtidSet,
}

/// Why a binlog cannot be truncated.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CutError {
    #[error(transparent)]
    Binlog(#[from] BinlogError),
    /// Crash recovery, a rotation or a shutdown has closed the file.
    #[error("the in-use flag is not set, so its transactions are already committed")]
    NotInUse,
    #[error("the file ends with a Stop or Rotate event")]
    Ended,
    #[error("the file contains transactions with tagged GTIDs or without GTIDs")]
    NotPlain,
    #[error("transaction {0} must be kept but follows the truncation point")]
    NotAtTheEnd(Gtid),
}

impl Cut {
    /// Returns `None` if all transactions in the file are in `kept`.
    pub(crate) fn of(file: impl Read + Seek, kept: &GtidSet) -> Result<Option<Self>, CutError> {
        let mut scan = Scan::default();
        let mut found = Found::default();
        scan.go_on_watched(file, |event, gtid| found.see(event, gtid, kept))?;
        let gtids = scan.gtids.subtract(kept);
        if gtids.is_empty() {
            return Ok(None);
        }
        match (scan.in_use, found.refusal) {
            (false, _) => Err(CutError::NotInUse),
            (true, Some(refusal)) => Err(refusal),
            (true, None) => Ok(found.at.map(|at| Self {
                head: found.head.unwrap_or(at),
                at,
                end: scan.complete,
                gtids,
            })),
        }
    }
}

/// State accumulated during the scan.
#[derive(Default)]
struct Found {
    head: Option<u64>,
    at: Option<u64>,
    refusal: Option<CutError>,
}

impl Found {
    fn see(&mut self, event: &Event, gtid: Option<&Gtid>, kept: &GtidSet) {
        match (event.kind, gtid) {
            (kind::GTID, Some(gtid)) => {
                self.head.get_or_insert(event.at);
                match (self.at, kept.contains_gtid(gtid)) {
                    (None, true) | (Some(_), false) => {}
                    (None, false) => self.at = Some(event.at),
                    (Some(_), true) => self.refuse(CutError::NotAtTheEnd(gtid.clone())),
                }
            }
            (kind::GTID | kind::GTID_TAGGED | kind::ANONYMOUS_GTID, _) => {
                self.refuse(CutError::NotPlain);
            }
            (kind::STOP | kind::ROTATE, _) => self.refuse(CutError::Ended),
            (_, _) => {}
        }
    }

    fn refuse(&mut self, why: CutError) {
        self.refusal.get_or_insert(why);
    }
}
