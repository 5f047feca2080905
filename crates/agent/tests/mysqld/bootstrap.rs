//! Bootstrapping a writable primary and semi-sync replicas from empty volumes.

use std::time::Instant;

use crate::tier::Cluster;
use mysql_async::prelude::Queryable;
use wire::{Act, Mysqld, Outcome};

#[tokio::test(flavor = "multi_thread")]
async fn one_instance_goes_from_an_empty_volume_to_serving_writes() {
    let cluster = Cluster::of(1).await;
    let begun = Instant::now();
    assert_eq!(cluster.instances[0].probe("/startupz").await.0, 200);
    assert_eq!(cluster.instances[0].probe("/readyz").await.0, 503);
    let state = cluster.initialise().await;
    eprintln!("initialised after {:?}", begun.elapsed());
    assert!(
        matches!(state.mysqld, Mysqld::Gated { last_exit: None }),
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
    cluster
        .done(
            0,
            Act::Promote {
                until: gtid::GtidSet::default(),
                k: 0,
            },
        )
        .await;
    cluster.done(0, Act::Open { k: 0 }).await;
    let state = cluster.done(0, Act::EnsureApp).await;
    let Mysqld::Running { server } = state.mysqld else {
        panic!("runs")
    };
    assert!(server.app_ready && !server.read_only && !server.offline);
    assert_eq!(server.drift, []);
    let executed = server.executed.clone();
    cluster.done(0, Act::EnsureApp).await;
    assert_eq!(
        cluster.server(0).await.executed,
        executed,
        "a second EnsureApp writes nothing"
    );
    let mut client = cluster.instances[0].client().await.unwrap();
    client
        .query_drop("CREATE TABLE t (id INT PRIMARY KEY)")
        .await
        .unwrap();
    assert_eq!(cluster.instances[0].probe("/readyz").await.0, 200);
    let (_, metrics) = cluster.instances[0].probe("/metrics").await;
    assert!(
        metrics.contains("katazuke_agent_mysqld_serving 1"),
        "{metrics}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_that_somebody_changes_in_the_secret_becomes_the_account_s() {
    let cluster = Cluster::open(1).await;
    let ready = |server: &wire::Server| server.app_ready;
    cluster.until_server(0, "the account", ready).await;
    let password = cluster.instances[0].path("app/password");
    std::fs::write(password, "another").unwrap();
    assert!(
        cluster.instances[0].client().await.is_err(),
        "not the account's yet"
    );
    let stale = |server: &wire::Server| !server.app_ready;
    cluster
        .until_server(0, "the other password to be seen", stale)
        .await;
    cluster.done(0, Act::EnsureApp).await;
    cluster.until_server(0, "the account", ready).await;
    assert!(cluster.instances[0].client().await.is_ok());
}

/// Its pool holds all connections that it may have: no reason to write its account anew,
/// which would hold every login up.
#[tokio::test(flavor = "multi_thread")]
async fn an_account_that_has_no_connection_left_is_not_written_again() {
    let cluster = Cluster::open(1).await;
    let pool = cluster.instances[0].client().await.unwrap();
    let mut hand = cluster.instances[0].hand().await.unwrap();
    hand.query_drop("SET GLOBAL max_user_connections=1")
        .await
        .unwrap();
    let executed = cluster.asked(0).await.executed;
    cluster.done(0, Act::EnsureApp).await;
    assert_eq!(cluster.asked(0).await.executed, executed);
    drop(pool);
}

#[tokio::test(flavor = "multi_thread")]
async fn three_instances_acknowledge_each_other_s_writes() {
    let begun = Instant::now();
    let cluster = Cluster::open(3).await;
    eprintln!("three instances open after {:?}", begun.elapsed());
    let mut client = cluster.instances[0].client().await.unwrap();
    client
        .query_drop("CREATE TABLE t (id INT PRIMARY KEY)")
        .await
        .unwrap();
    client.query_drop("INSERT INTO t VALUES (1)").await.unwrap();
    let primary = cluster.server(0).await;
    assert!(primary.semi_sync.enabled && primary.semi_sync.k == 1 && primary.semi_sync.no_tx == 0);
    for ordinal in [1, 2] {
        let replica = cluster
            .until_server(ordinal, "the row", |server| {
                server.executed.contains(&primary.executed)
            })
            .await;
        assert_ne!(replica.uuid, primary.uuid);
        assert!(replica.read_only && replica.offline);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_without_a_passwd_entry_and_without_privileges_initialises_boots_and_clones() {
    let cluster = Cluster::of_user(2, Some(54_321)).await;
    cluster.bootstrap().await;
    let clone = Act::Clone {
        donor: cluster.endpoint(0).await,
    };
    assert_eq!(cluster.order(1, clone).await.outcome, Outcome::Started);
    cluster.join(1, 0).await;
}

/// What somebody did to the account to harden it stays, and is no reason to write it again
/// and again: every such statement holds logins up.
#[tokio::test(flavor = "multi_thread")]
async fn an_account_that_asks_for_tls_works_and_one_that_is_locked_is_written_once() {
    let cluster = Cluster::open(1).await;
    let mut hand = cluster.instances[0].hand().await.unwrap();
    hand.query_drop("ALTER USER 'app'@'%' REQUIRE SSL")
        .await
        .unwrap();
    let executed = cluster.asked(0).await.executed;
    cluster.done(0, Act::EnsureApp).await;
    assert_eq!(cluster.asked(0).await.executed, executed);
    hand.query_drop("ALTER USER 'app'@'%' ACCOUNT LOCK")
        .await
        .unwrap();
    let refused = async || match cluster.order(0, Act::EnsureApp).await.outcome {
        wire::Outcome::Failed { message } => message,
        other @ (wire::Outcome::Done | wire::Outcome::Started | wire::Outcome::Refused { .. }) => {
            panic!("{other:?}")
        }
    };
    let why = refused().await;
    assert!(
        why.contains("as app although") && why.contains("locked"),
        "{why}"
    );
    let executed = cluster.asked(0).await.executed;
    assert_eq!(refused().await, why);
    assert_eq!(cluster.asked(0).await.executed, executed);
}
