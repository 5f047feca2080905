//! Models background activity: mysqld startup, agent polling, replication threads and semi-sync
//! acknowledgements.

use katazuke_core::observed::{Mysqld as ObservedMysqld, Receiver};
use katazuke_core::record::{Acknowledge, Ordinal};

use crate::disk::add;
use crate::event::Event;
use crate::mysqld::{self, Connection, Mysqld, Process, Server, Writer};
use crate::world::{Place, World};

/// A receiver gives a silent connection up after this long (replica_net_timeout).
const NET_TIMEOUT: u64 = 8_000;

impl World {
    pub(crate) fn booted(&mut self, id: usize, run: u64) {
        let Some(process) = self.process(id) else {
            return;
        };
        let starts = matches!(process.mysqld, Mysqld::Starting { run: other } if other == run);
        if !starts || self.ends_at_start(id) {
            return;
        }
        self.mysqld_runs(id, run);
        self.check_alone(id);
        let is_undone = self
            .volume_of(id)
            .is_some_and(|volume| volume.undo.is_some());
        let answers = if is_undone { self.between(5, 500) } else { 10 };
        self.after(
            answers,
            Event::Poll {
                process: id,
                run,
                stage: 0,
            },
        );
    }

    /// Brings mysqld up without starting the agent's polling.
    pub(crate) fn mysqld_runs(&mut self, id: usize, run: u64) {
        let now = self.now;
        let is_nameless = self.data_of(id).is_some_and(|data| data.nameless);
        let fresh = is_nameless.then(|| self.fresh_uuid());
        let level = self
            .volume_of(id)
            .map_or(Acknowledge::Fsynced, |volume| volume.noted.acknowledge);
        let Some(data) = self
            .volume_of_mut(id)
            .and_then(crate::disk::Volume::data_mut)
        else {
            return;
        };
        data.uuid = fresh.unwrap_or(data.uuid);
        data.nameless = false;
        let mut server = Server::boot(run, data, now, level);
        if let Some(volume) = self.volume_of(id) {
            server.peers.clone_from(&volume.noted.peers);
        }
        if let Some(process) = self.process_mut(id) {
            let ordinal = process.ordinal;
            process.mysqld = Mysqld::Running(Box::new(server));
            process.said = Process::gated();
            process.answered = now;
            process.asking = None;
            self.say(|| format!("mysqld of shop-{ordinal} started"));
        }
        self.after(20, Event::Replicate { process: id, run });
    }

    /// Runs one of the three poll stages. Polling blocks while mysqld is suspended.
    pub(crate) fn poll(&mut self, id: usize, run: u64, stage: u8) {
        if self.running(id, run).is_none() || !self.verified(id) {
            return;
        }
        if self.frozen(id) {
            self.after(
                50,
                Event::Poll {
                    process: id,
                    run,
                    stage,
                },
            );
            return;
        }
        let next = match stage {
            0 => (self.between(1, 12), 1),
            1 => (self.between(1, 12), 2),
            _ => (self.between(100, 170), 0),
        };
        self.ask(id, stage);
        self.after(
            next.0,
            Event::Poll {
                process: id,
                run,
                stage: next.1,
            },
        );
    }

    fn ask(&mut self, id: usize, stage: u8) {
        let now = self.now;
        let Some(process) = self.process_mut(id) else {
            return;
        };
        let (obeyed, asking) = (process.obeyed, process.asking.take());
        if stage == 0 {
            process.round += 1;
        }
        let round = process.round;
        let Some((server, data)) = self.server_and_data(id) else {
            return;
        };
        let asking = match (stage, asking) {
            (0, _) => Some((round, mysqld::ask_variables(server, data, obeyed))),
            (1, Some((round, mut told))) => {
                mysqld::ask_replica(&mut told, server, data);
                Some((round, told))
            }
            (_, Some((round, mut told))) => {
                mysqld::ask_binlog(&mut told, server, data);
                Some((round, told))
            }
            (_, None) => None,
        };
        let Some(process) = self.process_mut(id) else {
            return;
        };
        process.answered = now;
        match (stage, asking) {
            (2, Some((round, told))) if round > process.published => {
                process.published = round;
                process.said = ObservedMysqld::Running(told);
            }
            (2, _) => {}
            (_, asking) => process.asking = asking,
        }
        if stage == 2 {
            self.switch_former_source_off(id);
            self.nudge(id);
        }
    }

