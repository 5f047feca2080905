//! Agent steps that complete after a short delay and are lost if the agent dies first.

use crate::world::World;

impl World {
    /// Marks the epoch as not strict, if the agent is still alive.
    pub(crate) fn notes_exit(&mut self, id: usize, epoch: u64) {
        if self.process(id).is_none() || !self.owns_volume(id) {
            return;
        }
        if let Some(volume) = self.volume_of_mut(id) {
            volume.noted.not_strict.insert(epoch);
            volume.noted.not_strict.insert(volume.noted.epoch);
        }
    }

    /// Disabling semi-sync releases waiting commits (fact 6), so the agent marks the epoch as not
    /// strict.
    pub(crate) fn semi_sync_off(&mut self, id: usize) {
        let Some((server, _)) = self.server_and_data(id) else {
            return;
        };
        server.k = None;
        server.by_hand = true;
        let serving = server.serving;
        self.release(id);
        if let Some(epoch) = serving {
            self.notes_exit(id, epoch);
        }
    }

    /// Stops the receiver and only then replies, so that the reported GTID set is final.
    pub(crate) fn fenced(&mut self, id: usize, run: u64) {
        if self.running(id, run).is_none() {
            return;
        }
        if self.frozen(id) {
            // The agent's own bound: SIGKILL, a fresh boot acknowledges nothing.
            self.end_mysqld(id);
            return;
        }
        let Some((server, _)) = self.server_and_data(id) else {
            return;
        };
        let Some(asked) = server.fencing.take() else {
            return;
        };
        server.stop_receiver();
        server.acks_on = false;
        self.say(|| format!("shop-{} ran Fence v={}", asked.ordinal, asked.version));
        self.obeyed(id, asked.version);
        self.answer(&asked, id);
    }
}
