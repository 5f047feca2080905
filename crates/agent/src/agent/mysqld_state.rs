//! Tracks a running mysqld and publishes poll results.

use std::{
    sync::{
        Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Instant,
};

use tokio::sync::Notify;
use wire::{Frame, Mysqld, Stamp};

use super::Agent;
use crate::{
    acts::{
        app::App,
        level::{Relay, Seen},
    },
    lock,
    mysqld::child::Child,
    nudge::Nudges,
    sql::{
        observe::{Begun, Observation, Pulse},
        session::{Login, Session},
    },
    strictness::Serving,
    volume::live_binlog::LiveBinlog,
};

/// A running mysqld process and its connections.
#[derive(Debug)]
pub(crate) struct Running {
    pub(crate) child: Child,
    pub(crate) login: Login,
    /// The peers whose accounts the init file unlocked.
    pub(crate) booted_with: Vec<String>,
    /// Persistent connection for commands, separate from the polling connection.
    pub(crate) orders: tokio::sync::Mutex<Session>,
    /// Triggers an immediate poll.
    pub(crate) poke: Notify,
    pub(crate) binlog: Mutex<LiveBinlog>,
    pub(crate) facts: Mutex<Facts>,
    /// Held while enabling or disabling source-side semi-sync.
    pub(crate) source_switch: tokio::sync::Mutex<()>,
    pub(crate) nudges: Nudges,
    observations: AtomicU64,
}

impl Running {
    /// Takes the peers listed in the init file. Their accounts are verified after startup.
    pub(crate) fn new(child: Child, login: Login, booted_with: Vec<String>) -> Self {
        Self {
            child,
            booted_with,
            orders: tokio::sync::Mutex::new(Session::closed(login.clone())),
            login,
            poke: Notify::new(),
            binlog: Mutex::default(),
            facts: Mutex::new(Facts {
                read_only: true,
                ..Facts::default()
            }),
            source_switch: tokio::sync::Mutex::new(()),
            nudges: Nudges::default(),
            observations: AtomicU64::new(0),
        }
    }
}

/// What the agent tracks in memory about a running mysqld.
#[derive(Debug, Default)]
pub(crate) struct Facts {
    /// mysqld has accepted a connection and passed the startup checks.
    pub(crate) answered: bool,
    /// `super_read_only` is in effect: set at startup, or the SET has returned (fact 9).
    pub(crate) read_only: bool,
    /// Set while this server is the writable primary.
    pub(crate) serving: Option<Serving>,
    /// Peers with unlocked accounts. All others are locked and disconnected. `None` during a change
    /// or after a failed one.
    pub(crate) peers: Option<Vec<String>>,
    /// The application credentials that last logged in successfully.
    pub(crate) app: Option<App>,
    /// Credentials that were rejected even after an account update, and when.
    pub(crate) app_in_vain: Option<(App, Instant)>,
    pub(crate) drift: Vec<wire::Drift>,
    /// Accounts locked because an external replica used them to acknowledge commits.
    pub(crate) outsiders: Vec<String>,
    pub(crate) relay: Relay,
    no_tx: u64,
    published: u64,
    last_answer: Option<Instant>,
    source_pulse: Option<Pulse>,
    source_heard: Option<Instant>,
}

impl Facts {
    /// Whether the agent has enabled writes and not disabled them since.
    pub(crate) fn is_open(&self) -> bool {
        self.serving.is_some() && !self.read_only
    }

    /// Records activity from the source. Changes count only while the receiver is connected,
    /// because the counters also change during reconnection attempts.
    fn hear(&mut self, pulse: Option<Pulse>, now: Instant) {
        match (&self.source_pulse, &pulse) {
            (Some(_), None) => self.source_heard = None,
            (None, Some(_)) => self.source_heard = Some(now),
            (Some(before), Some(after)) if after.attached && before.beat != after.beat => {
                self.source_heard = Some(now);
            }
            (None, None) | (Some(_), Some(_)) => return,
        }
        self.source_pulse = pulse;
    }
}

impl Agent {
    /// Builds a heartbeat frame, which carries no state.
    pub(crate) fn heartbeat(&self) -> Frame {
        let mut frame = Frame {
            state: None,
            unanswered_milliseconds: 0,
            source_silent_milliseconds: None,
        };
        if let Some(running) = self.running() {
            let facts = lock(&running.facts);
            frame.unanswered_milliseconds = facts.last_answer.map_or(0, milliseconds_since);
            frame.source_silent_milliseconds = facts.source_heard.map(milliseconds_since);
        }
        frame
    }

    /// Numbers a poll before it starts, so that concurrent polls can be ordered.
    pub(crate) fn begin_observation(&self, running: &Running) -> Begun {
        let as_of = *lock(&self.obeyed);
        Begun {
            number: running.observations.fetch_add(1, Ordering::SeqCst) + 1,
            as_of,
            open_to: lock(&running.facts).peers.clone(),
        }
    }

    /// Publishes a poll result, unless a newer one was published or mysqld has exited.
    pub(crate) fn publish_observation(&self, running: &Running, observation: Observation) {
        let Observation {
            number,
            mut server,
            sync_relay_log,
            commits_are_synced,
            refuses_writes: _,
            ackers: _,
            filter,
            source_pulse,
        } = observation;
        if let Some(filter) = filter {
            self.note_filter(filter);
        }
        let app = App::read(&self.options.app_dir).ok();
        let mut facts = lock(&running.facts);
        let now = Instant::now();
        facts.last_answer = Some(now);
        if number <= facts.published {
            return;
        }
        facts.published = number;
        facts.hear(source_pulse, now);
        let doubtful = facts
            .serving
            .filter(|serving| serving.is_doubted(&server.semi_sync, facts.no_tx));
        facts.no_tx = server.semi_sync.no_tx;
        server.read_only &= facts.read_only;
        server.app_ready = App::still_holds(facts.app.as_ref(), app.as_ref());
        // Report the unlocked peers only if they did not change during the poll.
        server.open_to = server
            .open_to
            .filter(|open| facts.peers.as_ref() == Some(open));
        server.drift.clone_from(&facts.drift);
        server.outsiders.clone_from(&facts.outsiders);
        server.filtered = self.record().and_then(|record| record.filtered);
        let seen = Seen {
            sync_relay_log,
            commits_are_synced,
        };
        let relay_log = facts
            .relay
            .observe(number, seen, &server.received(), &server.executed);
        // Report fsync durability only if the persisted level keeps it across a restart.
        server.relay_log = match self.record().map(|record| record.acknowledge) {
            Some(wire::Acknowledge::Fsynced) => relay_log,
            Some(wire::Acknowledge::Received) | None => wire::RelayLog::Written,
        };
        // Publish under the lock to keep polls in order.
        if running.child.ended().is_none() {
            self.publish(|state| {
                state.mysqld = Mysqld::Running {
                    server: Box::new(server),
                }
            });
        }
        drop(facts);
        if let Some(serving) = doubtful {
            self.mark_not_strict(serving);
        }
    }

    /// Marks later observations as taken after a command with this version.
    pub(crate) fn obeyed(&self, stamp: Stamp) {
        let mut obeyed = lock(&self.obeyed);
        *obeyed = stamp.max(*obeyed);
    }
}

fn milliseconds_since(instant: Instant) -> u64 {
    u64::try_from(instant.elapsed().as_millis()).unwrap_or(u64::MAX)
}
