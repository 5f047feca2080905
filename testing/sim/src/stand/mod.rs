//! Drives the simulator's MySQL model step by step, without operators, agents or random faults. The
//! conformance tests run the same steps on real servers.
//!
//! Steps must call the code that the simulator uses. Only client connections are modeled here.

mod look;
mod picture;
mod step;

use katazuke_core::observed::{Reads, Receiver, WhenShort};
use katazuke_core::record::{Acknowledge, Ordinal};

pub use picture::{Acks, Binlog, Disk, Names, Picture, Replica, Shown, Told, Up};
pub use step::{Answer, Damage, Name, Signal, Statement, Step, Switch};

use crate::disk::{Content, Data, Source, Tx, Volume, has};
use crate::event::{Event, Work};
use crate::kube::Pod;
use crate::mysqld::{Freezing, Mysqld, Process, Server, Then, Writer};
use crate::world::{Setting, World};

/// Longer than every wait of the model but replica_net_timeout.
const SETTLED: u64 = 5_000;
/// super_read_only of `Freeze`.
const BOUND: u64 = 1_000;

/// A client's write.
#[derive(Debug, Clone, Copy)]
struct Written {
    at: Name,
    tx: Option<Tx>,
    told: Told,
}

/// A set of simulated servers driven by a script.
pub struct Stand {
    world: World,
    names: Names,
    writes: Vec<Written>,
}

impl Stand {
    /// Creates running, offline, empty servers with all replication accounts unlocked.
    pub fn new(servers: u32) -> Stand {
        let setting = Setting {
            replicas: servers,
            acknowledge: Acknowledge::Received,
            when_short: WhenShort::Block,
            reads: Reads::Available,
        };
        let mut stand = Stand {
            world: World::new(1, setting, false),
            names: Names::default(),
            writes: Vec::new(),
        };
        for number in 0..servers {
            stand.add(Name(number), servers);
        }
        // Nothing happens by itself any more.
        stand.world.queue.clear();
        for number in 0..servers {
            stand.boot(number as usize);
            // As after RESET BINARY LOGS AND GTIDS: one file.
            if let Some((_, data)) = stand.world.server_and_data(number as usize) {
                let _made_by_new = data.files.remove(0);
            }
        }
        stand
    }

    fn add(&mut self, name: Name, servers: u32) {
        let ordinal = Ordinal(name.0);
        let incarnation = format!("i{ordinal}");
        let id = self.world.start_process(ordinal, "", 0, incarnation);
        let pod = Pod {
            uid: String::new(),
            generation: 0,
            role: None,
            deleting: false,
            process: Some(id),
        };
        self.world.api.pods.insert(ordinal, pod);
        let uuid = self.world.fresh_uuid();
        self.names.learn(name, uuid);
        if let Some(volume) = self.world.volume_of_mut(id) {
            let data = Data::new(uuid, gtid::GtidSet::new());
            volume.content = Content::Data(Box::new(data));
            volume.noted.peers = (0..servers).map(Ordinal).collect();
        }
    }

    /// Executes a step and runs the model until it settles.
    pub fn step(&mut self, step: &Step) -> Answer {
        let answer = match step {
            Step::Write(at) => self.write(*at),
            Step::KillClient(number) => self.kill_client(*number),
            Step::Process(name, signal) => self.signal(*name, *signal),
            Step::Statement(name, statement) => self.statement(*name, *statement),
            Step::Disk(name, damage) => self.damage(*name, *damage),
            Step::Clone { to, from } => self.clone_from(*to, *from),
        };
        self.settle();
        answer
    }

    fn settle(&mut self) {
        loop {
            let until = self.world.now + SETTLED;
            while self.world.step(until) {}
            // What hung behind a freeze goes on, and then comes to rest as well.
            if !self.go_on() {
                return;
            }
        }
    }

    fn write(&mut self, at: Name) -> Answer {
        self.writes.push(Written {
            at,
            tx: None,
            told: Told::Waits,
        });
        self.go_on();
        Answer::Done
    }

    fn kill_client(&mut self, number: usize) -> Answer {
        if let Some(write) = self.writes.get_mut(number.saturating_sub(1))
            && write.told == Told::Waits
        {
            write.told = Told::Lost;
        }
        Answer::Done
    }

