//! Backups of tables that are dropped and created again, around a crash and during the clone.

use std::cell::Cell;

use backup::Progress;
use mysql_async::prelude::Queryable;
use wire::Command;

use super::{select, start_archiving};
use crate::tier::Cluster;
use crate::tier::backup::wait_until;
use crate::tier::writers::{start_writers, wait_for_writes};

async fn recreate_and_fill(cluster: &Cluster) {
    let mut client = cluster.instances[0].client().await.unwrap();
    let ddl = "DROP TABLE IF EXISTS w, ticks; CREATE TABLE ticks (id SERIAL PRIMARY KEY); \
               CREATE TABLE IF NOT EXISTS ticks (id INT PRIMARY KEY)";
    client.query_drop(ddl).await.unwrap();
    let writers = start_writers(cluster, 2).await;
    let tick = "INSERT INTO ticks VALUES ()";
    client.query_drop(tick).await.unwrap();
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
/// of them fall into the last moment of the clone.
#[tokio::test(flavor = "multi_thread")]
async fn a_conditional_drop_during_the_clone_is_not_replayed_late() {
    let (cluster, backups, archiver) = start_archiving(1).await;
    let progress = Progress::default();
    let stages = progress.subscribe();
    let backup = backups.try_create(&cluster, &[0], &["--name=first"], &progress);
    let load = async |writer: u8| {
        let mut client = cluster.instances[0].client().await.unwrap();
        wait_until("the clone", async || {
            let query = "SELECT 1 FROM information_schema.processlist WHERE command = 'clone'";
            !select::<u8>(&cluster, query).await.is_empty()
        })
        .await;
        for number in (0..5000).take_while(|_| stages.borrow().stage == "Cloning") {
            let name = format!("v{writer}_{number}");
            let ddl = format!("DROP VIEW IF EXISTS {name}; CREATE VIEW {name} AS SELECT 1");
            client.query_drop(ddl).await.unwrap();
        }
    };
    let (summary, ..) = tokio::join!(backup, load(0), load(1), load(2), load(3));
    summary.unwrap();
    archiver.stop().await;
    let (restored, _) = backups.restore(&[]).await;
    let mut lost: Vec<String> = select(&cluster, "SHOW TABLES FROM shop").await;
    let tables: Vec<String> = select(&restored, "SHOW TABLES FROM shop").await;
    lost.retain(|it| !tables.contains(it));
    assert_eq!(lost, [""; 0]);
}
