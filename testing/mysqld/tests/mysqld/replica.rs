//! Relay logs and the replication applier on replicas.

use std::{
    ffi::OsStr,
    fs::File,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use crate::{
    metrics::wait_until_ackers_disconnect,
    tier::{Cluster, received_gtids},
};
use katazuke_core::observed::{ReplicationError, ReplicationErrorKind};
use mysql_async::{Conn, prelude::Queryable};
use nix::sys::signal::Signal;
use wire::{Command, CommandOutcome, MysqldState, ReceiverState, ServerState};

/// A client that reads on the replica and holds a lock that stops its applier.
async fn applier_blocked_by_a_client() -> (Cluster, Conn) {
    let cluster = Cluster::start_writable(2).await;
    let mut writer = cluster.instances[0].client().await.unwrap();
    writer
        .query_drop("CREATE TABLE w (id BIGINT PRIMARY KEY)")
        .await
        .unwrap();
    let executed = cluster.execute(0, Command::Peers).await;
    let MysqldState::Running { server } = executed.mysqld else {
        panic!("runs")
    };
    cluster
        .wait_for_server(1, "the table", |replica| {
            replica.executed.contains(&server.executed)
        })
        .await;
    assert_eq!(cluster.instances[1].probe("/readyz").await.0, 503);
    cluster.execute(1, Command::ServeReads).await;
    assert_eq!(cluster.instances[1].probe("/readyz").await.0, 200);
    let mut reader = cluster.instances[1].client().await.unwrap();
    reader.query_drop("LOCK TABLES w READ").await.unwrap();
    for id in 0..20 {
        writer
            .query_drop(format!("INSERT INTO w VALUES ({id})"))
            .await
            .unwrap();
    }
    let state = cluster.execute(1, Command::Peers).await;
    let MysqldState::Running { server } = state.mysqld else {
        panic!("runs")
    };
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
    let early = cluster
        .send(
            1,
            Command::Promote {
                until: received_gtids(&cluster.server(1).await),
                k: 0,
            },
        )
        .await;
    assert!(
        matches!(early.outcome, CommandOutcome::Refused { .. }),
        "{:?}",
        early.outcome
    );
    let begun = Instant::now();
    assert_eq!(
        cluster.send(1, Command::CatchUp).await.outcome,
        CommandOutcome::Started
    );
    let state = cluster
        .wait_for_state(1, "everything applied", |state| state.job.is_none())
        .await;
    assert_eq!(state.job_failure, None);
    assert!(
        begun.elapsed() > Duration::from_secs(3),
        "clients have some time first"
    );
    assert!(
        reader.query_drop("DO 1").await.is_err(),
        "the client was not what blocked"
    );
    let unknown = "00000000-0000-0000-0000-000000000001:1".parse().unwrap();
    let beyond = cluster
        .send(
            1,
            Command::Promote {
                until: unknown,
                k: 0,
            },
        )
        .await;
    assert!(
        matches!(beyond.outcome, CommandOutcome::Refused { .. }),
        "{:?}",
        beyond.outcome
    );
    cluster.promote(1, 0).await;
    cluster.enable_writes(1, 0).await;
    let mut client = cluster.instances[1].client().await.unwrap();
    let rows: Option<u32> = client.query_first("SELECT COUNT(*) FROM w").await.unwrap();
    assert_eq!(rows, Some(20));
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
    let MysqldState::Running { server } = &state.mysqld else {
        panic!("runs")
    };
    let tail = received_gtids(server).subtract(&kept);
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
    let MysqldState::Running { server } = after.mysqld else {
        panic!("runs")
    };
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
    let mut hand = cluster.instances[1].admin_client().await.unwrap();
    hand.query_drop("FLUSH LOCAL RELAY LOGS").await.unwrap();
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
        let MysqldState::Running { server } = &booted.mysqld else {
            panic!("runs")
        };
        let lost = everything.subtract(&received_gtids(server));
        assert!(!lost.is_empty(), "{bytes} bytes did no damage");
        assert_ne!(booted.incarnation, before, "it lost {lost}");
        assert_ne!(
            data_loss_suffix(&booted.incarnation),
            data_loss_suffix(&before),
            "also where ACKs are fsynced"
        );
        cluster.start_replication(1, 0).await;
        cluster
            .wait_for_server(1, "what it received anew", |server| {
                server.executed.contains(&everything)
            })
            .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn corrupt_relay_logs_are_reported_and_refetched() {
    let cluster = Cluster::start_writable(2).await;
    let mut hand = cluster.instances[1].admin_client().await.unwrap();
    // A running applier has already read the events that it has not applied.
    hand.query_drop("STOP REPLICA SQL_THREAD").await.unwrap();
    let mut writer = cluster.instances[0].client().await.unwrap();
    writer
        .query_drop("CREATE TABLE w (id BIGINT PRIMARY KEY)")
        .await
        .unwrap();
    for id in 0..20 {
        writer
            .query_drop(format!("INSERT INTO w VALUES ({id})"))
            .await
            .unwrap();
    }
    let everything = cluster.query_server(0).await.executed;
    rotate_relay_log(&cluster).await;
    corrupt_relay_log(&cluster.instances[1].path("volume/data"), 900, 8);
    hand.query_drop("START REPLICA SQL_THREAD").await.unwrap();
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
    cluster
        .wait_for_server(1, "what it received anew", |server| {
            server.executed.contains(&everything)
        })
        .await;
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
    let mut hand = cluster.instances[1].admin_client().await.unwrap();
    hand.query_drop("STOP REPLICA SQL_THREAD").await.unwrap();
    let mut writer = cluster.instances[0].client().await.unwrap();
    writer
        .query_drop("CREATE TABLE w (id BIGINT)")
        .await
        .unwrap();
    // The operator's observation is stale: the replica has received more since.
    let act = Command::Follow {
        source: cluster.endpoint(0).await,
        within: gtid::GtidSet::default(),
        acknowledge: false,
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
    let mut hand = cluster.instances[0].admin_client().await.unwrap();
    cluster.execute(1, Command::Fence).await;
    wait_until_ackers_disconnect(&mut hand).await;
    let waiting = tokio::spawn(async move { hand.query_drop("CREATE USER x").await });
    cluster
        .wait_for_server(0, "a waiter", |server| server.semi_sync.waiting > 0)
        .await;
    cluster.increment_version();
    let server = cluster.server(0).await;
    let follow = Command::Follow {
        source: cluster.endpoint(0).await,
        within: server.executed.union(&server.last_binlog_gtids),
        acknowledge: false,
    };
    cluster.execute(1, follow).await;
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
    let MysqldState::Gated {
        last_exit: Some(exit),
    } = state.mysqld
    else {
        panic!("{:?}", state.mysqld)
    };
    assert_eq!(exit.signal, Some(9), "a shutdown answers OK to who waits");
    assert!(waiting.await.unwrap().is_err());
    cluster.execute(0, Command::Resume).await;
    let primary = cluster.wait_for_server(0, "an answer", |_| true).await;
    cluster
        .wait_for_server(1, "what had waited", |server| {
            received_gtids(server).contains(&primary.executed)
        })
        .await;
}

/// A manual reset discards acknowledged transactions, which may have no other replica copy until
/// they are received again.
#[tokio::test(flavor = "multi_thread")]
async fn manual_relay_log_reset_renews_incarnation() {
    let cluster = Cluster::start_writable(2).await;
    let before = cluster.state(1).await.incarnation;
    let mut admin = cluster.instances[1].admin_client().await.unwrap();
    admin.query_drop("STOP REPLICA SQL_THREAD").await.unwrap();
    let mut client = cluster.instances[0].client().await.unwrap();
    let create = "CREATE TABLE w (id BIGINT PRIMARY KEY)";
    client.query_drop(create).await.unwrap();
    let backlog = cluster.query_server(0).await.executed;
    cluster
        .wait_for_server(1, "the backlog", |s| received_gtids(s).contains(&backlog))
        .await;
    admin.query_drop("STOP REPLICA").await.unwrap();
    admin.query_drop("RESET REPLICA").await.unwrap();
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
    admin.query_drop("START REPLICA").await.unwrap();
    cluster
        .wait_for_server(1, "received again", |s| {
            received_gtids(s).contains(&backlog)
        })
        .await;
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
    let mut admin = cluster.instances[1].admin_client().await.unwrap();
    let told =
        |server: &ServerState| server.filtered.as_deref() == Some("Replicate_Ignore_DB=shop");
    assert!(!told(&cluster.query_server(1).await));
    let filter = async |admin: &mut Conn, databases: &str| {
        for statement in [
            "STOP REPLICA SQL_THREAD",
            &format!("CHANGE REPLICATION FILTER REPLICATE_IGNORE_DB=({databases})"),
            "START REPLICA SQL_THREAD",
        ] {
            admin.query_drop(statement).await.unwrap();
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
