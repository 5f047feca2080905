//! Models the agent commands that run SQL. Each checks its precondition when it executes.

use gtid::{GtidSet, Uuid};
use katazuke_core::Directive;
use katazuke_core::observed::{Reads, Receiver};
use katazuke_core::record::Ordinal;

use crate::agent::{Order, Outcome};
use crate::disk::Source;
use crate::mysqld::{Then, Writer};
use crate::world::World;

impl World {
    pub(crate) fn by_statements(&mut self, order: &Order) -> Outcome {
        let id = order.process;
        match &order.directive {
            Directive::Follow {
                source,
                source_uuid,
                within,
            } => self.follow(id, *source, *source_uuid, within),
            Directive::Admit { source_uuid } => self.admit_acker(id, *source_uuid),
            Directive::Promote { until, k } => self.promote(id, until, *k),
            Directive::SemiSync { k } => self.semi_sync(id, *k),
            Directive::Open { k } => self.open(order, *k),
            Directive::Freeze {
                wait_milliseconds, ..
            } => self.shut(id, Then::Answer(order.asked.clone()), *wait_milliseconds),
            Directive::DiscardRelayLogs { kept } => self.discard_relay_logs(id, kept),
            Directive::CatchUp => {
                if let Some((server, data)) = self.server_and_data(id) {
                    server.applier = data.source.is_some();
                }
                Outcome::Done
            }
            Directive::OpenReads => self.open_reads(id),
            Directive::ServeReads | Directive::CloseReads => {
                let serve = matches!(order.directive, Directive::ServeReads);
                let Some((server, data)) = self.server_and_data(id) else {
                    return Outcome::Failed;
                };
                if serve && !(data.source.is_some() && server.applier && server.read_only) {
                    return Outcome::Refused("not replicating".to_owned());
                }
                server.offline = !serve;
                Outcome::Done
            }
            Directive::EnsureApp => self.ensure_app(id),
            Directive::Enforce | Directive::PutBack { .. } => Outcome::Done,
            Directive::Initialise
            | Directive::DropArchive { .. }
            | Directive::Clone { .. }
            | Directive::Boot
            | Directive::Resume
            | Directive::RenewUuid
            | Directive::Fence
            | Directive::FenceSelf
            | Directive::Stop
            | Directive::Trim { .. }
            | Directive::Discard { .. } => Outcome::Failed,
        }
    }

    fn open_reads(&mut self, id: usize) -> Outcome {
        if self.setting.reads == Reads::Strict {
            let why = "reads were enabled early although the read policy is Strict".to_owned();
            self.violate("I9 StrictReadsWait", why);
        }
        let Some((server, data)) = self.server_and_data(id) else {
            return Outcome::Failed;
        };
        if data.source.is_some() || !server.read_only {
            return Outcome::Refused("the server is a replica or is writable".to_owned());
        }
        server.offline = false;
        self.tally.count("reads enabled early (Available)");
        Outcome::Done
    }

    fn ensure_app(&mut self, id: usize) -> Outcome {
        let Some((server, data)) = self.server_and_data(id) else {
            return Outcome::Failed;
        };
        if server.read_only {
            return Outcome::Refused("the server is read-only".to_owned());
        }
        let waits = server
            .waiting
            .iter()
            .any(|waiting| waiting.writer == Writer::Account);
        if !waits && !server.app_ready {
            let tx = server.write(data, Writer::Account);
            self.check_new(tx);
        }
        self.release(id);
        Outcome::Done
    }

    fn follow(&mut self, id: usize, source: Ordinal, uuid: Uuid, within: &GtidSet) -> Outcome {
        let now = self.now;
        let Some((server, data)) = self.server_and_data(id) else {
            return Outcome::Failed;
        };
        if !server.read_only || data.uuid == uuid {
            return Outcome::Refused("the server is writable or is the source".to_owned());
        }
        let errant = server.received(data).subtract(within);
        if !errant.is_empty() {
            return Outcome::Refused(format!("GTIDs not covered: {}", World::set_words(&errant)));
        }
        let same = data
            .source
            .is_some_and(|s| s.ordinal == source && s.uuid == Some(uuid));
        if same && server.receiver == Receiver::Yes && server.applier && !server.acks_on {
            return Outcome::Done;
        }
        // A source that becomes a replica stops being one, which answers OK to waiters.
        if data.source.is_none() && !server.waiting.is_empty() {
            return Outcome::Refused("commits are waiting for acknowledgements".to_owned());
        }
        server.stop_receiver();
        server.acks_on = false;
        server.applier = data.source.is_some();
        let known = data
            .source
            .filter(|former| former.ordinal == source)
            .and_then(|former| former.uuid);
        let source = Source {
            ordinal: source,
            uuid: known,
            wanted: uuid,
            ordered: now,
        };
        server.change_source(data, source);
        server.applier = true;
        server.start_receiver(now);
        self.connect(id);
        Outcome::Done
    }

