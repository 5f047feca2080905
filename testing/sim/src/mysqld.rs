//! Models the in-memory state of the agent and mysqld, including AFTER_SYNC commits. Follows
//! docs/internals/mysql-facts.md, measured on MySQL 9.7.

use std::collections::BTreeSet;

use gtid::{GtidSet, Uuid};
use katazuke_core::observed::{
    BinlogCoordinates, ClientAccess, Findings, Mysqld as ObservedMysqld, PeerCheck, ReceiverState,
    RelayLogDurability, Replication, ReplicationError, Server as ObservedServer, SourceLink,
    Volume as ObservedVolume,
};
use katazuke_core::record::{DurabilityLevel, Epoch, Ordinal, Version};

use crate::disk::{DataDir, TransactionId, insert_gtid};
use crate::in_use::{Activity, ClientLock};
use crate::look_ahead::LookAhead;

/// The session that waits for a commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CommitOrigin {
    Client,
    /// The agent's `EnsureApp`.
    Account,
    /// The applier of a server that still has source semi-sync enabled.
    Applier,
    /// The agent's write whose acknowledgement also covers earlier waiting commits.
    Nudge,
    /// The agent's CommitEmpty.
    Empty,
}

/// A commit that waits for acknowledgements: in the binlog, not in the engine.
#[derive(Debug, Clone)]
pub(crate) struct WaitingCommit {
    pub(crate) tx: TransactionId,
    /// Its index in the log.
    pub(crate) index: usize,
    pub(crate) acks: BTreeSet<Ordinal>,
    pub(crate) writer: CommitOrigin,
}

/// A receiver thread's connection to its source.
#[derive(Debug, Clone)]
pub(crate) struct SourceConnection {
    /// The source's process, and the run of its mysqld.
    pub(crate) process: usize,
    pub(crate) run: u64,
    /// The receiver requested semi-sync when it connected.
    pub(crate) acknowledges: bool,
    /// Next index of the source's log. What the replica has already is not sent
    /// (auto-position), hence not acknowledged either.
    pub(crate) next: usize,
}

/// A `SET GLOBAL super_read_only=ON` that has not returned.
#[derive(Debug, Clone)]
pub(crate) struct PendingFreeze {
    pub(crate) until: u64,
    pub(crate) then: AfterFreeze,
}

/// The step that follows a freeze.
#[derive(Debug, Clone)]
pub(crate) enum AfterFreeze {
    /// Reply to the `Freeze` command.
    Answer(crate::agent::ReplyTarget),
    /// Shut down cleanly, or with SIGKILL after the timeout.
    Shutdown(Option<crate::agent::ReplyTarget>),
    /// Stay open as a standby primary, and reply to the `Open` command.
    Standby(crate::agent::ReplyTarget),
    /// No further action was requested.
    Nothing,
}

/// A running mysqld.
#[derive(Debug, Clone)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "the fields mirror independent mysqld settings"
)]
pub(crate) struct Server {
    pub(crate) run: u64,
    pub(crate) read_only: bool,
    pub(crate) offline: bool,
    /// Source side.
    pub(crate) k: Option<u32>,
    pub(crate) waiting: Vec<WaitingCommit>,
    /// Replica side.
    pub(crate) receiver: ReceiverState,
    pub(crate) receiver_error: Option<String>,
    pub(crate) applier: bool,
    pub(crate) applier_error: Option<&'static str>,
    /// The result of the agent's last comparison.
    pub(crate) findings: Findings,
    /// The state of the agent's semi-sync monitor.
    pub(crate) monitor: crate::semisync_monitor::SemiSyncMonitor,
    pub(crate) acks_on: bool,
    /// `Rpl_semi_sync_replica_status`, set when the receiver connects. It stays ON while the
    /// receiver reconnects, until it is stopped.
    pub(crate) acks_active: bool,
    pub(crate) connection: Option<SourceConnection>,
    pub(crate) retrieved: GtidSet,
    pub(crate) position: BinlogCoordinates,
    /// When the receiver last got data or a heartbeat.
    pub(crate) last_received_at: u64,
    /// The server is suspended (SIGSTOP) until this time.
    pub(crate) frozen_until: u64,
    /// The applier is stalled until this time.
    pub(crate) stalled_until: u64,
    /// When the relay log was last fully applied.
    pub(crate) caught_up_at: u64,
    pub(crate) lag_seconds: u64,
    /// The epoch in which writes were enabled.
    pub(crate) serving: Option<Epoch>,
    /// Semi-sync was disabled manually, which is not an invariant violation.
    pub(crate) semi_sync_overridden: bool,
    /// A replica outside the cluster acknowledges, and the agent has not noticed it yet.
    pub(crate) has_external_acker: bool,
    pub(crate) activity: Activity,
    pub(crate) look_ahead: Option<LookAhead>,
    pub(crate) freezing: Option<PendingFreeze>,
    /// The `Fence` command that is stopping the receiver.
    pub(crate) fencing: Option<crate::agent::ReplyTarget>,
    pub(crate) app_ready: bool,
    /// Set while open as a standby primary.
    pub(crate) source: Option<SourceLink>,
    pub(crate) peer_check: PeerCheck,
    /// Replication accounts that are not locked.
    pub(crate) peers: BTreeSet<Ordinal>,
    /// `sync_relay_log` is 1.
    pub(crate) fsyncs: bool,
    /// The received GTIDs when `sync_relay_log` was set to 1.
    pub(crate) received_before: GtidSet,
}

