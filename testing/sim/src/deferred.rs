//! Agent steps that complete after a short delay and are lost if the agent dies first.

use crate::world::Simulation;
use katazuke_core::Epoch;

impl Simulation {
    /// Marks the epoch as not strict, if the agent is still alive.
    pub(crate) fn record_clean_exit(&mut self, id: usize, epoch: Epoch) {
        if self.process(id).is_none() || !self.owns_volume(id) {
            return;
        }
        if let Some(volume) = self.volume_of_mut(id) {
            volume.persisted.not_strict.insert(epoch);
            volume.persisted.not_strict.insert(volume.persisted.epoch);
        }
    }

    /// Marks the epoch for a shutdown, and reports that at once.
    pub(crate) fn report_shutdown(&mut self, id: usize, epoch: Epoch) {
        self.record_clean_exit(id, epoch);
        if let Some(process) = self.process_mut(id) {
            process.knows_of_shutdown = true;
        }
        self.publish_state(id);
    }

    /// Disabling semi-sync releases waiting commits (fact 6), so the agent marks the epoch as not
    /// strict.
    pub(crate) fn disable_semi_sync_manually(&mut self, id: usize) {
        let Some((server, _)) = self.server_and_data(id) else {
            return;
        };
        server.k = None;
        server.semi_sync_overridden = true;
        let serving = server.serving;
        self.release(id);
        if let Some(epoch) = serving {
            self.record_clean_exit(id, epoch);
        }
    }

    /// Stops the receiver and only then replies, so that the reported GTID set is final.
    pub(crate) fn finish_fence(&mut self, id: usize, run: u64) {
        if self.running_server(id, run).is_none() {
            return;
        }
        if self.is_suspended(id) {
            // The fence times out and kills mysqld, which restarts with its receiver stopped.
            self.kill_mysqld(id);
            return;
        }
        let Some((server, _)) = self.server_and_data(id) else {
            return;
        };
        let Some(reply_to) = server.fencing.take() else {
            return;
        };
        server.stop_receiver();
        server.acks_on = false;
        self.trace(|| format!("shop-{} ran Fence v={}", reply_to.ordinal, reply_to.version));
        self.mark_applied(id, reply_to.version);
        self.send_reply(&reply_to, id);
    }
}
