//! `cargo xtask bench rejoin`: measures how long a former primary with unacknowledged transactions
//! takes to rejoin, first by binlog truncation and then by re-cloning the same data. Uses temporary
//! mysqld processes on loopback.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a failed step ends the measurement"
)]

#[path = "../tests/mysqld/tier/mod.rs"]
mod tier;

use std::time::{Duration, Instant};

use mysql_async::prelude::Queryable;
use nix::sys::signal::Signal;
use tier::{Cluster, stuck::Stuck};
use wire::{Act, Outcome, Volume};

const WAITERS: u64 = 120;
/// A clone and its fsyncs, on a slow disk.
const CLONE_BOUND: Duration = Duration::from_mins(10);
const ROW_BYTES: u64 = 7_900;
const ROWS_PER_STATEMENT: u64 = 1_000;

fn main() {
    let megabytes = std::env::args()
        .skip_while(|word| word != "--megabytes")
        .nth(1);
    let megabytes = megabytes.map_or(0, |text| text.parse().expect("--megabytes is a number"));
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .unwrap();
    runtime.block_on(measure(megabytes));
}

async fn measure(megabytes: u64) {
    let cluster = filled(megabytes).await;
    let bytes = used(&cluster);
    let stuck = Stuck::of(cluster, WAITERS, Signal::SIGKILL).await;
    let cluster = &stuck.cluster;

    let begun = Instant::now();
    assert_eq!(stuck.trim().await.outcome, Outcome::Started);
    let answered = begun.elapsed();
    stuck.runs().await;
    let runs = begun.elapsed();
    caught_up(cluster).await;
    let trim = begun.elapsed();

    cluster.done(0, Act::Kill).await;
    let begun = Instant::now();
    let kept = stuck.kept.clone();
    let state = cluster.done(0, Act::Discard { epoch: 1, kept }).await;
    assert_eq!(state.volume, Volume::Empty);
    let emptied = begun.elapsed();
    let donor = cluster.endpoint(1).await;
    let cloning = cluster.order(0, Act::Clone { donor }).await.outcome;
    assert_eq!(cloning, Outcome::Started);
    cluster.instances[0]
        .until_within(CLONE_BOUND, "cloned data", |state| {
            assert_eq!(state.job_failure, None);
            matches!(state.volume, Volume::Data { .. }) && state.job.is_none()
        })
        .await;
    let cloned = begun.elapsed();
    cluster.boot(0).await;
    caught_up(cluster).await;
    let clone = begun.elapsed();

    println!(
        "data on the volume: {} MB; waiting transactions: {WAITERS}",
        bytes / 1_000_000
    );
    println!(
        "truncate: {trim:.2?} (saved and truncated after {answered:.2?}, verified after \
         {runs:.2?})"
    );
    println!("re-clone: {clone:.2?} (emptied after {emptied:.2?}, cloned after {cloned:.2?})");
}

/// Attached, with everything that the new primary has.
async fn caught_up(cluster: &Cluster) {
    cluster.attach(0, 1).await;
    let all = cluster.server(1).await.executed;
    cluster
        .until_server(0, "everything", |server| server.executed.contains(&all))
        .await;
}

/// A cluster of two, filled before the second is cloned from the first: its
/// binlogs stay small.
async fn filled(megabytes: u64) -> Cluster {
    let cluster = Cluster::of(2).await;
    cluster.bootstrap().await;
    cluster.done(0, Act::Open { k: 0 }).await;
    cluster.done(0, Act::EnsureApp).await;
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
    let donor = cluster.endpoint(0).await;
    let cloning = cluster.order(1, Act::Clone { donor }).await.outcome;
    assert_eq!(cloning, Outcome::Started);
    cluster.instances[1]
        .until_within(CLONE_BOUND, "cloned data", |state| {
            matches!(state.volume, Volume::Data { .. }) && state.job.is_none()
        })
        .await;
    cluster.join(1, 0).await;
    cluster.done(0, Act::SemiSync { k: 1 }).await;
    cluster
}

fn used(cluster: &Cluster) -> u64 {
    let output = std::process::Command::new("du")
        .args(["--summarize", "--bytes"])
        .arg(cluster.instances[0].path("volume/data"))
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    text.split_whitespace().next().unwrap().parse().unwrap()
}