impl Server {
    /// Starts read-only, offline and with the receiver stopped, after recovery has committed the
    /// binlog.
    pub(crate) fn boot(run: u64, data: &mut DataDir, now: u64, level: DurabilityLevel) -> Server {
        data.recover();
        Server {
            run,
            read_only: true,
            offline: true,
            k: None,
            waiting: Vec::new(),
            receiver: ReceiverState::No,
            receiver_error: None,
            applier: false,
            applier_error: None,
            findings: Findings::default(),
            monitor: crate::semisync_monitor::SemiSyncMonitor::default(),
            acks_on: false,
            acks_active: false,
            connection: None,
            retrieved: data.relay_log_gtids(),
            position: BinlogCoordinates::default(),
            last_received_at: now,
            frozen_until: 0,
            stalled_until: 0,
            caught_up_at: now,
            lag_seconds: 0,
            serving: None,
            semi_sync_overridden: false,
            has_external_acker: false,
            activity: Activity::default(),
            look_ahead: None,
            freezing: None,
            fencing: None,
            app_ready: false,
            source: None,
            peer_check: PeerCheck::default(),
            peers: BTreeSet::new(),
            fsyncs: level == DurabilityLevel::Fsynced,
            received_before: data.received(),
        }
    }

    /// SET GLOBAL sync_relay_log, from the next write on.
    pub(crate) fn set_durability(&mut self, data: &DataDir, level: DurabilityLevel) {
        let fsyncs = level == DurabilityLevel::Fsynced;
        if fsyncs && !self.fsyncs {
            self.received_before = self.received(data);
        }
        self.fsyncs = fsyncs;
    }

    fn relay_log(&self, data: &DataDir) -> RelayLogDurability {
        match (self.fsyncs, data.logged.contains(&self.received_before)) {
            (false, _) => RelayLogDurability::Written,
            (true, false) => RelayLogDurability::Settling,
            (true, true) => RelayLogDurability::Fsynced,
        }
    }

    /// `gtid_executed`, which excludes waiting commits.
    pub(crate) fn executed(&self, data: &DataDir) -> GtidSet {
        if self.waiting.is_empty() {
            return data.logged.clone();
        }
        data.logged.subtract(&crate::disk::gtid_set(
            self.waiting.iter().map(|waiting| waiting.tx),
        ))
    }

    pub(crate) fn received(&self, data: &DataDir) -> GtidSet {
        self.executed(data).union(&self.retrieved)
    }

    pub(crate) fn access(&self) -> ClientAccess {
        match (self.read_only, self.offline) {
            (true, true) => ClientAccess::Closed,
            (true, false) => ClientAccess::Reads,
            (false, false) => ClientAccess::Writes,
            (false, true) => ClientAccess::Opening,
        }
    }

    /// Whether a client can start a write.
    pub(crate) fn accepts_writes(&self) -> bool {
        self.access() == ClientAccess::Writes && self.source.is_none() && self.freezing.is_none()
    }

    /// Whether the agent is making the server read-only, or checking that it can.
    pub(crate) fn is_freezing(&self) -> bool {
        self.freezing.is_some() || self.look_ahead.is_some()
    }

    /// Removes and returns the commits that have enough acknowledgements, in order.
    pub(crate) fn release(&mut self) -> Vec<WaitingCommit> {
        let needed = self.k.unwrap_or(0) as usize;
        let ready = self
            .waiting
            .iter()
            .take_while(|waiting| waiting.acks.len() >= needed)
            .count();
        self.waiting.drain(..ready).collect()
    }

