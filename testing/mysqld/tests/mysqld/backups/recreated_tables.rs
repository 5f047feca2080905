//! Clones of tables that are dropped and created again, around a crash and during the clone.

use std::cell::Cell;

use mysql_async::Conn;
use wire::Command;

use super::start_archiving;
use crate::tier::sql::{Sql, run_as_admin};
use crate::tier::wait::{wait_until, wait_until_applied};
use crate::tier::writers::{start_writers, wait_for_writes};
use crate::tier::{Cluster, state::data_of};

async fn recreate_and_fill(cluster: &Cluster) {
    let mut client = cluster.app(0).await;
    let ddl = "DROP TABLE IF EXISTS w, ticks; CREATE TABLE ticks (id SERIAL PRIMARY KEY); \
               CREATE TABLE IF NOT EXISTS ticks (id INT PRIMARY KEY)";
    client.run_verbatim(ddl).await;
    let writers = start_writers(cluster, 2).await;
    let tick = "INSERT INTO ticks VALUES ()";
    client.run(tick).await;
    wait_for_writes(&writers, 100).await;
    writers.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_backup_equals_the_replay_of_its_predecessor() {
    let (cluster, backups, mut archiver) = start_archiving(1).await;
    for round in 0..3 {
        archiver.stop().await;
        recreate_and_fill(&cluster).await;
        cluster.kill_mysqld(0).await;
        cluster.increment_version();
        cluster.execute(0, Command::Resume).await;
        cluster.wait_for_server(0, "an answer", |_| true).await;
        cluster.enable_writes(0, 0).await;
        archiver = backups.start_archiver(&cluster);

        let is_done = Cell::new(false);
        let backup = async {
            let name = format!("--name=round-{round}");
            let summary = backups.create(&cluster, &[0], &[&name]).await;
            is_done.set(true);
            summary
        };
        let load = async {
            for _ in (0..100).take_while(|_| !is_done.get()) {
                recreate_and_fill(&cluster).await;
            }
        };
        let (summary, ()) = tokio::join!(backup, load);
        let base = summary.verification.unwrap().replayed_from;
        assert_eq!(base.is_some(), round > 0);
    }
}

/// As in the load of a dump, each DROP finds nothing. Views are created faster than tables, so more
/// of them fall into the last moment of the clone. The GTIDs are foreign, as on a standby.
async fn create_views_during(cluster: &Cluster, clone: impl Future<Output = ()>) {
    let is_cloning = async || {
        let query = "SELECT 1 FROM information_schema.processlist WHERE command = 'clone'";
        !cluster.rows::<u8>(0, query).await.is_empty()
    };
    let is_done = Cell::new(false);
    let write = async |writer: u8| {
        let mut client = cluster.admin(0).await;
        for number in (0..5000).take_while(|_| !is_done.get()) {
            let name = format!("shop.v{writer}_{number}");
            let [first, second] = [2, 3].map(|it| gtid_next(writer, 2 * number + it));
            let ddl = format!(
                "{first}; DROP VIEW IF EXISTS {name}; {second}; CREATE VIEW {name} AS SELECT 1"
            );
            client.run_verbatim(ddl).await;
        }
    };
    let stop = async {
        wait_until("the end of the clone", async || !is_cloning().await).await;
        is_done.set(true);
    };
    let load = async {
        wait_until("the clone", async || is_cloning().await).await;
        tokio::join!(stop, write(0), write(1), write(2), write(3));
    };
    tokio::join!(clone, load);
    // A gap that is not in the clone, although its number is lower.
    let late = format!("{}; CREATE VIEW shop.late AS SELECT 1", gtid_next(0, 1));
    run_as_admin(cluster, 0, &late).await;
}

fn gtid_next(writer: u8, number: u32) -> String {
    format!(
        "SET gtid_next='{}:{number}'",
        gtid::Uuid::from_bytes([writer + 1; 16])
    )
}

async fn assert_has_all_views(original: &Cluster, mut copy: Conn) {
    let mut lost: Vec<String> = original.rows(0, "SHOW TABLES FROM shop").await;
    assert!(lost.contains(&"v0_0".to_owned()));
    let copied: Vec<String> = copy.rows("SHOW TABLES FROM shop").await;
    lost.retain(|it| !copied.contains(it));
    assert_eq!(lost, [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_repeats_no_drop_from_the_time_of_its_clone() {
    let (cluster, backups, archiver) = start_archiving(1).await;
    let backup = async {
        backups.create(&cluster, &[0], &["--name=first"]).await;
    };
    Box::pin(create_views_during(&cluster, backup)).await;
    archiver.stop().await;
    let (restored, _) = backups.restore(&[]).await;
    let copy = restored.admin(0).await;
    assert_has_all_views(&cluster, copy).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_repeats_no_drop_from_the_time_of_its_clone() {
    let cluster = Cluster::start_bootstrapped(2).await;
    cluster.enable_writes(0, 0).await;
    cluster.execute(0, Command::EnsureApp).await;
    let clone = cluster.start_clone(1, 0);
    Box::pin(create_views_during(&cluster, clone)).await;
    cluster.join(1, 0).await;
    wait_until_applied(&cluster, 1, 0).await;
    let copy = cluster.admin(1).await;
    assert_has_all_views(&cluster, copy).await;

    let on_disk = data_of(&cluster.stop(1).await);
    assert_eq!(on_disk.binlog, cluster.query_server(0).await.executed);
}
