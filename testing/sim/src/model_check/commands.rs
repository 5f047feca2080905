//! Agent commands in the model checker. The rules match `crate::agent`, without timing.

use gtid::GtidSet;
use katazuke_core::observed::{ClientAccess, ReceiverState};
use katazuke_core::{AgentCommand, Version};

use super::invariants::Violation;
use super::state::{
    DelayedAction, ModelState, NODE_COUNT, ServerState, TransactionBits, node_of, uuid,
};

impl ModelState {
    /// Validates and executes a command. No reply is sent.
    pub(super) fn handle_command(
        &mut self,
        at: usize,
        to: Option<gtid::Uuid>,
        command: &AgentCommand,
        basis: DelayedAction,
    ) -> Result<(), Violation> {
        let node = &mut self.nodes[at];
        let ours = node.data.as_ref().map(|_| uuid(at));
        if basis.version < node.seen || to != ours {
            return Ok(());
        }
        node.seen = basis.version;
        node.epoch = basis.epoch;
        node.persisted_peers = basis.peers;
        if !self.execute_command(at, command, basis)? {
            return Ok(());
        }
        // The reported state may stay stale, because the poll after a command can hang.
        let node = &mut self.nodes[at];
        if let Some(server) = &mut node.data {
            server.applied_version = server.applied_version.max(basis.version);
        }
        Ok(())
    }

