//! A MySQL server outside the cluster, reduced to its binary log.

use std::collections::BTreeMap;

use gtid::{Gtid, GtidSet, Uuid};
use katazuke_core::replication::source_history::{SourceGtids, Witness};

use crate::disk::{TransactionId, gtid_set, insert_gtid};
use crate::invariants::transactions;

/// The number of transactions that a snapshot lacks.
const SNAPSHOT_AGE: usize = 10;

/// When each transaction was committed. The time stands for its content.
pub(super) type CommitTimes = BTreeMap<TransactionId, u64>;

pub(super) fn witness(times: &CommitTimes, tx: TransactionId) -> Option<Witness> {
    Some(Witness::new(Gtid::new(tx.0, None, tx.1)?, *times.get(&tx)?))
}

#[derive(Debug, Clone)]
pub(super) struct SourceServer {
    pub(super) uuid: Uuid,
    /// A restart closes all connections.
    pub(super) started_at: u64,
    pub(super) log: CommitTimes,
    pub(super) executed: GtidSet,
    pub(super) purged: GtidSet,
}

impl SourceServer {
    pub(super) fn new(uuid_byte: u8) -> Self {
        Self {
            uuid: Uuid::from_bytes([uuid_byte; 16]),
            started_at: 0,
            log: CommitTimes::new(),
            executed: GtidSet::new(),
            purged: GtidSet::new(),
        }
    }

    pub(super) fn commit(&mut self, now: u64) {
        let own = self.executed.only(self.uuid).count();
        let tx = (self.uuid, u64::try_from(own + 1).unwrap_or(u64::MAX));
        self.log.insert(tx, now);
        insert_gtid(&mut self.executed, tx);
    }

    /// Commits until it has used all these GTIDs.
    pub(super) fn commit_through(&mut self, gtids: &GtidSet, now: u64) {
        while !self.executed.contains(&gtids.only(self.uuid)) {
            self.commit(now);
        }
    }

    /// Restarts with older data and the same UUID.
    pub(super) fn restore_snapshot(&mut self, now: u64) {
        for _ in 0..SNAPSHOT_AGE {
            self.log.pop_last();
        }
        self.executed = gtid_set(self.log.keys().copied());
        self.started_at = now;
    }

    /// This server's version of the witness, unless it is purged.
    pub(super) fn find(&self, wanted: &Witness) -> Option<Witness> {
        let tx = transactions(&wanted.gtid.subtract(&self.purged)).next()?;
        witness(&self.log, tx)
    }

    pub(super) fn gtids(&self) -> SourceGtids {
        SourceGtids {
            uuid: self.uuid,
            executed: self.executed.clone(),
            committing: GtidSet::new(),
        }
    }
}
