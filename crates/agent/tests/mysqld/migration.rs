//! Migrating data into the cluster by making the primary replicate from an external source.

use std::time::Duration;

use crate::tier::{Cluster, received};
use mysql_async::{Conn, prelude::Queryable};
use tokio::time::timeout;
use wire::{Act, Mysqld, Server};

async fn run(session: &mut Conn, statements: &[&str]) {
    for statement in statements {
        session.query_drop(*statement).await.unwrap();
    }
}

/// Received, and to be applied in an hour.
fn has_more_to_apply(server: &Server) -> bool {
    let replication = server.replication.as_ref();
    replication.is_some_and(|replication| !server.executed.contains(&replication.retrieved))
}

fn from_outside(cluster: &Cluster) -> String {
    format!(
        "CHANGE REPLICATION SOURCE TO SOURCE_HOST='127.0.0.1', SOURCE_PORT={}, \
         SOURCE_USER='repl', SOURCE_PASSWORD='repl', SOURCE_AUTO_POSITION=1",
        cluster.instances[2].mysql_port
    )
}

/// Instance 2 is none any more, and writes what the open primary receives.
async fn migrating() -> Cluster {
    let cluster = Cluster::open(3).await;
    let mut primary = cluster.instances[0].hand().await.unwrap();
    let account = [
        "CREATE USER repl@'%' IDENTIFIED BY 'repl'",
        "GRANT REPLICATION SLAVE ON *.* TO repl@'%'",
    ];
    run(&mut primary, &account).await;
    let written = cluster.asked(0).await.executed;
    let has_it = |server: &Server| server.executed.contains(&written);
    cluster.until_server(2, "the account", has_it).await;
    cluster.done(2, Act::Fence).await;
    let mut source = cluster.instances[2].hand().await.unwrap();
    let begin = [
        "STOP REPLICA",
        "RESET REPLICA ALL",
        "SET GLOBAL read_only=OFF",
        "SET GLOBAL offline_mode=OFF",
        "CREATE TABLE shop.old (id BIGINT PRIMARY KEY)",
    ];
    run(&mut source, &begin).await;
    let follow = format!("{}, SOURCE_DELAY=3600", from_outside(&cluster));
    run(&mut primary, &[&follow, "START REPLICA"]).await;
    cluster
        .until_server(0, "what it follows", has_more_to_apply)
        .await;
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn an_open_primary_that_follows_by_hand_goes_on_to_wait_for_acknowledgements() {
    let cluster = migrating().await;
    let (mut waiting, _primary) = cluster.commit_that_waits().await;
    let answer = timeout(Duration::from_secs(4), &mut waiting).await;
    assert!(answer.is_err(), "an OK that no instance knows of");
    cluster.attach(1, 0).await;
    waiting.await.unwrap().unwrap();
    assert_eq!(cluster.state(0).await.not_strict, Vec::<u64>::new());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_primary_that_followed_by_hand_is_opened_again_after_a_restart() {
    let cluster = migrating().await;
    cluster.kill_mysqld(0).await;
    cluster.done(0, Act::Resume).await;
    let primary = cluster
        .until_server(0, "what it followed", has_more_to_apply)
        .await;
    let promote = Act::Promote {
        until: primary.executed,
        k: 1,
    };
    cluster.done(0, promote).await;
    cluster.open_writes(0, 1).await;
    let mut client = cluster.instances[0].client().await.unwrap();
    let create = "CREATE TABLE w (id BIGINT PRIMARY KEY)";
    client.query_drop(create).await.unwrap();
}

/// Its applier would write on, and nobody else would have that.
#[tokio::test(flavor = "multi_thread")]
async fn a_primary_that_follows_by_hand_follows_nobody_when_it_is_frozen() {
    let cluster = migrating().await;
    cluster.raise_epoch();
    let freeze = Act::Freeze {
        id: "s1".to_owned(),
        wait_milliseconds: 3000,
    };
    let Mysqld::Running { server } = cluster.done(0, freeze).await.mysqld else {
        panic!("frozen, not ended")
    };
    assert!(server.read_only && server.replication.is_none());
}

/// The delay was for that source, and beside a channel with a name nothing is changed
/// without one.
#[tokio::test(flavor = "multi_thread")]
async fn a_former_primary_that_followed_by_hand_follows_the_next_one_like_any_other() {
    let cluster = migrating().await;
    let received = received(&cluster.asked(0).await);
    cluster.kill_mysqld(0).await;
    cluster.raise_epoch();
    cluster.promote(1, 0).await;
    cluster.open_writes(1, 0).await;
    let mut primary = cluster.instances[1].hand().await.unwrap();
    run(&mut primary, &[&from_outside(&cluster), "START REPLICA"]).await;
    let has_it = |server: &Server| server.executed.contains(&received);
    cluster.until_server(1, "what is migrated", has_it).await;
    cluster.boot(0).await;
    let mut former = cluster.instances[0].hand().await.unwrap();
    for table in ["shop.a", "shop.b"] {
        cluster.follow(0, 1).await;
        let create = format!("CREATE TABLE {table} (id BIGINT PRIMARY KEY)");
        run(&mut primary, &[&create]).await;
        let written = cluster.asked(1).await.executed;
        let has_it = |server: &Server| server.executed.contains(&written);
        cluster.until_server(0, table, has_it).await;
        let named = format!(
            "{}, SOURCE_DELAY=3600 FOR CHANNEL 'old'",
            from_outside(&cluster)
        );
        run(&mut former, &["STOP REPLICA", "RESET REPLICA ALL", &named]).await;
    }
}