    /// Receiver and applier, one small step.
    pub(crate) fn replicate(&mut self, id: usize, run: u64) {
        if self.running(id, run).is_none() {
            return;
        }
        let follows = self.data_of(id).is_some_and(|data| data.source.is_some());
        let next = if follows { self.between(15, 90) } else { 150 };
        self.after(next, Event::Replicate { process: id, run });
        if self.frozen(id) {
            return;
        }
        self.connect(id);
        self.receive(id);
        let (now, count) = (self.now, self.rng.usize(1..8));
        let Some((server, data)) = self.server_and_data(id) else {
            return;
        };
        if server.applier && server.stalled_until <= now {
            server.apply(data, count);
            self.release(id);
        }
    }

    /// Whether an instance's replication account is unlocked on a server.
    pub(crate) fn open_to(&self, at: usize, ordinal: Ordinal) -> bool {
        let server = self.process(at).and_then(Process::server);
        server.is_some_and(|server| server.peers.contains(&ordinal))
    }

    /// Connects a receiver to the server that its source's host name currently resolves to.
    pub(crate) fn connect(&mut self, id: usize) {
        let Some((ordinal, server)) = self
            .process(id)
            .and_then(|p| Some((p.ordinal, p.server()?)))
        else {
            return;
        };
        if server.receiver != Receiver::Connecting {
            return;
        }
        let acknowledges = server.acks_on;
        let Some(source) = self.data_of(id).and_then(|data| data.source) else {
            return;
        };
        let Some(at) = self.named(source.ordinal).filter(|at| *at != id) else {
            return;
        };
        let (here, there) = (Place::Instance(ordinal), Place::Instance(source.ordinal));
        if !self.linked(here, there)
            || !self.linked(there, here)
            || self.frozen(at)
            || !self.open_to(at, ordinal)
        {
            return;
        }
        let Some(run) = self
            .process(at)
            .and_then(Process::server)
            .map(|server| server.run)
        else {
            return;
        };
        let Some((uuid, base)) = self.data_of(at).map(|data| (data.uuid, data.base.clone())) else {
            return;
        };
        let now = self.now;
        let Some((server, data)) = self.server_and_data(id) else {
            return;
        };
        let lacks = base.subtract(&server.received(data));
        if !lacks.is_empty() {
            server.stop_receiver();
            let lacks = World::set_words(&lacks);
            server.receiver_error = Some(format!("13114 the source has purged {lacks}"));
            self.tally.count("purged at the source");
            return;
        }
        server.heard = now;
        if let Some(source) = &mut data.source {
            if source.uuid != Some(uuid) {
                server.position = katazuke_core::observed::Position::default();
            }
            source.uuid = Some(uuid);
        }
        if uuid != source.wanted && now - source.ordered < 1_500 {
            server.stop_receiver();
            return;
        }
        server.receiver = Receiver::Yes;
        server.acks_active = acknowledges;
        server.connection = Some(Connection {
            process: at,
            run,
            acknowledges,
            next: 0,
        });
    }

    /// Returns the source connection if it can deliver data, and closes a dead one.
    fn line(&mut self, id: usize) -> Option<Connection> {
        let server = self.process(id)?.server()?;
        let ordinal = self.process(id)?.ordinal;
        let (connection, heard) = (server.connection.clone()?, server.heard);
        let source = self.processes.get(connection.process)?.ordinal;
        // A locked account's dump thread is killed (fact 22).
        let alive = self.running(connection.process, connection.run).is_some()
            && self.open_to(connection.process, ordinal);
        let arrives = self.linked(Place::Instance(source), Place::Instance(ordinal));
        let silent = !arrives || self.frozen(connection.process);
        if (silent && self.now - heard > NET_TIMEOUT) || (!silent && !alive) {
            self.lose_source(id);
        }
        (alive && !silent).then_some(connection)
    }

