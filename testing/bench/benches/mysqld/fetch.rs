//! `cargo xtask bench fetch`: compares two programs' restores of many small segments, each with one
//! transaction, from a store on loopback with added latency.

use std::time::Duration;

use mysql_async::prelude::Queryable;
use testbed::image::MysqlImage::V9_7;

use super::{binary, process::Process, run_on};
use crate::tier::{
    Cluster,
    backup::{Backups, unstarted_cluster},
    directory_store::DirectoryStore,
    segments::archive_single_rows,
};
use crate::{Outcome, program::Program};

#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    program: Program,
    /// The path of a release build of `katazuke` to compare with.
    #[arg(long)]
    baseline: String,
    /// The number of segments.
    #[arg(long, default_value_t = 12_000)]
    segments: u64,
    /// The time until the store answers a request.
    #[arg(long, default_value_t = 30)]
    latency_millis: u64,
}

pub(crate) fn start(options: &Options) -> Outcome {
    run_on(V9_7, Some(&options.program), 60, measure(options))
}

async fn measure(options: &Options) {
    let mut backups = fill_store(options.segments).await;
    let latency = Duration::from_millis(options.latency_millis);
    let store = DirectoryStore::serve(&mut backups, latency).await;
    let ours = restore(&backups, &store, binary()).await;
    let theirs = restore(&backups, &store, &options.baseline).await;
    println!("{} segments at a latency of {latency:?}", options.segments);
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
    let arguments = backups.restore_arguments(&cluster.instances[0], &[]);
    let restored = Process::start_binary(binary, &arguments).wait();
    println!("{binary}: {} requests", store.take_requests().len());
    [
        restored.between("Replaying", "Finishing"),
        restored.duration,
    ]
}
