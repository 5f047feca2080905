//! The primary fences a removed replica by locking its replication account until the replica has
//! disabled acknowledgements (R5, facts 22 and 24).

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use crate::tier::state::{is_locked_out, server_of};
use crate::tier::{Cluster, received_gtids, sql::Sql};
use mysql_async::prelude::Queryable;
use nix::sys::signal::Signal;
use tokio::{io::AsyncReadExt, net::TcpStream, time::timeout};
use wire::{Command, ReceiverState, ServerState};

/// Three instances, the last of which was locked out by the first.
async fn cluster_with_locked_out_replica() -> Cluster {
    let (cluster, _client) = Cluster::start_with_table(3).await;
    let open = cluster.server(0).await.unlocked_peers;
    assert_eq!(open, Some(cluster.peer_names(&[1, 2])));
    // A connection that has received the handshake but has not authenticated.
    let address = ("127.0.0.1", cluster.instances[0].mysql_port);
    let mut knocking = TcpStream::connect(address).await.unwrap();
    let mut greeting = [0; 16];
    knocking.read_exact(&mut greeting).await.unwrap();
    cluster.increment_version();
    let state = cluster
        .execute_with_peers(0, &[1], Command::SemiSync { k: 1 })
        .await;
    let server = server_of(&state);
    assert_eq!(
        server.as_of,
        cluster.record_version(),
        "read after the order"
    );
    assert_eq!(server.unlocked_peers, Some(cluster.peer_names(&[1])));
    // Must finish before the server's 10 s login timeout.
    let mut rest = Vec::new();
    timeout(Duration::from_secs(3), knocking.read_to_end(&mut rest))
        .await
        .expect("the pending login is disconnected")
        .unwrap();
    let replica = cluster.wait_until_locked_out(2).await;
    let replication = replica.replication.unwrap();
    assert!(replication.semi_sync_enabled, "it would acknowledge still");
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn locking_out_replica_does_not_disrupt_client_logins() {
    let cluster = Cluster::start_writable(3).await;
    let is_over = AtomicBool::new(false);
    let client = || async {
        let mut logins = 0;
        while !is_over.load(Ordering::Relaxed) {
            cluster.instances[0].client().await.expect("a login");
            logins += 1;
        }
        logins
    };
    let rounds = [&[1][..], &[1, 2]].repeat(10);
    let locks = async {
        for members in &rounds {
            cluster.increment_version();
            cluster.execute_with_peers(0, members, Command::Peers).await;
        }
        is_over.store(true, Ordering::Relaxed);
    };
    let (one, other, another, ()) = tokio::join!(client(), client(), client(), locks);
    let logins = one + other + another;
    assert!(logins > rounds.len(), "{logins} logins");
}

#[tokio::test(flavor = "multi_thread")]
async fn locked_out_replica_cannot_acknowledge() {
    let cluster = cluster_with_locked_out_replica().await;
    let mut client = cluster.app(0).await;
    client.run("INSERT INTO w VALUES (1)").await;
    let at_end = server_of(&cluster.execute_with_peers(0, &[1], Command::Peers).await).executed;
    cluster.wait_for_received(1, &at_end).await;
    assert!(!received_gtids(&cluster.server(2).await).contains(&at_end));
    // Without the other replica, commits block while the locked-out one retries.
    cluster.execute(1, Command::Fence).await;
    let waits = tokio::spawn(async move { client.query_drop("INSERT INTO w VALUES (2)").await });
    let stuck = cluster.wait_for_blocked_commit(0).await;
    assert!(stuck.binlog_end > cluster.server(1).await.replication.unwrap().position);
    cluster.wait_until_locked_out(2).await;
    assert!(cluster.server(0).await.semi_sync.waiting > 0);
    cluster.attach(1, 0).await;
    waits.await.unwrap().unwrap();
    assert!(is_locked_out(&cluster.server(2).await));
}

#[tokio::test(flavor = "multi_thread")]
async fn source_fence_survives_restart_until_lifted() {
    let cluster = cluster_with_locked_out_replica().await;
    cluster.instances[0].signal_mysqld(Signal::SIGKILL);
    cluster.wait_until_gated(0).await;
    cluster.execute_with_peers(0, &[1], Command::Resume).await;
    let server = cluster
        .wait_for_server(0, "the accounts", |server| server.unlocked_peers.is_some())
        .await;
    assert_eq!(server.unlocked_peers, Some(cluster.peer_names(&[1])));
    cluster.wait_for_receiver(1).await;
    cluster.wait_until_locked_out(2).await;
    // The account is unlocked only after the replica has disabled acknowledgements.
    cluster.increment_version();
    cluster.follow(2, 0).await;
    let replica = cluster.wait_until_locked_out(2).await;
    assert!(!replica.replication.unwrap().semi_sync_enabled);
    let state = cluster
        .execute_with_peers(0, &[1, 2], Command::SemiSync { k: 1 })
        .await;
    assert_eq!(
        server_of(&state).unlocked_peers,
        Some(cluster.peer_names(&[1, 2]))
    );
    let replica = cluster.wait_for_receiver(2).await;
    let replication = replica.replication.unwrap();
    assert!(!replication.semi_sync_enabled && !replication.semi_sync_active);
}

/// Its receiver was refused because it has no account.
fn is_access_denied(server: &ServerState) -> bool {
    server.replication.as_ref().is_some_and(|r| {
        let error = r.receiver_error.as_deref().unwrap_or_default();
        r.receiver == ReceiverState::Connecting
            && error.contains("Access denied for user 'kz_shop-")
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn drops_account_of_removed_instance() {
    let cluster = cluster_with_locked_out_replica().await;
    cluster.set_desired_instances(2, &[1]).await;
    cluster.execute_with_peers(0, &[1, 2], Command::Peers).await;
    cluster.wait_for_receiver(2).await;
    cluster.increment_version();
    let state = cluster.execute_with_peers(0, &[1], Command::Peers).await;
    assert_eq!(
        server_of(&state).unlocked_peers,
        Some(cluster.peer_names(&[1]))
    );
    cluster
        .wait_for_server(2, "without an account", is_access_denied)
        .await;
    cluster.publish_topology(0, 1, &[1]).await;
    cluster.execute_with_peers(0, &[1, 2], Command::Peers).await;
    cluster.wait_for_receiver(2).await;
}

/// A replaced instance may keep running on a lost node, with acknowledgements enabled and the same
/// name and certificate.
#[tokio::test(flavor = "multi_thread")]
async fn old_volume_generation_cannot_replicate() {
    let mut cluster = Cluster::start_writable(2).await;
    cluster.instances[1].generation = 1;
    cluster.increment_version();
    let state = cluster.execute(0, Command::SemiSync { k: 1 }).await;
    assert_eq!(
        server_of(&state).unlocked_peers,
        Some(cluster.peer_names(&[1]))
    );
    cluster
        .wait_for_server(1, "without an account", is_access_denied)
        .await;
    cluster.stop(1).await;
    let instance = &mut cluster.instances[1];
    instance.kill_agent();
    std::fs::remove_dir_all(instance.path("volume")).unwrap();
    std::fs::create_dir(instance.path("volume")).unwrap();
    instance.start();
    cluster.wait_for_empty_volume(1).await;
    cluster.start_clone(1, 0).await;
    cluster.join(1, 0).await;
}