    /// Returns whether the command succeeded.
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "other commands need a running server"
    )]
    fn execute_command(
        &mut self,
        at: usize,
        command: &AgentCommand,
        basis: DelayedAction,
    ) -> Result<bool, Violation> {
        match command {
            AgentCommand::Boot => Ok(self.boot(at)),
            AgentCommand::Resume => Ok(!self.is_self_fenced(at, basis.version) && self.boot(at)),
            AgentCommand::FenceSelf => {
                let node = &mut self.nodes[at];
                node.self_fenced = node.self_fenced.max(Some(basis.version));
                self.kill(at);
                Ok(true)
            }
            // A stop never confirms waiting commits (section 13).
            AgentCommand::Stop => {
                self.kill(at);
                Ok(true)
            }
            AgentCommand::Discard { kept, .. } => self.discard(at, kept),
            // The fence times out and kills mysqld.
            AgentCommand::Fence if self.nodes[at].stopping => {
                self.kill(at);
                Ok(true)
            }
            AgentCommand::Fence => {
                if let Some(server) = self.server_mut(at) {
                    server.receiver = ReceiverState::No;
                    server.acks_on = false;
                    server.active = false;
                }
                Ok(true)
            }
            // The model does not cover cloning, binlog truncation or rebuilds.
            AgentCommand::Initialize
            | AgentCommand::Clone { .. }
            | AgentCommand::RenewUuid
            | AgentCommand::DropArchive { .. }
            | AgentCommand::CommitEmpty { .. }
            | AgentCommand::TruncateBinlog { .. } => Ok(false),
            _ => {
                let Some(server) = self.server_mut(at) else {
                    return Ok(false);
                };
                server.peers = basis.peers;
                self.execute_sql_command(at, command, basis)
            }
        }
    }

    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "other commands change no modeled state"
    )]
    fn execute_sql_command(
        &mut self,
        at: usize,
        command: &AgentCommand,
        basis: DelayedAction,
    ) -> Result<bool, Violation> {
        match command {
            AgentCommand::StartReplication {
                source_uuid,
                within,
                acknowledge,
                defer_applier,
                ..
            } => Ok(
                self.start_replication(at, *source_uuid, within, *acknowledge, *defer_applier)
                    && self.try_connect(at),
            ),
            AgentCommand::Admit { source_uuid } => {
                Ok(self.enable_acks(at, *source_uuid) && self.try_connect(at))
            }
            AgentCommand::Promote { until, k } => Ok(self.promote(at, until, *k)),
            AgentCommand::SemiSync { k } => Ok(self.set_semi_sync(at, *k)),
            AgentCommand::Open { k } => self.enable_writes(at, *k, basis),
            AgentCommand::Freeze { .. } => Ok(self.freeze(at, basis.version)),
            AgentCommand::DiscardRelayLogs { kept } => self.discard_relay_logs(at, kept),
            AgentCommand::CatchUp => Ok(self.update_server(at, |server| {
                server.applier = server.source.is_some();
                true
            })),
            AgentCommand::ServeReads => Ok(self.update_server(at, |server| {
                let may = server.applier && server.access != ClientAccess::Writes;
                if may {
                    server.access = ClientAccess::Reads;
                }
                may
            })),
            AgentCommand::CloseReads => Ok(self.update_server(at, |server| {
                server.access = ClientAccess::Closed;
                true
            })),
            // The model uses the `Strict` read policy.
            AgentCommand::OpenReads => Ok(false),
            _ => Ok(true),
        }
    }

    /// Connects immediately if possible; otherwise the receiver keeps retrying.
    fn try_connect(&mut self, at: usize) -> bool {
        self.connect(at);
        true
    }

    fn server_mut(&mut self, at: usize) -> Option<&mut ServerState> {
        self.nodes[at].data.as_mut().filter(|server| server.runs)
    }

    fn update_server(&mut self, at: usize, change: impl FnOnce(&mut ServerState) -> bool) -> bool {
        self.server_mut(at).is_some_and(change)
    }

    fn is_self_fenced(&self, at: usize, version: Version) -> bool {
        self.nodes[at]
            .self_fenced
            .is_some_and(|fenced| fenced >= version)
    }

    /// Starts read-only, offline and with the receiver stopped, after recovery has committed the
    /// binlog.
    fn boot(&mut self, at: usize) -> bool {
        let node = &mut self.nodes[at];
        let peers = node.persisted_peers;
        let Some(server) = node.data.as_mut() else {
            return false;
        };
        if server.runs || node.stopping || node.terminating {
            return server.runs;
        }
        node.orderly_stop = None;
        *server = ServerState {
            runs: true,
            run: server.run + 1,
            log: server.log,
            relay: server.relay,
            retrieved: server.relay,
            waiting: 0,
            access: ClientAccess::Closed,
            k: 0,
            source: server.source,
            receiver: ReceiverState::No,
            applier: false,
            acks_on: false,
            active: false,
            position: 0,
            applied_version: server.applied_version,
            peers,
            has_stop_event: false,
        };
        true
    }

    /// Kills mysqld. Its writes remain in the page cache.
    pub(super) fn kill(&mut self, at: usize) {
        // The agent notices a shutdown at the latest when mysqld exits.
        if self.nodes[at].stopping {
            self.mark_not_strict(at);
        }
        let node = &mut self.nodes[at];
        node.reported = None;
        node.stopping = false;
        node.owes_mark = false;
        if let Some(server) = node.data.as_mut().filter(|server| server.runs) {
            *server = ServerState {
                runs: false,
                run: server.run,
                log: server.log,
                relay: server.relay,
                source: server.source,
                retrieved: 0,
                waiting: 0,
                access: ClientAccess::Closed,
                k: 0,
                receiver: ReceiverState::No,
                applier: false,
                acks_on: false,
                active: false,
                position: 0,
                applied_version: server.applied_version,
                peers: 0,
                has_stop_event: false,
            };
        }
    }

    fn start_replication(
        &mut self,
        at: usize,
        source_uuid: gtid::Uuid,
        within: &GtidSet,
        acknowledge: bool,
        defer_applier: bool,
    ) -> bool {
        let allowed = self.bits(within);
        let Some(source) = node_of(source_uuid).filter(|source| *source != at) else {
            return false;
        };
        self.update_server(at, |server| {
            let errant = (server.executed() | server.retrieved) & !allowed;
            if server.access == ClientAccess::Writes || errant != 0 {
                return false;
            }
            let same = server.source == Some((source, source));
            if same && server.receiver == ReceiverState::Yes && !server.applier {
                server.applier = true;
                return true;
            }
            if same
                && server.receiver == ReceiverState::Yes
                && server.applier
                && server.acks_on == acknowledge
            {
                return true;
            }
            server.acks_on = acknowledge;
            server.active = false;
            server.receiver = ReceiverState::Connecting;
            server.applier = !defer_applier || server.source.is_some();
            server.position = 0;
            server.source = Some((source, source));
            true
        })
    }

    fn enable_acks(&mut self, at: usize, source_uuid: gtid::Uuid) -> bool {
        self.update_server(at, |server| {
            let attached = server
                .source
                .is_some_and(|(_, source)| uuid(source) == source_uuid);
            if !attached || server.receiver != ReceiverState::Yes {
                return false;
            }
            if server.acks_on && server.active {
                return true;
            }
            server.acks_on = true;
            server.active = false;
            server.receiver = ReceiverState::Connecting;
            true
        })
    }

    fn promote(&mut self, at: usize, until: &GtidSet, k: u32) -> bool {
        let until = self.bits(until);
        let ready = self.update_server(at, |server| {
            let replica = server.source.is_some();
            let stopped = server.receiver == ReceiverState::No && server.relay == 0;
            let may = server.access != ClientAccess::Writes
                && until & !server.executed() == 0
                && (!replica || stopped);
            if may && replica {
                reset_replica(server);
            }
            may
        });
        ready && self.set_semi_sync(at, k)
    }

    fn set_semi_sync(&mut self, at: usize, k: u32) -> bool {
        let there = self.update_server(at, |server| {
            server.k = k;
            true
        });
        self.release(at);
        there
    }

    fn enable_writes(
        &mut self,
        at: usize,
        k: u32,
        basis: DelayedAction,
    ) -> Result<bool, Violation> {
        if self.is_self_fenced(at, basis.version) || self.nodes[at].terminating {
            return Ok(false);
        }
        let first = self
            .running_server(at)
            .is_some_and(|server| server.access != ClientAccess::Writes);
        let opened = self.update_server(at, |server| {
            let may = server.source.is_none() && server.k == k;
            if may {
                server.access = ClientAccess::Writes;
            }
            may
        });
        if opened && first {
            self.check_writes_enabled(at)?;
        }
        Ok(opened)
    }

    /// super_read_only does not return while commits wait (fact 23).
    fn freeze(&mut self, at: usize, version: Version) -> bool {
        let frozen = self.update_server(at, |server| {
            let may = server.waiting == 0;
            if may && server.access == ClientAccess::Writes {
                server.access = ClientAccess::Reads;
            }
            may
        });
        if !frozen {
            self.nodes[at].refused = version;
        }
        frozen
    }

    fn discard(&mut self, at: usize, kept: &GtidSet) -> Result<bool, Violation> {
        let node = &self.nodes[at];
        let Some(server) = node.data.as_ref().filter(|it| !it.runs && !node.stopping) else {
            return Ok(false);
        };
        self.check_discard(at, server.received(), kept)?;
        let node = &mut self.nodes[at];
        node.data = None;
        node.reported = None;
        node.incarnation += 1;
        Ok(true)
    }

    fn discard_relay_logs(&mut self, at: usize, kept: &GtidSet) -> Result<bool, Violation> {
        let allowed = self.bits(kept);
        let Some(server) = self.running_server(at) else {
            return Ok(false);
        };
        if server.executed() & !allowed != 0 || server.source.is_none() {
            return Ok(false);
        }
        if server.retrieved & !allowed == 0 {
            return Ok(true);
        }
        let relay: TransactionBits = server.relay;
        self.check_discard(at, relay, kept)?;
        self.update_server(at, |server| {
            reset_replica(server);
            true
        });
        self.nodes[at].incarnation += 1;
        Ok(true)
    }
}

/// RESET REPLICA ALL.
fn reset_replica(server: &mut ServerState) {
    server.receiver = ReceiverState::No;
    server.applier = false;
    server.acks_on = false;
    server.active = false;
    server.position = 0;
    server.retrieved = 0;
    server.relay = 0;
    server.source = None;
}

impl ModelState {
    pub(super) fn received_by_others(&self, at: usize) -> TransactionBits {
        (0..NODE_COUNT)
            .filter(|node| *node != at)
            .filter_map(|node| self.nodes[node].data.as_ref())
            .fold(0, |all, server| all | server.received())
    }
}
