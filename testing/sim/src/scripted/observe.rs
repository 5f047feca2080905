//! Builds snapshots of the model for comparison with real servers.

use std::collections::BTreeMap;

use gtid::GtidSet;
use katazuke_core::observed::ReceiverState;

use super::{
    AckState, BinlogSnapshot, ClusterSnapshot, DiskSnapshot, ModelServers, ReplicaSnapshot,
    RunningSnapshot, ServerId, ServerSnapshot, process_id,
};
use crate::disk::{DataDir, SourceConfig};
use crate::mysqld::Server;

impl ModelServers {
    /// Captures the current state of all servers and client writes.
    pub fn snapshot(&mut self) -> ClusterSnapshot {
        self.collect_commit_results();
        let all: Vec<ServerId> = self
            .world
            .ordinals()
            .map(|ordinal| ServerId(ordinal.0))
            .collect();
        for name in &all {
            if let Some(uuid) = self.world.data_of(process_id(*name)).map(|data| data.uuid) {
                self.names.register(*name, uuid);
            }
        }
        let servers: BTreeMap<ServerId, ServerSnapshot> = all
            .into_iter()
            .map(|name| (name, self.server_snapshot(name)))
            .collect();
        let writes = self.writes.iter().map(|write| write.result).collect();
        ClusterSnapshot { servers, writes }
    }

    fn server_snapshot(&self, name: ServerId) -> ServerSnapshot {
        match (self.server(name), self.world.data_of(process_id(name))) {
            (Some(server), Some(_)) if server.frozen_until > self.world.now => {
                ServerSnapshot::Paused
            }
            (Some(server), Some(data)) => {
                ServerSnapshot::Up(Box::new(self.running_snapshot(server, data)))
            }
            (None, Some(data)) => ServerSnapshot::Down(self.disk_snapshot(data)),
            (_, None) => ServerSnapshot::Cloning,
        }
    }

    fn running_snapshot(&self, server: &Server, data: &DataDir) -> RunningSnapshot {
        let format_set = |set: &GtidSet| self.names.format_set(set);
        let access = match (server.read_only, server.offline) {
            (true, true) => "closed",
            (true, false) => "reads",
            (false, false) => "writes",
            (false, true) => "offline",
        };
        RunningSnapshot {
            uuid: self.names.alias(data.uuid),
            executed: format_set(&server.executed(data)),
            received: format_set(&server.received(data)),
            purged: format_set(&data.base),
            access,
            semi_sync: server.k,
            waiting: !server.waiting.is_empty(),
            replica: data
                .source
                .map(|source| self.replica_snapshot(server, source)),
            disk: self.disk_snapshot(data),
        }
    }

    fn replica_snapshot(&self, server: &Server, source: SourceConfig) -> ReplicaSnapshot {
        let of_source = self.world.data_of(source.ordinal.0 as usize);
        ReplicaSnapshot {
            receiver: match server.receiver {
                ReceiverState::Yes => "Yes",
                ReceiverState::Connecting => "Connecting",
                ReceiverState::No => "No",
            },
            applier: server.applier,
            acks: AckState::from_flags(server.acks_on, server.acks_active),
            at_end: server.receiver == ReceiverState::Yes
                && of_source.is_some_and(|source| source.end_position() == server.position),
        }
    }

    fn disk_snapshot(&self, data: &DataDir) -> DiskSnapshot {
        let reported = data.on_disk();
        let tail = reported
            .last_binlogs
            .iter()
            .filter(|file| file.stopped || !file.gtids.is_empty())
            .map(|file| BinlogSnapshot {
                gtids: self.names.format_set(&file.gtids),
                stopped: file.stopped,
                in_use: file.in_use,
            })
            .collect();
        DiskSnapshot {
            binlog: self.names.format_set(&reported.binlog),
            tail,
        }
    }
}
