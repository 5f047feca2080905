//! Builds snapshots of the model for comparison with real servers.

use std::collections::BTreeMap;

use gtid::GtidSet;
use katazuke_core::observed::Receiver;

use super::{Acks, Binlog, Disk, Name, Picture, Replica, Shown, Stand, Up, id};
use crate::disk::{Data, Source};
use crate::mysqld::Server;

impl Stand {
    /// Captures the current state of all servers and client writes.
    pub fn picture(&mut self) -> Picture {
        self.hear_answers();
        let all: Vec<Name> = self
            .world
            .ordinals()
            .map(|ordinal| Name(ordinal.0))
            .collect();
        for name in &all {
            if let Some(uuid) = self.world.data_of(id(*name)).map(|data| data.uuid) {
                self.names.learn(*name, uuid);
            }
        }
        let servers: BTreeMap<Name, Shown> = all
            .into_iter()
            .map(|name| (name, self.shown(name)))
            .collect();
        let writes = self.writes.iter().map(|write| write.told).collect();
        Picture { servers, writes }
    }

    fn shown(&self, name: Name) -> Shown {
        match (self.server(name), self.world.data_of(id(name))) {
            (Some(server), Some(_)) if server.frozen_until > self.world.now => Shown::Paused,
            (Some(server), Some(data)) => Shown::Up(Box::new(self.up(server, data))),
            (None, Some(data)) => Shown::Down(self.disk(data)),
            (_, None) => Shown::Cloning,
        }
    }

    fn up(&self, server: &Server, data: &Data) -> Up {
        let words = |set: &GtidSet| self.names.words(set);
        let access = match (server.read_only, server.offline) {
            (true, true) => "closed",
            (true, false) => "reads",
            (false, false) => "writes",
            (false, true) => "offline",
        };
        Up {
            uuid: self.names.of(data.uuid),
            executed: words(&server.executed(data)),
            received: words(&server.received(data)),
            purged: words(&data.base),
            access,
            semi_sync: server.k,
            waiting: !server.waiting.is_empty(),
            replica: data.source.map(|source| self.replica(server, source)),
            disk: self.disk(data),
        }
    }

    fn replica(&self, server: &Server, source: Source) -> Replica {
        let of_source = self.world.data_of(source.ordinal.0 as usize);
        Replica {
            receiver: match server.receiver {
                Receiver::Yes => "Yes",
                Receiver::Connecting => "Connecting",
                Receiver::No => "No",
            },
            applier: server.applier,
            acks: Acks::of(server.acks_on, server.acks_active),
            at_end: server.receiver == Receiver::Yes
                && of_source.is_some_and(|source| source.end() == server.position),
        }
    }

    fn disk(&self, data: &Data) -> Disk {
        let said = data.on_disk();
        let tail = said
            .tail
            .iter()
            .filter(|file| file.stopped || !file.gtids.is_empty())
            .map(|file| Binlog {
                gtids: self.names.words(&file.gtids),
                stopped: file.stopped,
                in_use: file.in_use,
            })
            .collect();
        Disk {
            binlog: self.names.words(&said.binlog),
            tail,
        }
    }
}
