//! What takes an agent a moment, and may be lost if it dies meanwhile. Never
//! decides anything.

use crate::world::World;

impl World {
    /// The agent learns of a clean exit and notes it, if it still lives.
    pub(crate) fn notes_exit(&mut self, id: usize, epoch: u64) {
        if self.process(id).is_none() || !self.owns_volume(id) {
            return;
        }
        if let Some(volume) = self.volume_of_mut(id) {
            volume.noted.not_strict.insert(epoch);
            volume.noted.not_strict.insert(volume.noted.epoch);
        }
    }

    /// Somebody switches a source's semi-sync off by hand, which answers whoever
    /// waits (fact 6). Its agent sees it in its next round, and notes it.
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

    /// The receiver has stopped (R is what it is now), and only now the order is answered.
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
        self.say(|| format!("shop-{} did Fence v={}", asked.ordinal, asked.version));
        self.obeyed(id, asked.version);
        self.answer(&asked, id);
    }
}
