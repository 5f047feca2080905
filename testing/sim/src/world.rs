//! The simulation state, its event queue and the virtual clock.

use std::collections::BTreeMap;

use gtid::GtidSet;
use katazuke_core::notation;
use katazuke_core::observed::{Reads, Volume as ObservedVolume, WhenShort};
use katazuke_core::record::{Acknowledge, Ordinal};

use crate::alone::Asks;
use crate::disk::{Data, Volume};
use crate::event::Event;
use crate::kube::Api;
use crate::mysqld::{Mysqld, Process, Server};
use crate::operator::Operator;
use crate::starts::Node;
use crate::tally::Tally;

/// One end of a network link.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Place {
    Instance(Ordinal),
    Operator(usize),
}

/// The maximum number of simulated instances.
pub(crate) const REPLICAS_MAX: u32 = 5;

/// The cluster spec of a run.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Setting {
    pub(crate) replicas: u32,
    pub(crate) acknowledge: Acknowledge,
    pub(crate) when_short: WhenShort,
    pub(crate) reads: Reads,
}

/// The complete state of a simulation run.
#[derive(Clone)]
pub(crate) struct World {
    pub(crate) now: u64,
    pub(crate) rng: fastrand::Rng,
    pub(crate) queue: BTreeMap<(u64, u64), Event>,
    numbers: u64,
    uuids: u64,
    pub(crate) setting: Setting,
    pub(crate) volumes: BTreeMap<(Ordinal, u32), Volume>,
    pub(crate) processes: Vec<Process>,
    pub(crate) nodes: Vec<Node>,
    pub(crate) cuts: BTreeMap<(Place, Place), u64>,
    pub(crate) api: Api,
    pub(crate) operators: [Operator; 2],
    /// Every GTID that was ever given to a transaction.
    pub(crate) written: GtidSet,
    /// Acknowledged by k members.
    pub(crate) acknowledged: GtidSet,
    /// Answered OK without (facts 5 and 6).
    pub(crate) weakly: GtidSet,
    /// Rows that somebody read on an open primary.
    pub(crate) read: GtidSet,
    /// What a human let go on one server.
    pub(crate) let_go: GtidSet,
    pub(crate) faults_until: u64,
    pub(crate) full_until: BTreeMap<Ordinal, u64>,
    /// How many faults were drawn.
    pub(crate) planned: usize,
    /// Events since the first fault.
    pub(crate) events: u64,
    pub(crate) writing: bool,
    pub(crate) tally: Tally,
    pub(crate) trace: Option<Vec<String>>,
    pub(crate) hash: u64,
    pub(crate) violation: Option<String>,
    /// Servers that were opened, by their uuid: at which version of the record.
    pub(crate) opened: BTreeMap<gtid::Uuid, u64>,
    pub(crate) disks_lost: u32,
    /// Hashes of the pictures that were judged, if they are counted.
    pub(crate) states: Option<std::collections::BTreeSet<u64>>,
    /// The last pass of whoever leads.
    pub(crate) last: Option<crate::operator::Last>,
    pub(crate) outside: Option<crate::outside::Outside>,
}

impl World {
    pub(crate) fn new(seed: u64, setting: Setting, traced: bool) -> World {
        let nodes = vec![Node::UP; REPLICAS_MAX as usize];
        let mut world = World {
            now: 0,
            rng: fastrand::Rng::with_seed(seed),
            queue: BTreeMap::new(),
            numbers: 0,
            uuids: 0,
            setting,
            volumes: BTreeMap::new(),
            processes: Vec::new(),
            nodes,
            cuts: BTreeMap::new(),
            api: Api::new(),
            operators: [Operator::new(), Operator::new()],
            written: GtidSet::new(),
            acknowledged: GtidSet::new(),
            weakly: GtidSet::new(),
            read: GtidSet::new(),
            let_go: GtidSet::new(),
            faults_until: 0,
            full_until: BTreeMap::new(),
            planned: 0,
            events: 0,
            writing: true,
            tally: Tally::default(),
            trace: traced.then(Vec::new),
            hash: 0xcbf2_9ce4_8422_2325,
            violation: None,
            opened: BTreeMap::new(),
            disks_lost: 0,
            states: None,
            last: None,
            outside: None,
        };
        for operator in 0..2 {
            world.after(1, Event::Cache(operator));
            world.after(5, Event::Pass(operator));
        }
        for client in 0..3 {
            world.after(100, Event::Write(client));
        }
        world.after(100, Event::Read);
        world
    }

