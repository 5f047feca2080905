//! `cargo xtask bench proxy`: compares the proxy's throughput with HAProxy and MySQL Router, and
//! measures its memory and the moving of idle sessions. Uses temporary processes on loopback.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a failed step ends the measurement"
)]

mod baselines;
mod logins;
mod sessions;
mod stream;
mod throughput;
#[path = "../../tests/mysqld/tier/mod.rs"]
mod tier;

use std::{fs, path::PathBuf};

use clap::Parser;
use mysql_async::{OptsBuilder, SslOpts, prelude::Queryable};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use tier::{Cluster, proxy::Proxy};

/// `cargo xtask bench proxy --help` describes these.
#[derive(Parser)]
struct Arguments {
    /// The `katazuke` binary for the proxy and the agents.
    #[arg(long)]
    binary: String,
    /// The root directory of the unpacked HAProxy and MySQL Router.
    #[arg(long, required_if_eq("parts", "throughput"))]
    baselines: Option<PathBuf>,
    #[arg(long)]
    seconds: u32,
    #[arg(long)]
    rounds: usize,
    #[arg(long = "only", value_enum)]
    parts: Vec<Part>,
    /// Added by Cargo.
    #[arg(long = "bench")]
    _bench: bool,
}

#[derive(Clone, Copy, clap::ValueEnum)]
enum Part {
    Throughput,
    Sessions,
    Stream,
    Logins,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Transport {
    Plain,
    Tls,
}

impl Transport {
    const ALL: [Self; 2] = [Self::Plain, Self::Tls];

    /// The name and password of the account for this transport.
    fn account(self) -> &'static str {
        match self {
            Self::Plain => "plain",
            Self::Tls => "secure",
        }
    }

    fn label(self) -> &'static str {
        match self {
            Self::Plain => "without TLS",
            Self::Tls => "with TLS",
        }
    }
}

#[tokio::main]
async fn main() {
    let arguments = Arguments::parse();
    tier::instance::KATAZUKE_BINARY
        .set(arguments.binary.clone())
        .unwrap();
    // The proxy and mysqld inherit this limit.
    let (_, hard) = getrlimit(Resource::RLIMIT_NOFILE).unwrap();
    setrlimit(Resource::RLIMIT_NOFILE, hard, hard).unwrap();
    for part in &arguments.parts {
        match part {
            Part::Throughput => Box::pin(throughput::measure(&arguments)).await,
            Part::Sessions => Box::pin(sessions::measure(arguments.rounds)).await,
            Part::Stream => Box::pin(stream::measure()).await,
            Part::Logins => Box::pin(logins::measure()).await,
        }
    }
}

/// Starts a writable cluster with an account for each transport.
async fn start_cluster(instances: usize, settings: &[&str]) -> Cluster {
    let cluster = Cluster::start_writable_with(instances, settings).await;
    let mut admin = cluster.instances[0].admin_client().await.unwrap();
    for statement in [
        "CREATE USER plain IDENTIFIED BY 'plain'",
        "CREATE USER secure IDENTIFIED BY 'secure' REQUIRE SSL",
        "GRANT ALL ON shop.* TO plain, secure",
    ] {
        admin.query_drop(statement).await.unwrap();
    }
    cluster
}

fn client_options(proxy: &Proxy, transport: Transport) -> OptsBuilder {
    let tls = SslOpts::default().with_danger_accept_invalid_certs(true);
    OptsBuilder::default()
        .ip_or_hostname("127.0.0.1")
        .tcp_port(proxy.port)
        .user(Some(transport.account()))
        .pass(Some(transport.account()))
        .db_name(Some("shop"))
        .ssl_opts((transport == Transport::Tls).then_some(tls))
        .prefer_socket(false)
}

/// Reads a field of the proxy's `/proc/PID/status`, such as `VmRSS`, in bytes.
fn memory_bytes(proxy: &Proxy, field: &str) -> f64 {
    let status = fs::read_to_string(format!("/proc/{}/status", proxy.pid())).unwrap();
    let value = status
        .lines()
        .find_map(|line| line.strip_prefix(field)?.strip_prefix(':'));
    let kibibytes = value.unwrap().split_whitespace().next().unwrap();
    kibibytes.parse::<f64>().unwrap() * 1024.0
}
