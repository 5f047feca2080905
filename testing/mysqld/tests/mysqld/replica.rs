//! Relay logs and the replication applier on replicas.

use std::{
    ffi::OsStr,
    fs::File,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use crate::metrics::wait_until_ackers_disconnect;
use crate::tier::state::{exit_of, server_of};
use crate::tier::{Cluster, commands::assert_refused, received_gtids, sql::Sql};
use katazuke_core::observed::{ReplicationError, ReplicationErrorKind};
use mysql_async::{Conn, prelude::Queryable};
use nix::sys::signal::Signal;
use wire::{Command, MysqldState, ReceiverState, ServerState};

/// A client that reads on the replica and holds a lock that stops its applier.
async fn applier_blocked_by_a_client() -> (Cluster, Conn) {
    let (cluster, mut writer) = Cluster::start_with_table(2).await;
    let server = cluster.query_server(0).await;
    cluster.wait_for_executed(1, &server.executed).await;
    assert_eq!(cluster.instances[1].probe("/readyz").await.0, 503);
    cluster.execute(1, Command::ServeReads).await;
    assert_eq!(cluster.instances[1].probe("/readyz").await.0, 200);
    let mut reader = cluster.app(1).await;
    reader.run("LOCK TABLES w READ").await;
    for id in 0..20 {
        writer.run(format!("INSERT INTO w VALUES ({id})")).await;
    }
    let server = cluster.query_server(1).await;
    assert!(
        !server.executed.contains(&received_gtids(&server)),
        "acknowledged, received, not applied"
    );
    (cluster, reader)
}

#[tokio::test(flavor = "multi_thread")]
async fn catch_up_kills_client_that_blocks_applier() {
    let (cluster, mut reader) = applier_blocked_by_a_client().await;
    cluster.instances[0].signal_mysqld(Signal::SIGKILL);
    cluster.increment_epoch();
    cluster.execute(1, Command::Fence).await;
    let until = received_gtids(&cluster.server(1).await);
    let early = cluster.send(1, Command::Promote { until, k: 0 }).await;
    assert_refused(&early.outcome);
    let begun = Instant::now();
    cluster.start_job(1, Command::CatchUp).await;
    let state = cluster.wait_for_job_end(1).await;
    assert_eq!(state.job_failure, None);
    assert!(
        begun.elapsed() > Duration::from_secs(3),
        "clients have some time first"
    );
    assert!(
        reader.query_drop("DO 1").await.is_err(),
        "the client was not what blocked"
    );
    let until = "00000000-0000-0000-0000-000000000001:1".parse().unwrap();
    let beyond = cluster.send(1, Command::Promote { until, k: 0 }).await;
    assert_refused(&beyond.outcome);
    cluster.promote(1, 0).await;
    cluster.enable_writes(1, 0).await;
    let mut client = cluster.app(1).await;
    let rows: u32 = client.value("SELECT COUNT(*) FROM w").await;
    assert_eq!(rows, 20);
}

#[tokio::test(flavor = "multi_thread")]
async fn saves_and_discards_errant_relay_log_transactions() {
    let (cluster, _reader) = applier_blocked_by_a_client().await;
    let kept = cluster.server(1).await.executed;
    cluster.instances[0].signal_mysqld(Signal::SIGKILL);
    // The agent's Kill command is unsuitable: offline_mode would disconnect the reader, and the
    // applier would get its lock before the SIGKILL.
    cluster.kill_mysqld(1).await;
    let state = cluster.boot(1).await;
    let server = server_of(&state);
    let tail = received_gtids(&server).subtract(&kept);
    assert_eq!(tail.count(), 20, "relay logs outlive a kill");
    let replication = server.replication.as_ref().unwrap();
    assert!(
        replication.receiver == ReceiverState::No && !replication.applier,
        "stopped after a boot"
    );
    cluster.increment_epoch();
    let after = cluster
        .execute(1, Command::DiscardRelayLogs { kept: kept.clone() })
        .await;
    assert_ne!(after.incarnation, state.incarnation);
    let server = server_of(&after);
    assert_eq!(server.replication, None);
    assert_eq!(received_gtids(&server), kept);
    cluster.execute(1, Command::Kill).await;
    let state = cluster.state(1).await;
    assert_eq!(state.archives.len(), 1);
    assert_eq!(state.archives[0].gtids, tail);
    assert!(state.archives[0].bytes > 0);
    assert_eq!(
        state.archives[0].reason,
        wire::RollbackArchiveReason::Discard
    );
    assert_eq!(state.archives[0].kept, kept);
}

/// Returns the relay logs, oldest first.
fn relay_logs(data: &Path) -> Vec<PathBuf> {
    let mut logs: Vec<PathBuf> = std::fs::read_dir(data)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.file_stem() == Some(OsStr::new(wire::layout::RELAY_LOG_BASENAME)))
        .filter(|path| path.extension() != Some(OsStr::new("index")))
        .collect();
    logs.sort();
    logs
}