    /// The next transaction that this server writes.
    pub(crate) fn next_tx(data: &DataDir) -> TransactionId {
        let own = data.logged.only(data.uuid).count();
        (data.uuid, u64::try_from(own).unwrap_or(u64::MAX) + 1)
    }

    /// A statement reaches the binlog and waits; with k = 0 it is released at once.
    pub(crate) fn write(&mut self, data: &mut DataDir, writer: CommitOrigin) -> TransactionId {
        let tx = Server::next_tx(data);
        self.append_and_wait(data, tx, writer);
        tx
    }

    pub(crate) fn append_and_wait(
        &mut self,
        data: &mut DataDir,
        tx: TransactionId,
        writer: CommitOrigin,
    ) {
        data.append(tx);
        self.waiting.push(WaitingCommit {
            tx,
            index: data.log.len(),
            acks: BTreeSet::new(),
            writer,
        });
    }

    /// Applies up to `count` transactions in order. With source semi-sync enabled, they wait for
    /// acknowledgements and block the following ones.
    pub(crate) fn apply(&mut self, data: &mut DataDir, count: usize) {
        let count = match self.k {
            Some(_) if !self.waiting.is_empty() => 0,
            Some(_) => data.relay.len().min(1),
            None => data.relay.len().min(count),
        };
        let applied: Vec<TransactionId> = data
            .relay
            .drain(..count)
            .map(|relayed| relayed.tx)
            .collect();
        for tx in applied {
            match self.k {
                _ if crate::disk::contains_gtid(&data.logged, tx) => {}
                Some(_) => self.append_and_wait(data, tx, CommitOrigin::Applier),
                None => data.append(tx),
            }
        }
    }

    /// Starts a stopped applier whose receiver is connected to `source`. Returns whether it did.
    pub(crate) fn retry_applier(&mut self, data: &DataDir, source: Uuid) -> bool {
        let is_retried = self.receiver == ReceiverState::Yes
            && data.source.is_some_and(|it| it.uuid == Some(source))
            && (self.applier_error.take().is_some() || !self.applier);
        self.applier |= is_retried;
        is_retried
    }

    /// Writes one received transaction into the relay log.
    pub(crate) fn receive(&mut self, data: &mut DataDir, tx: TransactionId, synced: bool) {
        data.relay.push(crate::disk::RelayLogEntry { tx, synced });
        insert_gtid(&mut self.retrieved, tx);
    }
}

/// The lifecycle state of mysqld.
#[derive(Debug, Clone)]
pub(crate) enum Mysqld {
    Gated,
    Starting {
        run: u64,
    },
    Running(Box<Server>),
    /// mysqld no longer responds. It is shutting down, or the kernel is freeing the process.
    Stopping {
        run: u64,
    },
}

/// A long-running agent job.
#[derive(Debug, Clone)]
pub(crate) struct Job {
    pub(crate) name: &'static str,
    pub(crate) number: u64,
}

/// One container: the agent and its mysqld.
#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub(crate) struct Process {
    pub(crate) ordinal: Ordinal,
    pub(crate) generation: u32,
    pub(crate) pod: String,
    pub(crate) incarnation: String,
    /// The boot of its node.
    pub(crate) boot: u64,
    pub(crate) alive: bool,
    pub(crate) terminating: bool,
    /// A terminating primary has time left to wait for a current target.
    pub(crate) keeps_serving: bool,
    /// When a terminating agent stops waiting for a switchover.
    pub(crate) shutdown_at: u64,
    pub(crate) job: Option<Job>,
    pub(crate) job_failure: Option<String>,
    /// The highest version of a command that this agent has executed.
    pub(crate) applied_version: Version,
    pub(crate) mysqld: Mysqld,
    /// Consecutive failed starts.
    pub(crate) failed_starts: u32,
    /// The last published state.
    pub(crate) reported: ObservedMysqld,
    pub(crate) volume: ObservedVolume,
    /// Numbers the polls, so that an older one is not published after a newer one.
    pub(crate) round: u64,
    pub(crate) published: u64,
    pub(crate) poll_in_progress: Option<(u64, ObservedServer)>,
    /// When mysqld last responded on the persistent connection.
    pub(crate) answered: u64,
    /// When the last frame to each operator arrives: streams keep their order.
    pub(crate) arrives: [u64; 2],
    /// The last frame to each operator did not get through.
    pub(crate) has_lost_frame: [bool; 2],
    /// The waiting commits that a shutdown of the latest mysqld confirmed.
    pub(crate) confirmed_at_shutdown: GtidSet,
    /// The epoch in which mysqld was serving when its current shutdown began.
    pub(crate) unproven_shutdown: Option<Epoch>,
    /// The agent lived to record that shutdown.
    pub(crate) knows_of_shutdown: bool,
    /// When the operator leader last read its state stream.
    pub(crate) subscribed_at: u64,
    /// The peer poll in progress while no operator is connected.
    pub(crate) peer_poll: Option<crate::autonomous::PeerPoll>,
}

