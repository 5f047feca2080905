//! Durability levels change at run time and persist across restarts (clustering.md, section 3).

use crate::tier::{Cluster, sql::Sql, writers::CREATE_TABLE};
use mysql_async::prelude::Queryable;
use wire::{Command, DurabilityLevel, MysqldState, RelayLogDurability};

/// Returns the number of relay log fsyncs since mysqld started.
async fn relay_log_fsync_count(cluster: &Cluster, ordinal: usize) -> u64 {
    let mut client = cluster.instances[ordinal].auditor_client().await.unwrap();
    let query = "SELECT CAST(SUM(count_misc) AS UNSIGNED) FROM performance_schema.file_summary_by_event_name \
             WHERE event_name='wait/io/file/sql/relaylog'";
    client.value(query).await
}

async fn sync_relay_log(cluster: &Cluster, ordinal: usize) -> u32 {
    let mut client = cluster.app(ordinal).await;
    client.value("SELECT @@global.sync_relay_log").await
}

/// A primary and a replica whose application can count files and read variables.
async fn primary_with_readable_replica() -> Cluster {
    let cluster = Cluster::start_writable(2).await;
    cluster.execute(1, Command::ServeReads).await;
    cluster
}

async fn insert_rows(cluster: &Cluster, rows: std::ops::Range<u32>) {
    let mut writer = cluster.app(0).await;
    writer.run(CREATE_TABLE).await;
    for id in rows {
        writer.run(format!("INSERT INTO w VALUES ({id})")).await;
    }
}

fn relay_log(state: &wire::AgentState) -> RelayLogDurability {
    match &state.mysqld {
        MysqldState::Running { server } => server.relay_log,
        MysqldState::Gated { .. } | MysqldState::Starting => panic!("does not run"),
    }
}

async fn wait_until_fsynced(cluster: &Cluster) {
    let is_fsynced = |it: &wire::AgentState| relay_log(it) == RelayLogDurability::Fsynced;
    cluster.wait_for_state(1, "all fsynced", is_fsynced).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn fsynced_level_applies_immediately_and_survives_restart() {
    let mut cluster = primary_with_readable_replica().await;
    insert_rows(&cluster, 0..10).await;
    assert_eq!(
        relay_log(&cluster.state(1).await),
        RelayLogDurability::Written
    );
    assert_eq!(sync_relay_log(&cluster, 1).await, 10_000);
    let before = relay_log_fsync_count(&cluster, 1).await;
    insert_rows(&cluster, 10..30).await;
    let lazily = relay_log_fsync_count(&cluster, 1).await - before;

    cluster.instances[1].acknowledge = DurabilityLevel::Fsynced;
    cluster.increment_version();
    cluster.execute(1, Command::Peers).await;
    assert_eq!(sync_relay_log(&cluster, 1).await, 1);
    let before = relay_log_fsync_count(&cluster, 1).await;
    insert_rows(&cluster, 30..50).await;
    let eagerly = relay_log_fsync_count(&cluster, 1).await - before;
    assert!(
        lazily < 20 && eagerly >= 20,
        "20 transactions: {lazily} fsyncs before, {eagerly} after"
    );
    wait_until_fsynced(&cluster).await;

    // mysqld starts with the persisted durability level, regardless of the command's.
    cluster.execute(1, Command::Kill).await;
    let state = cluster.boot(1).await;
    assert_ne!(relay_log(&state), RelayLogDurability::Written);
    let server = cluster
        .wait_for_server(1, "all fsynced after a boot", |server| {
            server.relay_log == RelayLogDurability::Fsynced
        })
        .await;
    assert_eq!(server.drift, Vec::new());
}

#[tokio::test(flavor = "multi_thread")]
async fn relay_log_is_not_fsynced_until_backlog_is_applied() {
    let mut cluster = primary_with_readable_replica().await;
    insert_rows(&cluster, 0..1).await;
    let executed = cluster.server(0).await.executed;
    cluster.wait_for_executed(1, &executed).await;
    let mut reader = cluster.app(1).await;
    reader.run("LOCK TABLES w READ").await;
    insert_rows(&cluster, 1..5).await;
    cluster.instances[1].acknowledge = DurabilityLevel::Fsynced;
    cluster.increment_version();
    let told = cluster.execute(1, Command::Peers).await;
    assert_eq!(relay_log(&told), RelayLogDurability::Settling);
    insert_rows(&cluster, 5..10).await;
    assert_eq!(
        relay_log(&cluster.execute(1, Command::Peers).await),
        RelayLogDurability::Settling
    );
    reader.run("UNLOCK TABLES").await;
    wait_until_fsynced(&cluster).await;

    cluster.instances[1].acknowledge = DurabilityLevel::Received;
    cluster.increment_version();
    let told = cluster.execute(1, Command::Peers).await;
    assert_eq!(relay_log(&told), RelayLogDurability::Written);
    assert_eq!(sync_relay_log(&cluster, 1).await, 10_000);
}

#[tokio::test(flavor = "multi_thread")]
async fn disabling_semi_sync_marks_epoch_not_strict() {
    let cluster = primary_with_readable_replica().await;
    insert_rows(&cluster, 0..1).await;
    assert_eq!(cluster.state(0).await.not_strict, Vec::<u64>::new());
    cluster.execute(1, Command::Kill).await;
    let mut writer = cluster.app(0).await;
    let waits = tokio::spawn(async move { writer.query_drop("INSERT INTO w VALUES (7)").await });
    cluster.wait_for_blocked_commit(0).await;
    cluster.increment_version();
    let alone = cluster.execute(0, Command::SemiSync { k: 0 }).await;
    waits.await.unwrap().unwrap();
    assert_eq!(alone.not_strict, vec![cluster.record_version().epoch]);
    insert_rows(&cluster, 8..9).await;

    // Enough replicas are back, and the next epoch is evaluated separately.
    cluster.boot(1).await;
    cluster.start_replication(1, 0).await;
    let source = cluster.uuid(0).await;
    cluster.execute(1, Command::Admit { source }).await;
    cluster.increment_epoch();
    cluster.execute(0, Command::SemiSync { k: 1 }).await;
    insert_rows(&cluster, 9..12).await;
    let after = cluster.execute(0, Command::Peers).await;
    assert_eq!(after.not_strict, vec![cluster.record_version().epoch - 1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn read_only_primary_serves_reads_and_rejects_writes() {
    let cluster = Cluster::start_writable(2).await;
    insert_rows(&cluster, 0..3).await;
    cluster.execute(1, Command::Kill).await;
    cluster.execute(0, Command::Kill).await;
    cluster.execute(0, Command::Resume).await;
    cluster.wait_until_running(0).await;
    assert!(cluster.instances[0].client().await.is_err(), "it is closed");
    cluster.execute(0, Command::OpenReads).await;
    let mut client = cluster.app(0).await;
    let rows: u32 = client.value("SELECT COUNT(*) FROM w").await;
    assert_eq!(rows, 3);
    let refused = client.query_drop("INSERT INTO w VALUES (9)").await;
    assert!(refused.is_err(), "it is read-only");
    cluster.execute(0, Command::CloseReads).await;
    assert!(
        client.query_drop("DO 1").await.is_err(),
        "readers are let go"
    );
}
