//! A replica whose first connections to a new source fail.

use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use wire::{Command, MysqlEndpoint};

use crate::tier::Cluster;

/// Closes the first `dropped` connections and forwards later ones to `port`.
async fn start_proxy(port: u16, dropped: usize) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let own_port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        for _ in 0..dropped {
            drop(listener.accept().await.unwrap());
        }
        while let Ok((mut client, _)) = listener.accept().await {
            let mut server = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
            tokio::spawn(async move { copy_bidirectional(&mut client, &mut server).await });
        }
    });
    own_port
}

/// MySQL's own second attempt would add a second to the failover.
#[tokio::test(flavor = "multi_thread")]
async fn agent_retries_a_dropped_connection_before_mysql_does() {
    let cluster = Cluster::start_writable(2).await;
    cluster.execute(1, Command::Fence).await;
    let within = cluster.query_server(0).await.executed;
    cluster.wait_for_executed(1, &within).await;
    let until = within.clone();
    cluster.execute(1, Command::Promote { until, k: 0 }).await;
    let primary = cluster.endpoint(0).await;
    let port = start_proxy(primary.port, 2).await;
    let source = MysqlEndpoint { port, ..primary };
    let follow = Command::Follow {
        source,
        within,
        acknowledge: false,
        defer_applier: false,
    };
    cluster.execute(1, follow).await;
    cluster.wait_for_receiver(1).await;
    let log = cluster.instances[1].log();
    assert!(log.contains("This was attempt 1/"), "{log}");
    assert!(!log.contains("This was attempt 2/"), "{log}");
}
