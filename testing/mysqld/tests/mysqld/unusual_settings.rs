//! The agent's SQL works under user settings that change the semantics of statements.

use crate::tier::{Cluster, commands::freeze_command, sql::Sql};
use wire::Command;

/// Each is the default of every new session.
const UNUSUAL_SETTINGS: [&str; 16] = [
    "sql_mode=ANSI_QUOTES,PIPES_AS_CONCAT,NO_BACKSLASH_ESCAPES",
    "autocommit=OFF",
    "completion_type=CHAIN",
    "transaction_isolation=READ-UNCOMMITTED",
    "max_execution_time=1",
    "max_join_size=1",
    "sql_require_primary_key=ON",
    "default_password_lifetime=1",
    "password_history=5",
    "partial_revokes=ON",
    "terminology_use_previous=BEFORE_8_0_26",
    "character_set_server=latin1",
    "default_time_zone=+09:00",
    "lc_messages=de_DE",
    "max_sort_length=4",
    "sql_generate_invisible_primary_key=ON",
];

#[tokio::test(flavor = "multi_thread")]
async fn fencing_and_switchover_work_with_unusual_settings() {
    let cluster = Cluster::start_writable_with(3, &UNUSUAL_SETTINGS).await;
    cluster.increment_version();
    cluster
        .execute_with_peers(0, &[1], Command::SemiSync { k: 1 })
        .await;
    assert_eq!(
        cluster.server(0).await.unlocked_peers,
        Some(cluster.peer_names(&[1]))
    );
    cluster.wait_until_locked_out(2).await;
    cluster.increment_epoch();
    cluster.execute(0, freeze_command("s1", 3000)).await;
    cluster.increment_epoch();
    cluster.promote(1, 1).await;
    cluster.attach(0, 1).await;
    cluster.enable_writes(1, 1).await;
}

/// Without a complete connection list, the agent cannot verify that a replica disconnected.
#[tokio::test(flavor = "multi_thread")]
async fn source_fencing_fails_without_performance_schema() {
    let cluster = Cluster::start_writable(2).await;
    cluster.instances[0].add_mysqld_argument("--performance-schema=OFF");
    cluster.kill_mysqld(0).await;
    cluster.boot(0).await;
    cluster.increment_version();
    let reply = cluster.send_with_peers(0, &[], Command::Peers).await;
    let answer = format!("{:?}", reply.outcome);
    assert!(
        answer.contains("performance_schema does not list all connections"),
        "{answer}"
    );
}

/// Password policies must not affect Katazuke's accounts, which use certificates.
#[tokio::test(flavor = "multi_thread")]
async fn password_validation_does_not_block_replication_accounts() {
    let cluster = Cluster::start_writable(2).await;
    let mut hand = cluster.admin(0).await;
    let install = "INSTALL COMPONENT 'file://component_validate_password'";
    hand.run(install).await;
    cluster.increment_version();
    cluster.execute_with_peers(0, &[], Command::Peers).await;
    cluster.execute_with_peers(0, &[1], Command::Peers).await;
    cluster.kill_mysqld(0).await;
    cluster.execute(0, Command::Resume).await;
    let is_open = |server: &wire::ServerState| server.unlocked_peers.is_some();
    cluster.wait_for_server(0, "its accounts", is_open).await;
}