    // Time.

    pub(crate) fn number(&mut self) -> u64 {
        self.numbers += 1;
        self.numbers
    }

    pub(crate) fn fresh_uuid(&mut self) -> gtid::Uuid {
        self.uuids += 1;
        crate::mysqld::uuid(self.uuids - 1)
    }

    pub(crate) fn after(&mut self, milliseconds: u64, event: Event) {
        let number = self.number();
        self.queue.insert((self.now + milliseconds, number), event);
    }

    pub(crate) fn between(&mut self, from: u64, to: u64) -> u64 {
        self.rng.u64(from..=to)
    }

    /// One event; `false` when there is none before `until`.
    pub(crate) fn step(&mut self, until: u64) -> bool {
        let Some(entry) = self.queue.first_entry() else {
            return false;
        };
        if entry.key().0 > until {
            self.now = until;
            return false;
        }
        let ((at, number), event) = entry.remove_entry();
        self.now = at;
        self.stir(at ^ (number << 20));
        if self.events > 0 || matches!(event, Event::Fault(_)) {
            self.events += 1;
        }
        self.happen(event);
        self.always();
        true
    }

    pub(crate) fn stir(&mut self, value: u64) {
        self.hash = (self.hash ^ value).wrapping_mul(0x0000_0100_0000_01b3);
    }

    // Words.

    pub(crate) fn say(&mut self, line: impl FnOnce() -> String) {
        let now = self.now;
        if let Some(trace) = &mut self.trace {
            let line = line();
            trace.push(format!("{:>4}.{:03}  {line}", now / 1000, now % 1000));
        }
    }

    pub(crate) fn violate(&mut self, invariant: &str, why: String) {
        if self.violation.is_none() {
            self.violation = Some(format!("{invariant}: {why}"));
            self.say(move || format!("VIOLATED {invariant}: {why}"));
        }
    }

    pub(crate) fn set_words(set: &GtidSet) -> String {
        notation::set(set)
    }

    // The network.

    pub(crate) fn linked(&self, from: Place, to: Place) -> bool {
        let cut = self
            .cuts
            .get(&(from, to))
            .is_some_and(|until| *until > self.now);
        let up = [from, to].into_iter().all(|place| match place {
            Place::Instance(ordinal) => self.node_up(ordinal),
            Place::Operator(_) => true,
        });
        !cut && up
    }

    pub(crate) fn node_up(&self, ordinal: Ordinal) -> bool {
        self.nodes
            .get(ordinal.0 as usize)
            .is_some_and(|node| node.up)
    }

    /// Returns a random network latency, usually short.
    pub(crate) fn delay(&mut self) -> u64 {
        match self.rng.u32(0..100) {
            0..90 => self.between(1, 6),
            90..98 => self.between(10, 200),
            _ => self.between(200, 1500),
        }
    }

    pub(crate) fn process(&self, id: usize) -> Option<&Process> {
        self.processes.get(id).filter(|process| process.alive)
    }

    pub(crate) fn process_mut(&mut self, id: usize) -> Option<&mut Process> {
        self.processes.get_mut(id).filter(|process| process.alive)
    }

    /// Returns the process that an instance's host name resolves to.
    pub(crate) fn named(&self, ordinal: Ordinal) -> Option<usize> {
        let process = self.api.pods.get(&ordinal)?.process?;
        self.process(process).map(|_| process)
    }

    pub(crate) fn owns_volume(&self, id: usize) -> bool {
        let Some(process) = self.process(id) else {
            return false;
        };
        self.volumes
            .get(&(process.ordinal, process.generation))
            .is_some_and(|volume| volume.lock == Some(id))
    }

    pub(crate) fn volume_of(&self, id: usize) -> Option<&Volume> {
        let process = self.processes.get(id)?;
        self.volumes.get(&(process.ordinal, process.generation))
    }

    pub(crate) fn volume_of_mut(&mut self, id: usize) -> Option<&mut Volume> {
        let process = self.processes.get(id)?;
        self.volumes.get_mut(&(process.ordinal, process.generation))
    }

