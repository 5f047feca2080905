//! Switchover and planned shutdown of a primary.

use std::time::{Duration, Instant};

use crate::tier::{
    Cluster, PATIENCE, received,
    writers::{rows, until_written, writers},
};
use gtid::GtidSet;
use mysql_async::{Conn, prelude::Queryable};
use nix::sys::signal::Signal;
use wire::{Act, Mysqld, Outcome, Refusal, Volume};

#[tokio::test(flavor = "multi_thread")]
async fn sigterm_never_answers_ok_to_a_commit_that_nobody_holds() {
    let mut cluster = Cluster::open(2).await;
    let (waiting, _primary) = cluster.commit_that_waits().await;
    let begun = Instant::now();
    cluster.instances[0].signal_agent(Signal::SIGTERM);
    cluster
        .until(0, "terminating", |state| state.terminating)
        .await;
    let status = cluster.instances[0].agent_exits().await;
    assert!(status.success(), "{status}");
    assert!(
        begun.elapsed() > Duration::from_secs(9),
        "no time for a switchover: {:?}",
        begun.elapsed()
    );
    assert!(
        waiting.await.unwrap().is_err(),
        "a write without a copy was answered OK"
    );
    cluster.instances[0].start();
    let state = cluster
        .until(0, "data", |state| {
            matches!(state.volume, Volume::Data { .. })
        })
        .await;
    let Volume::Data { on_disk } = state.volume else {
        panic!("just seen")
    };
    assert!(!on_disk.tail.last().unwrap().stopped, "ended by SIGKILL");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_switchover_moves_writes_and_the_old_primary_follows() {
    let cluster = Cluster::open(2).await;
    let writers = writers(&cluster, 4).await;
    until_written(&writers, 50).await;
    cluster.raise_epoch();
    let begun = Instant::now();
    let state = cluster
        .done(
            0,
            Act::Freeze {
                id: "s1".to_owned(),
                wait_milliseconds: 3000,
            },
        )
        .await;
    let Mysqld::Running { server } = state.mysqld else {
        panic!("frozen, not ended")
    };
    assert!(server.read_only);
    let executed = server.executed.clone();
    cluster
        .until_server(1, "everything", |server| {
            received(server).contains(&executed)
        })
        .await;
    cluster.raise_epoch();
    cluster.promote(1, 1).await;
    cluster.attach(0, 1).await;
    cluster.open_writes(1, 1).await;
    eprintln!("switchover took {:?}", begun.elapsed());
    let acknowledged = writers.end().await;
    let mut client = cluster.instances[1].client().await.unwrap();
    let present = rows(&mut client).await;
    assert!(present.is_superset(&acknowledged));
    client
        .query_drop("INSERT INTO w VALUES (1000000)")
        .await
        .unwrap();
    let written = cluster
        .until_server(1, "the write", |server| {
            !executed.contains(&server.executed)
        })
        .await;
    cluster
        .until_server(0, "the write", |server| {
            server.executed.contains(&written.executed)
        })
        .await;
    assert_eq!(cluster.state(0).await.not_strict, Vec::<u64>::new());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_freeze_that_somebody_blocks_is_undone_and_names_them() {
    let cluster = Cluster::open(1).await;
    let mut client = cluster.instances[0].client().await.unwrap();
    client
        .query_drop("CREATE TABLE w (id BIGINT PRIMARY KEY)")
        .await
        .unwrap();
    client.query_drop("LOCK TABLES w WRITE").await.unwrap();
    client.query_drop("INSERT INTO w VALUES (1)").await.unwrap();
    cluster.raise_version();
    let freeze = Act::Freeze {
        id: "s1".to_owned(),
        wait_milliseconds: 1000,
    };
    let reply = cluster.order(0, freeze).await;
    let Outcome::Refused {
        refusal: Refusal::Blocked,
        message,
    } = reply.outcome
    else {
        panic!("{:?}", reply.outcome)
    };
    let holder = format!("session {} of app", client.id());
    assert!(message.contains(&holder), "{message}");
    let Mysqld::Running { server } = reply.state.mysqld else {
        panic!("runs")
    };
    assert!(!server.read_only, "as before");
    client.query_drop("INSERT INTO w VALUES (2)").await.unwrap();
}

/// Fact 28: whoever may write to a read-only server, and waited behind the first half of
/// the statement, is in the way of the second.
#[tokio::test(flavor = "multi_thread")]
async fn a_freeze_that_is_blocked_in_its_second_half_leaves_the_primary_open() {
    let cluster = Cluster::open(1).await;
    let mut client = cluster.instances[0].client().await.unwrap();
    let create = "CREATE TABLE w (id BIGINT PRIMARY KEY, v INT)";
    client.query_drop(create).await.unwrap();
    client
        .query_drop("INSERT INTO w VALUES (1, 1), (2, 2)")
        .await
        .unwrap();
    let update =
        |id: u32, seconds: u32| format!("UPDATE shop.w SET v = SLEEP({seconds}) WHERE id = {id}");
    let mut first = cluster.instances[0].client().await.unwrap();
    let mut second = cluster.instances[0].hand().await.unwrap();
    let mut hand = cluster.instances[0].hand().await.unwrap();
    let first = tokio::spawn(async move { first.query_drop(update(1, 1)).await });
    until_state(&mut hand, "User sleep").await;
    cluster.raise_version();
    let freeze = Act::Freeze {
        id: "s1".to_owned(),
        wait_milliseconds: 3000,
    };
    let behind = async {
        until_state(&mut hand, "Waiting for global read lock").await;
        second.query_drop(update(2, 8)).await.unwrap();
    };
    let (reply, ()) = tokio::join!(cluster.order(0, freeze), behind);
    assert!(
        matches!(
            reply.outcome,
            Outcome::Refused {
                refusal: Refusal::Blocked,
                ..
            }
        ),
        "{:?}",
        reply.outcome
    );
    first.await.unwrap().unwrap();
    client
        .query_drop("INSERT INTO w VALUES (3, 3)")
        .await
        .unwrap();
}

/// Somebody's session is in this state.
async fn until_state(hand: &mut Conn, state: &str) {
    let begun = Instant::now();
    let query = format!(
        "SELECT COUNT(*) FROM performance_schema.threads WHERE processlist_state = '{state}'"
    );
    while hand.query_first(&query).await.unwrap() == Some(0) {
        assert!(begun.elapsed() < PATIENCE, "nobody's state is {state}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clean_end_of_an_open_primary_makes_its_epoch_not_strict() {
    let cluster = Cluster::open(1).await;
    cluster.instances[0].signal_mysqld(Signal::SIGTERM);
    let state = cluster
        .until(0, "gate", |state| {
            matches!(state.mysqld, Mysqld::Gated { .. })
        })
        .await;
    assert_eq!(state.not_strict, vec![1]);
    let Volume::Data { on_disk } = state.volume else {
        panic!("{:?}", state.volume)
    };
    assert!(on_disk.tail.last().unwrap().stopped);
    assert!(!on_disk.tail.last().unwrap().in_use);
    let Mysqld::Gated {
        last_exit: Some(exit),
    } = state.mysqld
    else {
        panic!("{:?}", state.mysqld)
    };
    assert_eq!((exit.code, exit.failed_starts), (Some(0), 0));
    cluster.done(0, Act::Resume).await;
    cluster
        .until_server(0, "resumed", |server| {
            server.read_only && server.executed != GtidSet::default()
        })
        .await;
}
