//! The primary fences a removed replica by locking its replication account until the replica has
//! disabled acknowledgements (R5, facts 22 and 24).

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use crate::tier::{Cluster, received};
use mysql_async::prelude::Queryable;
use nix::sys::signal::Signal;
use tokio::{io::AsyncReadExt, net::TcpStream, time::timeout};
use wire::{Act, AgentState, Mysqld, Outcome, Receiver, Server, Volume};

fn running(state: AgentState) -> Server {
    match state.mysqld {
        Mysqld::Running { server } => *server,
        other @ (Mysqld::Gated { .. } | Mysqld::Starting) => panic!("does not run: {other:?}"),
    }
}

/// Whether the receiver was rejected because its account is locked.
pub(crate) fn locked_out(server: &Server) -> bool {
    server.replication.as_ref().is_some_and(|r| {
        let error = r.receiver_error.as_deref().unwrap_or_default();
        r.receiver == Receiver::Connecting && error.contains("locked")
    })
}

fn attached(server: &Server) -> bool {
    let receiver = server.replication.as_ref().map(|r| r.receiver);
    receiver == Some(Receiver::Yes)
}

/// Three instances, the last of which was locked out by the first.
async fn locked_out_at_the_source() -> Cluster {
    let cluster = Cluster::open(3).await;
    let mut client = cluster.instances[0].client().await.unwrap();
    client
        .query_drop("CREATE TABLE w (id BIGINT PRIMARY KEY)")
        .await
        .unwrap();
    let open = cluster.server(0).await.open_to;
    assert_eq!(open, Some(cluster.names(&[1, 2])));
    // Somebody who has been greeted and has no name yet.
    let address = ("127.0.0.1", cluster.instances[0].mysql_port);
    let mut knocking = TcpStream::connect(address).await.unwrap();
    let mut greeting = [0; 16];
    knocking.read_exact(&mut greeting).await.unwrap();
    cluster.raise_version();
    let state = cluster.done_for(0, &[1], Act::SemiSync { k: 1 }).await;
    let server = running(state);
    assert_eq!(server.as_of, cluster.stamp(), "read after the order");
    assert_eq!(server.open_to, Some(cluster.names(&[1])));
    // Before the server's own bound on a login, which is 10 s.
    let mut rest = Vec::new();
    timeout(Duration::from_secs(3), knocking.read_to_end(&mut rest))
        .await
        .expect("whoever was logging in is cut off")
        .unwrap();
    let replica = cluster.until_server(2, "locked out", locked_out).await;
    let replication = replica.replication.unwrap();
    assert!(replication.semi_sync_enabled, "it would acknowledge still");
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_that_log_in_while_a_member_is_locked_out_get_in() {
    let cluster = Cluster::open(3).await;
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
            cluster.raise_version();
            cluster.done_for(0, members, Act::Peers).await;
        }
        is_over.store(true, Ordering::Relaxed);
    };
    let (one, other, another, ()) = tokio::join!(client(), client(), client(), locks);
    let logins = one + other + another;
    assert!(logins > rounds.len(), "{logins} logins");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_is_locked_out_acknowledges_nothing_more() {
    let cluster = locked_out_at_the_source().await;
    let mut client = cluster.instances[0].client().await.unwrap();
    client.query_drop("INSERT INTO w VALUES (1)").await.unwrap();
    let at_end = running(cluster.done_for(0, &[1], Act::Peers).await).executed;
    cluster
        .until_server(1, "the row", |server| received(server).contains(&at_end))
        .await;
    assert!(!received(&cluster.server(2).await).contains(&at_end));
    // Without the other one a commit waits, although the one that is locked out knocks.
    cluster.done(1, Act::Fence).await;
    let waits = tokio::spawn(async move { client.query_drop("INSERT INTO w VALUES (2)").await });
    let stuck = cluster
        .until_server(0, "a commit that waits", |s| s.semi_sync.waiting > 0)
        .await;
    assert!(stuck.binlog_end > cluster.server(1).await.replication.unwrap().position);
    cluster.until_server(2, "locked out", locked_out).await;
    assert!(cluster.server(0).await.semi_sync.waiting > 0);
    cluster.attach(1, 0).await;
    waits.await.unwrap().unwrap();
    assert!(locked_out(&cluster.server(2).await));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fence_at_the_source_survives_the_source_and_ends_with_an_order() {
    let cluster = locked_out_at_the_source().await;
    cluster.instances[0].signal_mysqld(Signal::SIGKILL);
    let gated = |state: &AgentState| matches!(state.mysqld, Mysqld::Gated { .. });
    cluster.until(0, "its end", gated).await;
    cluster.done_for(0, &[1], Act::Resume).await;
    let server = cluster
        .until_server(0, "the accounts", |server| server.open_to.is_some())
        .await;
    assert_eq!(server.open_to, Some(cluster.names(&[1])));
    cluster.until_server(1, "attached", attached).await;
    cluster.until_server(2, "locked out", locked_out).await;
    // Its agent obeys again: ACKs off, and only then it is let in.
    cluster.raise_version();
    let within = {
        let source = cluster.server(0).await;
        source.executed.union(&source.last_binlog_gtids)
    };
    let source = cluster.endpoint(0).await;
    cluster.done(2, Act::Follow { source, within }).await;
    let replica = cluster.until_server(2, "locked out", locked_out).await;
    assert!(!replica.replication.unwrap().semi_sync_enabled);
    let state = cluster.done_for(0, &[1, 2], Act::SemiSync { k: 1 }).await;
    assert_eq!(running(state).open_to, Some(cluster.names(&[1, 2])));
    let replica = cluster.until_server(2, "attached", attached).await;
    let replication = replica.replication.unwrap();
    assert!(!replication.semi_sync_enabled && !replication.semi_sync_active);
}

/// Its receiver was refused because it has no account.
fn unknown(server: &Server) -> bool {
    server.replication.as_ref().is_some_and(|r| {
        let error = r.receiver_error.as_deref().unwrap_or_default();
        r.receiver == Receiver::Connecting && error.contains("Access denied for user 'kz_shop-")
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn the_account_of_an_instance_that_is_not_wanted_any_more_goes() {
    let cluster = locked_out_at_the_source().await;
    cluster.tell_of_only(2, &[1]).await;
    cluster.done_for(0, &[1, 2], Act::Peers).await;
    cluster
        .until_server(2, "attached: it leaves", attached)
        .await;
    cluster.raise_version();
    let state = cluster.done_for(0, &[1], Act::Peers).await;
    assert_eq!(running(state).open_to, Some(cluster.names(&[1])));
    cluster.until_server(2, "without an account", unknown).await;
    cluster.tell(0, 1, &[1]).await;
    cluster.done_for(0, &[1, 2], Act::Peers).await;
    cluster.until_server(2, "attached", attached).await;
}

/// Where nobody sees it, say on a node that was given up: it has ACKs on, the same name and
/// the same certificate.
#[tokio::test(flavor = "multi_thread")]
async fn a_server_on_a_volume_that_was_replaced_does_not_pass_for_its_successor() {
    let mut cluster = Cluster::open(2).await;
    cluster.instances[1].generation = 1;
    cluster.raise_version();
    let state = cluster.done(0, Act::SemiSync { k: 1 }).await;
    assert_eq!(running(state).open_to, Some(cluster.names(&[1])));
    cluster.until_server(1, "without an account", unknown).await;
    cluster.stop(1).await;
    let instance = &mut cluster.instances[1];
    instance.kill_agent();
    std::fs::remove_dir_all(instance.path("volume")).unwrap();
    std::fs::create_dir(instance.path("volume")).unwrap();
    instance.start();
    cluster
        .until(1, "an empty volume", |state| state.volume == Volume::Empty)
        .await;
    let donor = cluster.endpoint(0).await;
    let begun = cluster.order(1, Act::Clone { donor }).await;
    assert_eq!(begun.outcome, Outcome::Started);
    cluster.join(1, 0).await;
}
