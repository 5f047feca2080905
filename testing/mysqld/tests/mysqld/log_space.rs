//! Binlogs and relay logs on small volumes.

use std::time::Duration;

use gtid::GtidSet;
use mysql_async::prelude::Queryable;
use wire::{AgentState, Command};

use crate::tier::sql::{Sql, run_as_admin};
use crate::tier::wait::{wait_for_warning, wait_until_applied};
use crate::tier::{Cluster, WAIT_TIMEOUT, backup::start_agent, state::data_of};

const VOLUME_MIB: u64 = 400;

pub(crate) async fn start_on_small_volumes(replicas: &[usize], setting: &str) -> Cluster {
    let mut cluster = Cluster::start_empty(0).await;
    for ordinal in 0..=replicas.len() {
        let instance = cluster.add_instance();
        instance.volume_bytes = Some(VOLUME_MIB << 20);
        instance.append_to_my_cnf(setting);
        start_agent(&mut cluster, ordinal).await;
    }
    cluster.bootstrap().await;
    for &replica in replicas {
        cluster.start_clone(replica, 0).await;
        cluster.join(replica, 0).await;
    }
    let k = u32::from(!replicas.is_empty());
    cluster.execute(0, Command::SemiSync { k }).await;
    cluster.enable_writes(0, k).await;
    cluster.publish_topology(0, k, replicas).await;
    let schema = "CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY, v INT, b LONGBLOB); \
                  INSERT INTO d.t VALUES (1, 0, REPEAT('x', 512 * 1024))";
    run_as_admin(&cluster, 0, schema).await;
    cluster
}

/// Writes a tenth of the volume per second.
async fn write_binlogs(cluster: &Cluster, primary: usize, mebibytes: u64) {
    write_paced(cluster, primary, mebibytes, Duration::from_millis(25)).await;
}

/// Each update logs two row images, which make 1 MiB.
async fn write_paced(cluster: &Cluster, primary: usize, mebibytes: u64, interval: Duration) {
    let mut admin = cluster.admin(primary).await;
    let mut pace = tokio::time::interval(interval);
    pace.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    for _ in 0..mebibytes {
        pace.tick().await;
        let update = admin.query_drop("UPDATE d.t SET v=v+1");
        tokio::time::timeout(WAIT_TIMEOUT, update)
            .await
            .unwrap()
            .unwrap();
    }
}

async fn purged_gtids(cluster: &Cluster, ordinal: usize) -> GtidSet {
    let purged: String = cluster.value(ordinal, "SELECT @@gtid_purged").await;
    purged.parse().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn five_volumes_of_binlogs_stop_neither_writes_nor_failover() {
    let cluster = start_on_small_volumes(&[1, 2], "").await;
    write_binlogs(&cluster, 0, 5 * VOLUME_MIB).await;
    for ordinal in 0..3 {
        wait_for_warning(&cluster, ordinal, "BinlogsPurgedEarly").await;
    }
    // Instance 2 falls behind by more than the usual share of binlogs, then needs a new source.
    wait_until_applied(&cluster, 2, 0).await;
    wait_until_applied(&cluster, 1, 0).await;
    cluster.execute(2, Command::Fence).await;
    let backlog = (cluster.state(1).await.disk.free_bytes >> 20) * 11 / 10;
    // Unapplied relay logs on instance 1 would leave less room for the binlogs that 2 needs.
    for written in (0..backlog).step_by(8) {
        write_binlogs(&cluster, 0, (backlog - written).min(8)).await;
        wait_until_applied(&cluster, 1, 0).await;
    }
    let written = cluster.query_server(0).await.executed;
    let on_disk = data_of(&cluster.kill_mysqld(0).await);
    assert_eq!(on_disk.binlog, written);
    cluster.increment_epoch();
    cluster.promote(1, 1).await;
    cluster.publish_topology(1, 1, &[2]).await;
    cluster.attach(2, 1).await;
    cluster.enable_writes(1, 1).await;
    write_binlogs(&cluster, 1, 1).await;
    wait_until_applied(&cluster, 2, 1).await;
    let mut admin = cluster.admin(2).await;
    let updates: u64 = admin.value("SELECT v FROM d.t").await;
    assert_eq!(updates, 5 * VOLUME_MIB + backlog + 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn stalled_replica_fills_no_volume_and_errant_transactions_are_kept() {
    let cluster = start_on_small_volumes(&[1, 2], "").await;
    wait_until_applied(&cluster, 2, 0).await;
    run_as_admin(&cluster, 2, "STOP REPLICA SQL_THREAD").await;
    let below_limit = VOLUME_MIB / 6;
    write_binlogs(&cluster, 0, below_limit).await;
    wait_for_warning(&cluster, 2, "RelayLogFilling").await;
    assert!(!cluster.server(2).await.replication.unwrap().relay_log_full);
    // The agent gives up on the replica with about 70 MiB free, and then needs 1.5 s to end its
    // blocked dump thread (fact 43). At this rate, the space lasts for 4 s.
    let interval = Duration::from_millis(60);
    write_paced(&cluster, 0, VOLUME_MIB * 3 / 2 - below_limit, interval).await;
    wait_for_warning(&cluster, 2, "RelayLogFull").await;
    cluster.execute(2, Command::Fence).await;
    let received = cluster.server(2).await.received();
    assert!(!received.contains(&purged_gtids(&cluster, 0).await));
    run_as_admin(&cluster, 2, "START REPLICA SQL_THREAD").await;
    cluster
        .wait_for_server(2, "applied relay logs", |server| {
            server.executed == received
        })
        .await;

    let errant =
        "SET GLOBAL super_read_only=0; CREATE DATABASE errant; SET GLOBAL super_read_only=1";
    run_as_admin(&cluster, 1, errant).await;
    let is_blocked = |state: AgentState| {
        state
            .warnings
            .iter()
            .any(|warning| warning.message.contains("lacks transactions"))
    };
    for round in 0.. {
        if is_blocked(cluster.state(1).await) {
            break;
        }
        assert!(
            round < VOLUME_MIB,
            "the errant transaction did not block purging"
        );
        write_binlogs(&cluster, 0, 1).await;
    }
    assert_eq!(
        purged_gtids(&cluster, 1).await.only(cluster.uuid(1).await),
        GtidSet::default()
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn without_expiry_a_warning_precedes_the_purge_that_prevents_a_full_disk() {
    let cluster = start_on_small_volumes(&[], "binlog_expire_logs_auto_purge=OFF").await;
    let purged = purged_gtids(&cluster, 0).await;
    let free = cluster.state(0).await.disk.free_bytes >> 20;
    write_binlogs(&cluster, 0, free * 3 / 5).await;
    wait_for_warning(&cluster, 0, "BinlogsFillingVolume").await;
    assert_eq!(purged_gtids(&cluster, 0).await, purged);
    write_binlogs(&cluster, 0, free * 3 / 5).await;
    wait_for_warning(&cluster, 0, "BinlogsPurgedEarly").await;
    assert_ne!(purged_gtids(&cluster, 0).await, purged);
}
