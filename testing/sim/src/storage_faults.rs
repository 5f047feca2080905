//! Injects full disks, relay log corruption and errant transactions.

use katazuke_core::record::Ordinal;

use crate::mysqld::CommitOrigin;
use crate::world::Simulation;

impl Simulation {
    pub(crate) fn fill_disk(&mut self, victim: Ordinal, time: u64) {
        let until = (self.now + time).min(self.faults_until);
        self.counters.increment("volumes filled");
        self.full_until.insert(victim, until);
    }

    /// Drops half of the unapplied relay log. The agent detects the loss (decision 0007).
    pub(crate) fn damage_relay_logs(&mut self, victim: Ordinal) {
        let Some(id) = self.process_of(victim) else {
            return;
        };
        let Some((_, data)) = self.server_and_data(id) else {
            return;
        };
        let kept = data.relay.len() / 2;
        let lost = data.relay.split_off(kept);
        self.kill_mysqld(id);
        if !lost.is_empty() {
            self.counters.increment("relay logs truncated at startup");
            self.renew_incarnation(id);
        }
    }

    /// Read-only is off for one statement.
    pub(crate) fn write_errant_transaction(&mut self, victim: Ordinal) {
        let Some(id) = self.process_of(victim) else {
            return;
        };
        let Some((server, data)) = self.server_and_data(id) else {
            return;
        };
        let tx = server.write(data, CommitOrigin::Client);
        self.check_gtid_unique(tx);
        self.release(id);
    }
}