    fn admit_acker(&mut self, id: usize, uuid: Uuid) -> Outcome {
        let now = self.now;
        let Some((server, data)) = self.server_and_data(id) else {
            return Outcome::Failed;
        };
        let attached = data.source.is_some_and(|source| source.uuid == Some(uuid));
        if !attached || server.receiver != Receiver::Yes {
            return Outcome::Refused("not connected to that source".to_owned());
        }
        if server.acks_on && server.connection.as_ref().is_some_and(|c| c.acknowledges) {
            return Outcome::Done;
        }
        server.acks_on = true;
        server.stop_receiver();
        server.start_receiver(now);
        self.connect(id);
        Outcome::Done
    }

    fn promote(&mut self, id: usize, until: &GtidSet, k: u32) -> Outcome {
        let Some((server, data)) = self.server_and_data(id) else {
            return Outcome::Failed;
        };
        if !server.read_only {
            return Outcome::Refused("the server is already writable".to_owned());
        }
        if !server.executed(data).contains(until) {
            return Outcome::Refused("not applied yet".to_owned());
        }
        if data.source.is_some() {
            if server.receiver != Receiver::No {
                return Outcome::Refused("the receiver is not stopped".to_owned());
            }
            if !data.relay.is_empty() {
                return Outcome::Refused("received and not applied".to_owned());
            }
            server.reset_replica(data);
        }
        self.semi_sync(id, k)
    }

    pub(crate) fn semi_sync(&mut self, id: usize, k: u32) -> Outcome {
        let Some((server, _)) = self.server_and_data(id) else {
            return Outcome::Failed;
        };
        server.k = (k > 0).then_some(k);
        server.by_hand = false;
        let serves = server.serving;
        if k == 0
            && let (Some(epoch), Some(volume)) = (serves, self.volume_of_mut(id))
        {
            // Noted before it is off (fo-5).
            volume.noted.not_strict.insert(epoch);
            volume.noted.not_strict.insert(volume.noted.epoch);
        }
        let noted = self.volume_of(id).map_or(0, |volume| volume.noted.epoch);
        if let Some((server, _)) = self.server_and_data(id)
            && server.serving.is_some()
        {
            server.serving = Some(noted);
        }
        self.release(id);
        Outcome::Done
    }

    fn open(&mut self, order: &Order, k: u32) -> Outcome {
        self.open_as(order.process, order.asked.version, order.epoch, k)
    }

    /// Shared by the command and by autonomous resume, which uses the last known version.
    pub(crate) fn open_as(&mut self, id: usize, version: u64, epoch: u64, k: u32) -> Outcome {
        if self.fenced_itself(id, version) {
            return Outcome::Refused("the instance is self-fenced".to_owned());
        }
        if self.process(id).is_some_and(|process| process.terminating) {
            return Outcome::Refused("the Pod is being deleted".to_owned());
        }
        let Some((server, data)) = self.server_and_data(id) else {
            return Outcome::Failed;
        };
        if data.source.is_some() || server.k != (k > 0).then_some(k) {
            return Outcome::Refused(
                "the server is a replica or enforces a different k".to_owned(),
            );
        }
        let first = server.read_only;
        if k == 0
            && let Some(volume) = self.volume_of_mut(id)
        {
            volume.noted.not_strict.insert(epoch);
        }
        let Some((server, _)) = self.server_and_data(id) else {
            return Outcome::Failed;
        };
        server.serving = Some(epoch);
        server.read_only = false;
        server.offline = false;
        if first {
            self.check_open(id, version);
        }
        Outcome::Done
    }

    fn discard_relay_logs(&mut self, id: usize, kept: &GtidSet) -> Outcome {
        let Some((server, data)) = self.server_and_data(id) else {
            return Outcome::Failed;
        };
        if !server.executed(data).subtract(kept).is_empty() {
            return Outcome::Refused("the transactions are already applied".to_owned());
        }
        let relayed = data.relayed();
        if data.source.is_none() || server.retrieved.subtract(kept).is_empty() {
            return Outcome::Done;
        }
        server.reset_replica(data);
        self.destroyed(id, &relayed, kept);
        self.renew_incarnation(id);
        self.tally.count("relay logs discarded");
        Outcome::Done
    }
}
