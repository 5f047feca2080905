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
        directive: &AgentCommand,
        basis: DelayedAction,
    ) -> Result<(), Violation> {
        let node = &mut self.nodes[at];
        let ours = node.data.as_ref().map(|_| uuid(at));
        if basis.version < node.seen || to != ours {
            return Ok(());
        }
        node.seen = basis.version;
        node.noted_peers = basis.peers;
        if !self.execute_command(at, directive, basis)? {
            return Ok(());
        }
        // What was said of the server stays said: the look after an order may not end.
        let node = &mut self.nodes[at];
        if let Some(body) = &mut node.data {
            body.obeyed = body.obeyed.max(basis.version);
        }
        Ok(())
    }

    /// Returns whether the command succeeded.
    fn execute_command(
        &mut self,
        at: usize,
        directive: &AgentCommand,
        basis: DelayedAction,
    ) -> Result<bool, Violation> {
        match directive {
            AgentCommand::Boot => Ok(self.boot(at)),
            AgentCommand::Resume => Ok(!self.is_self_fenced(at, basis.version) && self.boot(at)),
            AgentCommand::FenceSelf => {
                let node = &mut self.nodes[at];
                node.self_fenced = node.self_fenced.max(Some(basis.version));
                self.kill(at);
                Ok(true)
            }
            // Waiters are never told OK by a stop (section 13).
            AgentCommand::Stop => {
                self.kill(at);
                Ok(true)
            }
            AgentCommand::Discard { kept, .. } => self.discard(at, kept),
            AgentCommand::Fence => {
                if let Some(body) = self.body(at) {
                    body.receiver = ReceiverState::No;
                    body.acks_on = false;
                    body.active = false;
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
            AgentCommand::StartReplication { .. }
            | AgentCommand::Admit { .. }
            | AgentCommand::CatchUp
            | AgentCommand::Promote { .. }
            | AgentCommand::SemiSync { .. }
            | AgentCommand::Open { .. }
            | AgentCommand::ServeReads
            | AgentCommand::OpenReads
            | AgentCommand::RevertSettings { .. }
            | AgentCommand::Enforce
            | AgentCommand::CloseReads
            | AgentCommand::Freeze { .. }
            | AgentCommand::DiscardRelayLogs { .. }
            | AgentCommand::EnsureApp => {
                let Some(body) = self.body(at) else {
                    return Ok(false);
                };
                body.peers = basis.peers;
                self.execute_sql_command(at, directive, basis)
            }
        }
    }

    fn execute_sql_command(
        &mut self,
        at: usize,
        directive: &AgentCommand,
        basis: DelayedAction,
    ) -> Result<bool, Violation> {
        match directive {
            AgentCommand::StartReplication {
                source_uuid,
                within,
                ..
            } => Ok(self.start_replication(at, *source_uuid, within) && self.try_connect(at)),
            AgentCommand::Admit { source_uuid } => {
                Ok(self.enable_acks(at, *source_uuid) && self.try_connect(at))
            }
            AgentCommand::Promote { until, k } => Ok(self.promote(at, until, *k)),
            AgentCommand::SemiSync { k } => Ok(self.set_semi_sync(at, *k)),
            AgentCommand::Open { k } => self.enable_writes(at, *k, basis),
            AgentCommand::Freeze { .. } => Ok(self.freeze(at, basis.version)),
            AgentCommand::DiscardRelayLogs { kept } => self.discard_relay_logs(at, kept),
            AgentCommand::CatchUp => Ok(self.update_server(at, |body| {
                body.applier = body.source.is_some();
                true
            })),
            AgentCommand::ServeReads => Ok(self.update_server(at, |body| {
                let may = body.applier && body.access != ClientAccess::Writes;
                if may {
                    body.access = ClientAccess::Reads;
                }
                may
            })),
            AgentCommand::CloseReads => Ok(self.update_server(at, |body| {
                body.access = ClientAccess::Closed;
                true
            })),
            AgentCommand::EnsureApp
            | AgentCommand::Enforce
            | AgentCommand::RevertSettings { .. } => Ok(true),
            // Reads before the opening are strict here.
            AgentCommand::OpenReads
            | AgentCommand::RenewUuid
            | AgentCommand::CommitEmpty { .. }
            | AgentCommand::Initialize
            | AgentCommand::Clone { .. }
            | AgentCommand::DropArchive { .. }
            | AgentCommand::Boot
            | AgentCommand::Resume
            | AgentCommand::Fence
            | AgentCommand::FenceSelf
            | AgentCommand::Stop
            | AgentCommand::TruncateBinlog { .. }
            | AgentCommand::Discard { .. } => Ok(false),
        }
    }

    /// Connects immediately if possible; otherwise the receiver keeps retrying.
    fn try_connect(&mut self, at: usize) -> bool {
        self.connect(at);
        true
    }

    fn body(&mut self, at: usize) -> Option<&mut ServerState> {
        self.nodes[at].data.as_mut().filter(|body| body.runs)
    }

    fn update_server(&mut self, at: usize, change: impl FnOnce(&mut ServerState) -> bool) -> bool {
        self.body(at).is_some_and(change)
    }

    fn is_self_fenced(&self, at: usize, version: Version) -> bool {
        self.nodes[at]
            .self_fenced
            .is_some_and(|fenced| fenced >= version)
    }

    /// Recovery commits what is in the binlog; read-only, offline, receivers stopped.
    fn boot(&mut self, at: usize) -> bool {
        let peers = self.nodes[at].noted_peers;
        let Some(body) = self.nodes[at].data.as_mut() else {
            return false;
        };
        if body.runs {
            return true;
        }
        *body = ServerState {
            runs: true,
            run: body.run + 1,
            log: body.log,
            relay: body.relay,
            retrieved: body.relay,
            waiting: 0,
            access: ClientAccess::Closed,
            k: 0,
            source: body.source,
            receiver: ReceiverState::No,
            applier: false,
            acks_on: false,
            active: false,
            position: 0,
            obeyed: body.obeyed,
            peers,
        };
        true
    }

    /// mysqld is gone; what it had written is in the page cache still.
    pub(super) fn kill(&mut self, at: usize) {
        let node = &mut self.nodes[at];
        node.said = None;
        if let Some(body) = node.data.as_mut().filter(|body| body.runs) {
            *body = ServerState {
                runs: false,
                run: body.run,
                log: body.log,
                relay: body.relay,
                source: body.source,
                retrieved: 0,
                waiting: 0,
                access: ClientAccess::Closed,
                k: 0,
                receiver: ReceiverState::No,
                applier: false,
                acks_on: false,
                active: false,
                position: 0,
                obeyed: body.obeyed,
                peers: 0,
            };
        }
    }

    fn start_replication(&mut self, at: usize, source_uuid: gtid::Uuid, within: &GtidSet) -> bool {
        let allowed = self.bits(within);
        let Some(source) = node_of(source_uuid).filter(|source| *source != at) else {
            return false;
        };
        self.update_server(at, |body| {
            let errant = (body.executed() | body.retrieved) & !allowed;
            if body.access == ClientAccess::Writes || errant != 0 {
                return false;
            }
            let same = body.source == Some((source, source));
            if same && body.receiver == ReceiverState::Yes && body.applier && !body.acks_on {
                return true;
            }
            body.acks_on = false;
            body.active = false;
            body.receiver = ReceiverState::Connecting;
            body.applier = true;
            body.position = 0;
            body.source = Some((source, source));
            true
        })
    }

    fn enable_acks(&mut self, at: usize, source_uuid: gtid::Uuid) -> bool {
        self.update_server(at, |body| {
            let attached = body
                .source
                .is_some_and(|(_, source)| uuid(source) == source_uuid);
            if !attached || body.receiver != ReceiverState::Yes {
                return false;
            }
            if body.acks_on && body.active {
                return true;
            }
            body.acks_on = true;
            body.active = false;
            body.receiver = ReceiverState::Connecting;
            true
        })
    }

    fn promote(&mut self, at: usize, until: &GtidSet, k: u32) -> bool {
        let until = self.bits(until);
        let ready = self.update_server(at, |body| {
            let replica = body.source.is_some();
            let stopped = body.receiver == ReceiverState::No && body.relay == 0;
            let may = body.access != ClientAccess::Writes
                && until & !body.executed() == 0
                && (!replica || stopped);
            if may && replica {
                reset_replica(body);
            }
            may
        });
        ready && self.set_semi_sync(at, k)
    }

    fn set_semi_sync(&mut self, at: usize, k: u32) -> bool {
        let there = self.update_server(at, |body| {
            body.k = k;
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
        if self.is_self_fenced(at, basis.version) {
            return Ok(false);
        }
        let first = self
            .running_server(at)
            .is_some_and(|body| body.access != ClientAccess::Writes);
        let opened = self.update_server(at, |body| {
            let may = body.source.is_none() && body.k == k;
            if may {
                body.access = ClientAccess::Writes;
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
        let frozen = self.update_server(at, |body| {
            let may = body.waiting == 0;
            if may && body.access == ClientAccess::Writes {
                body.access = ClientAccess::Reads;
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
        let Some(body) = node.data.as_ref().filter(|body| !body.runs) else {
            return Ok(false);
        };
        self.check_discard(at, body.received(), kept)?;
        let node = &mut self.nodes[at];
        node.data = None;
        node.said = None;
        node.life += 1;
        Ok(true)
    }

    fn discard_relay_logs(&mut self, at: usize, kept: &GtidSet) -> Result<bool, Violation> {
        let allowed = self.bits(kept);
        let Some(body) = self.running_server(at) else {
            return Ok(false);
        };
        if body.executed() & !allowed != 0 || body.source.is_none() {
            return Ok(false);
        }
        if body.retrieved & !allowed == 0 {
            return Ok(true);
        }
        let relay: TransactionBits = body.relay;
        self.check_discard(at, relay, kept)?;
        self.update_server(at, |body| {
            reset_replica(body);
            true
        });
        self.nodes[at].life += 1;
        Ok(true)
    }
}

/// RESET REPLICA ALL.
fn reset_replica(body: &mut ServerState) {
    body.receiver = ReceiverState::No;
    body.applier = false;
    body.acks_on = false;
    body.active = false;
    body.position = 0;
    body.retrieved = 0;
    body.relay = 0;
    body.source = None;
}

impl ModelState {
    pub(super) fn received_by_others(&self, at: usize) -> TransactionBits {
        (0..NODE_COUNT)
            .filter(|node| *node != at)
            .filter_map(|node| self.nodes[node].data.as_ref())
            .fold(0, |all, body| all | body.received())
    }
}
