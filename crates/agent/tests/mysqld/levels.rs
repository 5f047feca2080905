//! Durability levels change at run time and persist across restarts (clustering.md, section 3).

use crate::tier::Cluster;
use mysql_async::prelude::Queryable;
use wire::{Acknowledge, Act, Mysqld, RelayLog};

/// fsyncs of relay log files since the boot, as the server counts them.
async fn fsyncs(cluster: &Cluster, ordinal: usize) -> u64 {
    let mut client = cluster.instances[ordinal].auditor().await.unwrap();
    let count: Option<u64> = client
        .query_first(
            "SELECT CAST(SUM(count_misc) AS UNSIGNED) FROM performance_schema.file_summary_by_event_name \
             WHERE event_name='wait/io/file/sql/relaylog'",
        )
        .await
        .unwrap();
    count.unwrap()
}

async fn sync_relay_log(cluster: &Cluster, ordinal: usize) -> u32 {
    let mut client = cluster.instances[ordinal].client().await.unwrap();
    let value: Option<u32> = client
        .query_first("SELECT @@global.sync_relay_log")
        .await
        .unwrap();
    value.unwrap()
}

/// A primary and a replica whose application can count files and read variables.
async fn pair() -> Cluster {
    let cluster = Cluster::open(2).await;
    cluster.done(1, Act::ServeReads).await;
    cluster
}

async fn write(cluster: &Cluster, rows: std::ops::Range<u32>) {
    let mut writer = cluster.instances[0].client().await.unwrap();
    writer
        .query_drop("CREATE TABLE IF NOT EXISTS w (id BIGINT PRIMARY KEY)")
        .await
        .unwrap();
    for id in rows {
        writer
            .query_drop(format!("INSERT INTO w VALUES ({id})"))
            .await
            .unwrap();
    }
}

fn relay_log(state: &wire::AgentState) -> RelayLog {
    match &state.mysqld {
        Mysqld::Running { server } => server.relay_log,
        Mysqld::Gated { .. } | Mysqld::Starting => panic!("does not run"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_running_receiver_fsyncs_as_soon_as_it_is_told_and_so_does_every_boot() {
    let mut cluster = pair().await;
    write(&cluster, 0..10).await;
    assert_eq!(relay_log(&cluster.state(1).await), RelayLog::Written);
    assert_eq!(sync_relay_log(&cluster, 1).await, 10_000);
    let before = fsyncs(&cluster, 1).await;
    write(&cluster, 10..30).await;
    let lazily = fsyncs(&cluster, 1).await - before;

    cluster.instances[1].acknowledge = Acknowledge::Fsynced;
    cluster.raise_version();
    cluster.done(1, Act::Peers).await;
    assert_eq!(sync_relay_log(&cluster, 1).await, 1);
    let before = fsyncs(&cluster, 1).await;
    write(&cluster, 30..50).await;
    let eagerly = fsyncs(&cluster, 1).await - before;
    assert!(
        lazily < 20 && eagerly >= 20,
        "20 transactions: {lazily} fsyncs before, {eagerly} after"
    );
    cluster
        .until(1, "all fsynced", |state| {
            relay_log(state) == RelayLog::Fsynced
        })
        .await;

    // A boot goes by what was persisted, whatever this order brings first.
    cluster.done(1, Act::Kill).await;
    let state = cluster.boot(1).await;
    assert_ne!(relay_log(&state), RelayLog::Written);
    let server = cluster
        .until_server(1, "all fsynced after a boot", |server| {
            server.relay_log == RelayLog::Fsynced
        })
        .await;
    assert_eq!(server.drift, Vec::new());
}

#[tokio::test(flavor = "multi_thread")]
async fn what_was_received_and_not_applied_is_no_proof_until_it_is() {
    let mut cluster = pair().await;
    write(&cluster, 0..1).await;
    let executed = cluster.server(0).await.executed;
    cluster
        .until_server(1, "the table", |server| server.executed.contains(&executed))
        .await;
    let mut reader = cluster.instances[1].client().await.unwrap();
    reader.query_drop("LOCK TABLES w READ").await.unwrap();
    write(&cluster, 1..5).await;
    cluster.instances[1].acknowledge = Acknowledge::Fsynced;
    cluster.raise_version();
    let told = cluster.done(1, Act::Peers).await;
    assert_eq!(relay_log(&told), RelayLog::Settling);
    write(&cluster, 5..10).await;
    assert_eq!(
        relay_log(&cluster.done(1, Act::Peers).await),
        RelayLog::Settling
    );
    reader.query_drop("UNLOCK TABLES").await.unwrap();
    cluster
        .until(1, "all fsynced", |state| {
            relay_log(state) == RelayLog::Fsynced
        })
        .await;

    cluster.instances[1].acknowledge = Acknowledge::Received;
    cluster.raise_version();
    let told = cluster.done(1, Act::Peers).await;
    assert_eq!(relay_log(&told), RelayLog::Written);
    assert_eq!(sync_relay_log(&cluster, 1).await, 10_000);
}

#[tokio::test(flavor = "multi_thread")]
async fn commits_go_on_without_ackers_after_it_is_noted_that_the_epoch_is_not_strict() {
    let cluster = pair().await;
    write(&cluster, 0..1).await;
    assert_eq!(cluster.state(0).await.not_strict, Vec::<u64>::new());
    cluster.done(1, Act::Kill).await;
    let mut writer = cluster.instances[0].client().await.unwrap();
    let waits = tokio::spawn(async move { writer.query_drop("INSERT INTO w VALUES (7)").await });
    cluster
        .until_server(0, "a commit that waits", |server| {
            server.semi_sync.waiting > 0
        })
        .await;
    cluster.raise_version();
    let alone = cluster.done(0, Act::SemiSync { k: 0 }).await;
    waits.await.unwrap().unwrap();
    assert_eq!(alone.not_strict, vec![cluster.stamp().epoch]);
    write(&cluster, 8..9).await;

    // Enough are there again: the next epoch is judged anew.
    cluster.boot(1).await;
    cluster.follow(1, 0).await;
    let source = cluster.uuid(0).await;
    cluster.done(1, Act::Admit { source }).await;
    cluster.raise_epoch();
    cluster.done(0, Act::SemiSync { k: 1 }).await;
    write(&cluster, 9..12).await;
    let after = cluster.done(0, Act::Peers).await;
    assert_eq!(after.not_strict, vec![cluster.stamp().epoch - 1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_primary_that_is_not_opened_lets_readers_in_and_no_writers() {
    let cluster = Cluster::open(2).await;
    write(&cluster, 0..3).await;
    cluster.done(1, Act::Kill).await;
    cluster.done(0, Act::Kill).await;
    cluster.done(0, Act::Resume).await;
    cluster
        .until(0, "mysqld answering", |state| {
            matches!(state.mysqld, Mysqld::Running { .. })
        })
        .await;
    assert!(cluster.instances[0].client().await.is_err(), "it is closed");
    cluster.done(0, Act::OpenReads).await;
    let mut client = cluster.instances[0].client().await.unwrap();
    let rows: Option<u32> = client.query_first("SELECT COUNT(*) FROM w").await.unwrap();
    assert_eq!(rows, Some(3));
    let refused = client.query_drop("INSERT INTO w VALUES (9)").await;
    assert!(refused.is_err(), "it is read-only");
    cluster.done(0, Act::CloseReads).await;
    assert!(
        client.query_drop("DO 1").await.is_err(),
        "readers are let go"
    );
}
