//! A failed proxy delays a switchover by at most the limit of a hold, and a failover not at all.

use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use tokio::{
    io::{self, AsyncReadExt, AsyncWriteExt},
    net::{
        TcpListener, TcpStream,
        tcp::{OwnedReadHalf, OwnedWriteHalf},
    },
    sync::watch,
};

use super::{
    client::{CLOSED, Client},
    closed_total, start_cluster, wait_for_count,
};
use crate::tier::{Cluster, proxy::Proxy};

const HOLD: Duration = Duration::from_millis(wire::proxy::HOLD_MILLISECONDS);
/// For the freeze itself, on a loaded machine.
const MARGIN: Duration = Duration::from_secs(3);

/// Forwards connections to the agents. A direction that is not open delivers nothing, not even the
/// end of a connection.
struct Link {
    arguments: Vec<String>,
    to_agents: watch::Sender<bool>,
    to_proxy: watch::Sender<bool>,
}

impl Link {
    async fn start(cluster: &Cluster) -> Self {
        let mut link = Self {
            arguments: Vec::new(),
            to_agents: watch::Sender::new(true),
            to_proxy: watch::Sender::new(true),
        };
        for instance in &cluster.instances {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let address = listener.local_addr().unwrap();
            link.arguments.push(format!("--agents={address}"));
            let port = instance.agent_port;
            let (to_agents, to_proxy) = (link.to_agents.subscribe(), link.to_proxy.subscribe());
            tokio::spawn(async move {
                while let Ok((proxy, _)) = listener.accept().await {
                    let Ok(agent) = TcpStream::connect(("127.0.0.1", port)).await else {
                        continue;
                    };
                    let (proxy, agent) = (proxy.into_split(), agent.into_split());
                    tokio::spawn(forward(proxy.0, agent.1, to_agents.clone()));
                    tokio::spawn(forward(agent.0, proxy.1, to_proxy.clone()));
                }
            });
        }
        link
    }

    async fn start_proxy(&self, cluster: &Cluster) -> Proxy {
        let arguments: Vec<&str> = self.arguments.iter().map(String::as_str).collect();
        Proxy::start_with(cluster, None, &arguments).await
    }

    fn heal(&self) {
        self.to_agents.send_replace(true);
        self.to_proxy.send_replace(true);
    }
}

async fn forward(
    mut from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
    mut is_open: watch::Receiver<bool>,
) -> io::Result<()> {
    let mut buffer = vec![0; 16 * 1024];
    loop {
        let size = from.read(&mut buffer).await.unwrap_or(0);
        if is_open.wait_for(|is_open| *is_open).await.is_err() || size == 0 {
            return Ok(());
        }
        to.write_all(&buffer[..size]).await?;
    }
}

/// Opens a session with a temporary table, which must never continue on another instance.
async fn pinned_session(proxy: &Proxy) -> Client {
    let mut client = Client::connect(proxy.port).await;
    client.execute("CALL create_temporary()").await;
    client
}

/// Switches over, and asserts that a session of a healthy proxy moves although another proxy failed.
async fn switch_over_in_time(cluster: &Cluster, primary: usize, healthy: &mut Client, fault: &str) {
    let duration = cluster.freeze(primary).await;
    eprintln!("freeze with {fault}: {duration:?}");
    assert!(duration < HOLD + MARGIN, "{fault}: {duration:?}");
    cluster.complete_switchover(primary, 1 - primary).await;
    let server_id = healthy.row("SELECT @@server_id").await;
    assert_eq!(server_id, (101 - primary).to_string(), "{fault}");
}

async fn assert_recovers(proxy: &Proxy, mut pinned: Client, server_id: &str) {
    assert_eq!(pinned.run("TABLE scratch").await, CLOSED);
    let mut client = Client::connect(proxy.port).await;
    assert_eq!(client.row("SELECT @@server_id").await, server_id);
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_proxy_delays_a_switchover_by_at_most_the_limit() {
    let cluster = start_cluster(2).await;
    let healthy_proxy = Proxy::start(&cluster).await;
    let healthy = &mut Client::connect(healthy_proxy.port).await;
    switch_over_in_time(&cluster, 0, healthy, "no failed proxy").await;

    let mut proxy = Proxy::start(&cluster).await;
    let mut session = Client::connect(proxy.port).await;
    proxy.signal(Signal::SIGKILL);
    proxy.wait_for_exit().await;
    switch_over_in_time(&cluster, 1, healthy, "a killed proxy").await;
    assert_eq!(session.run("DO 1").await, CLOSED);

    let proxy = Proxy::start(&cluster).await;
    let pinned = pinned_session(&proxy).await;
    proxy.signal(Signal::SIGSTOP);
    switch_over_in_time(&cluster, 0, healthy, "a stopped proxy").await;
    proxy.signal(Signal::SIGCONT);
    assert_recovers(&proxy, pinned, "101").await;
    drop(proxy);

    let link = Link::start(&cluster).await;
    let proxy = link.start_proxy(&cluster).await;
    let pinned = pinned_session(&proxy).await;
    link.to_agents.send_replace(false);
    link.to_proxy.send_replace(false);
    switch_over_in_time(&cluster, 1, healthy, "a partitioned proxy").await;
    link.heal();
    assert_recovers(&proxy, pinned, "100").await;
    drop(proxy);

    // The proxy learns of the hold, but cannot ask the agent which sessions can move.
    let proxy = link.start_proxy(&cluster).await;
    let pinned = pinned_session(&proxy).await;
    link.to_agents.send_replace(false);
    switch_over_in_time(&cluster, 0, healthy, "a proxy that cannot send").await;
    link.heal();
    assert_recovers(&proxy, pinned, "101").await;
    wait_for_count(&proxy, &closed_total("unknown_state"), 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn failover_does_not_wait_for_a_stopped_proxy() {
    let cluster = start_cluster(2).await;
    let proxy = Proxy::start(&cluster).await;
    let pinned = pinned_session(&proxy).await;
    // Applying the relay log must not count towards the duration.
    let executed = cluster.query_server(0).await.executed;
    cluster.wait_for_executed(1, &executed).await;
    proxy.signal(Signal::SIGSTOP);
    cluster.kill_mysqld(0).await;
    cluster.increment_epoch();
    let begun = Instant::now();
    let steps = [
        cluster.promote(1, 0).await,
        cluster.enable_writes(1, 0).await,
    ];
    eprintln!("failover with a stopped proxy: {:?}", begun.elapsed());
    assert!(steps.iter().all(|step| *step < HOLD), "{steps:?}");
    proxy.signal(Signal::SIGCONT);
    assert_recovers(&proxy, pinned, "101").await;
}
