//! Fsync latency reporting when a write to the data volume hangs.

use std::fs::{self, File};

use crate::tier::Cluster;
use mysql_async::prelude::Queryable;
use nix::{sys::stat::Mode, unistd::mkfifo};
use wire::{Act, AgentState};

const HANGS_MILLISECONDS: u64 = 4_000;

fn milliseconds(state: &AgentState) -> Option<u64> {
    state.flush.map(|flush| flush.milliseconds)
}

/// A pipe stands where the agent writes: whoever opens it waits until somebody reads.
#[tokio::test(flavor = "multi_thread")]
async fn a_write_that_does_not_end_is_told_by_its_age_and_holds_nothing_up() {
    let cluster = Cluster::open(1).await;
    let instance = &cluster.instances[0];
    let is_known = |state: &AgentState| state.flush.is_some();
    cluster
        .until(0, "a volume that is measured", is_known)
        .await;
    let (pipe, written) = (
        instance.path("pipe"),
        instance.path("volume/katazuke/flushed"),
    );
    mkfifo(&pipe, Mode::S_IRWXU).unwrap();
    fs::rename(&pipe, &written).unwrap();
    let hangs = |state: &AgentState| milliseconds(state) >= Some(HANGS_MILLISECONDS);
    cluster.until(0, "a write that hangs", hangs).await;
    let (_, metrics) = instance.probe("/metrics").await;
    let mut lines = metrics.lines();
    let seconds = lines.find_map(|line| line.strip_prefix("katazuke_agent_disk_flush_seconds "));
    let seconds: f64 = seconds.unwrap().parse().unwrap();
    assert!(seconds >= 4.0, "{seconds}");
    cluster.done(0, Act::Peers).await;
    let mut client = instance.client().await.unwrap();
    client.query_drop("CREATE TABLE t (id INT)").await.unwrap();

    // It cannot be written in place: that is no measure.
    let reader = File::open(&written).unwrap();
    let is_unknown = |state: &AgentState| state.flush.is_none();
    cluster
        .until(0, "a volume that is not measured", is_unknown)
        .await;
    fs::remove_file(&written).unwrap();
    drop(reader);
    let is_well =
        |state: &AgentState| milliseconds(state).is_some_and(|ms| ms < HANGS_MILLISECONDS);
    cluster
        .until(0, "a volume that is measured again", is_well)
        .await;
}
