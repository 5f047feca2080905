//! Compares `Available` with a client that logs in and writes through the Service every second.

use std::process::Stdio;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::{Duration, Instant};

use e2e::{ClusterFixture, TABLE, test_bed};
use testbed::workload::{wall_micros, write_gap};

use crate::platform::wait_for_writes;

const INTERVAL: Duration = Duration::from_secs(1);
/// How long `Available` may contradict the client, beyond the API server's delay.
const CONTRADICTION_SECONDS_MAX: u64 = 10;

struct Sample {
    duration: Duration,
    has_written: bool,
    is_available: bool,
}

/// Runs `work`, which must leave the cluster Healthy. Asserts that `Available` followed the client,
/// and that no acknowledged write is lost.
pub(super) fn observe(
    cluster: &ClusterFixture,
    what: &str,
    api_delay_seconds: u64,
    work: impl FnOnce(),
) {
    // Each writer numbers its rows from 1.
    cluster.app_sql(&format!(
        "DROP TABLE IF EXISTS {TABLE}, ticks; CREATE TABLE ticks (id SERIAL PRIMARY KEY)"
    ));
    let mut writer = cluster.writer(1);
    wait_for_writes(cluster, &mut writer);
    let started = wall_micros();
    let samples = std::thread::scope(|scope| {
        let (running, stopped) = channel();
        let sampler = scope.spawn(move || sample(cluster, &stopped));
        work();
        wait_for_writes(cluster, &mut writer);
        drop(running);
        sampler.join().unwrap()
    });
    let gap = write_gap(writer.history().unwrap(), started, wall_micros()).unwrap();
    let [wrongly_true, wrongly_false] = [true, false].map(|claim| {
        let runs = samples.split(|it| it.is_available != claim || it.has_written == claim);
        runs.map(|run| run.iter().map(|it| it.duration).sum::<Duration>())
            .max()
            .unwrap()
    });
    println!(
        "{what}: writes stopped for {} ms; Available was wrongly True for {wrongly_true:.0?}, \
         and wrongly not True for {wrongly_false:.0?}",
        gap.milliseconds()
    );
    let limit = Duration::from_secs(CONTRADICTION_SECONDS_MAX + api_delay_seconds);
    assert!(wrongly_true.max(wrongly_false) <= limit, "{what}");
    cluster.stop_and_verify(writer);
}

fn sample(cluster: &ClusterFixture, stopped: &Receiver<()>) -> Vec<Sample> {
    let client = cluster.service_client("primary");
    let mut insert = client.mysql();
    insert.arg("--execute=INSERT INTO ticks VALUES ()");
    insert.stdin(Stdio::null()).stderr(Stdio::null());
    let mut samples = Vec::new();
    loop {
        let started = Instant::now();
        let mut attempt = insert.spawn().unwrap();
        let status = test_bed().snapshot(&cluster.name);
        let is_stopped = stopped.recv_timeout(INTERVAL) != Err(RecvTimeoutError::Timeout);
        attempt.kill().unwrap();
        let has_written = attempt.wait().unwrap().success();
        if is_stopped {
            return samples;
        }
        samples.push(Sample {
            duration: started.elapsed(),
            has_written,
            is_available: status.unwrap().unwrap().is_condition_true("Available"),
        });
    }
}
