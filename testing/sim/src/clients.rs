//! Models clients. Writers record successful commits, and readers record the rows seen on a
//! writable primary.

use katazuke_core::observed::Role;
use katazuke_core::record::Ordinal;

use crate::event::Event;
use crate::mysqld::Writer;
use crate::world::World;

impl World {
    /// Picks a server by its role label, or through an existing connection.
    fn somebody_open(&mut self) -> Option<usize> {
        let by_label: Vec<usize> = self
            .api
            .pods
            .values()
            .filter(|pod| pod.role.is_some_and(Role::takes_writes))
            .filter_map(|pod| pod.process)
            .collect();
        let kept: Vec<usize> = (0..self.processes.len())
            .filter(|id| {
                self.process(*id).is_some_and(|process| {
                    self.node_up(process.ordinal)
                        && process
                            .server()
                            .is_some_and(|server| !server.read_only && !server.offline)
                })
            })
            .collect();
        let from = if self.rng.u32(0..4) == 0 {
            &kept
        } else {
            &by_label
        };
        if from.is_empty() {
            return None;
        }
        let index = self.rng.usize(0..from.len());
        from.get(index).copied()
    }

    pub(crate) fn client_writes(&mut self, client: usize) {
        let next = self.between(60, 400);
        self.after(next, Event::Write(client));
        if !self.writing {
            return;
        }
        let Some(id) = self.somebody_open() else {
            return;
        };
        if self.frozen(id) {
            return;
        }
        let full = self.full(id);
        let Some((server, data)) = self.server_and_data(id) else {
            return;
        };
        if server.read_only || server.offline || server.freezing.is_some() {
            return;
        }
        if full {
            self.tally.count("writes refused by a full volume");
            return;
        }
        if server.waiting.len() >= 8 {
            self.tally.count("writes blocked by waiting commits");
            return;
        }
        let tx = server.write(data, Writer::Client);
        self.check_new(tx);
        self.release(id);
    }

    pub(crate) fn reader_reads(&mut self) {
        let next = self.between(50, 300);
        self.after(next, Event::Read);
        let Some(id) = self.somebody_open() else {
            return;
        };
        if self.frozen(id) {
            return;
        }
        let Some((server, data)) = self.server_and_data(id) else {
            return;
        };
        // Whoever made it go on alone was told what may vanish.
        if !server.offline && !server.read_only && !server.by_hand {
            let rows = server.executed(data);
            self.read = self.read.union(&rows);
        }
    }

    pub(crate) fn ordinals(&self) -> impl Iterator<Item = Ordinal> + use<> {
        (0..self.setting.replicas).map(Ordinal)
    }
}
