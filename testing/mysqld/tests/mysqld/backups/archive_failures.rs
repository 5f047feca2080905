//! The archiver's behavior when the archive or the binary logs are not as expected.

use std::{fs, os::unix::fs::symlink};

use wire::{Command, source::SOURCE_CHANNEL};

use super::{assert_contains, insert, restored_rows, start_archiving, time_now};
use crate::tier::Cluster;
use crate::tier::sql::{Sql, run_as_admin};
use crate::tier::wait::{wait_until, wait_until_applied};

async fn purge_binlogs(cluster: &Cluster, ordinal: usize) {
    run_as_admin(cluster, ordinal, "FLUSH LOCAL BINARY LOGS").await;
    let executed = cluster.query_server(ordinal).await.executed.to_string();
    // mysqld keeps a file until its dump threads have left it.
    wait_until("purged binlogs", async || {
        let mut client = cluster.admin(ordinal).await;
        client.run("PURGE BINARY LOGS BEFORE '2037-01-01'").await;
        let query = format!("SELECT GTID_SUBSET('{executed}', @@gtid_purged)");
        client.value(query).await
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_archivers_a_switchover_and_purged_binlogs() {
    let (cluster, backups, archiver) = start_archiving(2).await;
    archiver.wait_for_backup_needed(Some("NoBackup")).await;
    backups.create(&cluster, &[1], &["--name=first"]).await;
    let rival = backups.start_archiver(&cluster);
    for id in 1..=3 {
        insert(&cluster, 0, id).await;
        tokio::join!(archiver.wait_for_round(), rival.wait_for_round());
    }
    tokio::join!(archiver.stop(), rival.stop());

    // A replica still has what the primary has purged.
    insert(&cluster, 0, 4).await;
    wait_until_applied(&cluster, 1, 0).await;
    purge_binlogs(&cluster, 0).await;
    let archiver = backups.start_archiver(&cluster);
    archiver.wait_for_round().await;
    archiver.wait_for_backup_needed(None).await;

    insert(&cluster, 0, 5).await;
    wait_until_applied(&cluster, 1, 0).await;
    // The last archived GTID has a different commit time on each instance.
    run_as_admin(&cluster, 1, "FLUSH STATUS").await;
    let replica = cluster.query_server(1).await;
    let gtids = replica.executed.only(replica.uuid);
    assert_eq!(gtids.count(), 1);
    cluster.execute(0, Command::CommitEmpty { gtids }).await;
    archiver.wait_for_round().await;
    cluster.increment_epoch();
    run_as_admin(&cluster, 0, "SET GLOBAL super_read_only=ON").await;
    cluster.promote(1, 0).await;
    cluster.enable_writes(1, 0).await;
    backups.route_to(&cluster, 1);
    insert(&cluster, 1, 6).await;
    let before_gap = time_now();
    insert(&cluster, 1, 7).await;
    archiver.stop().await;

    // No instance has these transactions any more.
    insert(&cluster, 1, 8).await;
    let in_gap = time_now();
    insert(&cluster, 1, 9).await;
    purge_binlogs(&cluster, 1).await;
    let archiver = backups.start_archiver(&cluster);
    archiver.wait_for_backup_needed(Some("ArchiveGap")).await;
    let refusal = backups.failed_restore(&[]).await;
    assert_contains(
        &refusal,
        &[
            "TargetUnreachable",
            "cannot be reached from any backup. Restorable times: from",
        ],
    );
    let second = backups.create(&cluster, &[1], &["--name=second"]).await;
    assert_eq!(second.verification.unwrap().replayed_from, None);
    insert(&cluster, 1, 10).await;
    archiver.wait_for_backup_needed(None).await;
    archiver.stop().await;
    assert_contains(&backups.failed_restore(&[&in_gap]).await, &["in a gap"]);
    assert_eq!(
        restored_rows(&backups, &[&before_gap]).await,
        (1..=6).collect::<Vec<_>>()
    );
    assert_eq!(
        restored_rows(&backups, &[]).await,
        (1..=10).collect::<Vec<_>>()
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_lost_in_a_forced_failover_remain_restorable() {
    let (cluster, backups, archiver) = start_archiving(2).await;
    backups.create(&cluster, &[1], &["--name=first"]).await;
    insert(&cluster, 0, 1).await;
    cluster.execute(0, Command::SemiSync { k: 0 }).await;
    cluster.increment_epoch();
    cluster.execute(1, Command::Fence).await;
    insert(&cluster, 0, 2).await;
    let before_failover = time_now();
    insert(&cluster, 0, 3).await;
    archiver.wait_for_round().await;
    cluster.kill_mysqld(0).await;
    cluster.promote(1, 0).await;
    cluster.enable_writes(1, 0).await;
    backups.route_to(&cluster, 1);
    archiver.wait_for_failure("PrimaryBehindArchive").await;
    insert(&cluster, 1, 4).await;
    archiver.wait_for_backup_needed(Some("HistoryForked")).await;
    archiver.stop().await;
    assert_eq!(restored_rows(&backups, &[]).await, [1, 4]);
    assert_eq!(restored_rows(&backups, &[&before_failover]).await, [1, 2]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failing_store_delays_archiving_and_a_reused_gtid_stops_it() {
    let (cluster, backups, archiver) = start_archiving(1).await;
    let log = backups.objects().join("log");
    let moved = backups.path("moved");
    fs::rename(&log, &moved).unwrap();
    fs::write(&log, "not a directory").unwrap();
    insert(&cluster, 0, 1).await;
    archiver.wait_for_failure("StoreUnavailable").await;
    insert(&cluster, 0, 2).await;
    // Atomically, because an archiver would take a missing directory for an empty archive.
    symlink(&moved, backups.path("link")).unwrap();
    fs::rename(backups.path("link"), &log).unwrap();
    let snapshot = cluster.query_server(0).await.executed;
    assert_eq!(archiver.wait_for_round().await, snapshot);

    insert(&cluster, 0, 3).await;
    archiver.stop().await;
    let roll_back = format!("RESET BINARY LOGS AND GTIDS; SET GLOBAL gtid_purged='{snapshot}'");
    run_as_admin(&cluster, 0, &roll_back).await;
    insert(&cluster, 0, 4).await;
    insert(&cluster, 0, 5).await;
    let segments = fs::read_dir(&moved).unwrap().count();
    let archiver = backups.start_archiver(&cluster);
    archiver.wait_for_failure("GtidReused").await;
    archiver.stop().await;
    assert_eq!(fs::read_dir(&moved).unwrap().count(), segments);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_broken_stream_is_reopened_without_reading_the_store() {
    let (cluster, backups, archiver) = start_archiving(1).await;
    // Reading the archive again would begin by recreating this object.
    fs::remove_file(backups.objects().join("probe")).unwrap();
    insert(&cluster, 0, 1).await;
    archiver.wait_for_round().await;
    let dump = "SELECT id FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'";
    let id = cluster.rows::<u64>(0, dump).await[0];
    run_as_admin(&cluster, 0, &format!("KILL {id}")).await;
    insert(&cluster, 0, 2).await;
    let executed = cluster.query_server(0).await.executed;
    assert_eq!(archiver.wait_for_round().await, executed);
    assert!(!backups.objects().join("probe").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standby_is_complete_only_as_far_as_it_has_heard_from_its_source() {
    let source = Cluster::start_writable(1).await;
    let account = "SET GLOBAL server_id=7; CREATE USER copy IDENTIFIED BY 'copy'; \
                   GRANT REPLICATION SLAVE ON *.* TO copy";
    run_as_admin(&source, 0, account).await;
    let (standby, backups, archiver) = start_archiving(1).await;
    backups.create(&standby, &[0], &["--name=first"]).await;
    let channel = format!(
        "SET GLOBAL read_only=ON; CHANGE REPLICATION SOURCE TO SOURCE_HOST='127.0.0.1', \
         SOURCE_PORT={}, SOURCE_USER='copy', SOURCE_PASSWORD='copy', SOURCE_SSL=1, \
         SOURCE_AUTO_POSITION=1, SOURCE_HEARTBEAT_PERIOD=1 FOR CHANNEL '{SOURCE_CHANNEL}'",
        source.instances[0].mysql_port
    );
    run_as_admin(&standby, 0, &channel).await;
    archiver.wait_for_round().await;

    // The standby applies an old transaction, and lacks a newer one.
    let before = source.query_server(0).await.executed;
    run_as_admin(&source, 0, "CREATE TABLE shop.unseen (id INT PRIMARY KEY)").await;
    let unseen = source.query_server(0).await.executed.subtract(&before);
    let target = time_now();
    let now = jiff::Timestamp::now().as_second();
    let old = "SET original_commit_timestamp=1700000000000000; INSERT INTO shop.w VALUES (1)";
    run_as_admin(&standby, 0, old).await;
    archiver.wait_for_round().await;
    assert_contains(
        &backups.failed_restore(&[&target]).await,
        &["TargetNotArchived"],
    );

    run_as_admin(&standby, 0, "START REPLICA").await;
    let status = archiver
        .wait_for("heartbeat", |it| it.complete_until > Some(now))
        .await;
    assert!(status.archived.unwrap().contains(&unseen));
}
