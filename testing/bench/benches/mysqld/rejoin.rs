//! `cargo xtask bench rejoin`: measures how long a former primary with unacknowledged transactions
//! takes to rejoin, first by binlog truncation and then by re-cloning the same data.

use std::time::{Duration, Instant};

use mysql_async::prelude::Queryable;
use testbed::image::MysqlImage::V9_7;
use wire::{Command, CommandOutcome, VolumeState};

use super::{run_on, steps::clone};
use crate::Outcome;
use crate::tier::Cluster;
use crate::tier::failed_primary::{Ending, FailedPrimary};

const BLOCKED_COMMITS: u64 = 120;
/// A clone and its fsyncs, on a slow disk.
const CLONE_TIMEOUT: Duration = Duration::from_mins(10);
const ROW_BYTES: u64 = 7_900;
const ROWS_PER_STATEMENT: u64 = 1_000;

#[derive(clap::Args)]
pub(crate) struct Options {
    /// Data size in MB. Needs twice as much disk space.
    #[arg(long, default_value_t = 0)]
    megabytes: u64,
}

pub(crate) fn start(options: &Options) -> Outcome {
    run_on(V9_7, None, 30, measure(options.megabytes))
}

async fn measure(megabytes: u64) {
    let cluster = cluster_with_data(megabytes).await;
    let bytes = data_directory_bytes(&cluster);
    let stuck = FailedPrimary::from_cluster(cluster, BLOCKED_COMMITS, Ending::Kill).await;
    let cluster = &stuck.cluster;

    let begun = Instant::now();
    assert_eq!(
        stuck.truncate_binlog().await.outcome,
        CommandOutcome::Started
    );
    let answered = begun.elapsed();
    stuck.wait_until_running().await;
    let runs = begun.elapsed();
    attach_and_catch_up(cluster).await;
    let trim = begun.elapsed();

    cluster.execute(0, Command::Kill).await;
    let begun = Instant::now();
    let kept = stuck.kept.clone();
    let state = cluster
        .execute(0, Command::Discard { epoch: 1, kept })
        .await;
    assert_eq!(state.volume, VolumeState::Empty);
    let emptied = begun.elapsed();
    clone(cluster, 1, 0, CLONE_TIMEOUT).await;
    let cloned = begun.elapsed();
    cluster.boot(0).await;
    attach_and_catch_up(cluster).await;
    let clone = begun.elapsed();

    println!(
        "data on the volume: {} MB; waiting transactions: {BLOCKED_COMMITS}",
        bytes / 1_000_000
    );
    println!(
        "truncate: {trim:.2?} (saved and truncated after {answered:.2?}, verified after \
         {runs:.2?})"
    );
    println!("re-clone: {clone:.2?} (emptied after {emptied:.2?}, cloned after {cloned:.2?})");
}

/// Attached, with everything that the new primary has.
async fn attach_and_catch_up(cluster: &Cluster) {
    cluster.attach(0, 1).await;
    let all = cluster.server(1).await.executed;
    cluster
        .wait_for_server(0, "everything", |server| server.executed.contains(&all))
        .await;
}

/// A cluster of two, filled before the second is cloned from the first: its
/// binlogs stay small.
async fn cluster_with_data(megabytes: u64) -> Cluster {
    let cluster = Cluster::start_empty(2).await;
    cluster.bootstrap().await;
    cluster.execute(0, Command::Open { k: 0 }).await;
    cluster.execute(0, Command::EnsureApp).await;
    let mut client = cluster.instances[0].client().await.unwrap();
    client
        .query_drop("CREATE TABLE big (id BIGINT AUTO_INCREMENT PRIMARY KEY, filler TEXT)")
        .await
        .unwrap();
    let insert = format!(
        "INSERT INTO big (filler) WITH RECURSIVE n AS (SELECT 1 AS i UNION ALL SELECT i+1 FROM n \
         WHERE i<{ROWS_PER_STATEMENT}) SELECT REPEAT(CHAR(97+MOD(i,26)), {ROW_BYTES}) FROM n"
    );
    for _ in 0..(megabytes * 1_000_000).div_ceil(ROW_BYTES * ROWS_PER_STATEMENT) {
        client.query_drop(&insert).await.unwrap();
    }
    clone(&cluster, 0, 1, CLONE_TIMEOUT).await;
    cluster.join(1, 0).await;
    cluster.execute(0, Command::SemiSync { k: 1 }).await;
    cluster
}

fn data_directory_bytes(cluster: &Cluster) -> u64 {
    let output = std::process::Command::new("du")
        .args(["--summarize", "--bytes"])
        .arg(cluster.instances[0].path("volume/data"))
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    text.split_whitespace().next().unwrap().parse().unwrap()
}
