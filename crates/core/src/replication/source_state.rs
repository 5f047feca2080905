//! Classifies a standby primary's replication from successive samples of it and its source (sb-3).
//! The agent and the simulator both take the samples.

use std::time::Duration;

use gtid::{GtidSet, Uuid};

use super::source_history::SourceGtids;
use crate::observed::{SourceState, Upstream};

/// A read-only source must stay unchanged for this long. That outlasts the moment in a switchover
/// of another cluster at which its old primary is read-only but not yet offline.
const READ_ONLY_CONFIRMATION: Duration = Duration::from_secs(1);
/// A new primary of the source may still be applying its relay log.
const DIVERGENCE_CONFIRMATION: Duration = Duration::from_secs(3);
const ADDRESS_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// The standby's channel from the source.
#[derive(Debug, Clone, Default)]
pub struct Channel {
    /// The server to which the receiver last connected.
    pub source: Option<Uuid>,
    pub is_receiving: bool,
    pub is_applying: bool,
    pub retrieved: GtidSet,
    /// The last error of either thread.
    pub error: Option<String>,
}

impl Channel {
    /// Whether both threads are running, and receive from this server.
    pub fn follows(&self, source: Uuid) -> bool {
        self.is_receiving && self.is_applying && self.source == Some(source)
    }
}

/// One reading of the standby, followed by one of the source.
#[derive(Debug, Clone)]
pub struct Sample {
    /// The time since any fixed moment.
    pub at: Duration,
    /// The standby's `gtid_executed`.
    pub executed: GtidSet,
    /// The standby's servers. The source knows their UUIDs if the two have changed roles.
    pub own_servers: Vec<Uuid>,
    /// `None` if the standby has no channel.
    pub channel: Option<Channel>,
    /// The source is read-only and online, with no statement still running. Read before `source`.
    pub is_source_read_only: bool,
    /// Where a read-only source gets its writes.
    pub upstream: Option<Upstream>,
    /// The source's transactions.
    pub source: SourceGtids,
    /// Those that only update a managed service's heartbeat table. They continue on a read-only
    /// source, and a promotion does not need them.
    pub heartbeats: GtidSet,
}

impl Sample {
    /// The standby's transactions that came from the source, and that the source lacks. Those of
    /// the standby's own servers change no data.
    fn extra_gtids(&self) -> GtidSet {
        let extra = self.executed.subtract(&self.source.logged());
        let retrieved = self.channel.iter().flat_map(|it| it.retrieved.uuids());
        let uuids = self.source.executed.uuids().chain(retrieved);
        let uuids = uuids.filter(|it| !self.own_servers.contains(it));
        uuids.fold(GtidSet::new(), |all, uuid| all.union(&extra.only(uuid)))
    }

    /// The transactions that the standby's servers have logged themselves, and that the source lacks.
    pub fn own_gtids(&self) -> GtidSet {
        self.executed
            .subtract(&self.source.logged())
            .subtract(&self.extra_gtids())
    }

    /// A replica is never frozen. Even if it has stopped, its primary can commit.
    fn is_source_frozen(&self) -> bool {
        self.is_source_read_only && self.upstream.is_none()
    }
}

/// What earlier samples of the same server have shown.
#[derive(Debug, Clone, Default)]
pub struct SourceTracker {
    /// The frozen source's GTIDs, and since when they are unchanged.
    frozen: Option<(GtidSet, Duration)>,
    /// Extra GTIDs that every sample has shown since that time.
    extra: Option<(GtidSet, Duration)>,
}

impl SourceTracker {
    /// Whether the next sample needs a new connection, to see where the address leads now. After a
    /// failover, the old primary can look like a frozen source on an existing one.
    pub fn needs_new_connection(&self, connection_age: Duration) -> bool {
        self.frozen.is_some() || connection_age >= ADDRESS_CHECK_INTERVAL
    }

    /// Whether the last sample showed a read-only primary.
    pub fn is_source_frozen(&self) -> bool {
        self.frozen.is_some()
    }

    /// Adds a sample and classifies it. `obstacles` explains a channel that was not started.
    pub fn classify(&mut self, sample: &Sample, obstacles: Option<String>) -> SourceState {
        let at = sample.at;
        let extra = sample.extra_gtids();
        let committed = &sample.source.executed.subtract(&sample.heartbeats);
        let unchanged = self.frozen.take().filter(|(gtids, _)| gtids == committed);
        self.frozen = sample
            .is_source_frozen()
            .then(|| unchanged.unwrap_or_else(|| (committed.clone(), at)));
        let persistent = self.extra.take().filter(|(gtids, _)| extra.contains(gtids));
        self.extra = persistent.or_else(|| (!extra.is_empty()).then(|| (extra.clone(), at)));
        let has_lasted = |entry: &Option<(GtidSet, Duration)>, duration| {
            entry
                .as_ref()
                .is_some_and(|(_, since)| at >= *since + duration)
        };
        if has_lasted(&self.extra, DIVERGENCE_CONFIRMATION) {
            return SourceState::Diverged { gtids: extra };
        }
        if let Some(message) = obstacles {
            return SourceState::Stopped { message };
        }
        let channel = sample.channel.as_ref();
        if !channel.is_some_and(|it| it.follows(sample.source.uuid)) {
            let error = channel.and_then(|it| it.error.clone());
            return error.map_or(SourceState::Connecting, |message| SourceState::Stopped {
                message,
            });
        }
        let needed = sample.source.logged().subtract(&sample.heartbeats);
        let has_everything = sample.executed.contains(&needed) && extra.is_empty();
        if !sample.is_source_frozen() {
            SourceState::Following
        } else if has_everything && has_lasted(&self.frozen, READ_ONLY_CONFIRMATION) {
            SourceState::CaughtUp
        } else {
            SourceState::CatchingUp
        }
    }
}
