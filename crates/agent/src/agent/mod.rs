//! State shared by the agent's tasks. Nothing here waits for mysqld, so the agent can publish its
//! state and kill mysqld even when mysqld hangs.

mod activity;
mod jobs;
mod mysqld_state;
mod notices;
mod persistence;
pub(crate) mod state_change;
mod volume_state;

use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicU32, Ordering},
    },
    time::{Duration, Instant},
};

use wire::{AgentState, AutonomousStatus, DiskUsage, MysqldState, RecordRevision, VolumeState};

use activity::Activity;
pub(crate) use mysqld_state::RunningMysqld;
use state_change::StateChange;

use crate::api::certificate::SubjectPattern;
use crate::api::presence::OperatorPresence;
use crate::hosts::HostsFile;
use crate::lock;
use crate::mysqld::child::ProcessManager;
use crate::options::Options;
use crate::sql::accounts::ReplicationAccount;
use crate::volume::fsync_latency::FsyncSamples;
use crate::volume::record::AgentRecord;

/// The shared state of the agent process.
#[derive(Debug)]
pub(crate) struct Agent {
    pub(crate) options: Options,
    pub(crate) children: ProcessManager,
    subjects: SubjectPattern,
    state: Mutex<AgentState>,
    activity: Activity,
    /// `None` until the volume is locked and its record has been read.
    record: Mutex<Option<AgentRecord>>,
    running: Mutex<Option<Arc<RunningMysqld>>>,
    /// Serializes commands, so that each version check happens just before execution.
    pub(crate) command_lock: tokio::sync::Mutex<()>,
    /// Held from the final check before starting mysqld until the process is registered.
    pub(crate) start_lock: Mutex<()>,
    /// Whether a pre-initialized data directory exists. Held while creating or using it.
    pub(crate) preinitialized: tokio::sync::Mutex<bool>,
    pub(crate) failed_starts: AtomicU32,
    /// Highest version of any successful command.
    last_executed: Mutex<RecordRevision>,
    started: Instant,
    pub(crate) operator_presence: OperatorPresence,
    pub(crate) hosts: HostsFile,
    pub(crate) fsync_samples: FsyncSamples,
}

impl Agent {
    pub(crate) fn new(
        options: Options,
        children: ProcessManager,
        subjects: SubjectPattern,
        incarnation: String,
    ) -> Self {
        let state = AgentState {
            instance: options.instance.clone(),
            agent_version: env!("CARGO_PKG_VERSION").to_owned(),
            cluster_uid: options.cluster_uid.clone(),
            incarnation,
            sequence: 0,
            highest_revision: RecordRevision::default(),
            self_fenced: None,
            not_strict: Vec::new(),
            volume: VolumeState::Locked,
            mysqld: MysqldState::Gated { last_exit: None },
            terminating: false,
            job: None,
            job_failure: None,
            disk: DiskUsage::default(),
            fsync_latency: None,
            archives: Vec::new(),
            autonomous: None,
            last_topology: None,
            warnings: Vec::new(),
            repairs: Vec::new(),
        };
        Self {
            hosts: HostsFile::open(options.hosts_file.clone()),
            options,
            children,
            subjects,
            state: Mutex::new(state),
            activity: Activity::new(),
            record: Mutex::new(None),
            running: Mutex::new(None),
            command_lock: tokio::sync::Mutex::new(()),
            start_lock: Mutex::default(),
            preinitialized: tokio::sync::Mutex::new(false),
            failed_starts: AtomicU32::new(0),
            last_executed: Mutex::default(),
            started: Instant::now(),
            operator_presence: OperatorPresence::new(),
            fsync_samples: FsyncSamples::default(),
        }
    }

    pub(crate) fn uptime(&self) -> Duration {
        self.started.elapsed()
    }

    pub(crate) fn state(&self) -> AgentState {
        lock(&self.state).clone()
    }

    /// Reads the state without copying it. `read` must not publish or take other locks.
    pub(crate) fn read_state<T>(&self, read: impl FnOnce(&AgentState) -> T) -> T {
        read(&lock(&self.state))
    }

    /// Updates the state. A significant change activates the agent.
    pub(crate) fn publish(&self, change: impl FnOnce(&mut AgentState)) {
        let kind = {
            let state = &mut *lock(&self.state);
            let before = state.clone();
            change(state);
            (*state != before).then(|| {
                state.sequence = before.sequence + 1;
                StateChange::between(&before, state)
            })
        };
        match kind {
            Some(StateChange::Significant) => self.activate(),
            Some(_) if self.is_active() => self.flush_watch_streams(),
            Some(_) | None => {}
        }
    }

    /// Publishes why mysqld cannot resume without an operator.
    pub(crate) fn publish_resume_blocker(&self, blocked_reason: Option<String>) {
        self.publish(|state| {
            let autonomous = AutonomousStatus {
                blocked_reason,
                ..state.autonomous.take().unwrap_or_default()
            };
            state.autonomous = (autonomous != AutonomousStatus::default()).then_some(autonomous);
        });
    }

    pub(crate) fn running(&self) -> Option<Arc<RunningMysqld>> {
        lock(&self.running).clone()
    }

    pub(crate) fn set_running(&self, running: Option<Arc<RunningMysqld>>) {
        *lock(&self.running) = running;
    }

    pub(crate) fn replication_accounts(&self, peers: &[String]) -> Vec<ReplicationAccount> {
        peers
            .iter()
            .map(|peer| ReplicationAccount::new(peer, &self.subjects))
            .collect()
    }

    /// The account of the archiver and of backup Jobs. It exists even without `spec.backup`, so that
    /// enabling backups needs no restart.
    pub(crate) fn backup_account(&self) -> ReplicationAccount {
        let instance = &self.options.instance;
        let cluster = instance.rsplit_once('-').map_or("", |(cluster, _)| cluster);
        let common_name = wire::backup::backup_common_name(cluster);
        ReplicationAccount {
            user: wire::backup::BACKUP_USER.to_owned(),
            subject: self.subjects.subject_for(&common_name),
        }
    }

    pub(crate) fn reset_failed_starts(&self) {
        self.failed_starts.store(0, Ordering::Relaxed);
    }
}
