//! Conditions that stall a running server: SIGSTOP and a full disk.

use katazuke_core::record::Ordinal;
use katazuke_core::room::Room;

use crate::mysqld::Process;
use crate::world::World;

impl World {
    /// A full disk blocks writes but does not crash mysqld.
    pub(crate) fn full(&self, id: usize) -> bool {
        let ordinal = self.process(id).map(|process| process.ordinal);
        ordinal.is_some_and(|ordinal| self.full_until(ordinal) > self.now)
    }

    fn full_until(&self, ordinal: Ordinal) -> u64 {
        self.full_until.get(&ordinal).copied().unwrap_or(0)
    }

    /// A commit that waits for disk space blocks a freeze. Half of the disk faults cause one.
    pub(crate) fn commits_wait_for_space(&self, id: usize) -> bool {
        let ordinal = self.process(id).map(|process| process.ordinal);
        self.full(id) && ordinal.is_some_and(|ordinal| self.full_until(ordinal).is_multiple_of(2))
    }

    pub(crate) fn frozen(&self, id: usize) -> bool {
        let server = self.process(id).and_then(Process::server);
        server.is_some_and(|server| server.frozen_until > self.now)
    }

    pub(crate) fn room(&self, id: usize) -> Room {
        match self.full(id) {
            true => Room::Full,
            false => Room::Enough,
        }
    }
}
