//! Detects a rollback of a standby's source.

use gtid::{GtidSet, Uuid};
use katazuke_core::replication::source_history::{SourceGtids, SourceHistory, Witness};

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
    let mut history = SourceHistory::default();
    history.newest = Some(witness("b:20", 1));
    let found = [witness("b:20", 2), witness("b:25", 3)];
    for _ in 0..2 {
        let witnesses = history.witnesses(&set("b:1-25"), Some(witness("b:25", 3)));
        history.verify(&set("b:1-25"), witnesses, &source("b:1-25", ""), &found);
        assert_eq!(history.rolled_back, set("b:20"));
    }
}
