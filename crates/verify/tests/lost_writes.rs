//! Runs `verify` through real failovers: one that deliberately loses writes, and two consecutive
//! lossless ones. Requires mysqld; see the `mysqld` tier.

#![allow(clippy::unwrap_used, reason = "tests panic on failure")]

mod stage;

use std::collections::BTreeSet;
use std::time::Duration;

use sim::stand::{Signal, Statement, Switch};
use stage::{A, B, C, Stage};
use tokio::sync::{mpsc, watch};
use verify::{Outcome, Place, Work, make_anew, read_back, read_record, remove, write};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_primary_that_dies_before_its_replica_received_loses_writes() {
    let folder = tempfile::tempdir().unwrap();
    let record = folder.path().join("history.jsonl");
    let mut stage = Stage::of(2).await;
    stage.tell(A, &[Statement::Open]).await;
    stage.follow(B, A, Switch::Off).await;
    let verifying = stage.verify(&[A, B], |options| {
        options.history = Some(record.clone());
        // Keep this short: lost writes never arrive, so the full timeout elapses.
        options.settle_seconds = 5;
    });
    stage.more_appends(B, 16).await;

    // From here on, acknowledged writes exist only on the primary.
    stage.tell(B, &[Statement::Receiver(Switch::Off)]).await;
    stage.more_appends(A, 16).await;
    stage.signal(A, Signal::Kill).await;
    stage.promote(B, None).await;
    stage.more_appends(B, 16).await;
    // The old primary restarts standalone, with its unreplicated writes.
    stage.signal(A, Signal::Boot).await;
    stage.tell(A, &[Statement::Offline(Switch::Off)]).await;
    let (on_a, on_b) = (stage.written(A).await, stage.written(B).await);
    let report = verifying.end().await;
    println!("{report}");

    // Compute the lost writes independently: acknowledged, on A and not on B.
    let history = read_record(&record).unwrap();
    let ok: BTreeSet<u64> = history.acknowledged().map(|(write, _)| write.id).collect();
    let only_on_a = on_a.difference(&on_b).copied().collect();
    let gone: BTreeSet<u64> = ok.intersection(&only_on_a).copied().collect();
    let answered = report.lost_writes.iter().filter(|it| it.server.is_some());
    assert_eq!(answered.map(|it| it.id).collect::<BTreeSet<u64>>(), gone);
    assert!(gone.len() >= 16, "{}", gone.len());
    assert_eq!(report.outcome, Outcome::Broken);
    assert_eq!(report.never_attempted, 0);
    assert!(
        report.forked > 0,
        "both primaries should have appended after the same entry"
    );

    let a = stage.address(A).to_string();
    assert!(
        report
            .lost_writes
            .iter()
            .all(|it| it.still_on == [a.clone()])
    );
    let named = report.lost_writes.iter().filter(|it| it.gtid.is_some());
    assert!(named.count() > 0, "no lost write has a GTID");
    assert_eq!(stage.schemas(B).await, 0, "the schema was not dropped");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn semi_sync_keeps_every_promise_through_two_failovers() {
    let folder = tempfile::tempdir().unwrap();
    let record = folder.path().join("history.jsonl");
    let mut stage = Stage::of(3).await;
    stage.follow(B, A, Switch::On).await;
    stage
        .tell(A, &[Statement::SemiSync(Some(1)), Statement::Open])
        .await;
    let verifying = stage.verify(&[B, C], |options| {
        options.history = Some(record.clone());
        options.keep = true;
    });
    stage.more_appends(B, 16).await;
    stage.signal(A, Signal::Kill).await;
    stage.follow(C, B, Switch::On).await;
    stage.promote(B, Some(1)).await;
    stage.more_appends(C, 16).await;
    let report = verifying.end().await;
    println!("{report}");
    assert_eq!(report.outcome, Outcome::Kept, "{report}");
    assert_eq!(report.acknowledged_by.len(), 2, "no failover was seen");

    // Recheck after another failover, which would lose writes held only by the second primary.
    stage.signal(B, Signal::Kill).await;
    stage.promote(C, None).await;
    let again = stage
        .verify(&[], |options| options.check = Some(record))
        .end()
        .await;
    println!("{again}");
    assert_eq!((again.outcome, again.ok), (Outcome::Kept, report.ok));
    assert_eq!(stage.schemas(C).await, 0, "the schema was not dropped");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn who_alone_has_a_place_begins_anew_in_it_and_leaves_nothing() {
    // The application account has privileges on this schema.
    const SCHEMA: &str = "katazuke_verify";
    let mut stage = Stage::of(1).await;
    stage.tell(A, &[Statement::Open]).await;
    stage.make_schema(A, SCHEMA).await;
    let (endpoint, patience) = (stage.endpoint(A), Duration::from_mins(1));
    let place = Place {
        schema: SCHEMA.to_owned(),
        made: false,
        prefix: "katazuke_gameday".to_owned(),
    };
    // The second iteration finds the tables that the first left behind.
    for _ in 0..2 {
        make_anew(&endpoint, &place, patience).await.unwrap();
        assert_eq!(stage.tables(A, SCHEMA).await, 3);
        let there = read_back(&endpoint, &place.tables(), patience).await;
        assert_eq!(there.unwrap().ids, BTreeSet::new());
        let (record, mut attempts) = mpsc::unbounded_channel();
        let (stop, stopped) = watch::channel(false);
        let work = Work {
            endpoint: endpoint.clone(),
            tables: place.tables(),
            clients: 1,
            pause: Duration::ZERO,
            probe_every: Duration::from_millis(50),
            probes_at_once: 5,
            first_id: 1,
            gtids: false,
        };
        let writing = tokio::spawn(write(work, record, stopped));
        let mut answer = attempts.recv().await.unwrap();
        while !answer.is_acknowledged() {
            answer = attempts.recv().await.unwrap();
        }
        stop.send(true).unwrap();
        writing.await.unwrap();
        let there = read_back(&endpoint, &place.tables(), patience).await;
        assert!(there.unwrap().ids.contains(&answer.id));
    }
    remove(&endpoint, &place, patience).await.unwrap();
    assert_eq!(stage.tables(A, SCHEMA).await, 0);
}
