//! Models commits that return success without their acknowledgements, the agent's `notStrict` mark
//! for them, and what the invariants then require. A mark takes time to reach the volume and more
//! to reach the HA record, and a kill can overtake it.

use gtid::GtidSet;
use katazuke_core::record::{Epoch, Record};

use crate::disk::{TransactionId, insert_gtid};
use crate::mysqld::{CommitOrigin, WaitingCommit};
use crate::world::Simulation;

/// Says which of `Simulation::unacknowledged_commits` may be lost (section 17).
#[derive(Debug, Clone, Default)]
pub(crate) struct UnreplicatedCommits {
    /// Confirmed for a cause that the agent can only notice: an administrator, an external replica,
    /// or a shutdown under an agent of 0.5.0. A failover may leave them on the former primary.
    pub(crate) unprevented: GtidSet,
    /// Those of them of which the volume has no evidence. They may also be discarded.
    pub(crate) unmarked: GtidSet,
    /// Every later primary must have these (I1).
    pub(crate) required: GtidSet,
}

impl Simulation {
    /// Returns success for the commits that a shutdown found waiting (fact 5).
    pub(crate) fn confirm_at_shutdown(&mut self, id: usize, waiting: &[WaitingCommit]) {
        let is_old = self.is_old_agent(id);
        for tx in client_commits(waiting) {
            self.record_commit(tx, false);
            if is_old {
                self.record_unprevented(tx);
            } else {
                insert_gtid(&mut self.unreplicated.required, tx);
            }
        }
    }

    /// An administrator disables semi-sync, which releases the waiting commits (fact 6).
    pub(crate) fn disable_semi_sync_manually(&mut self, id: usize) {
        let Some((server, _)) = self.server_and_data(id) else {
            return;
        };
        server.k = None;
        server.semi_sync_overridden = true;
        self.release(id);
    }

    /// A replica outside the cluster acknowledges the waiting commits (fact 29).
    pub(crate) fn acknowledge_externally(&mut self, id: usize) {
        let open = self.server_and_data(id);
        let Some((server, _)) = open.filter(|(server, _)| server.accepts_writes()) else {
            return;
        };
        server.has_external_acker = true;
        let waiting = std::mem::take(&mut server.waiting);
        for tx in client_commits(&waiting) {
            self.counters.increment("commits acknowledged externally");
            self.record_commit(tx, false);
            self.record_unprevented(tx);
        }
    }

    pub(crate) fn record_unprevented(&mut self, tx: TransactionId) {
        insert_gtid(&mut self.unreplicated.unprevented, tx);
        insert_gtid(&mut self.unreplicated.unmarked, tx);
    }

    /// Called whenever the agent reads the state of its mysqld.
    pub(crate) fn notice_skipped_acks(&mut self, id: usize) {
        let Some((server, _)) = self.server_and_data(id) else {
            return;
        };
        let has_skipped =
            std::mem::take(&mut server.has_external_acker) || server.semi_sync_overridden;
        if let Some(epoch) = server.serving.filter(|_| has_skipped) {
            self.mark_not_strict(id, epoch);
        }
    }

    /// Marks the epoch for a shutdown without the proof of an orderly stop, if there is one.
    pub(crate) fn notice_shutdown(&mut self, id: usize) {
        let Some(process) = self.process_mut(id) else {
            return;
        };
        if let Some(epoch) = process.unproven_shutdown {
            process.knows_of_shutdown = true;
            self.mark_not_strict(id, epoch);
        }
    }

    fn mark_not_strict(&mut self, id: usize, epoch: Epoch) {
        let owns_volume = self.owns_volume(id);
        let Some(volume) = self.volume_of_mut(id).filter(|_| owns_volume) else {
            return;
        };
        let seen = volume.persisted.epoch;
        volume.persisted.not_strict.extend([epoch, seen]);
        let record = &self.api.record;
        let former = self
            .data_of(id)
            .and_then(|data| record.former_primary(data.uuid))
            .filter(|_| record.primary_ordinal() != Some(self.processes[id].ordinal));
        // An agent that has not heard of its latest epoch marks the wrong one.
        let latest = former.map_or(record.epoch, |former| former.epoch);
        if latest == epoch || latest == seen {
            self.record_evidence(id);
        }
    }

    /// From now on, the volume shows that this server's commits may have been confirmed (I4).
    pub(crate) fn record_evidence(&mut self, id: usize) {
        if let Some(uuid) = self.data_of(id).map(|data| data.uuid) {
            let unmarked = &mut self.unreplicated.unmarked;
            *unmarked = unmarked.subtract(&unmarked.only(uuid));
        }
    }

    /// Called before the HA record is updated. Its mark protects every earlier commit. A new epoch
    /// hides a mark that the operator has not seen.
    pub(crate) fn track_recorded_mark(&mut self, now: &Record, next: &Record) {
        let Some(primary) = now.primary.as_ref().filter(|_| now.primary == next.primary) else {
            return;
        };
        let commits = &mut self.unreplicated;
        let own = commits.unprevented.only(primary.uuid);
        if next.epoch > now.epoch {
            commits.unmarked = commits.unmarked.union(&own.subtract(&commits.required));
            if now.not_strict == Some(now.epoch) {
                self.counters.increment("marks cleared");
            }
        } else if next.not_strict == Some(next.epoch) && now.not_strict != next.not_strict {
            commits.required = commits.required.union(&own);
            commits.unmarked = commits.unmarked.subtract(&own);
        }
    }

    /// The transactions that only an approval may discard (I4).
    pub(crate) fn confirmed_commits(&self) -> GtidSet {
        self.unacknowledged_commits
            .subtract(&self.unreplicated.unmarked)
            .union(&self.acknowledged)
    }
}

/// No client waits for the other commits on this server.
fn client_commits(waiting: &[WaitingCommit]) -> impl Iterator<Item = TransactionId> {
    let is_awaited = |commit: &&WaitingCommit| match commit.writer {
        CommitOrigin::Client | CommitOrigin::Account | CommitOrigin::Nudge => true,
        CommitOrigin::Applier | CommitOrigin::Empty => false,
    };
    waiting.iter().filter(is_awaited).map(|commit| commit.tx)
}