    fn receive(&mut self, id: usize) {
        let Some(connection) = self.line(id).filter(|_| !self.full(id)) else {
            return;
        };
        let count = match self.rng.u32(0..10) {
            0 => 0,
            1..4 => 1,
            _ => 50,
        };
        let Some(log) = self.data_of(connection.process) else {
            return;
        };
        let batch: Vec<_> = log
            .log
            .iter()
            .skip(connection.next)
            .take(count)
            .copied()
            .collect();
        let next = connection.next + batch.len();
        let position = if next == log.log.len() {
            log.end()
        } else {
            log.place(next)
        };
        let now = self.now;
        let mut sent = None;
        let Some((server, data)) = self.server_and_data(id) else {
            return;
        };
        let synced = server.fsyncs;
        server.heard = now;
        for (index, tx) in (connection.next..).zip(batch) {
            if !crate::disk::has(&server.retrieved, tx) && !crate::disk::has(&data.logged, tx) {
                server.receive(data, tx, synced);
                sent = Some(index + 1);
            }
        }
        if count > 0 {
            server.position = position;
        }
        if let Some(connection) = &mut server.connection {
            connection.next = next;
        }
        if let Some(upto) = sent {
            self.acknowledge(id, &connection, upto);
        }
        if !synced {
            self.sync_lazily(id);
        }
    }

    fn acknowledge(&mut self, id: usize, connection: &Connection, upto: usize) {
        let Some(from) = self.process(id).map(|process| process.ordinal) else {
            return;
        };
        let Some(source) = self.processes.get(connection.process) else {
            return;
        };
        let linked = self.linked(Place::Instance(from), Place::Instance(source.ordinal));
        if connection.acknowledges && linked {
            let delay = self.between(1, 30);
            let (process, run) = (connection.process, connection.run);
            let ack = Event::Ack {
                process,
                run,
                from,
                upto,
            };
            self.after(delay, ack);
        }
    }

    /// The kernel writes the page cache back now and then.
    fn sync_lazily(&mut self, id: usize) {
        if self.rng.u32(0..200) > 0 {
            return;
        }
        if let Some((_, data)) = self.server_and_data(id) {
            for relayed in &mut data.relay {
                relayed.synced = true;
            }
        }
    }

    fn lose_source(&mut self, id: usize) {
        if let Some((server, _)) = self.server_and_data(id) {
            server.connection = None;
            server.receiver = Receiver::Connecting;
        }
    }

    pub(crate) fn take_ack(&mut self, id: usize, run: u64, from: Ordinal, upto: usize) {
        if self.running(id, run).is_none() {
            return;
        }
        let Some(source) = self.process(id).map(|process| process.ordinal) else {
            return;
        };
        if !self.linked(Place::Instance(from), Place::Instance(source)) {
            return;
        }
        // Nobody reads what a dump thread that was killed would have brought.
        if !self.open_to(id, from) {
            return;
        }
        self.check_member(id, from, upto);
        if let Some((server, _)) = self.server_and_data(id) {
            for waiting in &mut server.waiting {
                if waiting.index <= upto {
                    waiting.acks.insert(from);
                }
            }
        }
        if !self.frozen(id) {
            self.release(id);
        }
    }

    /// Completes the commits that have enough acknowledgements.
    pub(crate) fn release(&mut self, id: usize) {
        let Some((server, data)) = self.server_and_data(id) else {
            return;
        };
        let (uuid, k) = (data.uuid, server.k.unwrap_or(0) as usize);
        let released = server.release();
        if released.is_empty() {
            return;
        }
        for waiting in &released {
            if waiting.writer == Writer::Account
                && let Some((server, _)) = self.server_and_data(id)
            {
                server.app_ready = true;
            }
        }
        for waiting in released {
            let proved = waiting.acks.len() >= k && k > 0;
            match waiting.writer {
                Writer::Client | Writer::Account | Writer::Nudge => {
                    self.answered_ok(id, uuid, waiting.tx, proved);
                }
                // Whoever wrote it was answered by its source.
                Writer::Applier => {}
            }
        }
    }

    /// Records a successful commit. `proved` means that k replicas acknowledged it.
    pub(crate) fn note_ok(&mut self, tx: crate::disk::Tx, proved: bool) {
        if proved {
            self.tally.count("acknowledged writes");
            add(&mut self.acknowledged, tx);
        } else {
            self.tally.count("commits without acknowledgement");
            add(&mut self.weakly, tx);
        }
    }
}
