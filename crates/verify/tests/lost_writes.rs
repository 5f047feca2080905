//! Runs `verify` through real failovers: one that deliberately loses writes, and two consecutive
//! lossless ones. Requires mysqld; see the `mysqld` tier.

#![allow(clippy::unwrap_used, reason = "tests panic on failure")]

mod cluster;

use std::collections::BTreeSet;
use std::time::Duration;

use cluster::{A, B, C, TestCluster};
use sim::scripted::{ProcessControl, Statement, Switch};
use tokio::sync::{mpsc, watch};
use verify::{
    TableLocation, VerifyOutcome, WorkloadConfig, connect_and_read_tables, drop_workload_tables,
    read_history, recreate_tables, run_write_workload,
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn detects_lost_writes_after_async_failover() {
    let folder = tempfile::tempdir().unwrap();
    let record = folder.path().join("history.jsonl");
    let mut cluster = TestCluster::start(2).await;
    cluster.execute(A, &[Statement::Open]).await;
    cluster.start_replication(B, A, Switch::Off).await;
    let verifying = cluster.verify(&[A, B], |options| {
        options.history = Some(record.clone());
        // Keep this short: lost writes never arrive, so the full timeout elapses.
        options.settle_seconds = 5;
    });
    cluster.wait_for_appends(B, 16).await;

    // From here on, acknowledged writes exist only on the primary.
    cluster
        .execute(B, &[Statement::Receiver(Switch::Off)])
        .await;
    cluster.wait_for_appends(A, 16).await;
    cluster.signal(A, ProcessControl::Kill).await;
    cluster.promote(B, None).await;
    cluster.wait_for_appends(B, 16).await;
    // The old primary restarts standalone, with its unreplicated writes.
    cluster.signal(A, ProcessControl::Boot).await;
    cluster.execute(A, &[Statement::Offline(Switch::Off)]).await;
    let on_a = cluster.write_ids(A).await;
    let on_b = cluster.write_ids(B).await;
    let report = verifying.finish().await;
    println!("{report}");

    // Compute the lost writes independently: acknowledged, on A and not on B.
    let history = read_history(&record).unwrap();
    let ok: BTreeSet<u64> = history
        .acknowledged_writes()
        .map(|(write, _)| write.id)
        .collect();
    let only_on_a = on_a.difference(&on_b).copied().collect();
    let lost: BTreeSet<u64> = ok.intersection(&only_on_a).copied().collect();
    let acknowledged = report.lost_writes.iter().filter(|it| it.server.is_some());
    assert_eq!(
        acknowledged.map(|it| it.id).collect::<BTreeSet<u64>>(),
        lost
    );
    assert!(lost.len() >= 16, "{}", lost.len());
    assert_eq!(report.outcome, VerifyOutcome::Failed);
    assert_eq!(report.never_attempted, 0);
    assert!(
        report.forked > 0,
        "both primaries should have appended after the same entry"
    );

    let a = cluster.address(A).to_string();
    assert!(
        report
            .lost_writes
            .iter()
            .all(|it| it.still_on == [a.clone()])
    );
    let with_gtid = report.lost_writes.iter().filter(|it| it.gtid.is_some());
    assert!(with_gtid.count() > 0, "no lost write has a GTID");
    assert_eq!(
        cluster.schema_count(B).await,
        0,
        "the schema was not dropped"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn semi_sync_loses_no_writes_in_two_failovers() {
    let folder = tempfile::tempdir().unwrap();
    let record = folder.path().join("history.jsonl");
    let mut cluster = TestCluster::start(3).await;
    cluster.start_replication(B, A, Switch::On).await;
    cluster
        .execute(A, &[Statement::SemiSync(Some(1)), Statement::Open])
        .await;
    let verifying = cluster.verify(&[B, C], |options| {
        options.history = Some(record.clone());
        options.keep = true;
    });
    cluster.wait_for_appends(B, 16).await;
    cluster.signal(A, ProcessControl::Kill).await;
    cluster.start_replication(C, B, Switch::On).await;
    cluster.promote(B, Some(1)).await;
    cluster.wait_for_appends(C, 16).await;
    let report = verifying.finish().await;
    println!("{report}");
    assert_eq!(report.outcome, VerifyOutcome::Passed, "{report}");
    assert_eq!(report.acknowledged_by.len(), 2, "no failover was seen");

    // Recheck after another failover, which would lose writes held only by the second primary.
    cluster.signal(B, ProcessControl::Kill).await;
    cluster.promote(C, None).await;
    let again = cluster
        .verify(&[], |options| options.check = Some(record))
        .finish()
        .await;
    println!("{again}");
    assert_eq!(
        (again.outcome, again.ok),
        (VerifyOutcome::Passed, report.ok)
    );
    assert_eq!(
        cluster.schema_count(C).await,
        0,
        "the schema was not dropped"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn recreates_and_drops_tables() {
    // The application account has privileges on this schema.
    const SCHEMA: &str = "katazuke_verify";
    let mut cluster = TestCluster::start(1).await;
    cluster.execute(A, &[Statement::Open]).await;
    cluster.create_schema(A, SCHEMA).await;
    let endpoint = cluster.endpoint(A);
    let time_limit = Duration::from_mins(1);
    let location = TableLocation {
        schema: SCHEMA.to_owned(),
        owns_schema: false,
        prefix: "katazuke_gameday".to_owned(),
    };
    // The second iteration finds the tables that the first left behind.
    for _ in 0..2 {
        recreate_tables(&endpoint, &location, time_limit)
            .await
            .unwrap();
        assert_eq!(cluster.table_count(A, SCHEMA).await, 3);
        let snapshot = connect_and_read_tables(&endpoint, &location.tables(), time_limit).await;
        assert_eq!(snapshot.unwrap().ids, BTreeSet::new());
        let (record, mut attempts) = mpsc::unbounded_channel();
        let (stop, stopped) = watch::channel(false);
        let config = WorkloadConfig {
            endpoint: endpoint.clone(),
            tables: location.tables(),
            clients: 1,
            pause: watch::channel(Duration::ZERO).1,
            probe_interval: Duration::from_millis(50),
            max_concurrent_probes: 5,
            login_interval: None,
            first_id: 1,
            track_gtids: false,
        };
        let writing = tokio::spawn(run_write_workload(config, record, stopped));
        let mut attempt = attempts.recv().await.unwrap();
        while !attempt.is_acknowledged() {
            attempt = attempts.recv().await.unwrap();
        }
        stop.send(true).unwrap();
        writing.await.unwrap();
        let snapshot = connect_and_read_tables(&endpoint, &location.tables(), time_limit).await;
        assert!(snapshot.unwrap().ids.contains(&attempt.id));
    }
    drop_workload_tables(&endpoint, &location, time_limit)
        .await
        .unwrap();
    assert_eq!(cluster.table_count(A, SCHEMA).await, 0);
}
