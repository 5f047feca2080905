//! Backups of tables that are dropped and created again, around a crash and during the clone.

use std::cell::Cell;

use mysql_async::prelude::Queryable;
use wire::Command;

use super::start_archiving;
use crate::tier::Cluster;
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
