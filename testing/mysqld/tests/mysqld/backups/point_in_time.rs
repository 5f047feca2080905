//! Restores to random points across failovers. The expected rows come from the last
//! primary's binary log, as mysql_async decodes it.

use std::collections::BTreeSet;

use futures::TryStreamExt;
use jiff::Timestamp;
use mysql_async::{BinlogStreamRequest, binlog::events::EventData, prelude::Queryable};
use wire::Command;

use super::start_archiving;
use crate::tier::backup::{Archiver, Backups};
use crate::tier::sql::{Sql, run_as_admin};
use crate::tier::writers::{Writers, wait_for_writes};
use crate::tier::{Cluster, state::data_of, wait::wait_until_applied};

const TERMS: usize = 4;
const SEED: u64 = 23;
const TAIL_ROW: u64 = 1_000_000;

/// A row: the primary's term, which names the database, and the ID.
type Row = (usize, u64);

#[derive(Debug)]
struct Logged {
    gtid: String,
    microseconds: i64,
    rows: Vec<Row>,
}

async fn read_history(cluster: &Cluster, ordinal: usize) -> Vec<Logged> {
    let client = cluster.admin(ordinal).await;
    let request = BinlogStreamRequest::new(99).with_non_blocking();
    let mut stream = client.get_binlog_stream(request).await.unwrap();
    let mut history = Vec::<Logged>::new();
    while let Some(event) = stream.try_next().await.unwrap() {
        let data = event.read_data().unwrap();
        if let Some(EventData::GtidEvent(event)) = data {
            history.push(Logged {
                gtid: format!("{}:{}", gtid::Uuid::from_bytes(event.sid()), event.gno()),
                microseconds: event.original_commit_timestamp().try_into().unwrap(),
                rows: Vec::new(),
            });
        } else if let Some(EventData::RowsEvent(event)) = data {
            let table = stream.get_tme(event.table_id()).unwrap();
            let term = table
                .database_name()
                .strip_prefix("term")
                .unwrap()
                .parse()
                .unwrap();
            for row in event.rows(table) {
                let inserted = mysql_async::Row::try_from(row.unwrap().1.unwrap()).unwrap();
                history
                    .last_mut()
                    .unwrap()
                    .rows
                    .push((term, inserted.get(0).unwrap()));
            }
        }
    }
    history
}

/// One of the clients compresses its transactions.
async fn start_writers(cluster: &Cluster, primary: usize, term: usize) -> Writers {
    let mut clients = Vec::new();
    for compression in ["ON", "OFF", "OFF"] {
        let mut client = cluster.admin(primary).await;
        let setup = format!("USE term{term}; SET binlog_transaction_compression={compression}");
        client.run_verbatim(setup).await;
        clients.push(client);
    }
    Writers::start(clients)
}

/// Kills the primary while the archiver's stream holds an unacknowledged commit, and rolls that
/// commit back. Returns the rolled-back GTIDs.
async fn fail_over(
    cluster: &Cluster,
    backups: &Backups,
    archiver: &Archiver,
    term: usize,
) -> gtid::GtidSet {
    let old = term % 2;
    let new = (term + 1) % 2;
    let epoch = cluster.record_version().epoch;
    let mut client = cluster.admin(old).await;
    cluster.increment_epoch();
    cluster.execute(new, Command::Fence).await;
    let received = cluster.query_server(new).await.received();
    let insert = format!("INSERT INTO term{term}.w VALUES ({TAIL_ROW})");
    let blocked = tokio::spawn(async move { client.query_drop(insert).await });
    cluster
        .wait_for_server(old, "an unacknowledged commit", |server| {
            !received.contains(&server.last_binlog_gtids)
        })
        .await;
    archiver.wait_for_round().await;
    let on_disk = data_of(&cluster.kill_mysqld(old).await);
    blocked.await.unwrap().unwrap_err();
    cluster.promote(new, 1).await;
    backups.route_to(cluster, new);
    archiver.wait_for_failure("NoWritablePrimary").await;
    let kept = cluster.query_server(new).await.executed;
    let tail = on_disk.binlog.subtract(&kept);
    cluster.execute(old, Command::FenceSelf).await;
    cluster.increment_version();
    cluster.start_job(old, Command::Trim { epoch, kept }).await;
    cluster.wait_until_running(old).await;
    cluster.attach(old, new).await;
    let acknowledges =
        |server: &wire::ServerState| server.replication.iter().any(|it| it.semi_sync_active);
    cluster
        .wait_for_server(old, "acknowledgements", acknowledges)
        .await;
    cluster.enable_writes(new, 1).await;
    tail
}

