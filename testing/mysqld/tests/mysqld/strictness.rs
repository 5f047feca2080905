//! Commits require k acknowledgements from cluster instances, despite external replicas and manual
//! changes (clustering.md, section 16e).

use std::time::Duration;

use crate::tier::{Cluster, sql::Sql};
use mysql_async::{Conn, prelude::Queryable};
use tokio::time::timeout;
use wire::{Command, ServerState};

/// Turns instance 2 into a manually configured external replica with its own account.
async fn cluster_with_external_replica() -> (Cluster, Conn) {
    let cluster = Cluster::start_writable(3).await;
    let mut admin = cluster.admin(0).await;
    for statement in [
        "CREATE TABLE shop.w (id BIGINT PRIMARY KEY)",
        "CREATE USER repl@'%' IDENTIFIED BY 'repl'",
        "GRANT REPLICATION SLAVE ON *.* TO repl@'%'",
    ] {
        admin.run(statement).await;
    }
    cluster.execute(2, Command::Fence).await;
    let mut outsider = cluster.admin(2).await;
    let follow = format!(
        "CHANGE REPLICATION SOURCE TO SOURCE_HOST='127.0.0.1', SOURCE_PORT={}, \
         SOURCE_USER='repl', SOURCE_PASSWORD='repl', SOURCE_CONNECT_RETRY=1, \
         SOURCE_AUTO_POSITION=1",
        cluster.instances[0].mysql_port
    );
    for statement in ["STOP REPLICA", &follow, "START REPLICA"] {
        outsider.run(statement).await;
    }
    (cluster, outsider)
}

fn reports_external_account(server: &ServerState) -> bool {
    server.external_replica_accounts == ["'repl'@'%'"]
}

#[tokio::test(flavor = "multi_thread")]
async fn external_replica_may_replicate_but_not_acknowledge() {
    let (cluster, mut outsider) = cluster_with_external_replica().await;
    cluster.wait_for_receiver(2).await;
    let mut client = cluster.app(0).await;
    client.run("INSERT INTO w VALUES (1)").await;
    let written = cluster.query_server(0).await.executed;
    cluster.wait_for_executed(2, &written).await;
    let state = cluster.state(0).await;
    assert_eq!(state.not_strict, Vec::<u64>::new(), "it only follows");

    for statement in [
        "SET GLOBAL rpl_semi_sync_replica_enabled=ON",
        "STOP REPLICA IO_THREAD",
        "START REPLICA IO_THREAD",
    ] {
        outsider.run(statement).await;
    }
    cluster
        .wait_for_server(
            0,
            "the external semi-sync replica",
            reports_external_account,
        )
        .await;
    let state = cluster.state(0).await;
    assert_eq!(state.not_strict, vec![cluster.record_version().epoch]);
    // The external replica is now the only one connected.
    cluster.execute(1, Command::Fence).await;
    let mut waits =
        tokio::spawn(async move { client.query_drop("INSERT INTO w VALUES (2)").await });
    cluster.wait_for_blocked_commit(0).await;
    // It reconnects once a second.
    let answer = timeout(Duration::from_secs(3), &mut waits).await;
    assert!(answer.is_err(), "an OK that no instance knows of");
    cluster.attach(1, 0).await;
    waits.await.unwrap().unwrap();

    // Follow the instructions in the status message.
    for statement in [
        "STOP REPLICA IO_THREAD",
        "SET GLOBAL rpl_semi_sync_replica_enabled=OFF",
        "START REPLICA IO_THREAD",
    ] {
        outsider.run(statement).await;
    }
    let mut admin = cluster.admin(0).await;
    let unlock = "ALTER USER repl@'%' ACCOUNT UNLOCK";
    admin.run(unlock).await;
    cluster.wait_for_receiver(2).await;
    let is_over = |server: &ServerState| !reports_external_account(server);
    cluster.wait_for_server(0, "nothing to tell", is_over).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn external_replica_cannot_acknowledge_after_promotion() {
    let (cluster, mut outsider) = cluster_with_external_replica().await;
    let move_on = format!(
        "CHANGE REPLICATION SOURCE TO SOURCE_PORT={}",
        cluster.instances[1].mysql_port
    );
    cluster.execute(1, Command::ServeReads).await;
    for statement in [
        "SET GLOBAL rpl_semi_sync_replica_enabled=ON",
        "STOP REPLICA",
        &move_on,
        "START REPLICA",
    ] {
        outsider.run(statement).await;
    }
    cluster.wait_for_receiver(2).await;
    cluster.kill_mysqld(0).await;
    cluster.increment_epoch();
    cluster.promote(1, 1).await;
    cluster.enable_writes(1, 1).await;
    let mut client = cluster.app(1).await;
    let mut waits =
        tokio::spawn(async move { client.query_drop("INSERT INTO w VALUES (1)").await });
    cluster.wait_for_blocked_commit(1).await;
    let answer = timeout(Duration::from_secs(2), &mut waits).await;
    assert!(answer.is_err(), "an OK that no instance knows of");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_manually_lowered_ack_count_marks_epoch_not_strict() {
    let cluster = Cluster::start_writable(3).await;
    for k in [2, 1, 2] {
        cluster.increment_version();
        cluster.execute(0, Command::SemiSync { k }).await;
        let state = cluster.execute(0, Command::Peers).await;
        assert_eq!(state.not_strict, Vec::<u64>::new(), "k={k} was ordered");
    }
    let mut admin = cluster.admin(0).await;
    let lower = "SET GLOBAL rpl_semi_sync_source_wait_for_replica_count=1";
    admin.run(lower).await;
    let epoch = cluster.record_version().epoch;
    cluster
        .wait_for_state(0, "the mark", |state| state.not_strict == [epoch])
        .await;
}
