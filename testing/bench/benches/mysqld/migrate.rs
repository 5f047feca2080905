//! `cargo xtask bench migrate`: compares the logical copy with mydumper and myloader. One client
//! writes to the source.

use std::{
    fs,
    process::Command,
    time::{Duration, Instant},
};

use bench::resources::peak_kibibytes;
use mysql_async::prelude::Queryable;
use testbed::image::MysqlImage::V8_4;
use tokio::{sync::oneshot, task::block_in_place};
use wire::source::{SeedMethod, SourceTls};

use super::steps::{TABLE, agent_pid, insert_rows};
use super::{binary, run_on};
use crate::tier::Cluster;
use crate::tier::source::{Release, Source};
use crate::{Outcome, program::Program};

/// Gives the temporary server a buffer pool of 512 MiB.
const MEMORY: &str = "--memory-bytes=2147483648";
const LARGE_ROWS: &str = "SET sql_log_bin=0; CREATE TABLE shop.large (id BIGINT PRIMARY KEY, v LONGTEXT); \
     INSERT INTO shop.large SELECT id, REPEAT(pad, 62500) FROM shop.t LIMIT 100; DROP TABLE shop.t";
const SERVER: [&str; 2] = [
    "--innodb-buffer-pool-size=512M",
    "--innodb-redo-log-capacity=1G",
];

#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    program: Program,
    /// Data size in MB. Needs four times as much disk space, plus 3 GB.
    #[arg(long, default_value_t = 200)]
    megabytes: u64,
}

pub(crate) fn start(options: &Options) -> Outcome {
    let measurement = measure(options.megabytes);
    run_on(V8_4, Some(&options.program), 120, measurement)
}

async fn measure(megabytes: u64) {
    let source = Source::start(Release::Default, &SERVER).await;
    let tables = format!("CREATE DATABASE shop; CREATE TABLE shop.w (id SERIAL); {TABLE}");
    source.run(&tables).await;
    let size = || fs::metadata(source.path("data/shop/t.ibd")).unwrap().len() / 1_000_000;
    while size() < megabytes {
        let insert = insert_rows();
        source.run(&format!("SET sql_log_bin=0; {insert}")).await;
    }
    source
        .run("ANALYZE TABLE shop.t; FLUSH TABLES shop.t FOR EXPORT")
        .await;
    println!("table: {} MB", size());
    let run = |name| time_copy(name, &source, Box::pin(copy(&source)));
    let ours = run("logical copy").await;
    if Command::new("mydumper").arg("--version").output().is_ok() {
        let other = time_copy("mydumper and myloader", &source, mydumper(&source)).await;
        println!("{:.1} times as fast as mydumper and myloader", other / ours);
    }
    source.run(LARGE_ROWS).await;
    run("logical copy of 100 rows of 4 MB").await;
}

/// Returns the copy's seconds, and prints them with the slowest write on the source.
async fn time_copy(name: &str, source: &Source, copy: impl Future<Output = Duration>) -> f64 {
    let (stop, mut stopped) = oneshot::channel::<()>();
    let mut client = source.root().await;
    let writer = tokio::spawn(async move {
        let mut slowest = Duration::ZERO;
        let mut pace = tokio::time::interval(Duration::from_millis(20));
        while stopped.try_recv().is_err() {
            let started = pace.tick().await.max(tokio::time::Instant::now());
            client
                .query_drop("INSERT INTO shop.w VALUES ()")
                .await
                .unwrap();
            slowest = slowest.max(started.elapsed());
        }
        slowest
    });
    let seconds = copy.await.as_secs_f64();
    stop.send(()).unwrap();
    let slowest = writer.await.unwrap().as_millis();
    println!("{name}: {seconds:.1} s; slowest write on the source: {slowest} ms");
    seconds
}

/// Measures from the start of reading until the data is on disk.
async fn copy(source: &Source) -> Duration {
    let mut config = source.config(SeedMethod::Logical);
    config.tls = SourceTls::Disabled;
    let mut standby = Cluster::unstarted_standby(source, &config).await;
    standby.instances[0].katazuke_binary = Some(binary().to_owned());
    standby.instances[0].arguments.push(MEMORY.to_owned());
    standby.begin_copy().await;
    let instance = &standby.instances[0];
    let has_begun = |state: &wire::AgentState| {
        let stage = state.job.as_ref().map_or("", |job| &job.stage);
        ["copying", "reading", "opening", "creating"]
            .iter()
            .any(|it| stage.starts_with(it))
    };
    instance
        .wait_for_state("the start of the copy", has_begun)
        .await;
    let started = Instant::now();
    let has_ended = |state: &wire::AgentState| {
        assert_eq!(state.job_failure, None);
        state.job.is_none()
    };
    instance
        .wait_for_state_within(Duration::from_hours(1), "the copy", has_ended)
        .await;
    let elapsed = started.elapsed();
    let peak = peak_kibibytes(agent_pid(instance)).unwrap();
    println!("peak memory of the agent: {peak} kB");
    elapsed
}

/// The target has no binary log and no doublewrite buffer, and does not flush at commits.
async fn mydumper(source: &Source) -> Duration {
    let options = [
        &SERVER[..],
        &["--skip-log-bin", "--innodb-flush-log-at-trx-commit=0"],
    ]
    .concat();
    let mut target = Source::start(Release::Default, &options).await;
    let run = |program, server: &Source, arguments: &[&str]| {
        let mut command = Command::new(program);
        command.args(["--user=root", "--threads=4", "--socket"]);
        command.arg(server.path("mysqld.sock")).args(arguments);
        let status = block_in_place(|| command.arg(source.path("dump")).status());
        assert!(status.unwrap().success());
    };
    let started = Instant::now();
    run(
        "mydumper",
        source,
        &["--database=shop", "--rows=100000", "--outputdir"],
    );
    run("myloader", &target, &["--directory"]);
    let count = "SELECT MAX(id) FROM shop.t";
    assert_eq!(target.select(count).await, source.select(count).await);
    target.stop().await;
    started.elapsed()
}
