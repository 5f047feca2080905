//! Models the semi-sync corrections that the agent makes after polling mysqld.

use crate::mysqld::{CommitOrigin, Process};
use crate::world::Simulation;

/// How long commits must wait, with enough replicas connected and no new transaction.
const NUDGE_DELAY_MS: u64 = 700;
const SWITCHOVER_GRACE_MS: u64 = 1_500;
const STALL_THRESHOLD_MS: u64 = 5_000;

/// Tracks how long each condition that needs a correction has lasted.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct SemiSyncMonitor {
    /// The binlog position and time at which commits began to wait despite connected replicas.
    stuck: Option<(usize, u64)>,
    /// Since when a replica has had source semi-sync enabled.
    former_source: Option<u64>,
    /// The log index of the first waiting commit, and since when it has waited.
    first: Option<(usize, u64)>,
    /// Whether the agent reports the commits as stalled.
    pub(crate) stalled: bool,
}

impl SemiSyncMonitor {
    fn update_stall(&mut self, first: Option<usize>, now: u64) {
        let same = self.first.filter(|(seen, _)| Some(*seen) == first);
        self.first = same.or(first.map(|first| (first, now)));
        self.stalled = self
            .first
            .is_some_and(|(_, since)| now - since >= STALL_THRESHOLD_MS);
    }
}

impl Simulation {
    /// A replica with source-side semi-sync enabled would wait for acknowledgements forever.
    pub(crate) fn disable_former_source_semi_sync(&mut self, id: usize) {
        let now = self.now;
        let Some((server, data)) = self.server_and_data(id) else {
            return;
        };
        if data.source.is_none() || server.k.is_none() {
            server.monitor.former_source = None;
            return;
        }
        if now - *server.monitor.former_source.get_or_insert(now) < SWITCHOVER_GRACE_MS {
            return;
        }
        server.k = None;
        self.release(id);
    }

    /// Writes a transaction whose acknowledgement also covers the waiting commits. MySQL does not
    /// resend transactions that a replica received with semi-sync disabled.
    pub(crate) fn unblock_waiting_commits(&mut self, id: usize) {
        let now = self.now;
        let ackers = self.connected_acker_count(id);
        let Some((server, data)) = self.server_and_data(id) else {
            return;
        };
        let first = server.waiting.first().map(|waiting| waiting.index);
        server.monitor.update_stall(first, now);
        let end = data.log.len();
        let enough = server.k.is_some_and(|k| ackers >= k as usize);
        let waits = !server.waiting.is_empty() && server.serving.is_some() && enough;
        let since = match server.monitor.stuck {
            Some((seen, since)) if waits && seen == end => since,
            Some(_) | None => now,
        };
        server.monitor.stuck = waits.then_some((end, since));
        if !waits || now - since < NUDGE_DELAY_MS {
            return;
        }
        server.monitor.stuck = None;
        server.write(data, CommitOrigin::Nudge);
        self.counters.increment("writes to unblock waiting commits");
        self.release(id);
    }

    fn connected_acker_count(&self, id: usize) -> usize {
        let Some(run) = self
            .process(id)
            .and_then(Process::server)
            .map(|server| server.run)
        else {
            return 0;
        };
        let connections = self.processes.iter().filter(|process| process.alive);
        connections
            .filter_map(|process| process.server()?.connection.as_ref())
            .filter(|connection| {
                connection.acknowledges && connection.process == id && connection.run == run
            })
            .count()
    }
}
