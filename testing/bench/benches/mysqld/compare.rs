//! `cargo xtask bench compare`: measures the comparison of three instances against
//! pt-table-checksum, what it costs sysbench, and whether it finds one changed bit.

use std::{process::Command, time::Instant};

use bench::resources::peak_kibibytes;
use bench::statistics::{summarize, summarize_ratios};
use bench::sysbench::{mean_rate, on_loopback};
use mysql_async::prelude::Queryable;
use testbed::host::{Progress, ensure_programs, run};
use testbed::image::MysqlImage::V8_4;
use tokio::task::block_in_place;
use wire::comparison::{Settings, State};
use wire::source::COMPARE_EXIT_DIFFERENT;

use super::run_on;
use super::steps::{ON_REQUEST, agent_pid, compare_equal};
use crate::tier::{Cluster, instance::Instance};
use crate::{Outcome, program::Program};

/// The table fits in memory, and checkpoints do not stall the writes.
const SERVER: [&str; 2] = [
    "innodb_buffer_pool_size=512M",
    "innodb_redo_log_capacity=512M",
];
const SPEED_ROUNDS: usize = 3;
/// Keeps a comparison running, at the default load.
const CONTINUOUS: Settings = Settings {
    every_seconds: Some(1),
    load_percent: 5,
};

#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    program: Program,
    /// The size of the table.
    #[arg(long, default_value_t = 1_000_000)]
    rows: u32,
    /// Each round runs sysbench with and without a comparison.
    #[arg(long, default_value_t = 7)]
    rounds: usize,
    /// The duration of each sysbench run.
    #[arg(long, default_value_t = 4)]
    seconds: u32,
}

pub(crate) fn start(options: &Options) -> Outcome {
    let programs = [
        ("sysbench", "sysbench"),
        ("pt-table-checksum", "percona-toolkit"),
    ];
    ensure_programs(&programs, &Progress::stderr())?;
    run_on(V8_4, Some(&options.program), 30, measure(options))
}

async fn measure(options: &Options) {
    let cluster = Cluster::start_writable_with(3, &SERVER).await;
    cluster.publish_topology(0, 1, &[1, 2]).await;
    cluster.configure_comparison(ON_REQUEST).await;
    block_in_place(|| run(sysbench(&cluster, options).arg("prepare"))).unwrap();
    wait_for_replicas(&cluster).await;
    println!(
        "{} rows on 3 instances; median (minimum–maximum)",
        options.rows
    );
    Box::pin(measure_speed(&cluster)).await;
    Box::pin(find_changed_bits(&cluster, options.rows)).await;
    Box::pin(measure_cost(&cluster, options)).await;
    Box::pin(measure_under_load(&cluster, options)).await;
    let peak = peak_kibibytes(agent_pid(&cluster.instances[0])).unwrap();
    println!("peak memory of the primary's agent: {peak} kB (target < 128 MB)");
}

async fn measure_speed(cluster: &Cluster) {
    let (mut ours, mut theirs) = (Vec::new(), Vec::new());
    for _ in 0..SPEED_ROUNDS {
        ours.push(compare_equal(cluster).await.as_secs_f64());
        theirs.push(pt_table_checksum(cluster).await);
    }
    println!("unthrottled comparison: {} s", summarize(&ours));
    println!("pt-table-checksum: {} s", summarize(&theirs));
    println!("ratio: {} (target ≤ 2)", summarize_ratios(&ours, &theirs));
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
async fn measure_cost(cluster: &Cluster, options: &Options) {
    let mut rates = [Vec::new(), Vec::new()];
    for round in 0..options.rounds {
        for index in [round % 2, 1 - round % 2] {
            let settings = [ON_REQUEST, CONTINUOUS][index];
            cluster.configure_comparison(settings).await;
            let is_applied = |state: &State| {
                state.running_since_seconds.is_some() == settings.every_seconds.is_some()
            };
            cluster
                .wait_for_comparison(0, "the settings to apply", is_applied)
                .await;
            let mut command = sysbench(cluster, options);
            command.arg(format!("--time={}", options.seconds));
            let report = block_in_place(|| run(command.arg("run"))).unwrap();
            rates[index].push(mean_rate(&report).unwrap());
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

async fn measure_under_load(cluster: &Cluster, options: &Options) {
    cluster.configure_comparison(ON_REQUEST).await;
    // Finishes the comparison that the last round began.
    compare_equal(cluster).await;
    let mut command = tokio::process::Command::from(sysbench(cluster, options));
    command.args(["--time=60", "--verbosity=1", "run"]);
    let mut load = command.kill_on_drop(true).spawn().unwrap();
    let seconds = compare_equal(cluster).await.as_secs_f64();
    let remark = match load.try_wait().unwrap() {
        None => "",
        Some(_) => " (sysbench ended first)",
    };
    println!("unthrottled comparison during sysbench: {seconds:.2} s{remark}");
}

fn sysbench(cluster: &Cluster, options: &Options) -> Command {
    let socket = cluster.instances[0].path("run/mysqld.sock");
    let mut command = on_loopback("hand");
    command
        .arg(format!("--mysql-socket={}", socket.display()))
        .arg(format!("--table-size={}", options.rows))
        .args(["--threads=4", "oltp_read_write"]);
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
