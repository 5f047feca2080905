//! Runs sysbench over each route to one instance. The routes take turns in short rounds, and each
//! ratio is the median of the rounds' ratios, so that a change in the machine's load cancels out.

use std::fs;

use bench::statistics::{median, summarize_ratios};
use bench::sysbench::{mean_rate, on_loopback};
use mysql_async::prelude::Queryable;
use testbed::{host::run, terminal::Table};
use tokio::task::block_in_place;
use wire::layout;

use super::baselines::{Baseline, print_versions};
use super::{Options, Transport, start_cluster};
use crate::tier::{instance::Instance, proxy::Proxy};

const POINT_SELECTS: &str = "oltp_point_select";
const WRITES: &str = "oltp_write_only";
const MANY_THREADS: u32 = 32;
/// The table fits in memory, and checkpoints do not stall the writes.
const SETTINGS: [&str; 2] = [
    "innodb_buffer_pool_size=256M",
    "innodb_redo_log_capacity=512M",
];

const ROUTER_RETRIES_MAX: u32 = 30;

#[derive(Clone, Copy)]
struct Route {
    port: u16,
    transport: Transport,
    is_router: bool,
}

pub(super) async fn measure(options: &Options) {
    let cluster = start_cluster(1, &SETTINGS).await;
    let instance = &cluster.instances[0];
    let proxy = Proxy::start(&cluster).await;
    let haproxy = Baseline::haproxy(instance).await;
    let router = Baseline::router(instance).await;
    let routes = [
        (instance.mysql_port, Transport::Plain),
        (haproxy.port, Transport::Plain),
        (proxy.port, Transport::Plain),
        (router.port, Transport::Tls),
        (proxy.port, Transport::Tls),
    ]
    .map(|(port, transport)| Route {
        port,
        transport,
        is_router: port == router.port,
    });
    prepare(instance, routes[0]);
    for route in routes {
        warm_up(instance, route).await;
    }

    let Options {
        seconds, rounds, ..
    } = *options;
    println!("\nsysbench transactions per second; medians of {rounds} rounds of {seconds} s");
    print_versions();
    let mut table = Table::new(&[
        "workload",
        "threads",
        "direct",
        "HAProxy",
        "proxy",
        "ratio (target ≥ 0.9)",
        "Router, TLS",
        "proxy, TLS",
        "ratio (target > 1)",
    ]);
    for workload in [POINT_SELECTS, WRITES] {
        for threads in [1, MANY_THREADS] {
            let mut rates = routes.map(|_| Vec::new());
            for round in 0..usize::from(rounds) {
                // Each round starts with another route.
                for index in (0..routes.len()).map(|turn| (round + turn) % routes.len()) {
                    rates[index].push(rate(instance, routes[index], workload, threads, seconds));
                }
            }
            let [direct, haproxy, plain, router, tls] = &rates;
            let cell = |rates: &[f64]| format!("{:.0}", median(rates).unwrap());
            table.row([
                workload.to_owned(),
                threads.to_string(),
                cell(direct),
                cell(haproxy),
                cell(plain),
                summarize_ratios(plain, haproxy),
                cell(router),
                cell(tls),
                summarize_ratios(tls, router),
            ]);
        }
    }
    print!("{table}");
}

fn prepare(instance: &Instance, direct: Route) {
    // With `--mysql-ssl`, sysbench requires these files in its working directory.
    for (from, to) in [
        (layout::TLS_CA, "cacert.pem"),
        (layout::TLS_CERT, "client-cert.pem"),
        (layout::TLS_KEY, "client-key.pem"),
    ] {
        fs::copy(instance.path("tls").join(from), instance.path(to)).unwrap();
    }
    sysbench(instance, direct, &[WRITES, "prepare"]);
}

/// Also checks the transport, because the default depends on sysbench's client library.
async fn warm_up(instance: &Instance, route: Route) {
    let before = tls_handshakes(instance).await;
    rate(instance, route, POINT_SELECTS, MANY_THREADS, 1);
    let handshakes = tls_handshakes(instance).await - before;
    assert_eq!(
        handshakes >= MANY_THREADS,
        route.transport == Transport::Tls,
        "mysqld counted {handshakes} TLS handshakes for {MANY_THREADS} sessions {} on port {}",
        route.transport.label(),
        route.port
    );
}

async fn tls_handshakes(instance: &Instance) -> u32 {
    let mut admin = instance.admin_client().await.unwrap();
    let status = admin.query_first("SHOW GLOBAL STATUS LIKE 'Ssl_finished_accepts'");
    let (_, count): (String, u32) = status.await.unwrap().unwrap();
    count
}

/// Returns the transactions per second.
fn rate(instance: &Instance, route: Route, workload: &str, threads: u32, seconds: u32) -> f64 {
    let (threads, time) = (format!("--threads={threads}"), format!("--time={seconds}"));
    let report = sysbench(instance, route, &[&threads, &time, workload, "run"]);
    mean_rate(&report).unwrap()
}

fn sysbench(instance: &Instance, route: Route, arguments: &[&str]) -> String {
    let mut command = on_loopback(route.transport.account());
    command
        .current_dir(&instance.directory)
        .args(["--mysql-host=127.0.0.1", "--table-size=100000"])
        .arg(format!("--mysql-port={}", route.port))
        .arg(match route.transport {
            Transport::Plain => "--mysql-ssl=off",
            Transport::Tls => "--mysql-ssl=on",
        })
        .args(arguments);
    // Concurrent logins through Router sometimes fail in sysbench's client library.
    for _ in 0..if route.is_router {
        ROUTER_RETRIES_MAX
    } else {
        0
    } {
        match block_in_place(|| run(&mut command)) {
            Err(error) if error.to_string().contains("error 2027") => {
                eprintln!("repeating a round, because a login through Router failed");
            }
            result => return result.unwrap(),
        }
    }
    block_in_place(|| run(&mut command)).unwrap()
}
