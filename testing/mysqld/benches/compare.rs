//! `cargo xtask bench compare`: measures the comparison of three instances against
//! pt-table-checksum, what it costs sysbench, and whether it finds one changed bit.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a failed step ends the measurement"
)]

#[path = "../tests/mysqld/tier/mod.rs"]
mod tier;

use std::{fs, process::Command, time::Instant};

use clap::Parser;
use mysql_async::prelude::Queryable;
use testbed::host::run;
use tier::{Cluster, instance::Instance};
use tokio::task::block_in_place;
use wire::comparison::{Settings, State};
use wire::source::COMPARE_EXIT_DIFFERENT;

/// The table fits in memory, and checkpoints do not stall the writes.
const SERVER: [&str; 2] = [
    "innodb_buffer_pool_size=512M",
    "innodb_redo_log_capacity=512M",
];
const SPEED_ROUNDS: usize = 3;
const ON_REQUEST: Settings = Settings {
    every_seconds: None,
    load_percent: 100,
};
/// Keeps a comparison running, at the default load.
const CONTINUOUS: Settings = Settings {
    every_seconds: Some(1),
    load_percent: 5,
};

#[derive(Parser)]
struct Arguments {
    /// The `katazuke` program.
    #[arg(long)]
    binary: String,
    #[arg(long, default_value_t = 1_000_000)]
    rows: u32,
    /// Each round runs sysbench with and without a comparison.
    #[arg(long, default_value_t = 7)]
    rounds: usize,
    /// The duration of each sysbench run.
    #[arg(long, default_value_t = 4)]
    seconds: u32,
    /// Cargo passes this.
    #[arg(long = "bench", hide = true)]
    _bench: bool,
}

#[tokio::main]
async fn main() {
    let arguments = Arguments::parse();
    tier::instance::KATAZUKE_BINARY
        .set(arguments.binary.clone())
        .unwrap();
    let cluster = Cluster::start_writable_with(3, &SERVER).await;
    cluster.publish_topology(0, 1, &[1, 2]).await;
    cluster.configure_comparison(ON_REQUEST).await;
    block_in_place(|| run(sysbench(&cluster, &arguments).arg("prepare"))).unwrap();
    wait_for_replicas(&cluster).await;
    println!(
        "{} rows on 3 instances; median (minimum–maximum)",
        arguments.rows
    );
    Box::pin(measure_speed(&cluster)).await;
    Box::pin(find_changed_bits(&cluster, arguments.rows)).await;
    Box::pin(measure_cost(&cluster, &arguments)).await;
    Box::pin(measure_under_load(&cluster, &arguments)).await;
    let agent = cluster.instances[0].process.as_ref().unwrap().id();
    let status = fs::read_to_string(format!("/proc/{agent}/status")).unwrap();
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    println!(
        "peak memory of the primary's agent: {} (target < 128 MB)",
        peak.unwrap().trim()
    );
}

async fn measure_speed(cluster: &Cluster) {
    let (mut ours, mut theirs) = (Vec::new(), Vec::new());
    for _ in 0..SPEED_ROUNDS {
        ours.push(compare_equal(cluster).await);
        theirs.push(pt_table_checksum(cluster).await);
    }
    println!("unthrottled comparison: {} s", summarize(&ours));
    println!("pt-table-checksum: {} s", summarize(&theirs));
    println!("ratio: {} (target ≤ 2)", summarize_ratios(&ours, &theirs));
}

/// Returns the seconds.
async fn compare_equal(cluster: &Cluster) -> f64 {
    let started = Instant::now();
    let (code, output) = cluster.compare_instances(0).await;
    assert_eq!(code, 0, "{output}");
    started.elapsed().as_secs_f64()
}

/// Returns the seconds until the replicas have their checksums too. Debian's version cannot watch
/// them itself, because it needs `SHOW SLAVE STATUS`.
async fn pt_table_checksum(cluster: &Cluster) -> f64 {
    let primary = &cluster.instances[0];
    let mut command = Command::new("pt-table-checksum");
    command.args([
        "--no-version-check",
        "--recursion-method=none",
        "--no-check-binlog-format",
        "--databases=shop",
    ]);
    let socket = primary.path("run/mysqld.sock");
    command.arg(format!("h=localhost,u=hand,p=hand,S={}", socket.display()));
    let started = Instant::now();
    let output = block_in_place(|| run(&mut command)).unwrap();
    assert!(output.contains("shop.sbtest1"), "{output}");
    wait_for_replicas(cluster).await;
    let seconds = started.elapsed().as_secs_f64();
    let mut admin = primary.admin_client().await.unwrap();
    admin.query_drop("DROP DATABASE percona").await.unwrap();
    seconds
}

