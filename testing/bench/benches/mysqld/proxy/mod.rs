//! `cargo xtask bench proxy`: compares the proxy's throughput with HAProxy and MySQL Router, and
//! measures its memory and the moving of idle sessions.

mod baselines;
mod logins;
mod sessions;
mod stream;
mod throughput;

use bench::resources::raise_file_descriptor_limit;
use clap::{ValueEnum, value_parser};
use mysql_async::{OptsBuilder, SslOpts, prelude::Queryable};
use testbed::{host::Progress, image::MysqlImage::V9_7, tools};

use super::run_on;
use crate::tier::{Cluster, proxy::Proxy};
use crate::{Outcome, program::Program};

#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    program: Program,
    /// Run only this part; may be repeated.
    #[arg(long = "only", value_enum, default_values_t = Part::value_variants().to_vec())]
    parts: Vec<Part>,
    /// The duration of each sysbench run. A round has 20 runs.
    #[arg(long, default_value_t = 1, value_parser = value_parser!(u32).range(1..=30))]
    seconds: u32,
    /// The number of sysbench rounds.
    #[arg(long, default_value_t = 5, value_parser = value_parser!(u8).range(1..=30))]
    rounds: u8,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    /// sysbench: direct, and through HAProxy, MySQL Router and the proxy.
    Throughput,
    /// Memory and switchovers with up to 5,000 idle sessions.
    Sessions,
    /// Logins per second with 10 and 5,000 accounts.
    Logins,
    /// Peak memory while a 1 GB result streams.
    Stream,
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

pub(crate) fn start(options: &Options) -> Outcome {
    if options.parts.contains(&Part::Throughput) {
        let progress = Progress::stderr();
        tools::SYSBENCH.install(&progress)?;
        baselines::unpack(&progress)?;
    }
    // The proxy and mysqld inherit this limit.
    raise_file_descriptor_limit()?;
    let minutes = 30 + u64::from(options.seconds) * u64::from(options.rounds);
    run_on(V9_7, Some(&options.program), minutes, measure(options))
}

async fn measure(options: &Options) {
    for part in &options.parts {
        match part {
            Part::Throughput => Box::pin(throughput::measure(options)).await,
            Part::Sessions => Box::pin(sessions::measure(options.rounds.into())).await,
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

/// Converts a measurement of `bench::resources`.
fn to_bytes(kibibytes: Option<u64>) -> f64 {
    f64::from(u32::try_from(kibibytes.unwrap()).unwrap()) * 1024.0
}
