//! Switchover and planned shutdown of a primary.

use std::time::{Duration, Instant};

use crate::tier::commands::{assert_refused_as, freeze_command};
use crate::tier::sql::{Sql, run_as_admin};
use crate::tier::state::{data_of, server_of};
use crate::tier::wait::{wait_until, wait_until_applied};
use crate::tier::writers::{row_ids, start_writers, wait_for_writes};
use crate::tier::{Cluster, backup::Backups};
use mysql_async::{Conn, prelude::Queryable};
use nix::sys::signal::Signal;
use wire::{Command, RejectionReason};

#[tokio::test(flavor = "multi_thread")]
async fn sigterm_never_confirms_unacknowledged_commit() {
    let mut cluster = Cluster::start_writable(2).await;
    let (waiting, _primary) = cluster.start_blocked_commit().await;
    let begun = Instant::now();
    cluster.instances[0].signal_agent(Signal::SIGTERM);
    cluster.wait_for_termination(0).await;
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
    let state = cluster.wait_for_data(0).await;
    let on_disk = data_of(&state);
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
    let state = cluster.execute(0, freeze_command("s1", 3000)).await;
    let server = server_of(&state);
    assert!(server.read_only);
    let executed = server.executed.clone();
    cluster.wait_for_received(1, &executed).await;
    cluster.increment_epoch();
    cluster.promote(1, 1).await;
    cluster.attach(0, 1).await;
    cluster.enable_writes(1, 1).await;
    eprintln!("switchover took {:?}", begun.elapsed());
    let acknowledged = writers.finish().await;
    let mut client = cluster.app(1).await;
    let present = row_ids(&mut client).await;
    assert!(present.is_superset(&acknowledged));
    client.run("INSERT INTO w VALUES (1000000)").await;
    let written = cluster
        .wait_for_server(1, "the write", |server| {
            !executed.contains(&server.executed)
        })
        .await;
    cluster.wait_for_executed(0, &written.executed).await;
    assert_eq!(cluster.state(0).await.not_strict, Vec::<u64>::new());
}

#[tokio::test(flavor = "multi_thread")]
async fn blocked_freeze_is_reverted_and_names_blocking_session() {
    let (cluster, mut client) = Cluster::start_with_table(1).await;
    client.run("LOCK TABLES w WRITE").await;
    client.run("INSERT INTO w VALUES (1)").await;
    cluster.increment_version();
    let reply = cluster.send(0, freeze_command("s1", 1000)).await;
    let message = assert_refused_as(&reply.outcome, RejectionReason::Blocked);
    let holder = format!("session {} of app", client.id());
    assert!(message.contains(&holder), "{message}");
    let server = server_of(&reply.state);
    assert!(!server.read_only, "as before");
    client.run("INSERT INTO w VALUES (2)").await;
}

/// A privileged writer that queued behind the first half of the statement blocks the second half
/// (fact 28).
#[tokio::test(flavor = "multi_thread")]
async fn partially_completed_freeze_leaves_primary_writable() {
    let cluster = Cluster::start_writable(1).await;
    let mut client = cluster.app(0).await;
    let create = "CREATE TABLE w (id BIGINT PRIMARY KEY, v INT)";
    client.run(create).await;
    client.run("INSERT INTO w VALUES (1, 1), (2, 2)").await;
    let update =
        |id: u32, seconds: u32| format!("UPDATE shop.w SET v = SLEEP({seconds}) WHERE id = {id}");
    let mut first = cluster.app(0).await;
    let mut second = cluster.admin(0).await;
    let mut hand = cluster.admin(0).await;
    let first = tokio::spawn(async move { first.query_drop(update(1, 1)).await });
    wait_for_session_state(&mut hand, "User sleep").await;
    cluster.increment_version();
    let freeze = freeze_command("s1", 3000);
    let behind = async {
        wait_for_session_state(&mut hand, "Waiting for global read lock").await;
        second.run(update(2, 8)).await;
    };
    let (reply, ()) = tokio::join!(cluster.send(0, freeze), behind);
    assert_refused_as(&reply.outcome, RejectionReason::Blocked);
    first.await.unwrap().unwrap();
    client.run("INSERT INTO w VALUES (3, 3)").await;
}

/// Waits until a session is in this state.
async fn wait_for_session_state(hand: &mut Conn, state: &str) {
    let query = format!(
        "SELECT COUNT(*) FROM performance_schema.threads WHERE processlist_state = '{state}'"
    );
    wait_until(state, async || hand.value::<u64>(&query).await > 0).await;
}

/// The number of binary logs after the newest one with an anonymous transaction.
async fn files_after_anonymous(client: &mut Conn) -> Option<usize> {
    let files: Vec<(String, u64, String)> = client.rows("SHOW BINARY LOGS").await;
    for (age, (file, ..)) in files.iter().rev().enumerate() {
        let query = format!("SHOW BINLOG EVENTS IN '{file}'");
        let events: Vec<(String, u64, String, u64, u64, Vec<u8>)> = client.rows(query).await;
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
        let mut client = cluster.admin(0).await;
        for number in 0..5 {
            let user = format!("u{session}_{number}");
            let sql = format!("CREATE USER {user}; FLUSH PRIVILEGES; FLUSH PRIVILEGES");
            client.run_verbatim(sql).await;
        }
    };
    let mut replica = cluster.admin(1).await;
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
