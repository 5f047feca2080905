//! Agent behavior without an operator (clustering.md, section 12). The tests observe agents as a
//! client, peer or probe, because opening the watch stream counts as an operator connection.

use std::time::{Duration, Instant};

use crate::tier::{
    Cluster, PATIENCE, received,
    writers::{are_there, until_written, writers},
};
use gtid::GtidSet;
use mysql_async::prelude::Queryable;
use nix::sys::signal::Signal;
use wire::{Act, AgentState, Mysqld, Testimony};

/// A write that is answered OK; how long that took.
async fn until_it_takes_writes(cluster: &Cluster, row: u64) -> Duration {
    let begun = Instant::now();
    let mut last = String::new();
    while begun.elapsed() < PATIENCE {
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

async fn until_log_says(cluster: &Cluster, ordinal: usize, words: &str) {
    let begun = Instant::now();
    while begun.elapsed() < PATIENCE {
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

fn stays(state: AgentState, because: &str) {
    assert!(
        matches!(state.mysqld, Mysqld::Gated { .. }),
        "{:?}",
        state.mysqld
    );
    let alone = state.alone.unwrap_or_default();
    let why = alone.stays.unwrap_or_default();
    assert!(why.contains(because), "{why:?} does not say {because:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_primary_that_is_killed_without_an_operator_serves_again_and_nothing_is_lost() {
    let cluster = Cluster::open(3).await;
    let topology = cluster.tell(0, 1, &[1, 2]).await;
    let writers = writers(&cluster, 4).await;
    until_written(&writers, 100).await;
    cluster.instances[0].signal_mysqld(Signal::SIGKILL);
    let gap = until_it_takes_writes(&cluster, 1_000_000).await;
    eprintln!("killed to serving again, ten seconds of silence included: {gap:?}");

    let acknowledged = writers.end().await;
    let mut client = cluster.instances[0].client().await.unwrap();
    are_there(&acknowledged, &mut client).await;
    let (_, metrics) = cluster.instances[0].probe("/metrics").await;
    assert!(
        !metrics.contains("resumed_alone_time_seconds 0"),
        "{metrics}"
    );

    // The operator that returns is told, and the ackers hold everything.
    let state = cluster.state(0).await;
    let alone = state.alone.clone().unwrap();
    assert_eq!(alone.resumed, Some(cluster.stamp()));
    assert_eq!((alone.stays, state.not_strict), (None, Vec::new()));
    // What it remembers of the record, for when that is lost (R4).
    let told = state.told.map(|told| (told.cluster_uid, told.topology));
    assert_eq!(told, Some((crate::tier::CLUSTER_UID.to_owned(), topology)));
    let primary = cluster.server(0).await;
    assert!(primary.semi_sync.enabled && primary.semi_sync.k == 1);
    assert_eq!(primary.semi_sync.no_tx, 0);
    let all = primary.executed;
    for ordinal in [1, 2] {
        cluster
            .until_server(ordinal, "everything", |server| {
                received(server).contains(&all)
            })
            .await;
    }
    // Until an order of a newer version.
    cluster.raise_version();
    let state = cluster.done(0, Act::Peers).await;
    assert_eq!(state.alone, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_primary_stays_closed_when_one_acker_was_fenced_though_another_follows_it() {
    let mut cluster = Cluster::open(3).await;
    cluster.tell(0, 1, &[1, 2]).await;
    cluster.raise_epoch();
    cluster.done(1, Act::Fence).await;
    // The fence outlives the agent.
    cluster.instances[1].signal_mysqld(Signal::SIGKILL);
    cluster.instances[1].kill_agent();
    cluster.instances[1].start();
    cluster.instances[0].signal_mysqld(Signal::SIGKILL);
    let seen = cluster.stamp().version;
    let because = format!(
        "instance 1 has seen version {seen}, and this agent {}",
        seen - 1
    );
    until_log_says(&cluster, 0, &because).await;
    stays(cluster.state(0).await, &because);
    assert!(cluster.instances[0].client().await.is_err());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_primary_without_k_followers_stays_closed_and_a_replica_boots_and_waits() {
    let mut cluster = Cluster::open(3).await;
    cluster.tell(0, 1, &[1, 2]).await;
    for ordinal in [1, 2] {
        cluster.instances[ordinal].signal_mysqld(Signal::SIGKILL);
        cluster.instances[ordinal].kill_agent();
    }
    cluster.instances[0].signal_mysqld(Signal::SIGKILL);
    until_log_says(
        &cluster,
        0,
        "1 of 2 ackers must follow it, 0 do: instance 1 does not answer",
    )
    .await;
    cluster.instances[1].start();
    until_log_says(&cluster, 1, "no operator is connected; starting mysqld").await;
    until_log_says(&cluster, 0, "instance 1 is stopped").await;
    stays(cluster.state(0).await, "0 do: instance 1 is stopped");
    let replica = cluster.until_server(1, "an answer", |_| true).await;
    assert!(replica.read_only && replica.offline);
    assert_eq!(replica.replication.unwrap().receiver, wire::Receiver::No);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_only_instance_resumes_unless_an_order_stopped_it() {
    let mut cluster = Cluster::of(1).await;
    cluster.bootstrap().await;
    cluster.done(0, Act::Open { k: 0 }).await;
    cluster.done(0, Act::EnsureApp).await;
    let mut client = cluster.instances[0].client().await.unwrap();
    client
        .query_drop("CREATE TABLE w (id BIGINT PRIMARY KEY)")
        .await
        .unwrap();
    cluster.tell(0, 0, &[]).await;
    cluster.instances[0].signal_mysqld(Signal::SIGKILL);
    until_it_takes_writes(&cluster, 1).await;

    // The whole container.
    cluster.instances[0].signal_mysqld(Signal::SIGKILL);
    cluster.instances[0].kill_agent();
    cluster.instances[0].start();
    until_it_takes_writes(&cluster, 2).await;

    cluster.stop(0).await;
    until_log_says(&cluster, 0, "the operator stopped mysqld").await;
    stays(cluster.state(0).await, "the operator stopped mysqld");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_gives_no_orders_and_the_operator_is_not_a_peer() {
    let cluster = Cluster::of(1).await;
    cluster.bootstrap().await;
    let asked = &cluster.instances[0];
    let question = |uid: &str| {
        serde_json::to_vec(&wire::Question {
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
    let testimony: Testimony = serde_json::from_slice(&body).unwrap();
    let server = cluster.server(0).await;
    assert_eq!(
        testimony,
        Testimony {
            instance: "shop-0".to_owned(),
            incarnation: cluster.state(0).await.incarnation,
            seen: cluster.stamp(),
            uuid: Some(server.uuid),
            received: Some(GtidSet::default()),
            follows: None,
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
        .post(&peer, wire::PATH_ORDER, ours.clone())
        .await
        .unwrap();
    assert_eq!(status, 404, "an order of a peer");
    let operator = cluster.stranger(wire::layout::OPERATOR_COMMON_NAME);
    let (status, _) = asked
        .post(&operator, wire::PATH_PEER, ours.clone())
        .await
        .unwrap();
    assert_eq!(status, 404, "a question of the operator");
    for stranger in [
        cluster.instance_client("other-1"),
        cluster.instance_client("shop-x"),
        cluster.instance_client(wire::layout::OPERATOR_COMMON_NAME),
        cluster.stranger("shop-1"),
    ] {
        let answer = asked.post(&stranger, wire::PATH_PEER, ours.clone()).await;
        assert!(answer.is_err(), "{answer:?}");
    }
}