    fn signal(&mut self, name: Name, signal: Signal) -> Answer {
        match signal {
            Signal::Kill => self.end(name, World::end_mysqld),
            Signal::Terminate => self.end(name, World::shut_down),
            Signal::Boot => self.boot(id(name)),
            Signal::BootRecovering => {
                let answer = self.boot(id(name));
                self.on(name, |server, data, _| server.forget_received(data));
                answer
            }
            Signal::Pause => self.on(name, |server, _, _| server.frozen_until = u64::MAX),
        }
    }

    fn statement(&mut self, name: Name, statement: Statement) -> Answer {
        match statement {
            Statement::Open => self.on(name, |server, _, _| {
                server.read_only = false;
                server.offline = false;
            }),
            Statement::Offline(to) => {
                if to.is_on() {
                    self.lose_clients(name);
                }
                self.on(name, |server, _, _| server.offline = to.is_on())
            }
            Statement::Freeze => self.freeze(name, BOUND),
            Statement::FreezeForEver => self.freeze(name, u64::MAX / 2),
            Statement::SemiSync(k) => self.wait_for(name, |_| k),
            Statement::Count(k) => self.wait_for(name, |before| before.map(|_| k)),
            Statement::Acks(to) => self.on(name, |server, _, _| server.acks_on = to.is_on()),
            Statement::Account(of, to) => self.account(name, of, to),
            Statement::Source(source) => self.source(name, source),
            Statement::Receiver(to) => self.on_replica(name, |server, now| match to {
                Switch::On => server.start_receiver(now),
                Switch::Off => server.stop_receiver(),
            }),
            Statement::Applier(to) => {
                self.on_replica(name, |server, _| server.applier = to.is_on())
            }
            Statement::Stall(to) => self.on(name, |server, _, _| {
                server.stalled_until = if to.is_on() { u64::MAX } else { 0 };
            }),
            Statement::Reset => self.reset(name),
            Statement::FlushEngine => Answer::Done,
        }
    }

    fn wait_for(&mut self, name: Name, k: impl FnOnce(Option<u32>) -> Option<u32>) -> Answer {
        let answer = self.on(name, |server, _, _| server.k = k(server.k));
        self.world.release(id(name));
        answer
    }

    fn account(&mut self, at: Name, of: Name, to: Switch) -> Answer {
        let ordinal = Ordinal(of.0);
        let change = |peers: &mut std::collections::BTreeSet<Ordinal>| match to {
            Switch::On => peers.insert(ordinal),
            Switch::Off => peers.remove(&ordinal),
        };
        if let Some(volume) = self.world.volume_of_mut(id(at)) {
            change(&mut volume.noted.peers);
        }
        self.on(at, |server, _, _| {
            change(&mut server.peers);
        })
    }

    fn source(&mut self, replica: Name, source: Name) -> Answer {
        let receiver = self.server(replica).map(|server| server.receiver);
        let uuid = self.world.data_of(id(source)).map(|data| data.uuid);
        let (Some(Receiver::No), Some(wanted)) = (receiver, uuid) else {
            return Answer::Refused;
        };
        let source = Source {
            ordinal: Ordinal(source.0),
            uuid: None,
            wanted,
            ordered: self.world.now,
        };
        self.on(replica, |server, data, _| {
            server.change_source(data, source);
        })
    }

    fn reset(&mut self, name: Name) -> Answer {
        let stopped = self
            .server(name)
            .is_some_and(|server| server.receiver == Receiver::No && !server.applier);
        match stopped {
            true => self.on(name, |server, data, _| server.reset_replica(data)),
            false => Answer::Refused,
        }
    }

    fn damage(&mut self, name: Name, damage: Damage) -> Answer {
        let volume = self.world.volume_of_mut(id(name));
        let Some(data) = volume.and_then(Volume::data_mut) else {
            return Answer::Refused;
        };
        match damage {
            Damage::LoseReceived(count) => data.lose_received(count),
            Damage::TearReceived => data.lose_received(1),
            Damage::Cut(count) => {
                let kept = data.without_last(count);
                drop(data.cut(&kept));
            }
            Damage::Forget => data.nameless = true,
        }
        Answer::Done
    }

