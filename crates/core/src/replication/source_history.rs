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

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// `a` is the source's former primary, `b` its current one and `c` the standby primary.
    pub(crate) fn set(text: &str) -> GtidSet {
        let expand = |part: &str| {
            let (digit, range) = part.split_at(1);
            let groups = [8, 4, 4, 4, 12].map(|length| digit.repeat(length));
            groups.join("-") + range
        };
        let parts: Vec<_> = text.split_terminator(',').map(expand).collect();
        parts.join(",").parse().unwrap()
    }

    pub(crate) fn source(executed: &str, committing: &str) -> SourceGtids {
        SourceGtids {
            uuid: Uuid::from_bytes([0xbb; 16]),
            executed: set(executed),
            committing: set(committing),
        }
    }

    fn witness(gtid: &str, committed_at_microseconds: u64) -> Witness {
        Witness {
            gtid: set(gtid),
            committed_at_microseconds,
        }
    }

    #[test]
    fn a_rollback_stands_until_the_original_transaction_is_found() {
        let mut history = SourceHistory::default();
        for (source, found, expected) in [
            (source("b:1-20", ""), None, ""),
            (source("b:1-19", "b:20"), Some(1), ""),
            (source("b:1-25", ""), Some(2), "b:20"),
            (source("b:1-10", ""), None, "b:11-20"),
            (source("b:1-25", ""), None, "b:11-20"),
            (source("b:1-25", ""), Some(1), ""),
        ] {
            let witnesses = history.witnesses(&set("b:1-20"), Some(witness("b:20", 1)));
            let found = Vec::from_iter(found.map(|at| witness("b:20", at)));
            history.verify(&set("b:1-20"), witnesses, &source, &found);
            assert_eq!(history.rolled_back, set(expected), "{source:?}");
        }
    }

    #[test]
    fn the_evidence_is_complete_only_with_every_witness() {
        let both = [witness("b:20", 1), witness("b:25", 2)];
        let verify = |witnesses: &[Witness], found| {
            let source = source("b:1-30", "");
            SourceHistory::default().verify(&set("b:1-25"), witnesses.to_vec(), &source, found)
        };
        assert!(verify(&both, &both));
        assert!(!verify(&both, &both[1..]));
        assert!(!verify(&[], &[]));
    }

    #[test]
    fn a_receiver_that_continued_in_another_history_is_detected() {
        let mut history = SourceHistory {
            newest: Some(witness("b:20", 1)),
            ..SourceHistory::default()
        };
        let found = [witness("b:20", 2), witness("b:25", 3)];
        for _ in 0..2 {
            let witnesses = history.witnesses(&set("b:1-25"), Some(witness("b:25", 3)));
            history.verify(&set("b:1-25"), witnesses, &source("b:1-25", ""), &found);
            assert_eq!(history.rolled_back, set("b:20"));
        }
    }
}