impl Process {
    pub(crate) fn server(&self) -> Option<&Server> {
        match &self.mysqld {
            Mysqld::Running(server) => Some(server),
            Mysqld::Gated | Mysqld::Starting { .. } | Mysqld::Stopping { .. } => None,
        }
    }

    pub(crate) fn server_mut(&mut self) -> Option<&mut Server> {
        match &mut self.mysqld {
            Mysqld::Running(server) => Some(server),
            Mysqld::Gated | Mysqld::Starting { .. } | Mysqld::Stopping { .. } => None,
        }
    }

    pub(crate) fn gated_state() -> ObservedMysqld {
        ObservedMysqld::Stopped {
            failed_starts: 0,
            message: None,
        }
    }
}

/// First stage of a poll: global variables.
pub(crate) fn query_variables(server: &Server, data: &DataDir, as_of: Version) -> ObservedServer {
    ObservedServer {
        as_of_version: as_of,
        uuid: data.uuid,
        version: (9, 7, 4),
        executed: server.executed(data),
        last_binlog: GtidSet::new(),
        purged: data.unsendable(),
        binlog_end: BinlogCoordinates::default(),
        access: server.access(),
        semi_sync: server.k,
        relay_log: server.relay_log(data),
        has_waiting_commits: !server.waiting.is_empty(),
        stalled: server.monitor.stalled,
        replication: None,
        drift: Vec::new(),
        filtered: None,
        external_replica_accounts: Vec::new(),
        app_ready: server.app_ready,
        donating: server.activity.donating_until.is_some(),
        warmup: server.activity.warmup,
        source: server.source.clone(),
        peer_check: Some(server.peer_check.clone()),
        unlocked_accounts: Some(server.peers.clone()),
    }
}

/// Second stage: SHOW REPLICA STATUS.
pub(crate) fn query_replica_status(state: &mut ObservedServer, server: &Server, data: &DataDir) {
    let lock = server.activity.client_lock.filter(|lock| lock.is_reported);
    state.replication = data.source.map(|source| Replication {
        source: source.uuid,
        receiver: server.receiver,
        applier: server.applier,
        retrieved: server.retrieved.clone(),
        position: server.position,
        semi_sync_enabled: server.acks_on,
        semi_sync_active: server.acks_active,
        lag_seconds: Some(server.lag_seconds),
        relay_log_full: false,
        blocks_readers: lock.is_some_and(ClientLock::blocks_readers),
        applier_lock_wait: lock.map(|_| "Waiting for table metadata lock".to_owned()),
        receiver_error: server
            .receiver_error
            .as_deref()
            .map(ReplicationError::parse),
        applier_error: server.applier_error.map(ReplicationError::parse),
    });
}

/// Third stage: the binlog, read last so that no waiting commit is missed. Accounts that changed
/// during the poll are reported as unknown.
pub(crate) fn query_binlog(state: &mut ObservedServer, server: &Server, data: &DataDir) {
    if state.unlocked_accounts.as_ref() != Some(&server.peers) {
        state.unlocked_accounts = None;
    }
    state.binlog_end = data.end_position();
    state.last_binlog = data.last_file_gtids();
}

/// Runs all three stages atomically.
pub(crate) fn query_state(server: &Server, data: &DataDir, as_of: Version) -> ObservedServer {
    let mut state = query_variables(server, data, as_of);
    query_replica_status(&mut state, server, data);
    query_binlog(&mut state, server, data);
    state
}

/// Returns a deterministic UUID. The first six have a short form in traces.
pub(crate) fn uuid(number: u64) -> Uuid {
    match u8::try_from(number) {
        Ok(small) if small < 6 => Uuid::from_bytes([0xaa + 0x11 * small; 16]),
        Ok(_) | Err(_) => {
            let mut bytes = [0xee; 16];
            bytes[8..].copy_from_slice(&number.to_be_bytes());
            bytes[0] = 0xf0;
            Uuid::from_bytes(bytes)
        }
    }
}
