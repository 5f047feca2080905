//! Models the agent commands that run SQL. Each checks its precondition when it executes.

use gtid::{GtidSet, Uuid};
use katazuke_core::observed::{ReadPolicy, ReceiverState, SourceState};
use katazuke_core::record::{Epoch, Ordinal, Version};

use crate::agent::{Outcome, PendingCommand, ReplyTarget};
use crate::disk::SourceConfig;
use crate::mysqld::{AfterFreeze, CommitOrigin};
use crate::standby;
use crate::world::Simulation;

const DEMOTION_TIMEOUT_MS: u64 = 1_500;

impl Simulation {
    pub(crate) fn start_applier(&mut self, id: usize) -> Outcome {
        self.limit_client_lock(id);
        if let Some((server, data)) = self.server_and_data(id) {
            server
                .applier_error
                .take_if(|it| *it == crate::rows::LOCK_WAIT_TIMEOUT);
            server.applier = data.source.is_some() && server.applier_error.is_none();
        }
        Outcome::Done
    }

    pub(crate) fn set_replica_online(&mut self, id: usize, online: bool) -> Outcome {
        let Some((server, data)) = self.server_and_data(id) else {
            return Outcome::Failed;
        };
        if online && !(data.source.is_some() && server.applier && server.read_only) {
            return Outcome::Refused("not replicating".to_owned());
        }
        server.offline = !online;
        Outcome::Done
    }

    pub(crate) fn enable_reads(&mut self, id: usize) -> Outcome {
        if self.config.reads == ReadPolicy::Strict {
            let why = "reads were enabled early although the read policy is Strict".to_owned();
            self.report_violation("I9 StrictReadsWait", why);
        }
        let Some((server, data)) = self.server_and_data(id) else {
            return Outcome::Failed;
        };
        if data.source.is_some() || !server.read_only {
            return Outcome::Refused("the server is a replica or is writable".to_owned());
        }
        server.offline = false;
        self.counters.increment("reads enabled early (Available)");
        Outcome::Done
    }

    pub(crate) fn ensure_app_account(&mut self, id: usize) -> Outcome {
        let Some((server, data)) = self.server_and_data(id) else {
            return Outcome::Failed;
        };
        if server.read_only || server.source.is_some() {
            return Outcome::Refused("the server is read-only".to_owned());
        }
        let waits = server
            .waiting
            .iter()
            .any(|waiting| waiting.writer == CommitOrigin::Account);
        if !waits && !server.app_ready {
            let tx = server.write(data, CommitOrigin::Account);
            self.check_gtid_unique(tx);
        }
        self.release(id);
        Outcome::Done
    }

    pub(crate) fn start_replication(
        &mut self,
        id: usize,
        (source, uuid): (Ordinal, Uuid),
        within: &GtidSet,
        acknowledge: bool,
        defer_applier: bool,
    ) -> Outcome {
        let now = self.now;
        let Some((server, data)) = self.server_and_data(id) else {
            return Outcome::Failed;
        };
        if !server.read_only || data.uuid == uuid {
            return Outcome::Refused("the server is writable or is the source".to_owned());
        }
        if server.retry_applier(data, uuid) {
            return Outcome::Done;
        }
        let errant = server.received(data).subtract(within);
        if !errant.is_empty() {
            return Outcome::Refused(format!(
                "GTIDs not covered: {}",
                Simulation::format_gtids(&errant)
            ));
        }
        let same = data
            .source
            .is_some_and(|s| s.ordinal == source && s.uuid == Some(uuid));
        if same
            && server.receiver == ReceiverState::Yes
            && server.applier
            && server.acks_on == acknowledge
        {
            return Outcome::Done;
        }
        // Becoming a replica disables source semi-sync, which would confirm the waiting commits.
        if data.source.is_none() && !server.waiting.is_empty() {
            return Outcome::Refused("commits are waiting for acknowledgements".to_owned());
        }
        server.stop_receiver();
        server.acks_on = acknowledge;
        server.applier = data.source.is_some();
        let is_deferred = defer_applier && data.source.is_none();
        let known = data
            .source
            .filter(|former| former.ordinal == source)
            .and_then(|former| former.uuid);
        let source = SourceConfig {
            ordinal: source,
            uuid: known,
            wanted: uuid,
            ordered: now,
        };
        server.change_source(data, source);
        server.applier = !is_deferred;
        server.applier_error = None;
        server.start_receiver(now);
        if is_deferred {
            self.counters.increment("appliers deferred");
        }
        if acknowledge {
            self.counters
                .increment("replicas attached with acknowledgements");
        }
        self.connect(id);
        Outcome::Done
    }

