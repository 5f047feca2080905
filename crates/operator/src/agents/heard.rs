//! Caches the latest state of one agent and classifies changes to it.
//!
//! Durations are measured on the operator's monotonic clock.

use std::time::Duration;

use katazuke_core::room::Room;
use tokio::time::Instant;
use wire::{AgentState, BinlogPosition, Disk, Frame, Mysqld, Replication, Server, Volume};

/// An agent is unreachable after this long without a frame (four heartbeats).
pub(crate) const SILENT: Duration = Duration::from_millis(4 * wire::HEARTBEAT_MILLISECONDS);
/// If mysqld or its source is unresponsive for this long, even an idle cluster is reconciled.
pub(crate) const SUSPICIOUS_MILLISECONDS: u64 = 1000;

/// Time allowed for a new link to connect and receive its first frame.
const FIRST_WORD: Duration = Duration::from_secs(3);

/// The latest state received from an agent.
#[derive(Debug, Clone)]
pub(super) struct Heard {
    state: Option<AgentState>,
    /// The highest sequence number on the current stream. Lower ones are stale.
    sequence: u64,
    unanswered_milliseconds: u64,
    source_silent_milliseconds: Option<u64>,
    last: Option<Instant>,
    /// When the state last changed, ignoring load statistics.
    changed: Instant,
    began: Instant,
    /// When the server was last known to accept writes.
    serving: Option<Instant>,
    /// Why the stream is disconnected, or `None` while it is connected.
    broken: Option<String>,
}

/// The kind of a state change, which determines whether it triggers a pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    /// No change, or only load statistics changed.
    Noise,
    /// GTID sets or log positions advanced. Ignored while the cluster is idle.
    Growth,
    /// Any other change.
    Significant,
}

/// An agent's state as seen by one pass.
#[derive(Debug, Clone, PartialEq)]
pub enum Said {
    /// The agent sent a frame recently.
    Fresh(Box<Fresh>),
    /// The stream is disconnected or timed out.
    Silent {
        /// Time since the last frame.
        milliseconds: u64,
        /// The connection error.
        why: String,
    },
}

/// The state of a reachable agent.
#[derive(Debug, Clone, PartialEq)]
pub struct Fresh {
    /// The reported state.
    pub state: AgentState,
    /// Time since the state last changed.
    pub settled_milliseconds: u64,
    /// Time since mysqld last responded on the agent's persistent connection.
    pub unanswered_milliseconds: u64,
    /// Time since the replication receiver last had data or a heartbeat from its source.
    pub source_silent_milliseconds: Option<u64>,
}

impl Heard {
    pub(super) fn nothing(now: Instant) -> Self {
        Self {
            state: None,
            sequence: 0,
            unanswered_milliseconds: 0,
            source_silent_milliseconds: None,
            last: None,
            changed: now,
            began: now,
            serving: None,
            broken: Some("not connected yet".to_owned()),
        }
    }

    /// Applies a frame from the watch stream.
    pub(super) fn frame(&mut self, frame: Frame, now: Instant) -> Change {
        let returned = self.broken.take().is_some();
        self.last = Some(now);
        let suspicious = crossed(self.unanswered_milliseconds, frame.unanswered_milliseconds)
            || crossed(
                self.source_silent_milliseconds.unwrap_or(0),
                frame.source_silent_milliseconds.unwrap_or(0),
            );
        self.unanswered_milliseconds = frame.unanswered_milliseconds;
        self.source_silent_milliseconds = frame.source_silent_milliseconds;
        let change = frame
            .state
            .map_or(Change::Noise, |state| self.apply_state(*state, now));
        self.note_serving(now);
        if returned || suspicious {
            Change::Significant
        } else {
            change
        }
    }

    /// Applies a state from a frame or a command reply. The two can arrive out of order.
    pub(super) fn apply_state(&mut self, state: AgentState, now: Instant) -> Change {
        if state.sequence < self.sequence {
            return Change::Noise;
        }
        self.sequence = state.sequence;
        let change = match &self.state {
            None => Change::Significant,
            Some(former) => compare(former, &state),
        };
        if change != Change::Noise {
            self.changed = now;
        }
        self.state = Some(state);
        change
    }

