//! State shared by the agent's tasks. Nothing here waits for mysqld, so the agent can publish its
//! state and kill mysqld even when mysqld hangs.

mod jobs;
mod mysqld_state;
mod persistence;
mod volume_state;

use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicU32, Ordering},
    },
    time::{Duration, Instant},
};

use tokio::sync::watch;
use wire::{AgentState, Alone, Disk, Mysqld, Stamp, Volume};

pub(crate) use mysqld_state::Running;

use crate::{
    audience::Audience, certificate::SubjectPattern, flush::Flushes, lock, mysqld::child::Children,
    options::Options, sql::accounts::Account, volume::record::Record,
};

/// The shared state of the agent process.
#[derive(Debug)]
pub(crate) struct Agent {
    pub(crate) options: Options,
    pub(crate) children: Children,
    subjects: SubjectPattern,
    board: watch::Sender<AgentState>,
    /// `None` until the volume is locked and its record has been read.
    record: Mutex<Option<Record>>,
    running: Mutex<Option<Arc<Running>>>,
    /// Serializes commands, so that each version check happens just before execution.
    pub(crate) turn: tokio::sync::Mutex<()>,
    /// Held from the final check before starting mysqld until the process is registered.
    pub(crate) gate: Mutex<()>,
    /// Whether a pre-initialized data directory exists. Held while creating or using it.
    pub(crate) pristine: tokio::sync::Mutex<bool>,
    pub(crate) failed_starts: AtomicU32,
    /// Highest version of any successful command.
    obeyed: Mutex<Stamp>,
    started: Instant,
    pub(crate) audience: Audience,
    pub(crate) flushes: Flushes,
}

impl Agent {
    pub(crate) fn new(
        options: Options,
        children: Children,
        subjects: SubjectPattern,
        incarnation: String,
    ) -> Self {
        let state = AgentState {
            instance: options.instance.clone(),
            agent_version: env!("CARGO_PKG_VERSION").to_owned(),
            cluster_uid: options.cluster_uid.clone(),
            incarnation,
            sequence: 0,
            seen: Stamp::default(),
            self_fenced: None,
            not_strict: Vec::new(),
            volume: Volume::Locked,
            mysqld: Mysqld::Gated { last_exit: None },
            terminating: false,
            job: None,
            job_failure: None,
            disk: Disk::default(),
            flush: None,
            archives: Vec::new(),
            alone: None,
            told: None,
        };
        Self {
            options,
            children,
            subjects,
            board: watch::Sender::new(state),
            record: Mutex::new(None),
            running: Mutex::new(None),
            turn: tokio::sync::Mutex::new(()),
            gate: Mutex::default(),
            pristine: tokio::sync::Mutex::new(false),
            failed_starts: AtomicU32::new(0),
            obeyed: Mutex::default(),
            started: Instant::now(),
            audience: Audience::nobody(),
            flushes: Flushes::default(),
        }
    }

    pub(crate) fn uptime(&self) -> Duration {
        self.started.elapsed()
    }

    pub(crate) fn state(&self) -> AgentState {
        self.board.borrow().clone()
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<AgentState> {
        self.board.subscribe()
    }

    /// Updates the state and notifies watchers if it changed.
    pub(crate) fn publish(&self, change: impl FnOnce(&mut AgentState)) {
        self.board.send_if_modified(|state| {
            let before = state.clone();
            change(state);
            let changed = *state != before;
            if changed {
                state.sequence = before.sequence + 1;
            }
            changed
        });
    }

    /// Publishes why mysqld cannot resume without an operator.
    pub(crate) fn publish_stays(&self, stays: Option<String>) {
        self.publish(|state| {
            let alone = Alone {
                stays,
                ..state.alone.take().unwrap_or_default()
            };
            state.alone = (alone != Alone::default()).then_some(alone);
        });
    }

    pub(crate) fn running(&self) -> Option<Arc<Running>> {
        lock(&self.running).clone()
    }

    pub(crate) fn set_running(&self, running: Option<Arc<Running>>) {
        *lock(&self.running) = running;
    }

    /// Returns the replication accounts of `peers`.
    pub(crate) fn accounts(&self, peers: &[String]) -> Vec<Account> {
        peers
            .iter()
            .map(|peer| Account::new(peer, &self.subjects))
            .collect()
    }

    pub(crate) fn forget_failed_starts(&self) {
        self.failed_starts.store(0, Ordering::Relaxed);
    }
}
