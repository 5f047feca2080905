//! Acknowledged writes survive when the primary crashes, hangs or is disconnected.

use std::time::{Duration, Instant};

use crate::tier::{
    Cluster, PATIENCE, received,
    writers::{are_there, until_written, writers},
};
use gtid::GtidSet;
use mysql_async::prelude::Queryable;
use nix::sys::signal::Signal;
use wire::{Act, Mysqld, Outcome, Receiver, Refusal, Volume};

#[tokio::test(flavor = "multi_thread")]
async fn no_acknowledged_write_is_lost_when_the_primary_is_killed_under_load() {
    let cluster = Cluster::open(3).await;
    let writers = writers(&cluster, 8).await;
    until_written(&writers, 200).await;
    cluster.instances[0].signal_mysqld(Signal::SIGKILL);
    let killed = Instant::now();
    cluster
        .until(0, "exit", |state| {
            matches!(state.mysqld, Mysqld::Gated { .. })
        })
        .await;
    eprintln!("exit seen after {:?}", killed.elapsed());
    cluster.raise_epoch();

    // fo-1 on both, then the one with the larger R.
    let mut r = Vec::new();
    for ordinal in [1, 2] {
        let state = cluster.done(ordinal, Act::Fence).await;
        let Mysqld::Running { server } = state.mysqld else {
            panic!("{ordinal} does not run")
        };
        r.push(received(&server));
    }
    let (new, other) = if r[0].contains(&r[1]) { (1, 2) } else { (2, 1) };
    let promoting = cluster.promote(new, 1).await;
    cluster.attach(other, new).await;
    let opening = cluster.open_writes(new, 1).await;
    eprintln!(
        "fence to promoted {promoting:?}, open {opening:?}, killed to open {:?}",
        killed.elapsed()
    );

    let acknowledged = writers.end().await;
    let mut client = cluster.instances[new].client().await.unwrap();
    are_there(&acknowledged, &mut client).await;
    client
        .query_drop("INSERT INTO w VALUES (1000000)")
        .await
        .unwrap();
    assert_eq!(cluster.server(new).await.semi_sync.no_tx, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deposed_primary_reports_its_tail_and_returns_by_clone_as_another_server() {
    let mut cluster = Cluster::open(2).await;
    let deposed = cluster.uuid(0).await;
    // A commit that nobody can acknowledge.
    let mut client = cluster.instances[0].client().await.unwrap();
    client
        .query_drop("CREATE TABLE w (id BIGINT PRIMARY KEY)")
        .await
        .unwrap();
    cluster.raise_epoch();
    cluster.done(1, Act::Fence).await;
    let waiting = tokio::spawn(async move { client.query_drop("INSERT INTO w VALUES (7)").await });
    cluster
        .until_server(0, "a waiter", |server| server.semi_sync.waiting > 0)
        .await;
    cluster.instances[0].signal_mysqld(Signal::SIGKILL);
    cluster.promote(1, 0).await;
    cluster.open_writes(1, 0).await;
    assert!(
        waiting.await.unwrap().is_err(),
        "a write without a copy was answered OK"
    );

    let kept = cluster.server(1).await.executed;
    let state = cluster
        .until(0, "gate", |state| {
            matches!(state.mysqld, Mysqld::Gated { .. })
        })
        .await;
    let Volume::Data { on_disk } = state.volume else {
        panic!("{:?}", state.volume)
    };
    let tail = on_disk.binlog.subtract(&kept);
    assert_eq!(tail.count(), 1, "the waiter's transaction: {tail}");
    let last = on_disk.tail.last().unwrap();
    assert!(last.in_use && !last.stopped && !last.unparsable, "{last:?}");
    cluster.done(0, Act::FenceSelf).await;
    let resumed = cluster.order(0, Act::Resume).await.outcome;
    assert!(
        matches!(
            resumed,
            Outcome::Refused {
                refusal: Refusal::WrongState,
                ..
            }
        ),
        "{resumed:?}"
    );

    // The fence outlives the agent.
    cluster.instances[0].kill_agent();
    cluster.instances[0].start();
    let state = cluster
        .until(0, "data", |state| {
            matches!(state.volume, Volume::Data { .. })
        })
        .await;
    assert!(state.self_fenced.is_some());
    let resumed = cluster.order(0, Act::Resume).await.outcome;
    assert!(
        matches!(
            resumed,
            Outcome::Refused {
                refusal: Refusal::WrongState,
                ..
            }
        ),
        "{resumed:?}"
    );

    rejoin(&cluster, &state.incarnation, &kept, &tail).await;
    assert_ne!(cluster.uuid(0).await, deposed);
}

/// The tail of instance 0 is proved unacknowledged: kept aside, and cloned over.
async fn rejoin(cluster: &Cluster, incarnation: &str, kept: &GtidSet, tail: &GtidSet) {
    let state = cluster
        .done(
            0,
            Act::Discard {
                epoch: 1,
                kept: kept.clone(),
            },
        )
        .await;
    assert_eq!(state.volume, Volume::Empty);
    assert_ne!(
        state.incarnation, incarnation,
        "relay logs and data are gone"
    );
    assert_eq!(state.archives.len(), 1);
    assert_eq!(state.archives[0].gtids, *tail);
    assert_eq!(state.archives[0].reason, wire::ArchiveReason::Reclone);
    assert_eq!(state.archives[0].kept, *kept);
    let cloning = Instant::now();
    let donor = cluster.endpoint(1).await;
    assert_eq!(
        cluster.order(0, Act::Clone { donor }).await.outcome,
        Outcome::Started
    );
    cluster.join(0, 1).await;
    eprintln!("cloned and attached in {:?}", cloning.elapsed());
    assert!(kept.contains(&cluster.server(0).await.executed));
}

/// A failover that was aborted, and a record that was rebuilt from what the agents know,
/// name it all the same, maybe in the epoch in which it was fenced.
#[tokio::test(flavor = "multi_thread")]
async fn a_primary_that_fenced_itself_goes_on_under_a_later_version_of_the_same_epoch() {
    let cluster = Cluster::open(1).await;
    cluster.raise_version();
    cluster.done(0, Act::FenceSelf).await;
    let resumed = cluster.order(0, Act::Resume).await.outcome;
    assert!(
        matches!(
            resumed,
            Outcome::Refused {
                refusal: Refusal::WrongState,
                ..
            }
        ),
        "{resumed:?}"
    );
    cluster.raise_version();
    cluster.done(0, Act::Resume).await;
    cluster.until_server(0, "an answer", |_| true).await;
    cluster.open_writes(0, 0).await;
    let state = cluster.state(0).await;
    assert_eq!(state.not_strict, vec![1], "what it noted still counts");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_below_the_highest_version_seen_is_refused_also_after_a_restart() {
    let mut cluster = Cluster::of(1).await;
    let old = cluster.stamp();
    cluster.raise_version();
    cluster.raise_version();
    cluster.initialise().await;
    let stale = |outcome: &Outcome| {
        matches!(
            outcome,
            Outcome::Refused {
                refusal: Refusal::Stale,
                ..
            }
        )
    };
    let uuid = Some(cluster.uuid(0).await);
    let reply = cluster.order_as(0, uuid, old, Act::Boot).await;
    assert!(stale(&reply.outcome), "{:?}", reply.outcome);
    cluster.instances[0].kill_agent();
    cluster.instances[0].start();
    cluster
        .until(0, "data", |state| {
            matches!(state.volume, Volume::Data { .. })
        })
        .await;
    for act in [Act::Boot, Act::Peers, Act::FenceSelf] {
        let reply = cluster.order_as(0, uuid, old, act).await;
        assert!(stale(&reply.outcome), "{:?}", reply.outcome);
        assert_eq!(reply.state.seen, cluster.stamp());
        assert_eq!(
            reply.state.self_fenced, None,
            "refused, and nothing changed"
        );
    }
    let stranger = "00000000-0000-0000-0000-000000000001".parse().unwrap();
    let reply = cluster
        .order_as(0, Some(stranger), cluster.stamp(), Act::Boot)
        .await;
    let Outcome::Refused { refusal, .. } = reply.outcome else {
        panic!("{:?}", reply.outcome)
    };
    assert_eq!(refusal, Refusal::NotMe);
    assert!(matches!(reply.state.mysqld, Mysqld::Gated { .. }));
    only_the_operator_orders(&cluster, uuid).await;
}

async fn only_the_operator_orders(cluster: &Cluster, uuid: Option<gtid::Uuid>) {
    for name in ["shop-1", "anybody"] {
        let order = wire::Order {
            cluster_uid: crate::tier::CLUSTER_UID.to_owned(),
            uuid,
            stamp: cluster.stamp(),
            peers: Vec::new(),
            topology: None,
            acknowledge: wire::Acknowledge::Received,
            act: Act::Boot,
        };
        let answer = cluster.instances[0]
            .try_order_as(&cluster.stranger(name), &order)
            .await;
        assert!(answer.is_err(), "an order of {name} was taken: {answer:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_orphaned_mysqld_keeps_the_volume_locked() {
    let mut cluster = Cluster::of(1).await;
    cluster.bootstrap().await;
    let orphan = cluster.instances[0].mysqld_pid();
    cluster.instances[0].kill_agent();
    cluster.instances[0].start();
    let state = cluster.until(0, "answer", |_| true).await;
    assert_eq!(state.volume, Volume::Locked);
    let reply = cluster.order_as(0, None, cluster.stamp(), Act::Boot).await;
    assert!(
        matches!(
            reply.outcome,
            Outcome::Refused {
                refusal: Refusal::WrongState,
                ..
            }
        ),
        "{:?}",
        reply.outcome
    );
    nix::sys::signal::kill(orphan, Signal::SIGKILL).unwrap();
    let state = cluster
        .until(0, "volume", |state| {
            matches!(state.volume, Volume::Data { .. })
        })
        .await;
    assert!(
        matches!(state.mysqld, Mysqld::Gated { .. }),
        "boots only on order"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_frozen_primary_is_seen_by_its_agent_and_by_its_acker_and_can_be_ended() {
    let cluster = Cluster::open(2).await;
    let silent = |frame: &wire::Frame| frame.source_silent_milliseconds.unwrap_or_default();
    assert!(silent(&cluster.instances[1].frame().await.unwrap()) < 1500);
    cluster.instances[0].signal_mysqld(Signal::SIGSTOP);
    let deadline = Instant::now() + PATIENCE;
    loop {
        let primary = cluster.instances[0].frame().await.unwrap();
        let acker = cluster.instances[1].frame().await.unwrap();
        // Beyond replica_net_timeout: by now the receiver knocks again and again.
        if primary.unanswered_milliseconds > 2000 && silent(&acker) > 7000 {
            break;
        }
        assert!(Instant::now() < deadline, "{primary:?} {acker:?}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    let state = cluster.state(0).await;
    assert!(
        matches!(state.mysqld, Mysqld::Running { .. }),
        "frozen is not gone"
    );
    cluster.raise_epoch();
    let begun = Instant::now();
    let state = cluster.done(1, Act::Fence).await;
    eprintln!("fence of a knocking receiver took {:?}", begun.elapsed());
    let Mysqld::Running { server } = state.mysqld else {
        panic!("killed by its fence")
    };
    let replication = server.replication.unwrap();
    assert!(replication.receiver == Receiver::No && !replication.semi_sync_enabled);
    let begun = Instant::now();
    let state = cluster.done(0, Act::FenceSelf).await;
    eprintln!("the fence of a frozen server took {:?}", begun.elapsed());
    let Mysqld::Gated {
        last_exit: Some(exit),
    } = state.mysqld
    else {
        panic!("{:?}", state.mysqld)
    };
    assert_eq!(exit.signal, Some(9));
}

#[tokio::test(flavor = "multi_thread")]
async fn commits_that_an_acker_received_before_it_acknowledged_do_not_wait_for_ever() {
    let cluster = Cluster::open(2).await;
    let (waiting, primary) = cluster.commit_that_waits().await;
    cluster.raise_version();
    // Without acknowledgements it receives what the client waits for.
    cluster.follow(1, 0).await;
    cluster
        .until_server(1, "the waiter's transaction", |server| {
            received(server).contains(&primary.last_binlog_gtids)
        })
        .await;
    cluster
        .done(
            1,
            Act::Admit {
                source: cluster.uuid(0).await,
            },
        )
        .await;
    let answered = tokio::time::timeout(PATIENCE, waiting).await;
    answered.expect("the client is answered").unwrap().unwrap();
    assert_eq!(cluster.server(0).await.semi_sync.no_tx, 0);
    assert_eq!(cluster.state(0).await.not_strict, Vec::<u64>::new());
}

/// The OK of a shutdown comes at its beginning, its Stop event at its end.
#[tokio::test(flavor = "multi_thread")]
async fn a_shutdown_that_is_killed_in_the_middle_makes_the_epoch_not_strict() {
    let cluster = Cluster::open(2).await;
    let (waiting, _primary) = cluster.commit_that_waits().await;
    cluster.instances[0].signal_mysqld(Signal::SIGTERM);
    let told = tokio::time::timeout(PATIENCE, waiting).await;
    told.expect("the client is answered").unwrap().unwrap();
    let state = cluster.kill_mysqld(0).await;
    let Mysqld::Gated {
        last_exit: Some(exit),
    } = state.mysqld
    else {
        panic!("{:?}", state.mysqld)
    };
    assert_eq!(
        exit.signal,
        Some(9),
        "the shutdown ended before it was killed"
    );
    let Volume::Data { on_disk } = state.volume else {
        panic!("{:?}", state.volume)
    };
    assert!(!on_disk.tail.last().unwrap().stopped);
    assert_eq!(state.not_strict, vec![1]);
}

/// Clients that give up and try again leave their sessions waiting in the server.
#[tokio::test(flavor = "multi_thread")]
async fn clients_that_take_every_connection_do_not_keep_an_acker_out() {
    let cluster = Cluster::open(2).await;
    let mut client = cluster.instances[0].client().await.unwrap();
    client
        .query_drop("CREATE TABLE w (id BIGINT PRIMARY KEY)")
        .await
        .unwrap();
    cluster.done(1, Act::Fence).await;
    cluster.raise_version();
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
    cluster.follow(1, 0).await;
    cluster
        .until_server(1, "attached", |server| {
            server
                .replication
                .as_ref()
                .is_some_and(|replication| replication.receiver == Receiver::Yes)
        })
        .await;
    cluster
        .done(
            1,
            Act::Admit {
                source: cluster.uuid(0).await,
            },
        )
        .await;
    let answered = tokio::time::timeout(PATIENCE, waiting.join_all()).await;
    for told in answered.expect("all are answered") {
        told.unwrap();
    }
}

/// Its connection looks alive for minutes. What the agent writes to end waits then waits as
/// well, and would take the connections that an acker needs to come back.
#[tokio::test(flavor = "multi_thread")]
async fn an_acker_that_is_gone_without_a_word_costs_few_connections() {
    const KEPT_AND_ONE_THAT_WAITS: u64 = 4;
    let cluster = Cluster::open(2).await;
    let mut client = cluster.instances[0].client().await.unwrap();
    let create = "CREATE TABLE w (id BIGINT PRIMARY KEY)";
    client.query_drop(create).await.unwrap();
    let mut admin = cluster.instances[0].hand().await.unwrap();
    cluster.instances[1].signal_mysqld(Signal::SIGSTOP);
    let waiting = tokio::spawn(async move { client.query_drop("INSERT INTO w VALUES (1)").await });
    cluster
        .until_server(0, "hopeless commit", |server| server.semi_sync.stalled)
        .await;
    let ours = "SELECT COUNT(*) FROM performance_schema.threads \
         WHERE processlist_user = 'katazuke_agent'";
    let ours: u64 = admin.query_first(ours).await.unwrap().unwrap();
    assert!(ours <= KEPT_AND_ONE_THAT_WAITS, "{ours} connections");
    assert!(!waiting.is_finished());
    cluster.instances[1].signal_mysqld(Signal::SIGCONT);
    let answered = tokio::time::timeout(PATIENCE, waiting).await;
    answered.expect("the client is answered").unwrap().unwrap();
    cluster
        .until_server(0, "commit", |server| !server.semi_sync.stalled)
        .await;
}
