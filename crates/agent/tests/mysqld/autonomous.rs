//! Agent behavior without an operator (clustering.md, section 12). The tests observe agents as a
//! client, peer or probe, because opening the watch stream counts as an operator connection.

use std::time::{Duration, Instant};

use crate::tier::{
    Cluster, WAIT_TIMEOUT, received_gtids,
    writers::{assert_rows_present, start_writers, wait_for_writes},
};
use gtid::GtidSet;
use mysql_async::prelude::Queryable;
use nix::sys::signal::Signal;
use wire::{AgentState, Command, MysqldState, PeerStatus};

/// A write that is answered OK; how long that took.
async fn wait_until_writable(cluster: &Cluster, row: u64) -> Duration {
    let begun = Instant::now();
    let mut last = String::new();
    while begun.elapsed() < WAIT_TIMEOUT {
        let written = async {
            let mut client = cluster.instances[0].client().await?;
            let insert = format!("INSERT INTO w VALUES ({row})");
            client.query_drop(insert).await
        };
        match tokio::time::timeout(Duration::from_secs(20), written).await {
            Ok(Ok(())) => return begun.elapsed(),
            Ok(Err(error)) => last = error.to_string(),
            Err(_) => "a write waits".clone_into(&mut last),
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    panic!(
        "no writes: {last}\nlog: {}",
        cluster.instances[0].log_tail()
    );
}

async fn wait_for_log_message(cluster: &Cluster, ordinal: usize, words: &str) {
    let begun = Instant::now();
    while begun.elapsed() < WAIT_TIMEOUT {
        if cluster.instances[ordinal].log().contains(words) {
            return;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!(
        "{ordinal} does not say {words:?}\nlog: {}",
        cluster.instances[ordinal].log_tail()
    );
}

fn assert_resume_blocked(state: AgentState, because: &str) {
    assert!(
        matches!(state.mysqld, MysqldState::Gated { .. }),
        "{:?}",
        state.mysqld
    );
    let alone = state.autonomous.unwrap_or_default();
    let why = alone.blocked_reason.unwrap_or_default();
    assert!(why.contains(because), "{why:?} does not say {because:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn killed_primary_resumes_without_operator_or_data_loss() {
    let cluster = Cluster::start_writable(3).await;
    let topology = cluster.publish_topology(0, 1, &[1, 2]).await;
    let writers = start_writers(&cluster, 4).await;
    wait_for_writes(&writers, 100).await;
    cluster.instances[0].signal_mysqld(Signal::SIGKILL);
    let gap = wait_until_writable(&cluster, 1_000_000).await;
    eprintln!("killed to serving again, ten seconds of silence included: {gap:?}");

    let acknowledged = writers.finish().await;
    let mut client = cluster.instances[0].client().await.unwrap();
    assert_rows_present(&acknowledged, &mut client).await;
    let (_, metrics) = cluster.instances[0].probe("/metrics").await;
    assert!(
        !metrics.contains("resumed_alone_time_seconds 0"),
        "{metrics}"
    );

    // The operator that returns is told, and the ackers hold everything.
    let state = cluster.state(0).await;
    let alone = state.autonomous.clone().unwrap();
    assert_eq!(alone.resumed, Some(cluster.record_version()));
    assert_eq!((alone.blocked_reason, state.not_strict), (None, Vec::new()));
    // What it remembers of the record, for when that is lost (R4).
    let told = state
        .last_topology
        .map(|told| (told.cluster_uid, told.topology));
    assert_eq!(told, Some((crate::tier::CLUSTER_UID.to_owned(), topology)));
    let primary = cluster.server(0).await;
    assert!(primary.semi_sync.enabled && primary.semi_sync.k == 1);
    assert_eq!(primary.semi_sync.no_tx, 0);
    let all = primary.executed;
    for ordinal in [1, 2] {
        cluster
            .wait_for_server(ordinal, "everything", |server| {
                received_gtids(server).contains(&all)
            })
            .await;
    }
    // Until an order of a newer version.
    cluster.increment_version();
    let state = cluster.execute(0, Command::Peers).await;
    assert_eq!(state.autonomous, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn primary_does_not_resume_after_any_acker_was_fenced() {
    let mut cluster = Cluster::start_writable(3).await;
    cluster.publish_topology(0, 1, &[1, 2]).await;
    cluster.increment_epoch();
    cluster.execute(1, Command::Fence).await;
    // The fence outlives the agent.
    cluster.instances[1].signal_mysqld(Signal::SIGKILL);
    cluster.instances[1].kill_agent();
    cluster.instances[1].start();
    cluster.instances[0].signal_mysqld(Signal::SIGKILL);
    let seen = cluster.record_version().version;
    let because = format!(
        "instance 1 has seen version {seen}, and this agent {}",
        seen - 1
    );
    wait_for_log_message(&cluster, 0, &because).await;
    assert_resume_blocked(cluster.state(0).await, &because);
    assert!(cluster.instances[0].client().await.is_err());
}

#[tokio::test(flavor = "multi_thread")]
async fn primary_does_not_resume_without_enough_replicas() {
    let mut cluster = Cluster::start_writable(3).await;
    cluster.publish_topology(0, 1, &[1, 2]).await;
    for ordinal in [1, 2] {
        cluster.instances[ordinal].signal_mysqld(Signal::SIGKILL);
        cluster.instances[ordinal].kill_agent();
    }
    cluster.instances[0].signal_mysqld(Signal::SIGKILL);
    wait_for_log_message(
        &cluster,
        0,
        "1 of 2 ackers must follow it, 0 do: instance 1 does not answer",
    )
    .await;
    cluster.instances[1].start();
    wait_for_log_message(&cluster, 1, "no operator is connected; starting mysqld").await;
    wait_for_log_message(&cluster, 0, "instance 1 is stopped").await;
    assert_resume_blocked(cluster.state(0).await, "0 do: instance 1 is stopped");
    let replica = cluster.wait_for_server(1, "an answer", |_| true).await;
    assert!(replica.read_only && replica.offline);
    assert_eq!(
        replica.replication.unwrap().receiver,
        wire::ReceiverState::No
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn single_instance_resumes_unless_stopped_by_operator() {
    let mut cluster = Cluster::start_empty(1).await;
    cluster.bootstrap().await;
    cluster.execute(0, Command::Open { k: 0 }).await;
    cluster.execute(0, Command::EnsureApp).await;
    let mut client = cluster.instances[0].client().await.unwrap();
    client
        .query_drop("CREATE TABLE w (id BIGINT PRIMARY KEY)")
        .await
        .unwrap();
    cluster.publish_topology(0, 0, &[]).await;
    cluster.instances[0].signal_mysqld(Signal::SIGKILL);
    wait_until_writable(&cluster, 1).await;

    // The whole container.
    cluster.instances[0].signal_mysqld(Signal::SIGKILL);
    cluster.instances[0].kill_agent();
    cluster.instances[0].start();
    wait_until_writable(&cluster, 2).await;

    cluster.stop(0).await;
    wait_for_log_message(&cluster, 0, "the operator stopped mysqld").await;
    assert_resume_blocked(cluster.state(0).await, "the operator stopped mysqld");
}

#[tokio::test(flavor = "multi_thread")]
async fn peer_and_operator_routes_require_matching_certificates() {
    let cluster = Cluster::start_empty(1).await;
    cluster.bootstrap().await;
    let asked = &cluster.instances[0];
    let question = |uid: &str| {
        serde_json::to_vec(&wire::PeerStatusRequest {
            cluster_uid: uid.to_owned(),
        })
        .unwrap()
    };
    let ours = question(crate::tier::CLUSTER_UID);
    let peer = cluster.instance_client("shop-1");

    let (status, body) = asked
        .post(&peer, wire::PATH_PEER, ours.clone())
        .await
        .unwrap();
    assert_eq!(status, 200);
    let testimony: PeerStatus = serde_json::from_slice(&body).unwrap();
    let server = cluster.server(0).await;
    assert_eq!(
        testimony,
        PeerStatus {
            instance: "shop-0".to_owned(),
            incarnation: cluster.state(0).await.incarnation,
            highest_revision: cluster.record_version(),
            uuid: Some(server.uuid),
            received: Some(GtidSet::default()),
            replication: None,
        }
    );
    let (status, body) = asked
        .post(&peer, wire::PATH_PEER, question("another"))
        .await
        .unwrap();
    assert_eq!(
        (status, body),
        (
            409,
            format!("this agent belongs to cluster {}", crate::tier::CLUSTER_UID).into()
        )
    );
    let (status, _) = asked
        .post(&peer, wire::PATH_COMMAND, ours.clone())
        .await
        .unwrap();
    assert_eq!(status, 404, "an order of a peer");
    let operator = cluster.tls_client(wire::layout::OPERATOR_COMMON_NAME);
    let (status, _) = asked
        .post(&operator, wire::PATH_PEER, ours.clone())
        .await
        .unwrap();
    assert_eq!(status, 404, "a question of the operator");
    for stranger in [
        cluster.instance_client("other-1"),
        cluster.instance_client("shop-x"),
        cluster.instance_client(wire::layout::OPERATOR_COMMON_NAME),
        cluster.tls_client("shop-1"),
    ] {
        let answer = asked.post(&stranger, wire::PATH_PEER, ours.clone()).await;
        assert!(answer.is_err(), "{answer:?}");
    }
}
