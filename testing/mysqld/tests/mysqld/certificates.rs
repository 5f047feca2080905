//! CA rotation without a restart (clustering.md, section 14): trust both CAs, replace the
//! certificate, then remove the old CA. The agent and mysqld reload the mounted files.

use std::{fs, sync::Arc};

use crate::tier::wait::{retry, wait_until};
use crate::tier::{Cluster, pki::TestCa};
use mysql_async::{Conn, OptsBuilder, SslOpts};
use rustls::ClientConfig;
use wire::{Command, CommandRequest, DurabilityLevel, layout};

/// Whether the agent accepts a command from this client.
async fn try_command(cluster: &Cluster, client: &Arc<ClientConfig>) -> Result<(), String> {
    let order = CommandRequest {
        cluster_uid: crate::tier::CLUSTER_UID.to_owned(),
        uuid: None,
        revision: cluster.record_version(),
        peers: Vec::new(),
        topology: None,
        acknowledge: DurabilityLevel::Received,
        command: Command::Peers,
    };
    let answer = cluster.instances[0].try_send_as(client, &order).await;
    answer.map(drop)
}

async fn wait_until_commands_accepted(cluster: &Cluster, client: &Arc<ClientConfig>) {
    retry(async || try_command(cluster, client).await).await;
}

/// Whether mysqld presents a certificate signed by this CA.
async fn verify_mysqld_certificate(cluster: &Cluster, authority: &TestCa) -> Result<(), String> {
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
async fn rotates_ca_and_certificates_without_restart() {
    let cluster = Cluster::start_bootstrapped(1).await;
    cluster.execute(0, Command::Open { k: 0 }).await;
    cluster.execute(0, Command::EnsureApp).await;
    let old = cluster.ca();
    let new = TestCa::new();
    let mysqld = cluster.instances[0].mysqld_pid();
    let operator = layout::OPERATOR_COMMON_NAME;
    let tls = cluster.instances[0].path("tls");
    verify_mysqld_certificate(&cluster, old).await.unwrap();
    // Identity and trust are independent: the certificate is still from the old CA.
    let signed_by_new = new.client_trusting(&old.pem(), operator);
    assert!(try_command(&cluster, &signed_by_new).await.is_err());

    let both = format!("{}{}", old.pem(), new.pem());
    fs::write(tls.join(layout::TLS_CA), &both).unwrap();
    wait_until_commands_accepted(&cluster, &signed_by_new).await;
    try_command(&cluster, &cluster.tls_client(operator))
        .await
        .expect("the old one is trusted as well");

    new.write_tls_files(&tls, &cluster.instances[0].name);
    fs::write(tls.join(layout::TLS_CA), &both).unwrap();
    wait_until_commands_accepted(&cluster, &new.client(operator)).await;
    wait_for_mysqld_certificate(&cluster, &new).await;

    fs::write(tls.join(layout::TLS_CA), new.pem()).unwrap();
    let signed_by_old = old.client_trusting(&new.pem(), operator);
    let is_rejected = async || try_command(&cluster, &signed_by_old).await.is_err();
    wait_until("the rejection of the old CA", is_rejected).await;
    assert_eq!(
        cluster.instances[0].mysqld_pid(),
        mysqld,
        "nothing restarted"
    );
}

async fn wait_for_mysqld_certificate(cluster: &Cluster, authority: &TestCa) {
    retry(async || verify_mysqld_certificate(cluster, authority).await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn supplied_ca_identifies_the_server_but_no_client() {
    let cluster = Cluster::start_bootstrapped(1).await;
    cluster.execute(0, Command::Open { k: 0 }).await;
    cluster.execute(0, Command::EnsureApp).await;
    let instance = &cluster.instances[0];
    let own = cluster.ca();
    let company = TestCa::new();
    let mysqld = instance.mysqld_pid();
    let tls = instance.path("tls");
    let issued = instance.path("issued");
    fs::create_dir(&issued).unwrap();
    company.write_tls_files(&issued, &instance.name);
    fs::write(tls.join(layout::TLS_CLUSTER_CA), own.pem()).unwrap();
    fs::write(tls.join(layout::TLS_CA), own.pem() + &company.pem()).unwrap();
    fs::rename(
        issued.join(layout::TLS_KEY),
        tls.join(layout::TLS_SERVER_KEY),
    )
    .unwrap();
    fs::rename(
        issued.join(layout::TLS_CERT),
        tls.join(layout::TLS_SERVER_CERT),
    )
    .unwrap();
    wait_for_mysqld_certificate(&cluster, &company).await;

    let operator = layout::OPERATOR_COMMON_NAME;
    try_command(&cluster, &cluster.tls_client(operator))
        .await
        .unwrap();
    let impostor = company.client_trusting(&own.pem(), operator);
    assert!(try_command(&cluster, &impostor).await.is_err());

    fs::remove_file(tls.join(layout::TLS_SERVER_CERT)).unwrap();
    wait_for_mysqld_certificate(&cluster, own).await;
    assert_eq!(instance.mysqld_pid(), mysqld, "nothing restarted");
}
