//! Compares two programs' restores of many small segments, each with one transaction, from a store
//! on loopback with added latency.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a failed step ends the measurement"
)]

#[path = "../tests/mysqld/tier/mod.rs"]
mod tier;

use std::{
    process::Stdio,
    time::{Duration, Instant},
};

use clap::Parser;
use mysql_async::prelude::Queryable;
use tier::{
    Cluster,
    backup::{Backups, unstarted_cluster},
    directory_store::DirectoryStore,
    segments::archive_single_rows,
};
use tokio::io::{AsyncBufReadExt, BufReader};

#[derive(Parser)]
struct Arguments {
    /// The `katazuke` program.
    #[arg(long)]
    binary: String,
    /// The `katazuke` program to compare it with.
    #[arg(long)]
    baseline: String,
    #[arg(long, default_value_t = 12_000)]
    segments: u64,
    /// The time until the store answers a request.
    #[arg(long, default_value_t = 30)]
    latency_millis: u64,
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
    let mut backups = fill_store(arguments.segments).await;
    let latency = Duration::from_millis(arguments.latency_millis);
    let store = DirectoryStore::serve(&mut backups, latency).await;
    let ours = restore(&backups, &store, &arguments.binary).await;
    let theirs = restore(&backups, &store, &arguments.baseline).await;
    println!(
        "{} segments at a latency of {latency:?}",
        arguments.segments
    );
    let stages = ["fetch and replay, with the server's start", "whole restore"];
    for ((stage, ours), theirs) in stages.iter().zip(ours).zip(theirs) {
        let ratio = theirs.div_duration_f64(ours);
        println!("{stage}: {ours:.1?}; baseline: {theirs:.1?}; {ratio:.1} times as fast");
    }
}

async fn fill_store(segments: u64) -> Backups {
    let cluster = Cluster::start_writable(1).await;
    let mut client = cluster.instances[0].admin_client().await.unwrap();
    let table = "CREATE TABLE shop.w (id BIGINT PRIMARY KEY)";
    client.query_drop(table).await.unwrap();
    let backups = Backups::new().await;
    backups.route_to(&cluster, 0);
    let archiver = backups.start_archiver(&cluster);
    backups.create(&cluster, &[0], &["--name=base"]).await;
    archiver.stop().await;
    archive_single_rows(&cluster, &backups, segments).await;
    backups
}

/// Returns the durations of the replay and of the restore, which fails if it lacks a transaction.
async fn restore(backups: &Backups, store: &DirectoryStore, binary: &str) -> [Duration; 2] {
    let cluster = unstarted_cluster().await;
    let mut command = tokio::process::Command::new(binary);
    let arguments = backups.restore_arguments(&cluster.instances[0], &["--listen=127.0.0.1:0"]);
    command.arg("backup").args(arguments).stdout(Stdio::piped());
    let started = Instant::now();
    let mut child = command.spawn().unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    let mut log = Vec::new();
    while let Some(line) = lines.next_line().await.unwrap() {
        log.push((Instant::now(), line));
    }
    assert!(child.wait().await.unwrap().success(), "{log:#?}");
    println!("{binary}: {} requests", store.take_requests().len());
    let time = |stage| log.iter().find(|it| it.1.contains(stage)).unwrap().0;
    [time("Finishing") - time("Replaying"), started.elapsed()]
}