    fn on(&mut self, name: Name, change: impl FnOnce(&mut Server, &mut Data, u64)) -> Answer {
        let now = self.world.now;
        match self.world.server_and_data(id(name)) {
            Some((server, data)) => {
                change(server, data, now);
                Answer::Done
            }
            None => Answer::Refused,
        }
    }

    /// Refused where no source is configured.
    fn on_replica(&mut self, name: Name, change: impl FnOnce(&mut Server, u64)) -> Answer {
        match self.world.data_of(id(name)).map(|data| data.source) {
            Some(Some(_)) => self.on(name, |server, _, now| change(server, now)),
            Some(None) | None => Answer::Refused,
        }
    }

    fn server(&self, name: Name) -> Option<&Server> {
        self.world.process(id(name)).and_then(Process::server)
    }

    fn boot(&mut self, id: usize) -> Answer {
        let run = self.world.number();
        let Some(process) = self.world.process_mut(id) else {
            return Answer::Refused;
        };
        process.mysqld = Mysqld::Starting { run };
        self.world.mysqld_runs(id, run);
        Answer::Done
    }

    fn end(&mut self, name: Name, how: impl FnOnce(&mut World, usize)) -> Answer {
        how(&mut self.world, id(name));
        self.hear_answers();
        self.lose_clients(name);
        Answer::Done
    }

    /// Marks the server's pending writes as lost.
    fn lose_clients(&mut self, name: Name) {
        for write in &mut self.writes {
            if write.at == name && write.told == Told::Waits {
                write.told = Told::Lost;
            }
        }
    }

    fn freeze(&mut self, name: Name, bound: u64) -> Answer {
        let until = self.world.now + bound;
        let Some(run) = self.server(name).map(|server| server.run) else {
            return Answer::Refused;
        };
        self.on(name, |server, _, _| {
            let then = Then::Nothing;
            server.freezing = Some(Freezing { until, then });
        });
        let process = id(name);
        self.world.after(1, Event::Freezing { process, run });
        self.settle();
        match self.server(name) {
            Some(server) if server.freezing.is_some() => Answer::Pending,
            Some(server) if server.read_only => Answer::Done,
            Some(_) | None => Answer::Refused,
        }
    }

    /// What the recipient had is gone before the donor gives anything (fact 16).
    fn clone_from(&mut self, to: Name, from: Name) -> Answer {
        let to = id(to);
        let Some(run) = self.server(from).map(|server| server.run) else {
            return Answer::Refused;
        };
        self.world.end_mysqld(to);
        if let Some(volume) = self.world.volume_of_mut(to) {
            volume.content = Content::Empty;
        }
        let work = Work::Clone {
            donor: id(from),
            run,
            base: None,
            steps: 0,
        };
        self.world.add_job(to, "Clone", work);
        Answer::Done
    }

    /// Resumes writes that were blocked before reaching the binlog.
    fn go_on(&mut self) -> bool {
        let mut moved = false;
        for number in 0..self.writes.len() {
            let Some(write) = self.writes.get(number).copied() else {
                continue;
            };
            if write.told != Told::Waits || write.tx.is_some() {
                continue;
            }
            let after = self.go_on_with(write);
            moved |= after.tx.is_some() || after.told != Told::Waits;
            if let Some(write) = self.writes.get_mut(number) {
                *write = after;
            }
        }
        self.hear_answers();
        moved
    }

    fn go_on_with(&mut self, mut write: Written) -> Written {
        match self.server(write.at) {
            Some(server) if server.offline => write.told = Told::Refused,
            Some(server) if server.read_only => write.told = Told::Refused,
            // Fact 9: no error, until the freeze has happened.
            Some(server) if server.freezing.is_some() => {}
            Some(_) => {
                let at = id(write.at);
                if let Some((server, data)) = self.world.server_and_data(at) {
                    write.tx = Some(server.write(data, Writer::Client));
                }
                self.world.release(at);
            }
            None => write.told = Told::Refused,
        }
        write
    }

    fn hear_answers(&mut self) {
        let told = self.world.acknowledged.union(&self.world.weakly);
        for write in &mut self.writes {
            if write.told == Told::Waits && write.tx.is_some_and(|tx| has(&told, tx)) {
                write.told = Told::Ok;
            }
        }
    }
}

fn id(name: Name) -> usize {
    name.0 as usize
}
