//! Agent behavior without an operator (clustering.md, section 12). The tests observe agents as a
//! client, peer or probe, because opening the watch stream counts as an operator connection.

use std::time::{Duration, Instant};

use crate::tier::wait::{retry, wait_until};
use crate::tier::writers::{assert_rows_present, start_writers, wait_for_writes};
use crate::tier::{Cluster, sql::Sql};
use gtid::GtidSet;
use mysql_async::prelude::Queryable;
use nix::sys::signal::Signal;
use wire::{AgentState, Command, MysqldState, PeerStatus};

/// Retries a write until it commits, and returns the elapsed time.
async fn wait_until_writable(cluster: &Cluster, row: u64) -> Duration {
    let started = Instant::now();
    retry(async || {
        let written = async {
            let mut client = cluster.instances[0].client().await?;
            let insert = format!("INSERT INTO w VALUES ({row})");
            client.query_drop(insert).await
        };
        match tokio::time::timeout(Duration::from_secs(20), written).await {
            Ok(result) => result.map_err(|error| error.to_string()),
            Err(_) => Err("a write waits".to_owned()),
        }
    })
    .await;
    started.elapsed()
}

async fn wait_for_log_message(cluster: &Cluster, ordinal: usize, message: &str) {
    let is_logged = async || cluster.instances[ordinal].log().contains(message);
    wait_until(&format!("{message:?} in the log of {ordinal}"), is_logged).await;
}

fn assert_resume_blocked(state: AgentState, expected: &str) {
    assert!(
        matches!(state.mysqld, MysqldState::Gated { .. }),
        "{:?}",
        state.mysqld
    );
    let autonomous = state.autonomous.unwrap_or_default();
    let reason = autonomous.blocked_reason.unwrap_or_default();
    assert!(
        reason.contains(expected),
        "{reason:?} does not contain {expected:?}"
    );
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
    let mut client = cluster.app(0).await;
    assert_rows_present(&acknowledged, &mut client).await;
    let (_, metrics) = cluster.instances[0].probe("/metrics").await;
    assert!(
        !metrics.contains("resumed_alone_time_seconds 0"),
        "{metrics}"
    );

    // The agent reports the resume to the operator, and the replicas have all transactions.
    let state = cluster.state(0).await;
    let autonomous = state.autonomous.clone().unwrap();
    assert_eq!(autonomous.resumed, Some(cluster.record_version()));
    assert_eq!(
        (autonomous.blocked_reason, state.not_strict),
        (None, Vec::new())
    );
    // The agent keeps the last topology, from which a lost HA record is rebuilt (R4).
    let last = state
        .last_topology
        .map(|last| (last.cluster_uid, last.topology));
    assert_eq!(last, Some((crate::tier::CLUSTER_UID.to_owned(), topology)));
    let primary = cluster.server(0).await;
    assert!(primary.semi_sync.enabled && primary.semi_sync.k == 1);
    assert_eq!(primary.semi_sync.no_tx, 0);
    let all = primary.executed;
    for ordinal in [1, 2] {
        cluster.wait_for_received(ordinal, &all).await;
    }
    // A command with a newer version clears the report.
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
    cluster.instances[1].restart_agent();
    cluster.instances[0].signal_mysqld(Signal::SIGKILL);
    let seen = cluster.record_version().version;
    let expected = format!(
        "instance 1 has seen HA record version {seen} and this agent only {}",
        seen - 1
    );
    wait_for_log_message(&cluster, 0, &expected).await;
    assert_resume_blocked(cluster.state(0).await, &expected);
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
        "1 of 2 semi-sync replicas must replicate from this instance (now 0): instance 1 is \
         unreachable",
    )
    .await;
    cluster.instances[1].start();
    wait_for_log_message(&cluster, 1, "no operator is connected; starting mysqld").await;
    wait_for_log_message(&cluster, 0, "instance 1 has stopped its receiver thread").await;
    assert_resume_blocked(
        cluster.state(0).await,
        "(now 0): instance 1 has stopped its receiver thread",
    );
    let replica = cluster.wait_for_server(1, "an answer", |_| true).await;
    assert!(replica.read_only && replica.offline);
    assert_eq!(
        replica.replication.unwrap().receiver,
        wire::ReceiverState::No
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn single_instance_resumes_unless_stopped_by_operator() {
    let mut cluster = Cluster::start_bootstrapped(1).await;
    cluster.execute(0, Command::Open { k: 0 }).await;
    cluster.execute(0, Command::EnsureApp).await;
    let mut client = cluster.app(0).await;
    client.run("CREATE TABLE w (id BIGINT PRIMARY KEY)").await;
    cluster.publish_topology(0, 0, &[]).await;
    cluster.instances[0].signal_mysqld(Signal::SIGKILL);
    wait_until_writable(&cluster, 1).await;

    // Simulate a container restart.
    cluster.instances[0].signal_mysqld(Signal::SIGKILL);
    cluster.instances[0].restart_agent();
    wait_until_writable(&cluster, 2).await;

    cluster.stop(0).await;
    wait_for_log_message(&cluster, 0, "the operator stopped mysqld").await;
    assert_resume_blocked(cluster.state(0).await, "the operator stopped mysqld");
}

#[tokio::test(flavor = "multi_thread")]
async fn peer_and_operator_routes_require_matching_certificates() {
    let cluster = Cluster::start_bootstrapped(1).await;
    let instance = &cluster.instances[0];
    let request = |uid: &str| {
        serde_json::to_vec(&wire::PeerStatusRequest {
            cluster_uid: uid.to_owned(),
            wait_for: None,
            wait_milliseconds: None,
        })
        .unwrap()
    };
    let ours = request(crate::tier::CLUSTER_UID);
    let peer = cluster.instance_client("shop-1");

    let (status, body) = instance
        .post(&peer, wire::PATH_PEER, ours.clone())
        .await
        .unwrap();
    assert_eq!(status, 200);
    let peer_status: PeerStatus = serde_json::from_slice(&body).unwrap();
    let server = cluster.server(0).await;
    assert_eq!(
        peer_status,
        PeerStatus {
            instance: "shop-0".to_owned(),
            incarnation: cluster.state(0).await.incarnation,
            highest_revision: cluster.record_version(),
            uuid: Some(server.uuid),
            received: Some(GtidSet::default()),
            replication: None,
            executed: Some(GtidSet::default()),
            topology: None,
            has_applied: None,
        }
    );
    let (status, body) = instance
        .post(&peer, wire::PATH_PEER, request("another"))
        .await
        .unwrap();
    assert_eq!(
        (status, body),
        (
            409,
            format!("this agent belongs to cluster {}", crate::tier::CLUSTER_UID).into()
        )
    );
    let (status, _) = instance
        .post(&peer, wire::PATH_COMMAND, ours.clone())
        .await
        .unwrap();
    assert_eq!(status, 404, "command from a peer");
    let operator = cluster.tls_client(wire::layout::OPERATOR_COMMON_NAME);
    let (status, _) = instance
        .post(&operator, wire::PATH_PEER, ours.clone())
        .await
        .unwrap();
    assert_eq!(status, 404, "peer request from the operator");
    for unauthorized in [
        cluster.instance_client("other-1"),
        cluster.instance_client("shop-x"),
        cluster.instance_client(wire::layout::OPERATOR_COMMON_NAME),
        cluster.tls_client("shop-1"),
    ] {
        let answer = instance
            .post(&unauthorized, wire::PATH_PEER, ours.clone())
            .await;
        assert!(answer.is_err(), "{answer:?}");
    }
}
