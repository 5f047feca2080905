//! Acknowledged writes survive when the primary crashes, hangs or is disconnected.

use std::time::Instant;

use crate::tier::commands::assert_refused_as;
use crate::tier::state::{data_of, exit_of, server_of};
use crate::tier::writers::{assert_rows_present, start_writers, wait_for_writes};
use crate::tier::{Cluster, WAIT_TIMEOUT, received_gtids, sql::Sql, wait::retry};
use gtid::GtidSet;
use mysql_async::prelude::Queryable;
use nix::sys::signal::Signal;
use wire::{Command, MysqldState, ReceiverState, RejectionReason, VolumeState};

#[tokio::test(flavor = "multi_thread")]
async fn failover_under_load_loses_no_acknowledged_write() {
    let cluster = Cluster::start_writable(3).await;
    let writers = start_writers(&cluster, 8).await;
    wait_for_writes(&writers, 200).await;
    cluster.instances[0].signal_mysqld(Signal::SIGKILL);
    let killed = Instant::now();
    cluster.wait_until_gated(0).await;
    eprintln!("exit seen after {:?}", killed.elapsed());
    cluster.increment_epoch();

    // Fence both replicas (fo-1), then promote the one that received more.
    let mut r = Vec::new();
    for ordinal in [1, 2] {
        let state = cluster.execute(ordinal, Command::Fence).await;
        r.push(received_gtids(&server_of(&state)));
    }
    let (new, other) = if r[0].contains(&r[1]) { (1, 2) } else { (2, 1) };
    let promoting = cluster.promote(new, 1).await;
    cluster.attach(other, new).await;
    let opening = cluster.enable_writes(new, 1).await;
    eprintln!(
        "fence to promoted {promoting:?}, open {opening:?}, killed to open {:?}",
        killed.elapsed()
    );

    let acknowledged = writers.finish().await;
    let mut client = cluster.app(new).await;
    assert_rows_present(&acknowledged, &mut client).await;
    client.run("INSERT INTO w VALUES (1000000)").await;
    assert_eq!(cluster.server(new).await.semi_sync.no_tx, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn former_primary_reports_errant_transactions_and_rejoins_by_clone() {
    let mut cluster = Cluster::start_writable(2).await;
    let deposed = cluster.uuid(0).await;
    // No replica can acknowledge this commit.
    let mut client = cluster.app(0).await;
    client.run("CREATE TABLE w (id BIGINT PRIMARY KEY)").await;
    cluster.increment_epoch();
    cluster.execute(1, Command::Fence).await;
    let waiting = tokio::spawn(async move { client.query_drop("INSERT INTO w VALUES (7)").await });
    cluster.wait_for_blocked_commit(0).await;
    cluster.instances[0].signal_mysqld(Signal::SIGKILL);
    cluster.promote(1, 0).await;
    cluster.enable_writes(1, 0).await;
    assert!(
        waiting.await.unwrap().is_err(),
        "a write without a copy was answered OK"
    );

    let kept = cluster.server(1).await.executed;
    let state = cluster.wait_until_gated(0).await;
    let on_disk = data_of(&state);
    let tail = on_disk.binlog.subtract(&kept);
    assert_eq!(tail.count(), 1, "the waiter's transaction: {tail}");
    let last = on_disk.last_binlogs.last().unwrap();
    assert!(last.in_use && !last.stopped && !last.unparsable, "{last:?}");
    cluster.execute(0, Command::FenceSelf).await;
    let resumed = cluster.send(0, Command::Resume).await.outcome;
    assert_refused_as(&resumed, RejectionReason::WrongState);

    // The fence outlives the agent.
    cluster.instances[0].restart_agent();
    let state = cluster.wait_for_data(0).await;
    assert!(state.self_fenced.is_some());
    let resumed = cluster.send(0, Command::Resume).await.outcome;
    assert_refused_as(&resumed, RejectionReason::WrongState);

    rejoin_by_clone(&cluster, &state.incarnation, &kept, &tail).await;
    assert_ne!(cluster.uuid(0).await, deposed);
}

/// Saves the unacknowledged transactions of instance 0 and re-clones it.
async fn rejoin_by_clone(cluster: &Cluster, incarnation: &str, kept: &GtidSet, tail: &GtidSet) {
    let state = cluster
        .execute(
            0,
            Command::Discard {
                epoch: 1,
                kept: kept.clone(),
            },
        )
        .await;
    assert_eq!(state.volume, VolumeState::Empty);
    assert_ne!(
        state.incarnation, incarnation,
        "relay logs and data are gone"
    );
    assert_eq!(state.archives.len(), 1);
    assert_eq!(state.archives[0].gtids, *tail);
    assert_eq!(
        state.archives[0].reason,
        wire::RollbackArchiveReason::Reclone
    );
    assert_eq!(state.archives[0].kept, *kept);
    let cloning = Instant::now();
    cluster.start_clone(0, 1).await;
    cluster.join(0, 1).await;
    eprintln!("cloned and attached in {:?}", cloning.elapsed());
    assert!(kept.contains(&cluster.server(0).await.executed));
}

/// After an aborted failover or an HA record rebuild, the fenced instance can be the primary again,
/// possibly in the same epoch.
#[tokio::test(flavor = "multi_thread")]
async fn self_fenced_primary_resumes_at_later_version_of_same_epoch() {
    let cluster = Cluster::start_writable(1).await;
    cluster.increment_version();
    cluster.fence_self(0).await;
    let resumed = cluster.send(0, Command::Resume).await.outcome;
    assert_refused_as(&resumed, RejectionReason::WrongState);
    cluster.increment_version();
    cluster.execute(0, Command::Resume).await;
    cluster.wait_for_server(0, "an answer", |_| true).await;
    cluster.enable_writes(0, 0).await;
    let state = cluster.state(0).await;
    assert_eq!(state.not_strict, vec![1], "what it noted still counts");
}

#[tokio::test(flavor = "multi_thread")]
async fn rejects_stale_command_even_after_restart() {
    let mut cluster = Cluster::start_empty(1).await;
    let old = cluster.record_version();
    cluster.increment_version();
    cluster.increment_version();
    cluster.initialize().await;
    let uuid = Some(cluster.uuid(0).await);
    let reply = cluster
        .send_with_preconditions(0, uuid, old, Command::Boot)
        .await;
    assert_refused_as(&reply.outcome, RejectionReason::Stale);
    cluster.instances[0].restart_agent();
    cluster.wait_for_data(0).await;
    for act in [Command::Boot, Command::Peers, Command::FenceSelf] {
        let reply = cluster.send_with_preconditions(0, uuid, old, act).await;
        assert_refused_as(&reply.outcome, RejectionReason::Stale);
        assert_eq!(reply.state.highest_revision, cluster.record_version());
        assert_eq!(
            reply.state.self_fenced, None,
            "refused, and nothing changed"
        );
    }
    let stranger = "00000000-0000-0000-0000-000000000001".parse().unwrap();
    let reply = cluster
        .send_with_preconditions(0, Some(stranger), cluster.record_version(), Command::Boot)
        .await;
    assert_refused_as(&reply.outcome, RejectionReason::NotMe);
    assert!(matches!(reply.state.mysqld, MysqldState::Gated { .. }));
    assert_only_operator_can_send_commands(&cluster, uuid).await;
}

async fn assert_only_operator_can_send_commands(cluster: &Cluster, uuid: Option<gtid::Uuid>) {
    for name in ["shop-1", "anybody"] {
        let order = wire::CommandRequest {
            cluster_uid: crate::tier::CLUSTER_UID.to_owned(),
            uuid,
            revision: cluster.record_version(),
            peers: Vec::new(),
            topology: None,
            acknowledge: wire::DurabilityLevel::Received,
            command: Command::Boot,
        };
        let answer = cluster.instances[0]
            .try_send_as(&cluster.tls_client(name), &order)
            .await;
        assert!(answer.is_err(), "an order of {name} was taken: {answer:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_orphaned_mysqld_keeps_the_volume_locked() {
    let mut cluster = Cluster::start_bootstrapped(1).await;
    let orphan = cluster.instances[0].mysqld_pid();
    cluster.instances[0].restart_agent();
    let state = cluster.wait_for_state(0, "answer", |_| true).await;
    assert_eq!(state.volume, VolumeState::Locked);
    let reply = cluster
        .send_with_preconditions(0, None, cluster.record_version(), Command::Boot)
        .await;
    assert_refused_as(&reply.outcome, RejectionReason::WrongState);
    nix::sys::signal::kill(orphan, Signal::SIGKILL).unwrap();
    let state = cluster.wait_for_data(0).await;
    assert!(
        matches!(state.mysqld, MysqldState::Gated { .. }),
        "boots only on order"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn hung_primary_is_detected_and_fenced() {
    let cluster = Cluster::start_writable(2).await;
    let silent = |frame: &wire::WatchFrame| frame.source_silent_milliseconds.unwrap_or_default();
    assert!(silent(&cluster.instances[1].frame().await.unwrap()) < 1500);
    cluster.instances[0].signal_mysqld(Signal::SIGSTOP);
    retry(async || {
        let primary = cluster.instances[0].frame().await.unwrap();
        let acker = cluster.instances[1].frame().await.unwrap();
        // After replica_net_timeout, the receiver thread keeps reconnecting.
        let is_detected = primary.unanswered_milliseconds > 2000 && silent(&acker) > 7000;
        is_detected
            .then_some(())
            .ok_or(format!("{primary:?} {acker:?}"))
    })
    .await;
    let state = cluster.state(0).await;
    assert!(
        matches!(state.mysqld, MysqldState::Running { .. }),
        "frozen is not gone"
    );
    cluster.increment_epoch();
    let begun = Instant::now();
    let state = cluster.execute(1, Command::Fence).await;
    eprintln!("fence of a knocking receiver took {:?}", begun.elapsed());
    let replication = server_of(&state).replication.unwrap();
    assert!(replication.receiver == ReceiverState::No && !replication.semi_sync_enabled);
    let begun = Instant::now();
    let state = cluster.fence_self(0).await;
    eprintln!("the fence of a frozen server took {:?}", begun.elapsed());
    assert_eq!(exit_of(&state).signal, Some(9));
}

#[tokio::test(flavor = "multi_thread")]
async fn enabling_acks_unblocks_already_received_commits() {
    let cluster = Cluster::start_writable(2).await;
    let (waiting, primary) = cluster.start_blocked_commit().await;
    cluster.increment_version();
    // The replica receives the waiting commit without acknowledging it.
    cluster.start_replication(1, 0).await;
    cluster
        .wait_for_received(1, &primary.last_binlog_gtids)
        .await;
    cluster.admit(1, 0).await;
    let answered = tokio::time::timeout(WAIT_TIMEOUT, waiting).await;
    answered.expect("the client is answered").unwrap().unwrap();
    assert_eq!(cluster.server(0).await.semi_sync.no_tx, 0);
    assert_eq!(cluster.state(0).await.not_strict, Vec::<u64>::new());
}

/// Clients that give up and try again leave their sessions waiting in the server.
#[tokio::test(flavor = "multi_thread")]
async fn client_connection_exhaustion_does_not_block_acker() {
    let (cluster, _client) = Cluster::start_with_table(2).await;
    cluster.execute(1, Command::Fence).await;
    cluster.increment_version();
    let mut waiting = tokio::task::JoinSet::new();
    let refused = loop {
        match cluster.instances[0].client().await {
            Ok(mut client) => {
                let insert = format!("INSERT INTO w VALUES ({})", waiting.len());
                waiting.spawn(async move { client.query_drop(insert).await });
            }
            Err(mysql_async::Error::Server(said)) => break said,
            Err(other) => panic!("{other}"),
        }
    };
    assert_eq!(refused.code, 1203, "{refused}");
    cluster.start_replication(1, 0).await;
    cluster.wait_for_receiver(1).await;
    cluster.admit(1, 0).await;
    let answered = tokio::time::timeout(WAIT_TIMEOUT, waiting.join_all()).await;
    for told in answered.expect("all are answered") {
        told.unwrap();
    }
}

/// A dead replica's connection looks alive for minutes. The agent's unblocking writes then wait
/// too, and must not exhaust the connections that a returning replica needs.
#[tokio::test(flavor = "multi_thread")]
async fn hung_acker_does_not_leak_agent_connections() {
    // The checks of accounts, logins, events, table keys, MEMORY tables and query logs each keep one
    // connection.
    const BACKGROUND_CHECKS: u64 = 6;
    const MAX_AGENT_CONNECTIONS: u64 = 4 + BACKGROUND_CHECKS;
    let (cluster, mut client) = Cluster::start_with_table(2).await;
    let mut admin = cluster.admin(0).await;
    cluster.instances[1].signal_mysqld(Signal::SIGSTOP);
    let waiting = tokio::spawn(async move { client.query_drop("INSERT INTO w VALUES (1)").await });
    cluster
        .wait_for_server(0, "hopeless commit", |server| server.semi_sync.stalled)
        .await;
    let ours = "SELECT COUNT(*) FROM performance_schema.threads \
         WHERE processlist_user = 'katazuke_agent'";
    let ours: u64 = admin.value(ours).await;
    assert!(ours <= MAX_AGENT_CONNECTIONS, "{ours} connections");
    assert!(!waiting.is_finished());
    cluster.instances[1].signal_mysqld(Signal::SIGCONT);
    let answered = tokio::time::timeout(WAIT_TIMEOUT, waiting).await;
    answered.expect("the client is answered").unwrap().unwrap();
    cluster
        .wait_for_server(0, "commit", |server| !server.semi_sync.stalled)
        .await;
}
