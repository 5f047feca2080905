//! Finds the times for which transactions arrived late. After a forced promotion, the returning
//! cluster archives as a writable primary, and receives its peer's writes only after its demotion.

use std::ops::RangeInclusive;

use jiff::Timestamp;

use super::clock::if_readable;
use crate::{
    error::BackupError,
    format::segment::{LateCommits, read_header},
    store::Store,
};

/// Returns the period that contains `target`. `sequences` lead from the target's segment to the
/// newest. Reads one header, and another for each period after the target.
pub(crate) async fn find_late_commits(
    store: &Store,
    sequences: RangeInclusive<u64>,
    target: Timestamp,
) -> Result<Option<LateCommits>, BackupError> {
    let mut next = Some(*sequences.end());
    while let Some(mut sequence) = next.filter(|it| sequences.contains(it)) {
        if let Some(header) = if_readable(read_header(store, sequence).await)? {
            match header.late_commits.filter(|it| target <= it.until) {
                Some(later) if target < later.from => sequence = sequence.min(later.sequence),
                found => return Ok(found),
            }
        }
        next = sequence.checked_sub(1);
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        format::{
            segment::{SegmentHeader, segment_key},
            tests::at,
        },
        store::tests::local_store,
    };

    #[tokio::test]
    async fn every_period_is_found_behind_a_damaged_header() {
        let directory = tempfile::tempdir().unwrap();
        let store = local_store(directory.path());
        let mut header = SegmentHeader::default();
        let rounds: [(i64, &[i64]); 5] = [
            (200, &[150, 160]),
            (200, &[170]),
            (300, &[]),
            (400, &[350]),
            (500, &[]),
        ];
        for (until, commits) in rounds {
            header.complete_until = at(until);
            for second in commits {
                header.record_late_commit(at(*second));
            }
            let object = header.encode().unwrap();
            let key = segment_key(header.sequence);
            store.put(&key, object.into()).await.unwrap();
            header = header.successor();
        }
        store.put(&segment_key(5), "x".into()).await.unwrap();
        let [first, second] =
            [(0, 150, 200), (3, 350, 400)].map(|(sequence, from, until)| LateCommits {
                sequence,
                from: at(from),
                until: at(until),
            });
        for (target, expected) in [
            (149, None),
            (150, Some(first)),
            (200, Some(first)),
            (201, None),
            (360, Some(second)),
            (401, None),
        ] {
            let found = find_late_commits(&store, 0..=5, at(target)).await;
            assert_eq!(found.unwrap(), expected, "at {target}");
        }
    }
}
