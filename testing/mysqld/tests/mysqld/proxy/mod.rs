//! Black-box tests of `katazuke proxy` in front of real agents and mysqld processes.

mod cases;
mod client;
mod delay;
mod differential;
mod failures;
mod logins;
mod pause;
mod programs;
mod protocol;
mod variables;

use mysql_async::{Conn, OptsBuilder, SslOpts};

use crate::tier::{Cluster, WAIT_TIMEOUT, proxy::Proxy, sql::Sql, wait::eventually};

const MOVED: &str = "katazuke_proxy_sessions_moved_total";
const SESSIONS: &str = "katazuke_proxy_sessions";
const WAITING: &str = "katazuke_proxy_sessions_waiting";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Transport {
    Plaintext,
    Tls,
}

/// Starts a writable cluster with the accounts and objects of `schema.sql`.
async fn start_cluster(instances: usize) -> Cluster {
    let cluster = Cluster::start_writable_with(instances, &["local_infile=ON"]).await;
    reset_schema(&cluster, 0).await;
    cluster
}

async fn reset_schema(cluster: &Cluster, primary: usize) {
    administer(cluster, primary, include_str!("schema.sql")).await;
}

/// Runs statements with all privileges. Each ends with a semicolon at the end of a line.
async fn administer(cluster: &Cluster, ordinal: usize, script: &str) {
    let mut admin = cluster.admin(ordinal).await;
    for statement in script.split_terminator(";\n") {
        admin.run_verbatim(statement).await;
    }
}

/// Logs in with a driver. Over TLS, it verifies the proxy's certificate.
async fn connect_driver(
    cluster: &Cluster,
    proxy: &Proxy,
    (user, password): (&str, &str),
    transport: Transport,
) -> Result<Conn, mysql_async::Error> {
    let tls = SslOpts::default()
        .with_root_certs(vec![cluster.ca().pem().into_bytes().into()])
        .with_disable_built_in_roots(true);
    let options = OptsBuilder::default()
        .ip_or_hostname("127.0.0.1")
        .tcp_port(proxy.port)
        .user(Some(user))
        .pass(Some(password))
        .prefer_socket(false)
        .ssl_opts((transport == Transport::Tls).then_some(tls));
    Conn::new(options).await
}

/// Returns the transport between the proxy and mysqld.
async fn backend_transport(connection: &mut Conn) -> Transport {
    let (_, cipher): (String, String) = connection
        .value("SHOW SESSION STATUS LIKE 'Ssl_cipher'")
        .await;
    if cipher.is_empty() {
        Transport::Plaintext
    } else {
        Transport::Tls
    }
}

fn closed_total(cause: &str) -> String {
    format!("katazuke_proxy_sessions_closed_total{{cause=\"{cause}\"}}")
}

fn logins_total(result: &str) -> String {
    format!("katazuke_proxy_logins_total{{result=\"{result}\"}}")
}

/// Returns the value of a counter or of a gauge that counts.
fn count(proxy: &Proxy, series: &str) -> usize {
    proxy.metric(series).to_string().parse().unwrap()
}

async fn wait_for_count(proxy: &Proxy, series: &str, expected: usize) {
    let is_reached = eventually(WAIT_TIMEOUT, async || count(proxy, series) == expected).await;
    let actual = count(proxy, series);
    assert!(is_reached, "{series} is {actual} instead of {expected}");
}

/// Fails with all the mismatches. The proxy prints its log when it is dropped.
fn assert_no_mismatches(mismatches: &[String]) {
    assert!(mismatches.is_empty(), "\n{}", mismatches.join("\n"));
}
