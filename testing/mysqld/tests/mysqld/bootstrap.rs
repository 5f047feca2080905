//! Bootstrapping a writable primary and semi-sync replicas from empty volumes.

use std::time::Instant;

use crate::tier::{Cluster, sql::Sql, state::server_of};
use wire::{Command, MysqldState};

#[tokio::test(flavor = "multi_thread")]
async fn bootstraps_single_instance() {
    let cluster = Cluster::start_empty(1).await;
    let begun = Instant::now();
    assert_eq!(cluster.instances[0].probe("/startupz").await.0, 200);
    assert_eq!(cluster.instances[0].probe("/readyz").await.0, 503);
    let state = cluster.initialize().await;
    eprintln!("initialised after {:?}", begun.elapsed());
    assert!(
        matches!(state.mysqld, MysqldState::Gated { last_exit: None }),
        "nothing runs before an order"
    );
    let booting = Instant::now();
    cluster.boot(0).await;
    eprintln!("booted in {:?}", booting.elapsed());
    let server = cluster.server(0).await;
    assert!(
        server.read_only && server.offline && server.executed.is_empty(),
        "{server:#?}"
    );
    let until = gtid::GtidSet::default();
    cluster.execute(0, Command::Promote { until, k: 0 }).await;
    cluster.execute(0, Command::Open { k: 0 }).await;
    let state = cluster.execute(0, Command::EnsureApp).await;
    let server = server_of(&state);
    assert!(server.app_ready && !server.read_only && !server.offline);
    assert_eq!(server.drift, []);
    let executed = server.executed.clone();
    cluster.execute(0, Command::EnsureApp).await;
    assert_eq!(
        cluster.server(0).await.executed,
        executed,
        "a second EnsureApp writes nothing"
    );
    let mut client = cluster.app(0).await;
    client.run("CREATE TABLE t (id INT PRIMARY KEY)").await;
    assert_eq!(cluster.instances[0].probe("/readyz").await.0, 200);
    let (_, metrics) = cluster.instances[0].probe("/metrics").await;
    assert!(
        metrics.contains("katazuke_agent_mysqld_serving 1"),
        "{metrics}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn applies_password_change_from_secret() {
    let cluster = Cluster::start_writable(1).await;
    let ready = |server: &wire::ServerState| server.app_ready;
    cluster.wait_for_server(0, "the account", ready).await;
    let password = cluster.instances[0].path("app/password");
    std::fs::write(password, "another").unwrap();
    assert!(
        cluster.instances[0].client().await.is_err(),
        "not the account's yet"
    );
    let stale = |server: &wire::ServerState| !server.app_ready;
    cluster
        .wait_for_server(0, "the other password to be seen", stale)
        .await;
    cluster.execute(0, Command::EnsureApp).await;
    cluster.wait_for_server(0, "the account", ready).await;
    assert!(cluster.instances[0].client().await.is_ok());
}

/// Reaching the connection limit must not cause an account update, which would block all logins.
#[tokio::test(flavor = "multi_thread")]
async fn connection_limit_does_not_trigger_account_update() {
    let cluster = Cluster::start_writable(1).await;
    let pool = cluster.app(0).await;
    let mut hand = cluster.admin(0).await;
    hand.run("SET GLOBAL max_user_connections=1").await;
    let executed = cluster.query_server(0).await.executed;
    cluster.execute(0, Command::EnsureApp).await;
    assert_eq!(cluster.query_server(0).await.executed, executed);
    drop(pool);
}

#[tokio::test(flavor = "multi_thread")]
async fn bootstraps_three_instances_with_semi_sync() {
    let begun = Instant::now();
    let cluster = Cluster::start_writable(3).await;
    eprintln!("three instances open after {:?}", begun.elapsed());
    let mut client = cluster.app(0).await;
    client.run("CREATE TABLE t (id INT PRIMARY KEY)").await;
    client.run("INSERT INTO t VALUES (1)").await;
    let primary = cluster.server(0).await;
    assert!(primary.semi_sync.enabled && primary.semi_sync.k == 1 && primary.semi_sync.no_tx == 0);
    for ordinal in [1, 2] {
        let replica = cluster.wait_for_executed(ordinal, &primary.executed).await;
        assert_ne!(replica.uuid, primary.uuid);
        assert!(replica.read_only && replica.offline);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn runs_as_unprivileged_user_without_passwd_entry() {
    let cluster = Cluster::start_empty_as(2, Some(54_321)).await;
    cluster.bootstrap().await;
    cluster.start_clone(1, 0).await;
    cluster.join(1, 0).await;
}

/// Manual hardening of the account is preserved. It must not cause repeated account updates, each
/// of which blocks logins.
#[tokio::test(flavor = "multi_thread")]
async fn accepts_tls_only_account_and_updates_a_denied_account_once() {
    let cluster = Cluster::start_writable(1).await;
    let mut hand = cluster.admin(0).await;
    hand.run("ALTER USER 'app'@'%' REQUIRE SSL").await;
    let executed = cluster.query_server(0).await.executed;
    cluster.execute(0, Command::EnsureApp).await;
    assert_eq!(cluster.query_server(0).await.executed, executed);
    // MySQL prefers this row without privileges to any grant for the host %.
    hand.run("INSERT INTO mysql.db (host, db, user) VALUES ('127.0.0.1', 'shop', 'app')")
        .await;
    hand.run("FLUSH PRIVILEGES").await;
    let refused = async || match cluster.send(0, Command::EnsureApp).await.outcome {
        wire::CommandOutcome::Failed { message } => message,
        other @ (wire::CommandOutcome::Done
        | wire::CommandOutcome::Started
        | wire::CommandOutcome::Refused { .. }) => {
            panic!("{other:?}")
        }
    };
    let why = refused().await;
    assert!(
        why.contains("as app although") && why.contains("cannot use the database"),
        "{why}"
    );
    let executed = cluster.query_server(0).await.executed;
    assert_eq!(refused().await, why);
    assert_eq!(cluster.query_server(0).await.executed, executed);
}