/// Corrupts bytes in the second-to-last relay log.
fn corrupt_relay_log(data: &Path, before_the_end: u64, bytes: usize) {
    let logs = relay_logs(data);
    let log = &logs[logs.len() - 2];
    let at = std::fs::metadata(log).unwrap().len() - before_the_end;
    let file = File::options().write(true).open(log).unwrap();
    file.write_all_at(&vec![0xa5; bytes], at).unwrap();
}

/// mysqld repairs damage at the end of the last relay log on startup (fact 12).
async fn rotate_relay_log(cluster: &Cluster) {
    let mut hand = cluster.admin(1).await;
    hand.run("FLUSH LOCAL RELAY LOGS").await;
}

/// With fsynced acknowledgements, only this counter invalidates a replica's relay logs.
fn data_loss_suffix(incarnation: &str) -> &str {
    incarnation.split_once('+').map_or("", |(_, losses)| losses)
}

/// In the body of an event, over several, or at the beginning of the file.
#[tokio::test(flavor = "multi_thread")]
async fn relay_log_truncation_at_startup_renews_incarnation() {
    for (before_the_end, bytes) in [(900, 8), (2000, 700), (5000, 1500)] {
        let (cluster, _reader) = applier_blocked_by_a_client().await;
        let everything = received_gtids(&cluster.query_server(1).await);
        rotate_relay_log(&cluster).await;
        let before = cluster.state(1).await.incarnation;
        cluster.instances[1].signal_mysqld(Signal::SIGSTOP);
        let data = cluster.instances[1].path("volume/data");
        corrupt_relay_log(&data, before_the_end, bytes);
        cluster.kill_mysqld(1).await;
        let booted = cluster.boot(1).await;
        let server = server_of(&booted);
        let lost = everything.subtract(&received_gtids(&server));
        assert!(!lost.is_empty(), "{bytes} bytes did no damage");
        assert_ne!(booted.incarnation, before, "it lost {lost}");
        assert_ne!(
            data_loss_suffix(&booted.incarnation),
            data_loss_suffix(&before),
            "also where ACKs are fsynced"
        );
        cluster.start_replication(1, 0).await;
        cluster.wait_for_executed(1, &everything).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn corrupt_relay_logs_are_reported_and_refetched() {
    let cluster = Cluster::start_writable(2).await;
    let mut hand = cluster.admin(1).await;
    // A running applier has already read the events that it has not applied.
    hand.run("STOP REPLICA SQL_THREAD").await;
    let mut writer = cluster.app(0).await;
    writer.run("CREATE TABLE w (id BIGINT PRIMARY KEY)").await;
    for id in 0..20 {
        writer.run(format!("INSERT INTO w VALUES ({id})")).await;
    }
    let everything = cluster.query_server(0).await.executed;
    rotate_relay_log(&cluster).await;
    corrupt_relay_log(&cluster.instances[1].path("volume/data"), 900, 8);
    hand.run("START REPLICA SQL_THREAD").await;
    let damaged = |server: &ServerState| {
        let replication = server.replication.as_ref();
        let error = replication.and_then(|replication| replication.applier_error.clone());
        error.is_some_and(|error| error.starts_with("13121 "))
    };
    let server = cluster.wait_for_server(1, "the damage", damaged).await;
    assert!(!server.executed.contains(&everything));
    let before = cluster.state(1).await.incarnation;
    let kept = everything.clone();
    let after = cluster.execute(1, Command::DiscardRelayLogs { kept }).await;
    assert_ne!(after.incarnation, before, "it proves nothing any more");
    assert!(after.archives.is_empty(), "the source has all of it");
    cluster.start_replication(1, 0).await;
    cluster.wait_for_executed(1, &everything).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn watch_stream_sends_heartbeats_and_reports_exit() {
    let cluster = Cluster::start_writable(1).await;
    let mut watch = cluster.instances[0].watch().await.unwrap();
    assert!(
        watch.next().await.unwrap().state.is_some(),
        "full state first"
    );
    let mut silences = Vec::new();
    for _frame in 0..31 {
        let before = Instant::now();
        watch.next().await.unwrap();
        silences.push(before.elapsed());
    }
    silences.sort();
    eprintln!("silences {silences:?}");
    // Use the typical interval, because a busy machine may delay one frame. The stream itself fails
    // if a gap exceeds the operator's timeout.
    assert!(silences[15] < Duration::from_secs(1), "{silences:?}");
    cluster.instances[0].signal_mysqld(Signal::SIGKILL);
    let killed = Instant::now();
    loop {
        let frame = watch.next().await.unwrap();
        let gone = |state: &wire::AgentState| matches!(state.mysqld, MysqldState::Gated { .. });
        if frame.state.is_some_and(|state| gone(&state)) {
            break;
        }
        assert!(
            killed.elapsed() < crate::tier::WAIT_TIMEOUT,
            "no word of the exit"
        );
    }
    eprintln!("exit told after {:?}", killed.elapsed());
}

#[tokio::test(flavor = "multi_thread")]
async fn restarting_applier_keeps_acks_enabled() {
    let cluster = Cluster::start_writable(2).await;
    let mut hand = cluster.admin(1).await;
    hand.run("STOP REPLICA SQL_THREAD").await;
    let mut writer = cluster.app(0).await;
    writer.run("CREATE TABLE w (id BIGINT)").await;
    // The operator's observation is stale: the replica has received more since.
    let act = Command::Follow {
        source: cluster.endpoint(0).await,
        within: gtid::GtidSet::default(),
        acknowledge: false,
        defer_applier: false,
    };
    cluster.execute(1, act).await;
    let server = cluster
        .wait_for_server(1, "an applier that runs", |server| {
            server.replication.as_ref().is_some_and(|r| r.applier)
        })
        .await;
    let replication = server.replication.unwrap();
    assert!(replication.semi_sync_enabled && replication.semi_sync_active);
}

/// A deadlock: an account statement waits for an acknowledgement and blocks all logins (fact 7),
/// including that of the restarted semi-sync replica.
#[tokio::test(flavor = "multi_thread")]
async fn primary_restart_resolves_account_statement_deadlock() {
    let cluster = Cluster::start_writable(2).await;
    let mut hand = cluster.admin(0).await;
    cluster.execute(1, Command::Fence).await;
    wait_until_ackers_disconnect(&mut hand).await;
    let waiting = tokio::spawn(async move { hand.query_drop("CREATE USER x").await });
    cluster.wait_for_blocked_commit(0).await;
    cluster.increment_version();
    cluster.follow(1, 0).await;
    cluster
        .wait_for_server(1, "kept out", |server| {
            let replication = server.replication.as_ref();
            let error = replication.and_then(|it| it.receiver_error.as_deref());
            error.is_some_and(|text| {
                ReplicationError::parse(text).kind == ReplicationErrorKind::HandshakeTimeout
            })
        })
        .await;
    assert!(!waiting.is_finished());

    let state = cluster.stop(0).await;
    let exit = exit_of(&state);
    assert_eq!(exit.signal, Some(9), "a shutdown answers OK to who waits");
    assert!(waiting.await.unwrap().is_err());
    cluster.execute(0, Command::Resume).await;
    let primary = cluster.wait_for_server(0, "an answer", |_| true).await;
    cluster.wait_for_received(1, &primary.executed).await;
}

/// A manual reset discards acknowledged transactions, which may have no other replica copy until
/// they are received again.
#[tokio::test(flavor = "multi_thread")]
async fn manual_relay_log_reset_renews_incarnation() {
    let cluster = Cluster::start_writable(2).await;
    let before = cluster.state(1).await.incarnation;
    let mut admin = cluster.admin(1).await;
    admin.run("STOP REPLICA SQL_THREAD").await;
    let mut client = cluster.app(0).await;
    let create = "CREATE TABLE w (id BIGINT PRIMARY KEY)";
    client.run(create).await;
    let backlog = cluster.query_server(0).await.executed;
    cluster.wait_for_received(1, &backlog).await;
    admin.run("STOP REPLICA").await;
    admin.run("RESET REPLICA").await;
    let state = cluster
        .wait_for_state(1, "less than before", |state| match &state.mysqld {
            MysqldState::Running { server } => !received_gtids(server).contains(&backlog),
            MysqldState::Gated { .. } | MysqldState::Starting => false,
        })
        .await;
    assert_ne!(state.incarnation, before);
    assert_ne!(
        data_loss_suffix(&state.incarnation),
        data_loss_suffix(&before)
    );
    admin.run("START REPLICA").await;
    cluster.wait_for_received(1, &backlog).await;
    let incarnation = cluster.state(1).await.incarnation;
    assert_eq!(incarnation, state.incarnation, "once");
    // The agent's commands also discard relay logs, once they are fully applied.
    cluster.attach(1, 0).await;
    cluster.kill_mysqld(0).await;
    cluster.increment_epoch();
    cluster.promote(1, 0).await;
    assert_eq!(cluster.state(1).await.incarnation, incarnation);
}

/// A replica with a filter reports all GTIDs as executed although it lacks rows.
#[tokio::test(flavor = "multi_thread")]
async fn replication_filter_is_reported_even_after_removal() {
    let cluster = Cluster::start_writable(2).await;
    let mut admin = cluster.admin(1).await;
    let told =
        |server: &ServerState| server.filtered.as_deref() == Some("Replicate_Ignore_DB=shop");
    assert!(!told(&cluster.query_server(1).await));
    let filter = async |admin: &mut Conn, databases: &str| {
        for statement in [
            "STOP REPLICA SQL_THREAD",
            &format!("CHANGE REPLICATION FILTER REPLICATE_IGNORE_DB=({databases})"),
            "START REPLICA SQL_THREAD",
        ] {
            admin.run(statement).await;
        }
    };
    filter(&mut admin, "shop").await;
    cluster.wait_for_server(1, "the filter", told).await;
    filter(&mut admin, "").await;
    assert!(told(&cluster.query_server(1).await), "the rows stay away");
    cluster.kill_mysqld(1).await;
    cluster.boot(1).await;
    assert!(
        told(&cluster.query_server(1).await),
        "nor does a boot bring them"
    );
}
