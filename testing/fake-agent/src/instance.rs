//! The reported state of one simulated agent, and the watch streams that carry it.

use std::sync::{Arc, Weak};
use std::time::Instant;

use katazuke_core::observed::{Agent, Mysqld};
use rustls::ServerConfig;
use wire::{AgentState, WatchFrame};

use crate::connection::Connection;
use crate::convert::{self, StateSource};
use crate::http2;

pub(crate) struct Instance {
    /// The ID of the agent in the model.
    pub(crate) process: usize,
    pub(crate) tls: Arc<ServerConfig>,
    source: StateSource,
    /// The latest state, without the durations that every frame carries.
    agent: Agent,
    heartbeat: WatchFrame,
    /// `heartbeat`, serialized.
    heartbeat_line: Vec<u8>,
    has_unsent_progress: bool,
    watches: Vec<Watch>,
}

struct Watch {
    connection: Weak<Connection>,
    stream: u32,
    opened_at: Instant,
}

impl Instance {
    pub(crate) fn new(
        process: usize,
        tls: Arc<ServerConfig>,
        source: StateSource,
        mut agent: Agent,
    ) -> Self {
        let heartbeat = take_heartbeat(&mut agent);
        Self {
            process,
            tls,
            source,
            agent,
            heartbeat_line: encode_frame(&heartbeat),
            heartbeat,
            has_unsent_progress: false,
            watches: Vec::new(),
        }
    }

    /// Stores a state. If more than replication progress changed, sends it and returns true.
    pub(crate) fn update(&mut self, mut agent: Agent) -> bool {
        let heartbeat = take_heartbeat(&mut agent);
        if heartbeat != self.heartbeat {
            self.heartbeat_line = encode_frame(&heartbeat);
            self.heartbeat = heartbeat;
        }
        if agent == self.agent {
            return false;
        }
        let mut previous = std::mem::replace(&mut self.agent, agent);
        self.source.sequence += 1;
        self.has_unsent_progress = true;
        copy_progress(&self.agent, &mut previous);
        let is_significant = previous != self.agent;
        if is_significant {
            self.send_state();
        }
        is_significant
    }

    pub(crate) fn state(&self) -> AgentState {
        convert::state(self.source.clone(), &self.agent)
    }

    pub(crate) fn has_job(&self) -> bool {
        self.agent.job.is_some()
    }

    /// Starts a watch stream whose response headers were sent.
    pub(crate) fn watch(&mut self, connection: &Arc<Connection>, stream: u32) {
        self.watches.push(Watch {
            connection: Arc::downgrade(connection),
            stream,
            opened_at: Instant::now(),
        });
        self.send_state();
    }

    pub(crate) fn is_watched_since(&self, time: Instant) -> bool {
        self.watches.iter().any(|watch| watch.opened_at >= time)
    }

    pub(crate) fn send_heartbeat(&mut self, with_progress: bool) {
        if with_progress && self.has_unsent_progress {
            self.send_state();
        } else {
            broadcast(&mut self.watches, &self.heartbeat_line);
        }
    }

    /// Sends a state with a different binlog position, without the cost of advancing the model.
    pub(crate) fn send_progress(&mut self) {
        self.source.sequence += 1;
        let mut state = self.state();
        if let wire::MysqldState::Running { server } = &mut state.mysqld {
            server.binlog_end.offset = server.binlog_end.offset.saturating_sub(state.sequence % 2);
        }
        self.send(state);
    }

    fn send_state(&mut self) {
        self.send(self.state());
    }

    fn send(&mut self, state: AgentState) {
        self.has_unsent_progress = false;
        let frame = WatchFrame {
            state: Some(Box::new(state)),
            ..self.heartbeat
        };
        broadcast(&mut self.watches, &encode_frame(&frame));
    }
}

/// Sends a line on every stream, and removes the closed ones.
fn broadcast(watches: &mut Vec<Watch>, line: &[u8]) {
    watches.retain(|watch| {
        let connection = watch.connection.upgrade();
        connection.is_some_and(|open| open.write(&http2::data(watch.stream, line)).is_ok())
    });
}

/// One line of the watch stream.
pub fn encode_frame(frame: &WatchFrame) -> Vec<u8> {
    let mut line = serde_json::to_vec(frame).unwrap_or_default();
    line.push(b'\n');
    line
}

fn take_heartbeat(agent: &mut Agent) -> WatchFrame {
    WatchFrame {
        state: None,
        unanswered_milliseconds: std::mem::take(&mut agent.unresponsive_milliseconds),
        source_silent_milliseconds: agent.source_silent_milliseconds.take(),
    }
}

/// Copies the fields that change with every transaction.
fn copy_progress(from: &Agent, to: &mut Agent) {
    let (Mysqld::Running(from), Mysqld::Running(to)) = (&from.mysqld, &mut to.mysqld) else {
        return;
    };
    to.executed.clone_from(&from.executed);
    to.last_binlog.clone_from(&from.last_binlog);
    to.binlog_end = from.binlog_end;
    to.has_waiting_commits = from.has_waiting_commits;
    if let (Some(from), Some(to)) = (&from.replication, &mut to.replication) {
        to.retrieved.clone_from(&from.retrieved);
        to.position = from.position;
        to.lag_seconds = from.lag_seconds;
    }
}