    pub(crate) fn enable_acks(&mut self, id: usize, uuid: Uuid) -> Outcome {
        let now = self.now;
        let Some((server, data)) = self.server_and_data(id) else {
            return Outcome::Failed;
        };
        let attached = data.source.is_some_and(|source| source.uuid == Some(uuid));
        if !attached || server.receiver != ReceiverState::Yes {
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

    pub(crate) fn promote(&mut self, id: usize, until: &GtidSet, k: u32) -> Outcome {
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
            if server.receiver != ReceiverState::No {
                return Outcome::Refused("the receiver is not stopped".to_owned());
            }
            if !data.relay.is_empty() {
                return Outcome::Refused("received and not applied".to_owned());
            }
            server.reset_replica(data);
        }
        self.set_semi_sync(id, k)
    }

    pub(crate) fn set_semi_sync(&mut self, id: usize, k: u32) -> Outcome {
        self.notice_skipped_acks(id);
        let Some((server, _)) = self.server_and_data(id) else {
            return Outcome::Failed;
        };
        server.k = (k > 0).then_some(k);
        server.semi_sync_overridden = false;
        let serves = server.serving;
        if k == 0
            && let (Some(epoch), Some(volume)) = (serves, self.volume_of_mut(id))
        {
            // The `notStrict` mark is persisted before semi-sync is disabled (fo-5).
            volume.persisted.not_strict.insert(epoch);
            volume.persisted.not_strict.insert(volume.persisted.epoch);
        }
        let persisted = self
            .volume_of(id)
            .map_or(Epoch(0), |volume| volume.persisted.epoch);
        if let Some((server, _)) = self.server_and_data(id)
            && server.serving.is_some()
        {
            server.serving = Some(persisted);
        }
        self.release(id);
        Outcome::Done
    }

    pub(crate) fn enable_writes(&mut self, pending: &PendingCommand, k: u32) -> Outcome {
        let (id, reply_to) = (pending.process, &pending.reply_to);
        self.enable_writes_at_version(id, reply_to.version, pending.epoch, k, Some(reply_to))
    }

    /// Shared by the command and by autonomous resume, which uses the last known version.
    pub(crate) fn enable_writes_at_version(
        &mut self,
        id: usize,
        version: Version,
        epoch: Epoch,
        k: u32,
        reply_to: Option<&ReplyTarget>,
    ) -> Outcome {
        if self.is_self_fenced(id, version) {
            return Outcome::Refused("the instance is self-fenced".to_owned());
        }
        if self.process(id).is_some_and(|process| process.terminating) {
            return Outcome::Refused("the instance is shutting down".to_owned());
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
        if let Some(volume) = self.volume_of_mut(id) {
            volume.persisted.orderly_stop = None;
            if k == 0 {
                volume.persisted.not_strict.insert(epoch);
            }
        }
        let topology = self
            .volume_of(id)
            .and_then(|it| it.persisted.topology.as_ref());
        let is_standby = topology.is_some_and(|topology| topology.standby);
        let Some((server, data)) = self.server_and_data(id) else {
            return Outcome::Failed;
        };
        let stops_writes = is_standby && !first && server.source.is_none();
        if let Some(reply_to) = reply_to.filter(|_| stops_writes) {
            if server.activity.statement.is_some() {
                return Outcome::Refused("a long statement is running".to_owned());
            }
            let then = AfterFreeze::Standby(reply_to.clone());
            return self.begin_freeze(id, then, DEMOTION_TIMEOUT_MS);
        }
        let admits_clients = !is_standby && (first || server.source.is_some());
        let executed = server.executed(data);
        let link = server.source.take();
        server.source = is_standby.then(|| link.unwrap_or(standby::link(SourceState::Connecting)));
        server.serving = Some(epoch);
        server.read_only = false;
        server.offline = false;
        if first {
            self.check_writes_enabled(id, version);
        }
        if admits_clients {
            self.check_promotion(&executed);
            self.check_return();
        }
        Outcome::Done
    }

    pub(crate) fn discard_relay_logs(&mut self, id: usize, kept: &GtidSet) -> Outcome {
        let Some((server, data)) = self.server_and_data(id) else {
            return Outcome::Failed;
        };
        if !server.executed(data).subtract(kept).is_empty() {
            return Outcome::Refused("the transactions are already applied".to_owned());
        }
        let relayed = data.relay_log_gtids();
        if data.source.is_none() || server.retrieved.subtract(kept).is_empty() {
            return Outcome::Done;
        }
        server.reset_replica(data);
        self.check_discard(id, &relayed, kept);
        self.renew_incarnation(id);
        self.counters.increment("relay logs discarded");
        Outcome::Done
    }
}