    /// Whether the link is new and still within the grace period for its first frame.
    pub(super) fn is_unheard(&self, now: Instant) -> bool {
        self.last.is_none() && now.saturating_duration_since(self.began) < FIRST_WORD
    }

    /// When the server was last known to accept writes. A write gap is measured from here.
    pub(super) fn serving(&self) -> Option<Instant> {
        self.serving
    }

    fn note_serving(&mut self, now: Instant) {
        let Some(Mysqld::Running { server }) = self.state.as_ref().map(|state| &state.mysqld)
        else {
            return;
        };
        if !server.read_only && !server.offline {
            let answered = now.checked_sub(Duration::from_millis(self.unanswered_milliseconds));
            self.serving = self.serving.max(answered);
        }
    }

    /// Records that the stream ended or could not be opened.
    pub(super) fn broke(&mut self, why: String) -> Change {
        // The next stream may come from a restarted agent, which counts from zero.
        self.sequence = 0;
        let first = self.broken.is_none();
        self.broken = Some(why);
        if first {
            Change::Significant
        } else {
            Change::Noise
        }
    }

    /// Returns the state for use in one pass.
    pub(super) fn snapshot(&self, now: Instant) -> Said {
        let silence = now.saturating_duration_since(self.last.unwrap_or(self.began));
        let silent = |why: &str| Said::Silent {
            milliseconds: millis(silence),
            why: why.to_owned(),
        };
        match (&self.state, &self.broken) {
            (_, Some(why)) => silent(why),
            (None, None) => silent("no state received from the agent yet"),
            (Some(_), None) if silence > SILENT => silent("watch stream timed out"),
            (Some(state), None) => Said::Fresh(Box::new(Fresh {
                state: state.clone(),
                settled_milliseconds: millis(now.saturating_duration_since(self.changed)),
                unanswered_milliseconds: self.unanswered_milliseconds,
                source_silent_milliseconds: self.source_silent_milliseconds,
            })),
        }
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

fn crossed(before: u64, after: u64) -> bool {
    (before < SUSPICIOUS_MILLISECONDS) != (after < SUSPICIOUS_MILLISECONDS)
}

fn compare(former: &AgentState, state: &AgentState) -> Change {
    let (former, state) = (without_load(former), without_load(state));
    if former == state {
        Change::Noise
    } else if without_growth(&former) == without_growth(&state) {
        Change::Growth
    } else {
        Change::Significant
    }
}

/// Clears load statistics, which should not trigger a pass.
fn without_load(state: &AgentState) -> AgentState {
    let room = Room::of(state.disk.total_bytes, state.disk.free_bytes);
    let mut state = AgentState {
        // Only the disk space category affects decisions.
        disk: Disk {
            total_bytes: 0,
            free_bytes: room as u64,
        },
        sequence: 0,
        ..state.clone()
    };
    if let Mysqld::Running { server } = &mut state.mysqld {
        server.clients = 0;
        server.semi_sync.waiting = server.semi_sync.waiting.min(1);
        if let Some(replication) = &mut server.replication {
            replication.lag_seconds = None;
            replication.applier_waits = None;
        }
    }
    state
}

/// Clears the GTID sets and positions that advance with every transaction.
fn without_growth(state: &AgentState) -> AgentState {
    let mut state = state.clone();
    if let Mysqld::Running { server } = &mut state.mysqld {
        // Keep the GTIDs that a replica executed without receiving them: they were written locally.
        // This set is stable during replication, because the agent reads `executed` before
        // `retrieved`.
        let written = match &server.replication {
            Some(replication) if server.is_replica() => {
                server.executed.subtract(&replication.retrieved)
            }
            Some(_) | None => gtid::GtidSet::default(),
        };
        let still = Server {
            executed: written,
            last_binlog_gtids: gtid::GtidSet::default(),
            binlog_end: BinlogPosition::default(),
            replication: server.replication.take().map(|replication| Replication {
                retrieved: gtid::GtidSet::default(),
                position: BinlogPosition::default(),
                ..replication
            }),
            ..(**server).clone()
        };
        **server = still;
        server.semi_sync.waiting = 0;
        if let Volume::Data { on_disk } = &mut state.volume {
            on_disk.binlog = gtid::GtidSet::default();
            on_disk.relay = gtid::GtidSet::default();
            on_disk.tail.clear();
        }
    }
    state
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state(sequence: u64, version: u64) -> AgentState {
        let state = serde_json::json!({
            "instance": "shop-0", "agent_version": "1", "cluster_uid": "c",
            "incarnation": "i", "sequence": sequence,
            "seen": {"epoch": 1, "version": version},
            "volume": {"kind": "Empty"}, "mysqld": {"kind": "Gated"},
        });
        serde_json::from_value(state).unwrap()
    }

    fn frame(state: AgentState) -> Frame {
        Frame {
            state: Some(Box::new(state)),
            unanswered_milliseconds: 0,
            source_silent_milliseconds: None,
        }
    }

    /// Builds a frame for a replica with the given GTID sets.
    fn replica(sequence: u64, executed: &str, retrieved: &str) -> Frame {
        let mut state = state(sequence, 7);
        let server = serde_json::json!({"kind": "Running", "server": {
            "uuid": "0000000b-0000-0000-0000-000000000000", "version": "9.7.4",
            "executed": executed, "read_only": true, "offline": false,
            "binlog_end": {"file": 1, "offset": 4}, "last_binlog_gtids": "",
            "semi_sync": {"enabled": false, "k": 1, "waiting": 0, "no_tx": 0},
            "replication": {
                "source": "0000000a-0000-0000-0000-000000000000", "host": "shop-0", "receiver": "Yes",
                "applier": true, "retrieved": retrieved, "position": {"file": 1, "offset": 4},
                "semi_sync_enabled": true, "semi_sync_active": true,
            },
        }});
        state.mysqld = serde_json::from_value(server).unwrap();
        frame(state)
    }

    #[test]
    fn what_somebody_writes_on_a_replica_matters_at_once_and_what_it_is_sent_does_not() {
        let (a, b) = (
            "0000000a-0000-0000-0000-000000000000",
            "0000000b-0000-0000-0000-000000000000",
        );
        let now = Instant::now();
        let mut heard = Heard::nothing(now);
        heard.frame(replica(1, &format!("{a}:1-8"), &format!("{a}:6-9")), now);
        let sent = replica(2, &format!("{a}:1-10"), &format!("{a}:6-12"));
        assert_eq!(heard.frame(sent, now), Change::Growth);
        let written = replica(3, &format!("{a}:1-10,{b}:1"), &format!("{a}:6-12"));
        assert_eq!(heard.frame(written, now), Change::Significant);
    }

    fn version(heard: &Heard) -> Option<u64> {
        heard.state.as_ref().map(|state| state.seen.version)
    }

    #[test]
    fn an_older_reply_does_not_overwrite_a_newer_frame_of_the_same_stream() {
        let now = Instant::now();
        let mut heard = Heard::nothing(now);
        heard.frame(frame(state(7, 7)), now);
        assert_eq!(heard.apply_state(state(6, 6), now), Change::Noise);
        assert_eq!(version(&heard), Some(7));
        assert_eq!(heard.apply_state(state(8, 8), now), Change::Significant);
        assert_eq!(heard.frame(frame(state(7, 7)), now), Change::Noise);
        assert_eq!(version(&heard), Some(8));
        // A new sequence number alone is not a change.
        assert_eq!(heard.apply_state(state(9, 8), now), Change::Noise);
    }

    #[test]
    fn a_new_stream_counts_from_its_own_beginning() {
        let now = Instant::now();
        let mut heard = Heard::nothing(now);
        heard.frame(frame(state(7, 7)), now);
        heard.broke("connection closed".to_owned());
        heard.frame(frame(state(2, 5)), now);
        assert_eq!(version(&heard), Some(5));
        assert_eq!(heard.apply_state(state(1, 4), now), Change::Noise);
        assert_eq!(version(&heard), Some(5));
    }
}