async fn find_changed_bits(cluster: &Cluster, rows: u32) {
    for (quarter, instance) in (1..).zip(&cluster.instances) {
        let id = rows / 4 * quarter;
        flip_bit(instance, id).await;
        let started = Instant::now();
        let (code, output) = cluster.compare_instances(0).await;
        assert_eq!(code, i32::from(COMPARE_EXIT_DIFFERENT), "{output}");
        assert!(output.contains(&format!("(`id` = {id})")), "{output}");
        println!(
            "one changed bit on {}: found in {:.1?}",
            instance.name,
            started.elapsed()
        );
        flip_bit(instance, id).await;
    }
    compare_equal(cluster).await;
}

/// Changes a row without a trace in the binary log.
async fn flip_bit(instance: &Instance, id: u32) {
    let mut admin = instance.admin_client().await.unwrap();
    admin.query_drop("SET sql_log_bin=0").await.unwrap();
    let flip = format!("UPDATE shop.sbtest1 SET k = k ^ 1 WHERE id = {id}");
    loop {
        // A replica's agent turns this on again at any moment.
        admin
            .query_drop("SET GLOBAL super_read_only=OFF")
            .await
            .unwrap();
        match admin.query_drop(&flip).await {
            Err(mysql_async::Error::Server(error)) if error.code == 1290 => {}
            result => return result.unwrap(),
        }
    }
}

/// The runs take turns, so that a change in the machine's load cancels out.
async fn measure_cost(cluster: &Cluster, arguments: &Arguments) {
    let mut rates = [Vec::new(), Vec::new()];
    for round in 0..arguments.rounds {
        for index in [round % 2, 1 - round % 2] {
            let settings = [ON_REQUEST, CONTINUOUS][index];
            cluster.configure_comparison(settings).await;
            let is_applied = |state: &State| {
                state.running_since_seconds.is_some() == settings.every_seconds.is_some()
            };
            cluster
                .wait_for_comparison(0, "the settings to apply", is_applied)
                .await;
            let mut command = sysbench(cluster, arguments);
            command.arg(format!("--time={}", arguments.seconds));
            let report = block_in_place(|| run(command.arg("run"))).unwrap();
            // "transactions: 8325 (8287.03 per sec.)"
            let (_, line) = report.split_once("transactions:").unwrap();
            let (_, rate) = line.split_once('(').unwrap();
            rates[index].push(rate.split(' ').next().unwrap().parse().unwrap());
            wait_for_replicas(cluster).await;
        }
    }
    let [alone, compared] = &rates;
    println!("sysbench alone: {} transactions/s", summarize(alone));
    println!(
        "during a comparison: {} transactions/s",
        summarize(compared)
    );
    println!(
        "ratio: {} (target ≥ 0.9)",
        summarize_ratios(compared, alone)
    );
}

async fn measure_under_load(cluster: &Cluster, arguments: &Arguments) {
    cluster.configure_comparison(ON_REQUEST).await;
    // Finishes the comparison that the last round began.
    compare_equal(cluster).await;
    let mut command = tokio::process::Command::from(sysbench(cluster, arguments));
    command.args(["--time=60", "--verbosity=1", "run"]);
    let mut load = command.kill_on_drop(true).spawn().unwrap();
    let seconds = compare_equal(cluster).await;
    let remark = match load.try_wait().unwrap() {
        None => "",
        Some(_) => " (sysbench ended first)",
    };
    println!("unthrottled comparison during sysbench: {seconds:.2} s{remark}");
}

fn sysbench(cluster: &Cluster, arguments: &Arguments) -> Command {
    let socket = cluster.instances[0].path("run/mysqld.sock");
    let mut command = Command::new("sysbench");
    command
        .args([
            "--mysql-user=hand",
            "--mysql-password=hand",
            "--mysql-db=shop",
        ])
        .arg(format!("--mysql-socket={}", socket.display()))
        .arg(format!("--table-size={}", arguments.rows))
        // Uniform writes reach every key range.
        .args(["--threads=4", "--rand-type=uniform", "oltp_read_write"]);
    command
}

async fn wait_for_replicas(cluster: &Cluster) {
    let executed = cluster.query_server(0).await.executed;
    let wait = format!("SELECT WAIT_FOR_EXECUTED_GTID_SET('{executed}', 300)");
    for replica in &cluster.instances[1..] {
        let mut admin = replica.admin_client().await.unwrap();
        assert_eq!(admin.query_first(&wait).await.unwrap(), Some(0_u8));
    }
}

fn summarize_ratios(values: &[f64], baseline: &[f64]) -> String {
    let ratios: Vec<_> = values.iter().zip(baseline).map(|(a, b)| a / b).collect();
    summarize(&ratios)
}

fn summarize(values: &[f64]) -> String {
    let mut values = values.to_vec();
    values.sort_by(f64::total_cmp);
    let [min, median, max] = [0, values.len() / 2, values.len() - 1].map(|it| values[it]);
    format!("{median:.2} ({min:.2}–{max:.2})")
}
