//! Plans restores from archives with wrong clocks. As in a copied bucket, every object is newer than
//! the times in it.

use binlog::{HEADER_BYTES, kind};
use tempfile::TempDir;

use super::{locate::locate, plan::Target};
use crate::{
    catalog::{Backup, Catalog, tests::backup},
    format::{
        manifest::Series,
        segment::{Body, SegmentHeader, read_header, segment_key},
        tests::at,
    },
    store::{Store, tests::local_store},
    transactions::{Transaction, file_preamble, tests::event},
    util::sha256,
};

/// The commit times of a segment, and the primary's time at its end, in seconds.
type Round<'a> = (&'a [i64], i64);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Role {
    Primary,
    /// Its headers have no `last_transaction`.
    Standby,
}

fn transaction(number: u64, second: i64) -> Transaction {
    let mut body = vec![7_u8; 17];
    body.extend(number.to_le_bytes());
    body.extend([2_u8; 17]);
    body.extend(&at(second).as_microsecond().to_le_bytes()[..7]);
    body.extend([u8::try_from(HEADER_BYTES + 54).unwrap(), 0, 0, 0, 0]);
    Transaction::parse(event(kind::GTID, &body)).unwrap()
}

/// Writes an archive that starts at second 100.
async fn archive(role: Role, rounds: &[Round<'_>]) -> (TempDir, Store) {
    let directory = TempDir::new().unwrap();
    let store = local_store(directory.path());
    let mut header = SegmentHeader {
        starts_after: at(100),
        complete_until: at(100),
        ..SegmentHeader::default()
    };
    let mut numbers = 1_u64..;
    for &(commits, until) in rounds {
        let mut log = file_preamble(&event(kind::FORMAT_DESCRIPTION, &[1, 0, 0, 0, 0]));
        for &second in commits {
            let next = transaction(numbers.next().unwrap(), second);
            log.extend(next.gtid_event);
            header.gtids.insert(next.gtid.clone());
            header.complete_until = header.complete_until.max(next.committed_at);
            header.last_transaction =
                (role == Role::Primary).then_some((next.gtid, next.committed_at));
        }
        header.complete_until = header.complete_until.max(at(until));
        let mut inline = Vec::new();
        if !commits.is_empty() {
            inline = zstd::bulk::compress(&log, 1).unwrap();
            header.body = Some(Body {
                source: "s".into(),
                pieces: vec![sha256(&inline)],
                directory: None,
                origin: None,
            });
        }
        let object = [header.encode().unwrap(), inline].concat();
        let key = segment_key(header.sequence);
        store.put(&key, object.into()).await.unwrap();
        header = header.successor();
    }
    (directory, store)
}

async fn early_end(store: &Store, second: i64) -> Option<String> {
    let catalog = Catalog {
        backups: vec![Backup::default()],
        ..Catalog::default()
    };
    let target = Target::Time(at(second));
    let plan = locate(store, &catalog, None, &target, Series::default()).await;
    plan.unwrap().early_end
}

/// The cause for a restore that ends in segment 0 at second 9000, before a commit at second 120.
fn cause(sequence: u64) -> String {
    format!(
        "the restore ends in segment 0, which has the time {} although a later transaction in \
         segment {sequence} was committed at {}",
        at(9000),
        at(120)
    )
}

#[tokio::test]
async fn a_future_time_is_detected_in_a_copied_bucket() {
    let cases: [(&[Round<'_>], u64); 4] = [
        (&[(&[105, 9000, 120], 125)], 0),
        (&[(&[9000], 110), (&[120, 140], 145), (&[9500], 9505)], 1),
        // The clock was ahead while the cluster was idle.
        (&[(&[], 9000), (&[120], 125)], 1),
        // The clock stayed ahead for several segments.
        (&[(&[9000], 9001), (&[9005], 9006), (&[9010, 120], 125)], 2),
    ];
    for role in [Role::Primary, Role::Standby] {
        for (rounds, sequence) in cases {
            let (_directory, store) = archive(role, rounds).await;
            for target in [110, 120, 130, 8999] {
                let found = early_end(&store, target).await;
                assert_eq!(found, Some(cause(sequence)), "{role:?} {rounds:?} {target}");
            }
        }
    }
}

#[tokio::test]
async fn a_damaged_segment_does_not_hide_a_future_time() {
    let rounds: [Round<'_>; 3] = [(&[9000], 105), (&[110], 115), (&[120], 125)];
    let (_directory, store) = archive(Role::Primary, &rounds).await;
    store.put(&segment_key(1), "x".into()).await.unwrap();
    assert_eq!(early_end(&store, 130).await, Some(cause(2)));
}

#[tokio::test]
async fn pauses_small_clock_differences_and_old_commit_times_are_accepted() {
    let cases: [&[Round<'_>]; 5] = [
        // The keys of an idle cluster changed, which repeats the last header.
        &[(&[105], 510), (&[], 510)],
        // The cluster was stopped.
        &[(&[105, 9000], 9001), (&[9005], 9006)],
        // The new primary's clock is behind.
        &[(&[105, 510], 511), (&[490], 495)],
        // An old binary log was applied with its commit times.
        &[(&[105, 9000], 9001), (&[50], 9006)],
        // The target precedes the wrong time.
        &[(&[105, 501, 9000, 505], 510)],
    ];
    for role in [Role::Primary, Role::Standby] {
        for rounds in cases {
            let (_directory, store) = archive(role, rounds).await;
            assert_eq!(early_end(&store, 500).await, None, "{role:?} {rounds:?}");
        }
    }
}

#[tokio::test]
async fn a_clock_that_is_still_ahead_is_detected_by_the_recorded_upload_time() {
    let (_directory, store) = archive(Role::Primary, &[(&[], 9000), (&[], 9060)]).await;
    assert_eq!(early_end(&store, 9030).await, None);
    let mut header = read_header(&store, 1).await.unwrap();
    header.uploaded_at = Some(at(220));
    let object = header.encode().unwrap();
    store.put(&segment_key(1), object.into()).await.unwrap();
    let cause = early_end(&store, 9030).await.unwrap();
    assert!(cause.ends_with(&format!("the store received it at {}", at(220))));
    let cause = early_end(&store, 130).await.unwrap();
    assert!(cause.ends_with("segment 1 shows that the clock was 8840 s ahead"));
}

#[tokio::test]
async fn a_clock_that_stayed_ahead_past_the_target_is_detected_by_its_correction() {
    // The clock is 1,000 s ahead from second 110 to second 250.
    let rounds: [Round<'_>; 6] = [
        (&[105], 110),
        (&[1115], 1120),
        (&[1170], 1180),
        (&[1230], 1240),
        (&[1250], 1250),
        (&[255], 260),
    ];
    for role in [Role::Primary, Role::Standby] {
        let (_directory, store) = archive(role, &rounds).await;
        assert_eq!(early_end(&store, 107).await, None, "{role:?}");
        for target in [130, 1150, 1235] {
            let cause = early_end(&store, target).await.unwrap_or_default();
            let expected = "segment 5 shows that the clock was 995 s ahead";
            assert!(cause.ends_with(expected), "{role:?} {target}: {cause}");
        }
    }
}

#[tokio::test]
async fn only_the_segments_between_two_backups_are_listed() {
    let rounds: Vec<Round<'_>> = (101..=130).map(|until| (&[][..], until)).collect();
    let (_directory, store) = archive(Role::Primary, &rounds).await;
    let backups = [("old", 2), ("base", 10), ("new", 20)];
    let catalog = Catalog {
        backups: backups.map(|(id, first)| backup(id, 0, "", first)).into(),
        ..Catalog::default()
    };
    let target = Target::Time(at(116));
    for (named, first) in [("base", 10), ("old", 2)] {
        let plan = locate(&store, &catalog, Some(named), &target, Series::default())
            .await
            .unwrap();
        assert_eq!(plan.segments, Some(first..=15));
        assert!(plan.sizes.into_keys().eq(first..=20));
    }
}
