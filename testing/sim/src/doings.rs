//! Models the semi-sync corrections that the agent makes after polling mysqld.

use crate::mysqld::{Process, Writer};
use crate::world::World;

/// How long commits must wait, with enough replicas connected and no new transaction.
const STUCK: u64 = 700;
const HAND_OVER: u64 = 1_500;
const STALLED: u64 = 5_000;

/// Tracks how long each condition that needs a correction has lasted.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Doings {
    /// Commits wait although there are ackers: at which end of the binlog.
    stuck: Option<(usize, u64)>,
    /// A source that follows another.
    former_source: Option<u64>,
    /// The first commit that waits, by its place in the log, since when.
    first: Option<(usize, u64)>,
    /// As its agent tells it.
    pub(crate) stalled: bool,
}

impl Doings {
    fn look_at(&mut self, first: Option<usize>, now: u64) {
        let same = self.first.filter(|(seen, _)| Some(*seen) == first);
        self.first = same.or(first.map(|first| (first, now)));
        self.stalled = self.first.is_some_and(|(_, since)| now - since >= STALLED);
    }
}

impl World {
    /// A replica with source-side semi-sync enabled would wait for acknowledgements forever.
    pub(crate) fn switch_former_source_off(&mut self, id: usize) {
        let now = self.now;
        let Some((server, data)) = self.server_and_data(id) else {
            return;
        };
        if data.source.is_none() || server.k.is_none() {
            server.doings.former_source = None;
            return;
        }
        if now - *server.doings.former_source.get_or_insert(now) < HAND_OVER {
            return;
        }
        server.k = None;
        self.release(id);
    }

    /// Writes a transaction whose acknowledgement also covers the waiting commits. MySQL does not
    /// resend transactions that a replica received with semi-sync disabled.
    pub(crate) fn nudge(&mut self, id: usize) {
        let now = self.now;
        let ackers = self.ackers_at(id);
        let Some((server, data)) = self.server_and_data(id) else {
            return;
        };
        let first = server.waiting.first().map(|waiting| waiting.index);
        server.doings.look_at(first, now);
        let end = data.log.len();
        let enough = server.k.is_some_and(|k| ackers >= k as usize);
        let waits = !server.waiting.is_empty() && server.serving.is_some() && enough;
        let since = match server.doings.stuck {
            Some((seen, since)) if waits && seen == end => since,
            Some(_) | None => now,
        };
        server.doings.stuck = waits.then_some((end, since));
        if !waits || now - since < STUCK {
            return;
        }
        server.doings.stuck = None;
        server.write(data, Writer::Nudge);
        self.tally.count("writes to unblock waiting commits");
        self.release(id);
    }

    fn ackers_at(&self, id: usize) -> usize {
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