async fn restored(backups: &Backups, arguments: &[&str]) -> (BTreeSet<Row>, gtid::GtidSet) {
    let (cluster, summary) = backups.restore(arguments).await;
    eprintln!("{arguments:?}: {summary:?}");
    let queries = (0..TERMS).map(|term| format!("SELECT {term}, id FROM term{term}.w"));
    let query = queries.collect::<Vec<_>>().join(" UNION ALL ");
    let rows = cluster.rows(0, &query).await;
    (
        rows.into_iter().collect(),
        cluster.query_server(0).await.executed,
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn random_points_across_three_failovers_hold_exactly_the_expected_rows() {
    let (cluster, backups, archiver) = start_archiving(2).await;
    for term in 0..TERMS {
        let schema = format!("CREATE DATABASE term{term}; CREATE TABLE term{term}.w LIKE shop.w");
        run_as_admin(&cluster, 0, &schema).await;
    }
    let first = backups.create(&cluster, &[0], &["--name=first"]).await;
    let mut acknowledged = BTreeSet::new();
    let mut rolled_back = gtid::GtidSet::default();
    for term in 0..TERMS {
        let writers = start_writers(&cluster, term % 2, term).await;
        wait_for_writes(&writers, 200).await;
        if term == 2 {
            // Its verification replays the archive across two failovers.
            let second = backups.create(&cluster, &[1], &["--name=second"]).await;
            assert_eq!(
                second.verification.unwrap().replayed_from,
                Some(first.id.clone())
            );
        }
        if term + 1 < TERMS {
            let tail = fail_over(&cluster, &backups, &archiver, term).await;
            assert!(!tail.is_empty());
            rolled_back = rolled_back.union(&tail);
        }
        acknowledged.extend(writers.finish().await.into_iter().map(|id| (term, id)));
    }
    archiver.stop().await;
    let history = read_history(&cluster, 1).await;
    let executed = cluster.query_server(1).await.executed;
    drop(cluster);

    let (rows, gtids) = restored(&backups, &[]).await;
    assert!(rows.is_superset(&acknowledged) && rows.iter().all(|row| row.1 != TAIL_ROW));
    assert_eq!(gtids, executed);
    eprintln!(
        "seed {SEED}: {} acknowledged rows; rolled back {rolled_back}",
        acknowledged.len()
    );
    let mut random = fastrand::Rng::with_seed(SEED);
    for point in 0..5 {
        let in_term = |it: &usize| history[*it].rows.iter().any(|row| row.0 == point % TERMS);
        let index = random
            .choice((0..history.len()).filter(in_term).collect::<Vec<_>>())
            .unwrap();
        let Logged {
            gtid, microseconds, ..
        } = &history[index];
        let (argument, end) = if point % 2 == 0 {
            let time = Timestamp::from_microsecond(*microseconds).unwrap();
            let end = history
                .iter()
                .position(|it| it.microseconds > *microseconds);
            let tokyo = time.display_with_offset(jiff::tz::offset(9));
            (format!("--time={tokyo}"), end.unwrap_or(history.len()))
        } else {
            (format!("--before-gtid={gtid}"), index)
        };
        let expected = history[..end].iter().flat_map(|it| it.rows.clone());
        let (rows, gtids) = restored(&backups, &[&argument]).await;
        assert_eq!(rows, expected.collect(), "{argument}");
        assert!(gtids.intersect(&rolled_back).is_empty(), "{gtids}");
    }
}

/// Fact 42. The archive continues in the middle of the new primary's file, whose logical clock is lower.
#[tokio::test(flavor = "multi_thread")]
async fn updates_after_a_switchover_are_replayed_in_order() {
    let (cluster, backups, archiver) = start_archiving(2).await;
    backups.create(&cluster, &[0], &["--name=first"]).await;
    // Only the first instance would record this setting, and a restart for it hides the fault.
    for ordinal in [0, 1] {
        run_as_admin(&cluster, ordinal, "SET GLOBAL long_query_time=10").await;
    }
    let table = "USE shop; CREATE TABLE c (id SERIAL PRIMARY KEY, v INT)";
    let rows = "; INSERT INTO c VALUES ()".repeat(300);
    run_as_admin(&cluster, 0, &format!("{table}{rows}")).await;
    wait_until_applied(&cluster, 1, 0).await;
    run_as_admin(&cluster, 1, "FLUSH LOCAL BINARY LOGS").await;
    let xa = "XA START 'x'; INSERT INTO shop.w VALUES (1); XA END 'x'; XA PREPARE 'x'";
    run_as_admin(&cluster, 0, xa).await;
    archiver.wait_for_round().await;
    cluster.switch_over(0, 1).await;
    backups.route_to(&cluster, 1);
    // The short transaction would overtake the long one.
    for id in 251..=300 {
        let updates = format!(
            "UPDATE shop.c SET v={id} WHERE id<=250 OR id={id}; UPDATE shop.c SET v=-1 WHERE id={id}"
        );
        run_as_admin(&cluster, 1, &updates).await;
    }
    run_as_admin(&cluster, 1, "XA COMMIT 'x'").await;
    archiver.wait_for_round().await;
    let (restored, _) = backups.restore(&[]).await;
    wait_until_applied(&cluster, 0, 1).await;
    for copy in [&cluster, &restored] {
        let values: Vec<i32> = copy.rows(0, "SELECT v FROM shop.c WHERE id>250").await;
        assert_eq!(values, [-1; 50]);
        assert_eq!(copy.rows::<u64>(0, "TABLE shop.w").await, [1]);
    }
}
