//! Records status versions, operator logs, metrics and events during a drill.
//!
//! `status`, `logs` and `metrics` collect a `SignalRecording`. The pure functions in
//! `signal_checks` and `status_checks` then check it once, without retries.

mod facts;
mod heard;
mod lines;
mod metrics;
mod spans;
mod status;
mod voice;

use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use api::MySQLCluster;
use k8s_openapi::api::core::v1::Event;
use kube::api::ListParams;
use kube::{Api, Client};
use tokio::task::JoinHandle;

use self::heard::Happening;
use self::lines::Lines;
use self::metrics::Counts;
use self::spans::Span;
use self::status::Versions;
use testbed::cluster::Node;
use testbed::stage::{Name, Stage, StageError};
use testbed::workload::wall_micros;

pub(super) use self::facts::{documents, kstatus_disagrees, status_disagrees};
pub(super) use self::heard::{Heard, told_micros};
pub(super) use self::metrics::leader_judges_healthy;
pub use self::voice::Spoken;
pub(super) use self::voice::amiss;

/// Logs and metrics are polled because they disappear with their Pods.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Event timestamps may be truncated to seconds, so an event from just before the drill can be
/// included. Log collection starts this much earlier to include its line.
const EVENT_MICROS: u64 = 2_000_000;

/// Records signals in background tasks.
pub(super) struct Listener {
    of: Name,
    since_micros: u64,
    versions: Versions,
    passing: Arc<Mutex<Passing>>,
    tasks: Vec<JoinHandle<()>>,
}

/// Signals that are lost unless polled in time.
struct Passing {
    lines: Lines,
    counts: Counts,
}

/// Stops the tasks even if the drill fails.
impl Drop for Listener {
    fn drop(&mut self) {
        for task in &self.tasks {
            task.abort();
        }
    }
}

impl Listener {
    /// Starts recording. Earlier signals are ignored.
    pub(super) fn start(stage: &Stage, of: &Name) -> Result<Self, StageError> {
        let since_micros = wall_micros();
        let nodes = stage.cluster.nodes();
        let folders: Vec<PathBuf> = nodes.iter().map(Node::pod_logs).collect();
        let passing = Passing {
            lines: Lines::since(since_micros - EVENT_MICROS, folders, of.clone()),
            counts: Counts::default(),
        };
        let passing = Arc::new(Mutex::new(passing));
        let clusters: Api<MySQLCluster> = Api::namespaced(stage.client(), &of.namespace);
        let cluster = stage.ask(format!("read {of}"), clusters.get(&of.name))?;
        let last = cluster.metadata.resource_version.clone();
        let versions = Versions::default();
        versions.take(cluster);
        // Before the fault: what the counters are then is what they grow from.
        stage.block_on(look(&stage.client(), of, &passing));
        let follow = versions.clone();
        let follow = follow.follow(clusters, of.name.clone(), last.unwrap_or_default());
        let looks = look_again_and_again(stage.client(), of.clone(), passing.clone());
        Ok(Self {
            of: of.clone(),
            since_micros,
            versions,
            passing,
            tasks: vec![stage.beside(follow), stage.beside(looks)],
        })
    }

    /// Stops recording, and adds the fault times and the periods of stale Service routing.
    pub(super) fn end(
        self,
        stage: &Stage,
        (struck, unled): (Vec<u64>, Vec<Span>),
    ) -> Result<Heard, StageError> {
        stage.block_on(look(&stage.client(), &self.of, &self.passing));
        let events: Api<Event> = Api::namespaced(stage.client(), &self.of.namespace);
        let all = ListParams::default();
        let events = stage.ask("list events", events.list(&all))?.items;
        let recent = events
            .iter()
            .filter(|event| told_micros(event) >= self.since_micros);
        let passing = self.passing.lock().unwrap_or_else(PoisonError::into_inner);
        Ok(Heard {
            began_micros: self.since_micros,
            ended_micros: wall_micros(),
            struck,
            unled,
            versions: self.versions.heard(),
            events: recent.filter_map(Happening::of).collect(),
            lines: passing.lines.heard(),
            counts: passing.counts.clone(),
        })
    }
}

async fn look_again_and_again(client: Client, of: Name, passing: Arc<Mutex<Passing>>) {
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        look(&client, &of, &passing).await;
    }
}

async fn look(client: &Client, of: &Name, passing: &Arc<Mutex<Passing>>) {
    let answers = Counts::ask(client).await;
    let (of, passing) = (of.clone(), passing.clone());
    let read = move || {
        let mut passing = passing.lock().unwrap_or_else(PoisonError::into_inner);
        passing.counts.take(&of, &answers);
        passing.lines.read();
    };
    // Files hold up the watch, which has one thread with us. It ends in no other way
    // than by a panic, which the next look meets again.
    let _ = tokio::task::spawn_blocking(read).await;
}

#[cfg(test)]
mod tests;
