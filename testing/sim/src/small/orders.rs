//! Agent commands in the model checker. The rules match `crate::agent`, without timing.

use gtid::GtidSet;
use katazuke_core::Directive;
use katazuke_core::observed::{Access, Receiver};

use super::check::Broken;
use super::state::{Body, Late, NODES, Set, State, node_of, uuid};

impl State {
    /// Validates and executes a command. No reply is sent.
    pub(super) fn obey(
        &mut self,
        at: usize,
        to: Option<gtid::Uuid>,
        directive: &Directive,
        basis: Late,
    ) -> Result<(), Broken> {
        let node = &mut self.nodes[at];
        let ours = node.data.as_ref().map(|_| uuid(at));
        if basis.version < node.seen || to != ours {
            return Ok(());
        }
        node.seen = basis.version;
        node.noted_peers = basis.peers;
        if !self.act(at, directive, basis)? {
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
    fn act(&mut self, at: usize, directive: &Directive, basis: Late) -> Result<bool, Broken> {
        match directive {
            Directive::Boot => Ok(self.boot(at)),
            Directive::Resume => Ok(!self.fenced_itself(at, basis.version) && self.boot(at)),
            Directive::FenceSelf => {
                let node = &mut self.nodes[at];
                node.self_fenced = node.self_fenced.max(Some(basis.version));
                self.kill(at);
                Ok(true)
            }
            // Waiters are never told OK by a stop (section 13).
            Directive::Stop => {
                self.kill(at);
                Ok(true)
            }
            Directive::Discard { kept, .. } => self.discard(at, kept),
            Directive::Fence => {
                if let Some(body) = self.body(at) {
                    body.receiver = Receiver::No;
                    body.acks_on = false;
                    body.active = false;
                }
                Ok(true)
            }
            // Nothing is cloned, cut or made anew in this world.
            Directive::Initialise
            | Directive::Clone { .. }
            | Directive::RenewUuid
            | Directive::DropArchive { .. }
            | Directive::Trim { .. } => Ok(false),
            Directive::Follow { .. }
            | Directive::Admit { .. }
            | Directive::CatchUp
            | Directive::Promote { .. }
            | Directive::SemiSync { .. }
            | Directive::Open { .. }
            | Directive::ServeReads
            | Directive::OpenReads
            | Directive::PutBack { .. }
            | Directive::Enforce
            | Directive::CloseReads
            | Directive::Freeze { .. }
            | Directive::DiscardRelayLogs { .. }
            | Directive::EnsureApp => {
                let Some(body) = self.body(at) else {
                    return Ok(false);
                };
                body.peers = basis.peers;
                self.by_statements(at, directive, basis)
            }
        }
    }

    fn by_statements(
        &mut self,
        at: usize,
        directive: &Directive,
        basis: Late,
    ) -> Result<bool, Broken> {
        match directive {
            Directive::Follow {
                source_uuid,
                within,
                ..
            } => Ok(self.follow(at, *source_uuid, within) && self.attach(at)),
            Directive::Admit { source_uuid } => Ok(self.admit(at, *source_uuid) && self.attach(at)),
            Directive::Promote { until, k } => Ok(self.promote(at, until, *k)),
            Directive::SemiSync { k } => Ok(self.semi_sync(at, *k)),
            Directive::Open { k } => self.open(at, *k, basis),
            Directive::Freeze { .. } => Ok(self.freeze(at, basis.version)),
            Directive::DiscardRelayLogs { kept } => self.discard_relay_logs(at, kept),
            Directive::CatchUp => Ok(self.change(at, |body| {
                body.applier = body.source.is_some();
                true
            })),
            Directive::ServeReads => Ok(self.change(at, |body| {
                let may = body.applier && body.access != Access::Writes;
                if may {
                    body.access = Access::Reads;
                }
                may
            })),
            Directive::CloseReads => Ok(self.change(at, |body| {
                body.access = Access::Closed;
                true
            })),
            Directive::EnsureApp | Directive::Enforce | Directive::PutBack { .. } => Ok(true),
            // Reads before the opening are strict here.
            Directive::OpenReads
            | Directive::RenewUuid
            | Directive::Initialise
            | Directive::Clone { .. }
            | Directive::DropArchive { .. }
            | Directive::Boot
            | Directive::Resume
            | Directive::Fence
            | Directive::FenceSelf
            | Directive::Stop
            | Directive::Trim { .. }
            | Directive::Discard { .. } => Ok(false),
        }
    }

    /// Connects immediately if possible; otherwise the receiver keeps retrying.
    fn attach(&mut self, at: usize) -> bool {
        self.connect(at);
        true
    }

    fn body(&mut self, at: usize) -> Option<&mut Body> {
        self.nodes[at].data.as_mut().filter(|body| body.runs)
    }

    fn change(&mut self, at: usize, change: impl FnOnce(&mut Body) -> bool) -> bool {
        self.body(at).is_some_and(change)
    }

    fn fenced_itself(&self, at: usize, version: u64) -> bool {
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
        *body = Body {
            runs: true,
            run: body.run + 1,
            log: body.log,
            relay: body.relay,
            retrieved: body.relay,
            waiting: 0,
            access: Access::Closed,
            k: 0,
            source: body.source,
            receiver: Receiver::No,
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
            *body = Body {
                runs: false,
                run: body.run,
                log: body.log,
                relay: body.relay,
                source: body.source,
                retrieved: 0,
                waiting: 0,
                access: Access::Closed,
                k: 0,
                receiver: Receiver::No,
                applier: false,
                acks_on: false,
                active: false,
                position: 0,
                obeyed: body.obeyed,
                peers: 0,
            };
        }
    }

    fn follow(&mut self, at: usize, source_uuid: gtid::Uuid, within: &GtidSet) -> bool {
        let allowed = self.bits(within);
        let Some(source) = node_of(source_uuid).filter(|source| *source != at) else {
            return false;
        };
        self.change(at, |body| {
            let errant = (body.executed() | body.retrieved) & !allowed;
            if body.access == Access::Writes || errant != 0 {
                return false;
            }
            let same = body.source == Some((source, source));
            if same && body.receiver == Receiver::Yes && body.applier && !body.acks_on {
                return true;
            }
            body.acks_on = false;
            body.active = false;
            body.receiver = Receiver::Connecting;
            body.applier = true;
            body.position = 0;
            body.source = Some((source, source));
            true
        })
    }

    fn admit(&mut self, at: usize, source_uuid: gtid::Uuid) -> bool {
        self.change(at, |body| {
            let attached = body
                .source
                .is_some_and(|(_, source)| uuid(source) == source_uuid);
            if !attached || body.receiver != Receiver::Yes {
                return false;
            }
            if body.acks_on && body.active {
                return true;
            }
            body.acks_on = true;
            body.active = false;
            body.receiver = Receiver::Connecting;
            true
        })
    }

    fn promote(&mut self, at: usize, until: &GtidSet, k: u32) -> bool {
        let until = self.bits(until);
        let ready = self.change(at, |body| {
            let replica = body.source.is_some();
            let stopped = body.receiver == Receiver::No && body.relay == 0;
            let may = body.access != Access::Writes
                && until & !body.executed() == 0
                && (!replica || stopped);
            if may && replica {
                reset_replica(body);
            }
            may
        });
        ready && self.semi_sync(at, k)
    }

    fn semi_sync(&mut self, at: usize, k: u32) -> bool {
        let there = self.change(at, |body| {
            body.k = k;
            true
        });
        self.release(at);
        there
    }

    fn open(&mut self, at: usize, k: u32, basis: Late) -> Result<bool, Broken> {
        if self.fenced_itself(at, basis.version) {
            return Ok(false);
        }
        let first = self
            .running(at)
            .is_some_and(|body| body.access != Access::Writes);
        let opened = self.change(at, |body| {
            let may = body.source.is_none() && body.k == k;
            if may {
                body.access = Access::Writes;
            }
            may
        });
        if opened && first {
            self.check_open(at)?;
        }
        Ok(opened)
    }

    /// super_read_only does not return while commits wait (fact 23).
    fn freeze(&mut self, at: usize, version: u64) -> bool {
        let frozen = self.change(at, |body| {
            let may = body.waiting == 0;
            if may && body.access == Access::Writes {
                body.access = Access::Reads;
            }
            may
        });
        if !frozen {
            self.nodes[at].refused = version;
        }
        frozen
    }

    fn discard(&mut self, at: usize, kept: &GtidSet) -> Result<bool, Broken> {
        let node = &self.nodes[at];
        let Some(body) = node.data.as_ref().filter(|body| !body.runs) else {
            return Ok(false);
        };
        self.destroyed(at, body.received(), kept)?;
        let node = &mut self.nodes[at];
        node.data = None;
        node.said = None;
        node.life += 1;
        Ok(true)
    }

    fn discard_relay_logs(&mut self, at: usize, kept: &GtidSet) -> Result<bool, Broken> {
        let allowed = self.bits(kept);
        let Some(body) = self.running(at) else {
            return Ok(false);
        };
        if body.executed() & !allowed != 0 || body.source.is_none() {
            return Ok(false);
        }
        if body.retrieved & !allowed == 0 {
            return Ok(true);
        }
        let relay: Set = body.relay;
        self.destroyed(at, relay, kept)?;
        self.change(at, |body| {
            reset_replica(body);
            true
        });
        self.nodes[at].life += 1;
        Ok(true)
    }
}

/// RESET REPLICA ALL.
fn reset_replica(body: &mut Body) {
    body.receiver = Receiver::No;
    body.applier = false;
    body.acks_on = false;
    body.active = false;
    body.position = 0;
    body.retrieved = 0;
    body.relay = 0;
    body.source = None;
}

impl State {
    pub(super) fn elsewhere(&self, at: usize) -> Set {
        (0..NODES)
            .filter(|node| *node != at)
            .filter_map(|node| self.nodes[node].data.as_ref())
            .fold(0, |all, body| all | body.received())
    }
}
