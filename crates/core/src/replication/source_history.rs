//! Decides whether the history of a standby's source contains the standby's (sb-4). GTID sets
//! cannot show that, because a server that is restored with its `server_uuid` reuses GTIDs.

use gtid::{Gtid, GtidSet, Uuid};
use serde::{Deserialize, Serialize};

/// A transaction, identified more precisely than by its GTID.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Witness {
    pub gtid: GtidSet,
    /// Its `original_commit_timestamp`, which replication preserves.
    pub committed_at_microseconds: u64,
}

impl Witness {
    /// Creates the witness of one transaction.
    pub fn new(gtid: Gtid, committed_at_microseconds: u64) -> Self {
        Self {
            gtid: [gtid].into_iter().collect(),
            committed_at_microseconds,
        }
    }
}

/// The transactions of a source.
#[derive(Debug, Clone)]
pub struct SourceGtids {
    /// Its `server_uuid`.
    pub uuid: Uuid,
    pub executed: GtidSet,
    /// `gtid_owned`, read first. A source sends transactions before it commits them.
    pub committing: GtidSet,
}

impl SourceGtids {
    /// Every transaction that the source may have sent.
    pub fn logged(&self) -> GtidSet {
        self.executed.union(&self.committing)
    }
}

/// What a standby primary knows about its source's history. The agent stores it on the volume.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceHistory {
    /// The newest transaction that is known to come from the verified history.
    pub newest: Option<Witness>,
    /// Transactions that the source lacked or had replaced at the last verification.
    disputed: Vec<Witness>,
    /// The standby's GTIDs that the source has reused or will reuse. Replication would skip the
    /// new transactions, so it must not start unless this is empty.
    pub rolled_back: GtidSet,
}

impl SourceHistory {
    /// The witnesses to look up on the source. `last` is the standby's last transaction from it,
    /// which is not enough: a receiver that has reconnected may have continued in another history.
    pub fn witnesses(&self, received: &GtidSet, last: Option<Witness>) -> Vec<Witness> {
        let stored = self.disputed.iter().chain(&self.newest).cloned();
        let mut witnesses = Vec::new();
        for witness in stored.chain(last) {
            if received.contains(&witness.gtid) && !witnesses.contains(&witness) {
                witnesses.push(witness);
            }
        }
        witnesses
    }

    /// Judges the source. `found` has its version of each witness that is still in its binary log.
    /// A purged witness proves nothing either way, so an earlier divergence stands. Returns whether
    /// the evidence was complete. If not, only the contents can reveal a rollback.
    pub fn verify(
        &mut self,
        received: &GtidSet,
        witnesses: Vec<Witness>,
        source: &SourceGtids,
        found: &[Witness],
    ) -> bool {
        let lacking = received.subtract(&source.logged());
        let mut rolled_back = lacking.only(source.uuid);
        let mut earlier = self.rolled_back.intersect(received);
        for witness in &witnesses {
            match found.iter().find(|it| it.gtid == witness.gtid) {
                Some(theirs) if theirs != witness => rolled_back = rolled_back.union(&witness.gtid),
                // The address leads to the original history again.
                Some(_) if earlier.contains(&witness.gtid) => earlier = earlier.intersect(&lacking),
                Some(_) | None => {}
            }
        }
        self.rolled_back = rolled_back.union(&earlier);
        let is_judged = |witness: &Witness| {
            lacking.contains(&witness.gtid) || found.iter().any(|it| it.gtid == witness.gtid)
        };
        let is_complete = !witnesses.is_empty() && witnesses.iter().all(is_judged);
        if self.rolled_back.is_empty() {
            self.newest = witnesses.last().cloned();
        }
        let disputed = lacking.union(&self.rolled_back);
        self.disputed = witnesses;
        self.disputed.retain(|it| disputed.contains(&it.gtid));
        is_complete
    }
}
