//! Fsync latency reporting when a write to the data volume hangs.

use std::fs::{self, File};

use crate::tier::{Cluster, sql::Sql};
use nix::{sys::stat::Mode, unistd::mkfifo};
use wire::{AgentState, Command};

const HUNG_WRITE_MILLISECONDS: u64 = 4_000;

fn latency_milliseconds(state: &AgentState) -> Option<u64> {
    state.fsync_latency.map(|flush| flush.milliseconds)
}

/// Replaces the probe file with a FIFO, so that opening it blocks until there is a reader.
#[tokio::test(flavor = "multi_thread")]
async fn reports_age_of_hung_write_without_blocking() {
    let cluster = Cluster::start_writable(1).await;
    let instance = &cluster.instances[0];
    let is_known = |state: &AgentState| state.fsync_latency.is_some();
    cluster
        .wait_for_state(0, "a volume that is measured", is_known)
        .await;
    let pipe = instance.path("pipe");
    let written = instance.path("volume/katazuke/flushed");
    mkfifo(&pipe, Mode::S_IRWXU).unwrap();
    fs::rename(&pipe, &written).unwrap();
    let hangs = |state: &AgentState| latency_milliseconds(state) >= Some(HUNG_WRITE_MILLISECONDS);
    cluster.wait_for_state(0, "a write that hangs", hangs).await;
    let (_, metrics) = instance.probe("/metrics").await;
    let mut lines = metrics.lines();
    let seconds: f64 = lines
        .find_map(|line| line.strip_prefix("katazuke_agent_disk_flush_seconds "))
        .unwrap()
        .parse()
        .unwrap();
    assert!(seconds >= 4.0, "{seconds}");
    cluster.execute(0, Command::Peers).await;
    let mut client = instance.client().await.unwrap();
    client.run("CREATE TABLE t (id INT)").await;

    // The write fails on a FIFO, so there is no measurement.
    let reader = File::open(&written).unwrap();
    let is_unknown = |state: &AgentState| state.fsync_latency.is_none();
    cluster
        .wait_for_state(0, "a volume that is not measured", is_unknown)
        .await;
    fs::remove_file(&written).unwrap();
    drop(reader);
    let is_well = |state: &AgentState| {
        latency_milliseconds(state).is_some_and(|ms| ms < HUNG_WRITE_MILLISECONDS)
    };
    cluster
        .wait_for_state(0, "a volume that is measured again", is_well)
        .await;
}
