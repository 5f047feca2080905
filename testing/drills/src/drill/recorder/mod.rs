//! Records status versions, operator logs, metrics and events during a drill.
//!
//! `status`, `logs` and `metrics` collect a `SignalRecording`. The pure functions in
//! `signal_checks` and `status_checks` then check it once, without retries.

mod logs;
mod metrics;
mod recording;
mod signal_checks;
mod spans;
mod status;
mod status_checks;

use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use api::MySQLCluster;
use k8s_openapi::api::core::v1::Event;
use kube::api::ListParams;
use kube::{Api, Client};
use tokio::task::JoinHandle;

use self::logs::LogCollector;
use self::metrics::MetricChanges;
use self::recording::RecordedEvent;
use self::spans::Span;
use self::status::StatusHistory;
use testbed::cluster::Node;
use testbed::harness::{HarnessError, MysqlClusterName, TestHarness};
use testbed::workload::wall_micros;

pub(super) use self::metrics::leader_reports_healthy;
pub(super) use self::recording::{SignalRecording, last_observed_micros};
pub use self::signal_checks::ObservedSignals;
pub(super) use self::signal_checks::check_signals;
pub(super) use self::status_checks::{check_available_condition, check_kstatus, kstatus_input};

/// Logs and metrics are polled because they disappear with their Pods.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Event timestamps may be truncated to seconds, so an event from just before the drill can be
/// included. Log collection starts this much earlier to include its line.
const EVENT_TOLERANCE_MICROS: u64 = 2_000_000;

/// Records signals in background tasks.
pub(super) struct SignalRecorder {
    of: MysqlClusterName,
    since_micros: u64,
    versions: StatusHistory,
    polled: Arc<Mutex<PolledSignals>>,
    tasks: Vec<JoinHandle<()>>,
}

/// Signals that are lost unless polled in time.
struct PolledSignals {
    lines: LogCollector,
    counts: MetricChanges,
}

/// Stops the tasks even if the drill fails.
impl Drop for SignalRecorder {
    fn drop(&mut self) {
        for task in &self.tasks {
            task.abort();
        }
    }
}

impl SignalRecorder {
    /// Starts recording. Earlier signals are ignored.
    pub(super) fn start(
        harness: &TestHarness,
        of: &MysqlClusterName,
    ) -> Result<Self, HarnessError> {
        let since_micros = wall_micros();
        let nodes = harness.cluster.nodes();
        let folders: Vec<PathBuf> = nodes.iter().map(Node::pod_logs).collect();
        let polled = PolledSignals {
            lines: LogCollector::since(since_micros - EVENT_TOLERANCE_MICROS, folders, of.clone()),
            counts: MetricChanges::default(),
        };
        let polled = Arc::new(Mutex::new(polled));
        let clusters: Api<MySQLCluster> = Api::namespaced(harness.client(), &of.namespace);
        let cluster = harness.api_request(format!("read {of}"), clusters.get(&of.name))?;
        let last = cluster.metadata.resource_version.clone();
        let versions = StatusHistory::default();
        versions.record(cluster);
        // Before the fault: what the counters are then is what they grow from.
        harness.block_on(poll_once(&harness.client(), of, &polled));
        let follow = versions.clone();
        let follow = follow.watch_loop(clusters, of.name.clone(), last.unwrap_or_default());
        let looks = poll_loop(harness.client(), of.clone(), polled.clone());
        Ok(Self {
            of: of.clone(),
            since_micros,
            versions,
            polled,
            tasks: vec![harness.spawn(follow), harness.spawn(looks)],
        })
    }

    /// Stops recording, and adds the fault times and the periods of stale Service routing.
    pub(super) fn finish(
        self,
        harness: &TestHarness,
        (fault_times, stale_routing): (Vec<u64>, Vec<Span>),
    ) -> Result<SignalRecording, HarnessError> {
        harness.block_on(poll_once(&harness.client(), &self.of, &self.polled));
        let events: Api<Event> = Api::namespaced(harness.client(), &self.of.namespace);
        let all = ListParams::default();
        let events = harness.api_request("list events", events.list(&all))?.items;
        let recent = events
            .iter()
            .filter(|event| last_observed_micros(event) >= self.since_micros);
        let passing = self.polled.lock().unwrap_or_else(PoisonError::into_inner);
        Ok(SignalRecording {
            began_micros: self.since_micros,
            ended_micros: wall_micros(),
            fault_times,
            stale_routing,
            versions: self.versions.to_vec(),
            events: recent.filter_map(RecordedEvent::of).collect(),
            lines: passing.lines.collected(),
            counts: passing.counts.clone(),
        })
    }
}

async fn poll_loop(client: Client, of: MysqlClusterName, passing: Arc<Mutex<PolledSignals>>) {
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        poll_once(&client, &of, &passing).await;
    }
}

async fn poll_once(client: &Client, of: &MysqlClusterName, passing: &Arc<Mutex<PolledSignals>>) {
    let answers = MetricChanges::scrape_operators(client).await;
    let of = of.clone();
    let passing = passing.clone();
    let read = move || {
        let mut passing = passing.lock().unwrap_or_else(PoisonError::into_inner);
        passing.counts.record(&of, &answers);
        passing.lines.read();
    };
    // Files hold up the watch, which has one thread with us. It ends in no other way
    // than by a panic, which the next look meets again.
    let _ = tokio::task::spawn_blocking(read).await;
}

#[cfg(test)]
mod tests;
