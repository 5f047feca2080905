//! CA rotation without a restart (clustering.md, section 14): trust both CAs, replace the
//! certificate, then remove the old CA. The agent and mysqld reload the mounted files.

use std::{
    fs,
    sync::Arc,
    time::{Duration, Instant},
};

use crate::tier::{Cluster, PATIENCE, pki::Authority};
use mysql_async::{Conn, OptsBuilder, SslOpts};
use rustls::ClientConfig;
use wire::{Acknowledge, Act, Order, layout};

/// Whether the agent takes an order from this client.
async fn takes_orders(cluster: &Cluster, client: &Arc<ClientConfig>) -> Result<(), String> {
    let order = Order {
        cluster_uid: crate::tier::CLUSTER_UID.to_owned(),
        uuid: None,
        stamp: cluster.stamp(),
        peers: Vec::new(),
        topology: None,
        acknowledge: Acknowledge::Received,
        act: Act::Peers,
    };
    let answer = cluster.instances[0].try_order_as(client, &order).await;
    answer.map(drop)
}

async fn until_it_takes_orders(cluster: &Cluster, client: &Arc<ClientConfig>) {
    let begun = Instant::now();
    while let Err(error) = takes_orders(cluster, client).await {
        assert!(begun.elapsed() < PATIENCE, "{error}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// Whether mysqld shows a certificate that this authority signed.
async fn mysqld_shows(cluster: &Cluster, authority: &Authority) -> Result<(), String> {
    let instance = &cluster.instances[0];
    let trusted = instance.path("trusted.pem");
    fs::write(&trusted, authority.pem()).unwrap();
    let tls = SslOpts::default()
        .with_root_certs(vec![trusted.into()])
        .with_disable_built_in_roots(true);
    let options = OptsBuilder::default()
        .ip_or_hostname("127.0.0.1")
        .tcp_port(instance.mysql_port)
        .user(Some("app"))
        .pass(Some("app's own\\"))
        .prefer_socket(false)
        .ssl_opts(Some(tls));
    Conn::new(options)
        .await
        .map(drop)
        .map_err(|error| error.to_string())
}

#[tokio::test(flavor = "multi_thread")]
async fn agent_and_mysqld_take_new_certificates_and_a_new_authority_without_a_restart() {
    let cluster = Cluster::of(1).await;
    cluster.bootstrap().await;
    cluster.done(0, Act::Open { k: 0 }).await;
    cluster.done(0, Act::EnsureApp).await;
    let (old, new) = (cluster.authority(), Authority::new());
    let mysqld = cluster.instances[0].mysqld_pid();
    let operator = layout::OPERATOR_COMMON_NAME;
    let tls = cluster.instances[0].path("tls");
    mysqld_shows(&cluster, old).await.unwrap();
    // Who it is and whom it trusts are told apart: the leaf is the old one's still.
    let signed_by_new = new.client_trusting(&old.pem(), operator);
    assert!(takes_orders(&cluster, &signed_by_new).await.is_err());

    let both = format!("{}{}", old.pem(), new.pem());
    fs::write(tls.join(layout::TLS_CA), &both).unwrap();
    until_it_takes_orders(&cluster, &signed_by_new).await;
    takes_orders(&cluster, &cluster.stranger(operator))
        .await
        .expect("the old one is trusted as well");

    new.mount(&tls, &cluster.instances[0].name);
    fs::write(tls.join(layout::TLS_CA), &both).unwrap();
    until_it_takes_orders(&cluster, &new.client(operator)).await;
    let begun = Instant::now();
    while let Err(error) = mysqld_shows(&cluster, &new).await {
        assert!(begun.elapsed() < PATIENCE, "{error}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }

    fs::write(tls.join(layout::TLS_CA), new.pem()).unwrap();
    let signed_by_old = old.client_trusting(&new.pem(), operator);
    let begun = Instant::now();
    while takes_orders(&cluster, &signed_by_old).await.is_ok() {
        assert!(begun.elapsed() < PATIENCE, "the old one is still trusted");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert_eq!(
        cluster.instances[0].mysqld_pid(),
        mysqld,
        "nothing restarted"
    );
}