    pub(crate) fn data_of(&self, id: usize) -> Option<&Data> {
        self.volume_of(id)?.data()
    }

    /// The running mysqld of a process and the data under it.
    pub(crate) fn server_and_data(&mut self, id: usize) -> Option<(&mut Server, &mut Data)> {
        let process = self.processes.get_mut(id).filter(|process| process.alive)?;
        let key = (process.ordinal, process.generation);
        let server = process.server_mut()?;
        let data = self.volumes.get_mut(&key)?.data_mut()?;
        Some((server, data))
    }

    pub(crate) fn running(&self, id: usize, run: u64) -> Option<&Server> {
        self.process(id)?
            .server()
            .filter(|server| server.run == run)
    }

    // Processes.

    /// Starts a container of this Pod and returns its process ID.
    pub(crate) fn start_process(
        &mut self,
        ordinal: Ordinal,
        pod: &str,
        generation: u32,
        incarnation: String,
    ) -> usize {
        let id = self.processes.len();
        self.volumes
            .entry((ordinal, generation))
            .or_insert_with(Volume::empty);
        self.processes.push(Process {
            ordinal,
            generation,
            pod: pod.to_owned(),
            incarnation,
            alive: true,
            terminating: false,
            job: None,
            job_failure: None,
            obeyed: 0,
            mysqld: Mysqld::Gated,
            failed_starts: 0,
            said: Process::gated(),
            volume: ObservedVolume::Locked,
            round: 0,
            published: 0,
            asking: None,
            answered: self.now,
            arrives: [0; 2],
            followed: self.now,
            questions: None,
        });
        self.try_lock(id);
        self.after(20, Event::Frame(id));
        self.after(250, Event::Alone(Asks::Look(id)));
        id
    }

    /// An agent takes the volume's lock before it reads anything.
    pub(crate) fn try_lock(&mut self, id: usize) {
        let Some(volume) = self.volume_of_mut(id) else {
            return;
        };
        if volume.lock.is_none() {
            volume.lock = Some(id);
            let said = volume.said();
            if let Some(process) = self.process_mut(id) {
                process.volume = said;
            }
        } else if volume.lock != Some(id) {
            self.tally.count("volume locked by a previous agent");
        }
    }

    /// Kills mysqld. Its writes remain in the page cache.
    pub(crate) fn end_mysqld(&mut self, id: usize) {
        self.leave_in_engine(id);
        let said = self.volume_of(id).map(Volume::said);
        let Some(process) = self.process_mut(id) else {
            return;
        };
        process.mysqld = Mysqld::Gated;
        process.said = Process::gated();
        process.asking = None;
        if let Some(said) = said {
            process.volume = said;
        }
    }

    /// Records the binlog transactions that InnoDB had not committed when mysqld died. An
    /// interrupted recovery may have committed them with the in-use flag still set.
    fn leave_in_engine(&mut self, id: usize) {
        let prepared = match self.process(id).map(|process| &process.mysqld) {
            Some(Mysqld::Running(server)) => {
                crate::disk::set(server.waiting.iter().map(|waiting| waiting.tx))
            }
            Some(Mysqld::Starting { .. }) => {
                let holds = self
                    .data_of(id)
                    .is_some_and(|data| !data.prepared.is_empty());
                if !holds || self.rng.bool() {
                    return;
                }
                self.tally.count("crash recoveries interrupted");
                GtidSet::new()
            }
            Some(Mysqld::Gated) | None => return,
        };
        if let Some(data) = self.volume_of_mut(id).and_then(Volume::data_mut) {
            data.prepared = prepared;
        }
    }

    /// Kills the whole container.
    pub(crate) fn end_process(&mut self, id: usize) {
        let is_undone = self.owns_volume(id)
            && self
                .volume_of(id)
                .is_some_and(|volume| volume.undo.is_some());
        if is_undone {
            self.tally.count("rollbacks interrupted");
        }
        self.end_mysqld(id);
        if let Some(process) = self.process_mut(id) {
            process.alive = false;
        }
        if let Some(volume) = self.volume_of_mut(id)
            && volume.lock == Some(id)
        {
            volume.lock = None;
        }
    }
}
