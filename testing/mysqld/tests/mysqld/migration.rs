//! Migrating data into the cluster by making the primary replicate from an external source.

use std::time::Duration;

use crate::tier::{Cluster, commands::freeze_command, received_gtids, sql::Sql, state::server_of};
use tokio::time::timeout;
use wire::{Command, ServerState};

/// Transactions are received immediately and applied after an hour.
fn has_unapplied_transactions(server: &ServerState) -> bool {
    let replication = server.replication.as_ref();
    replication.is_some_and(|replication| !server.executed.contains(&replication.retrieved))
}

fn external_source_statement(cluster: &Cluster) -> String {
    format!(
        "CHANGE REPLICATION SOURCE TO SOURCE_HOST='127.0.0.1', SOURCE_PORT={}, \
         SOURCE_USER='repl', SOURCE_PASSWORD='repl', SOURCE_AUTO_POSITION=1",
        cluster.instances[2].mysql_port
    )
}

/// Turns instance 2 into an external source for the writable primary.
async fn cluster_with_external_source() -> Cluster {
    let cluster = Cluster::start_writable(3).await;
    let mut primary = cluster.admin(0).await;
    for statement in [
        "CREATE USER repl@'%' IDENTIFIED BY 'repl'",
        "GRANT REPLICATION SLAVE ON *.* TO repl@'%'",
    ] {
        primary.run(statement).await;
    }
    let written = cluster.query_server(0).await.executed;
    cluster.wait_for_executed(2, &written).await;
    cluster.execute(2, Command::Fence).await;
    let mut source = cluster.admin(2).await;
    for statement in [
        "STOP REPLICA",
        "RESET REPLICA ALL",
        "SET GLOBAL read_only=OFF",
        "SET GLOBAL offline_mode=OFF",
        "CREATE TABLE shop.old (id BIGINT PRIMARY KEY)",
    ] {
        source.run(statement).await;
    }
    let follow = format!("{}, SOURCE_DELAY=3600", external_source_statement(&cluster));
    primary.run(&follow).await;
    primary.run("START REPLICA").await;
    cluster
        .wait_for_server(0, "what it follows", has_unapplied_transactions)
        .await;
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn primary_with_external_source_still_waits_for_acks() {
    let cluster = cluster_with_external_source().await;
    let (mut waiting, _primary) = cluster.start_blocked_commit().await;
    let answer = timeout(Duration::from_secs(4), &mut waiting).await;
    assert!(answer.is_err(), "an OK that no instance knows of");
    cluster.attach(1, 0).await;
    waiting.await.unwrap().unwrap();
    assert_eq!(cluster.state(0).await.not_strict, Vec::<u64>::new());
}

#[tokio::test(flavor = "multi_thread")]
async fn primary_with_external_source_is_writable_after_restart() {
    let cluster = cluster_with_external_source().await;
    cluster.kill_mysqld(0).await;
    cluster.execute(0, Command::Resume).await;
    let primary = cluster
        .wait_for_server(0, "what it followed", has_unapplied_transactions)
        .await;
    let promote = Command::Promote {
        until: primary.executed,
        k: 1,
    };
    cluster.execute(0, promote).await;
    cluster.enable_writes(0, 1).await;
    let mut client = cluster.app(0).await;
    let create = "CREATE TABLE w (id BIGINT PRIMARY KEY)";
    client.run(create).await;
}

/// Otherwise its applier would keep writing transactions that no other instance has.
#[tokio::test(flavor = "multi_thread")]
async fn freeze_removes_external_source() {
    let cluster = cluster_with_external_source().await;
    cluster.increment_epoch();
    let freeze = freeze_command("s1", 3000);
    let server = server_of(&cluster.execute(0, freeze).await);
    assert!(server.read_only && server.replication.is_none());
}

/// The delay applied only to the external source. While a named channel exists, statements without
/// a channel name fail.
#[tokio::test(flavor = "multi_thread")]
async fn former_primary_with_external_source_rejoins_as_replica() {
    let cluster = cluster_with_external_source().await;
    let received = received_gtids(&cluster.query_server(0).await);
    cluster.kill_mysqld(0).await;
    cluster.increment_epoch();
    cluster.promote(1, 0).await;
    cluster.enable_writes(1, 0).await;
    let mut primary = cluster.admin(1).await;
    primary.run(external_source_statement(&cluster)).await;
    primary.run("START REPLICA").await;
    let has_it = |server: &ServerState| server.executed.contains(&received);
    cluster.wait_for_server(1, "what is migrated", has_it).await;
    cluster.boot(0).await;
    let mut former = cluster.admin(0).await;
    for table in ["shop.a", "shop.b"] {
        cluster.start_replication(0, 1).await;
        let create = format!("CREATE TABLE {table} (id BIGINT PRIMARY KEY)");
        primary.run(&create).await;
        let written = cluster.query_server(1).await.executed;
        cluster.wait_for_executed(0, &written).await;
        let named = format!(
            "{}, SOURCE_DELAY=3600 FOR CHANNEL 'old'",
            external_source_statement(&cluster)
        );
        former.run("STOP REPLICA").await;
        former.run("RESET REPLICA ALL").await;
        former.run(&named).await;
    }
}
