//! The agent's SQL works under user settings that change the semantics of statements.

use crate::fence_at_source::locked_out;
use crate::tier::Cluster;
use mysql_async::prelude::Queryable;
use wire::Act;

/// Each is the default of every new session.
const STRANGE: [&str; 10] = [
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
];

#[tokio::test(flavor = "multi_thread")]
async fn a_member_is_locked_out_and_a_primary_hands_over_under_any_settings() {
    let cluster = Cluster::open_with(3, &STRANGE).await;
    cluster.raise_version();
    cluster.done_for(0, &[1], Act::SemiSync { k: 1 }).await;
    assert_eq!(cluster.server(0).await.open_to, Some(cluster.names(&[1])));
    cluster.until_server(2, "locked out", locked_out).await;
    cluster.raise_epoch();
    let freeze = Act::Freeze {
        id: "s1".to_owned(),
        wait_milliseconds: 3000,
    };
    cluster.done(0, freeze).await;
    cluster.raise_epoch();
    cluster.promote(1, 1).await;
    cluster.attach(0, 1).await;
    cluster.open_writes(1, 1).await;
}

/// A server that shows no connections proves of nobody that he is gone.
#[tokio::test(flavor = "multi_thread")]
async fn nobody_counts_as_locked_out_where_connections_cannot_be_seen() {
    let cluster = Cluster::open_with(2, &["performance_schema=OFF"]).await;
    cluster.raise_version();
    let reply = cluster.order_for(0, &[], Act::Peers).await;
    let answer = format!("{:?}", reply.outcome);
    assert!(
        answer.contains("performance_schema does not list all connections"),
        "{answer}"
    );
}

/// Whoever has rules for passwords has them for people; our accounts have certificates.
#[tokio::test(flavor = "multi_thread")]
async fn rules_for_passwords_keep_no_instance_out() {
    let cluster = Cluster::open(2).await;
    let mut hand = cluster.instances[0].hand().await.unwrap();
    let install = "INSTALL COMPONENT 'file://component_validate_password'";
    hand.query_drop(install).await.unwrap();
    cluster.raise_version();
    cluster.done_for(0, &[], Act::Peers).await;
    cluster.done_for(0, &[1], Act::Peers).await;
    cluster.kill_mysqld(0).await;
    cluster.done(0, Act::Resume).await;
    let is_open = |server: &wire::Server| server.open_to.is_some();
    cluster.until_server(0, "its accounts", is_open).await;
}
