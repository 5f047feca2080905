//! Switchover and planned shutdown of a primary.

use std::time::{Duration, Instant};

use crate::no_op_transactions::{run_as_admin, wait_until_applied};
use crate::tier::{
    Cluster, WAIT_TIMEOUT,
    backup::{Backups, wait_until},
    received_gtids,
    writers::{row_ids, start_writers, wait_for_writes},
};
use gtid::GtidSet;
use mysql_async::{Conn, prelude::Queryable};
use nix::sys::signal::Signal;
use wire::{Command, CommandOutcome, MysqldState, RejectionReason, VolumeState};

#[tokio::test(flavor = "multi_thread")]
async fn sigterm_never_confirms_unacknowledged_commit() {
    let mut cluster = Cluster::start_writable(2).await;
    let (waiting, _primary) = cluster.start_blocked_commit().await;
    let begun = Instant::now();
    cluster.instances[0].signal_agent(Signal::SIGTERM);
    cluster
        .wait_for_state(0, "terminating", |state| state.terminating)
        .await;
    let status = cluster.instances[0].wait_for_agent_exit().await;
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
        .wait_for_state(0, "data", |state| {
            matches!(state.volume, VolumeState::Data { .. })
        })
        .await;
    let VolumeState::Data { on_disk } = state.volume else {
        panic!("just seen")
    };
    assert!(
        !on_disk.last_binlogs.last().unwrap().stopped,
        "ended by SIGKILL"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn switchover_moves_writes_and_demotes_old_primary() {
    let cluster = Cluster::start_writable(2).await;
    let writers = start_writers(&cluster, 4).await;
    wait_for_writes(&writers, 50).await;
    cluster.increment_epoch();
    let begun = Instant::now();
    let state = cluster
        .execute(
            0,
            Command::Freeze {
                id: "s1".to_owned(),
                wait_milliseconds: 3000,
                target: None,
            },
        )
        .await;
    let MysqldState::Running { server } = state.mysqld else {
        panic!("frozen, not ended")
    };
    assert!(server.read_only);
    let executed = server.executed.clone();
    cluster
        .wait_for_server(1, "everything", |server| {
            received_gtids(server).contains(&executed)
        })
        .await;
    cluster.increment_epoch();
    cluster.promote(1, 1).await;
    cluster.attach(0, 1).await;
    cluster.enable_writes(1, 1).await;
    eprintln!("switchover took {:?}", begun.elapsed());
    let acknowledged = writers.finish().await;
    let mut client = cluster.instances[1].client().await.unwrap();
    let present = row_ids(&mut client).await;
    assert!(present.is_superset(&acknowledged));
    client
        .query_drop("INSERT INTO w VALUES (1000000)")
        .await
        .unwrap();
    let written = cluster
        .wait_for_server(1, "the write", |server| {
            !executed.contains(&server.executed)
        })
        .await;
    cluster
        .wait_for_server(0, "the write", |server| {
            server.executed.contains(&written.executed)
        })
        .await;
    assert_eq!(cluster.state(0).await.not_strict, Vec::<u64>::new());
}

#[tokio::test(flavor = "multi_thread")]
async fn blocked_freeze_is_reverted_and_names_blocking_session() {
    let cluster = Cluster::start_writable(1).await;
    let mut client = cluster.instances[0].client().await.unwrap();
    client
        .query_drop("CREATE TABLE w (id BIGINT PRIMARY KEY)")
        .await
        .unwrap();
    client.query_drop("LOCK TABLES w WRITE").await.unwrap();
    client.query_drop("INSERT INTO w VALUES (1)").await.unwrap();
    cluster.increment_version();
    let freeze = Command::Freeze {
        id: "s1".to_owned(),
        wait_milliseconds: 1000,
        target: None,
    };
    let reply = cluster.send(0, freeze).await;
    let CommandOutcome::Refused {
        refusal: RejectionReason::Blocked,
        message,
    } = reply.outcome
    else {
        panic!("{:?}", reply.outcome)
    };
    let holder = format!("session {} of app", client.id());
    assert!(message.contains(&holder), "{message}");
    let MysqldState::Running { server } = reply.state.mysqld else {
        panic!("runs")
    };
    assert!(!server.read_only, "as before");
    client.query_drop("INSERT INTO w VALUES (2)").await.unwrap();
}

/// A privileged writer that queued behind the first half of the statement blocks the second half
/// (fact 28).
#[tokio::test(flavor = "multi_thread")]
async fn partially_completed_freeze_leaves_primary_writable() {
    let cluster = Cluster::start_writable(1).await;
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
    let mut second = cluster.instances[0].admin_client().await.unwrap();
    let mut hand = cluster.instances[0].admin_client().await.unwrap();
    let first = tokio::spawn(async move { first.query_drop(update(1, 1)).await });
    wait_for_session_state(&mut hand, "User sleep").await;
    cluster.increment_version();
    let freeze = Command::Freeze {
        id: "s1".to_owned(),
        wait_milliseconds: 3000,
        target: None,
    };
    let behind = async {
        wait_for_session_state(&mut hand, "Waiting for global read lock").await;
        second.query_drop(update(2, 8)).await.unwrap();
    };
    let (reply, ()) = tokio::join!(cluster.send(0, freeze), behind);
    assert!(
        matches!(
            reply.outcome,
            CommandOutcome::Refused {
                refusal: RejectionReason::Blocked,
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

/// Waits until a session is in this state.
async fn wait_for_session_state(hand: &mut Conn, state: &str) {
    let begun = Instant::now();
    let query = format!(
        "SELECT COUNT(*) FROM performance_schema.threads WHERE processlist_state = '{state}'"
    );
    while hand.query_first(&query).await.unwrap() == Some(0) {
        assert!(
            begun.elapsed() < WAIT_TIMEOUT,
            "no session has the state {state}"
        );
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn clean_shutdown_of_writable_primary_marks_epoch_not_strict() {
    let cluster = Cluster::start_writable(1).await;
    cluster.instances[0].signal_mysqld(Signal::SIGTERM);
    let state = cluster
        .wait_for_state(0, "gate", |state| {
            matches!(state.mysqld, MysqldState::Gated { .. })
        })
        .await;
    assert_eq!(state.not_strict, vec![1]);
    let VolumeState::Data { on_disk } = state.volume else {
        panic!("{:?}", state.volume)
    };
    assert!(on_disk.last_binlogs.last().unwrap().stopped);
    assert!(!on_disk.last_binlogs.last().unwrap().in_use);
    let MysqldState::Gated {
        last_exit: Some(exit),
    } = state.mysqld
    else {
        panic!("{:?}", state.mysqld)
    };
    assert_eq!((exit.code, exit.failed_starts), (Some(0), 0));
    cluster.execute(0, Command::Resume).await;
    cluster
        .wait_for_server(0, "resumed", |server| {
            server.read_only && server.executed != GtidSet::default()
        })
        .await;
}

/// The number of binary logs after the newest one with an anonymous transaction.
async fn files_after_anonymous(client: &mut Conn) -> Option<usize> {
    let files: Vec<(String, u64, String)> = client.query("SHOW BINARY LOGS").await.unwrap();
    for (age, (file, ..)) in files.iter().rev().enumerate() {
        let query = format!("SHOW BINLOG EVENTS IN '{file}'");
        let events: Vec<(String, u64, String, u64, u64, Vec<u8>)> =
            client.query(query).await.unwrap();
        if events.iter().any(|it| it.2 == "Anonymous_Gtid") {
            return Some(age);
        }
    }
    None
}

/// Fact 41. The load repeats until the appliers have raced.
#[tokio::test(flavor = "multi_thread")]
async fn former_primary_attaches_after_concurrent_flush_privileges() {
    let cluster = Cluster::start_writable(2).await;
    cluster.execute(0, Command::SemiSync { k: 0 }).await;
    let backups = Backups::new().await;
    backups.route_to(&cluster, 0);
    let archiver = backups.start_archiver(&cluster);
    archiver.wait_for_round().await;
    archiver.stop().await;
    let create_accounts = async |session: u32| {
        let mut client = cluster.instances[0].admin_client().await.unwrap();
        for number in 0..5 {
            let user = format!("u{session}_{number}");
            let sql = format!("CREATE USER {user}; FLUSH PRIVILEGES; FLUSH PRIVILEGES");
            client.query_drop(sql).await.unwrap();
        }
    };
    let mut replica = cluster.instances[1].admin_client().await.unwrap();
    let mut first = 0;
    while files_after_anonymous(&mut replica).await.is_none() {
        assert!(first < 800, "MySQL logged no anonymous transaction");
        futures::future::join_all((first..first + 4).map(&create_accounts)).await;
        wait_until_applied(&cluster, 1, 0).await;
        first += 4;
    }
    wait_until("a rotation", async || {
        files_after_anonymous(&mut replica).await != Some(0)
    })
    .await;
    cluster.switch_over(0, 1).await;
    run_as_admin(&cluster, 1, "CREATE DATABASE later").await;
    wait_until_applied(&cluster, 0, 1).await;

    // An archiver that is behind needs the unreadable file, and turns to the other instance.
    backups.route_to(&cluster, 1);
    let archived = backups.start_archiver(&cluster).wait_for_round().await;
    assert_eq!(archived, cluster.query_server(1).await.executed);
}
