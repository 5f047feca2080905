//! Models clients. Writers record successful commits, and readers record the rows seen on a
//! writable primary.

use katazuke_core::record::Ordinal;

use crate::disk::{TransactionId, insert_gtid};
use crate::event::Event;
use crate::mysqld::CommitOrigin;
use crate::world::Simulation;

impl Simulation {
    /// Picks a server through the primary Service, or through an existing connection.
    fn pick_client_target(&mut self) -> Option<usize> {
        let endpoints = self.primary_endpoints();
        let kept: Vec<usize> = (0..self.processes.len())
            .filter(|id| {
                self.process(*id).is_some_and(|process| {
                    self.is_node_up(process.ordinal)
                        && process
                            .server()
                            .is_some_and(|server| !server.read_only && !server.offline)
                })
            })
            .collect();
        let from = if self.rng.u32(0..4) == 0 {
            &kept
        } else {
            &endpoints
        };
        if from.is_empty() {
            return None;
        }
        let index = self.rng.usize(0..from.len());
        from.get(index).copied()
    }

    pub(crate) fn run_client_write(&mut self, client: usize) {
        let next = self.random_between(60, 400);
        self.schedule(next, Event::Write(client));
        if !self.writing {
            return;
        }
        let Some(id) = self.pick_client_target() else {
            return;
        };
        if self.is_suspended(id) {
            return;
        }
        let full = self.is_disk_full(id);
        let Some((server, data)) = self.server_and_data(id) else {
            return;
        };
        if !server.accepts_writes() {
            return;
        }
        if full {
            self.counters.increment("writes refused by a full volume");
            return;
        }
        if server.waiting.len() >= 8 {
            self.counters.increment("writes blocked by waiting commits");
            return;
        }
        let tx = server.write(data, CommitOrigin::Client);
        self.finish_client_write(id, tx);
    }

    /// Called once a client's transaction is in the binlog.
    pub(crate) fn finish_client_write(&mut self, id: usize, tx: TransactionId) {
        if let Some(workload) = &mut self.workload {
            workload.written_at.insert(tx, self.now);
        }
        if let Some(peer) = &mut self.peer_cluster {
            insert_gtid(&mut peer.client_writes, tx);
        }
        self.check_gtid_unique(tx);
        self.release(id);
    }

    pub(crate) fn run_client_read(&mut self) {
        let next = self.random_between(50, 300);
        self.schedule(next, Event::Read);
        let Some(id) = self.pick_client_target() else {
            return;
        };
        if self.is_suspended(id) {
            return;
        }
        let Some((server, data)) = self.server_and_data(id) else {
            return;
        };
        // An administrator who disables semi-sync accepts that reads may be lost.
        if !server.offline && !server.read_only && !server.semi_sync_overridden {
            let rows = server.executed(data).subtract(&self.no_ops);
            let rows = rows.subtract(&self.unreplicated.unprevented);
            self.read = self.read.union(&rows);
        }
    }

    pub(crate) fn ordinals(&self) -> impl Iterator<Item = Ordinal> + use<> {
        (0..self.config.replicas).map(Ordinal)
    }
}
