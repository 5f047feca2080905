//! Drives the simulator's MySQL model step by step, without operators, agents or random faults. The
//! conformance tests run the same steps on real servers.
//!
//! Steps must call the code that the simulator uses. Only client connections are modeled here.

mod observe;
mod snapshot;
mod step;

use katazuke_core::observed::{ReadPolicy, ReceiverState, ReplicaShortagePolicy};
use katazuke_core::record::{DurabilityLevel, Ordinal};

pub use snapshot::{
    AckState, BinlogSnapshot, ClusterSnapshot, DiskSnapshot, ReplicaSnapshot, RunningSnapshot,
    ServerSnapshot, UuidAliases, WriteResult,
};
pub use step::{FileChange, ProcessControl, ServerId, Statement, Step, StepResult, Switch};

use crate::disk::{DataDir, SourceConfig, TransactionId, Volume, VolumeContent, contains_gtid};
use crate::event::{Event, JobState};
use crate::kube::Pod;
use crate::mysqld::{AfterFreeze, CommitOrigin, Mysqld, PendingFreeze, Process, Server};
use crate::world::{ClusterConfig, Simulation};

/// Exceeds every delay in the model except `replica_net_timeout`.
const SETTLE_TIME_MS: u64 = 5_000;
/// The timeout for setting `super_read_only`.
const FREEZE_TIMEOUT_MS: u64 = 1_000;

/// A client's write.
#[derive(Debug, Clone, Copy)]
struct ClientWrite {
    at: ServerId,
    tx: Option<TransactionId>,
    result: WriteResult,
}

/// A set of simulated servers driven by a script.
pub struct ModelServers {
    world: Simulation,
    names: UuidAliases,
    writes: Vec<ClientWrite>,
}

impl ModelServers {
    /// Creates running, offline, empty servers with all replication accounts unlocked.
    pub fn new(servers: u32) -> ModelServers {
        let setting = ClusterConfig {
            replicas: servers,
            acknowledge: DurabilityLevel::Received,
            when_short: ReplicaShortagePolicy::Block,
            reads: ReadPolicy::Available,
        };
        let mut model = ModelServers {
            world: Simulation::new(1, setting, false),
            names: UuidAliases::default(),
            writes: Vec::new(),
        };
        for number in 0..servers {
            model.add_server(ServerId(number), servers);
        }
        // Cancel all background events.
        model.world.queue.clear();
        for number in 0..servers {
            model.boot(number as usize);
            // As after RESET BINARY LOGS AND GTIDS: one file.
            if let Some((_, data)) = model.world.server_and_data(number as usize) {
                let _made_by_new = data.files.remove(0);
            }
        }
        model
    }

    fn add_server(&mut self, name: ServerId, servers: u32) {
        let ordinal = Ordinal(name.0);
        let incarnation = format!("i{ordinal}");
        let id = self.world.start_process(ordinal, "", 0, incarnation);
        let pod = Pod {
            uid: String::new(),
            generation: 0,
            revision: 0,
            unschedulable: false,
            role: None,
            deleting: false,
            killed: false,
            process: Some(id),
        };
        self.world.api.pods.insert(ordinal, pod);
        let uuid = self.world.fresh_uuid();
        self.names.register(name, uuid);
        if let Some(volume) = self.world.volume_of_mut(id) {
            let data = DataDir::new(uuid, gtid::GtidSet::new());
            volume.content = VolumeContent::Data(Box::new(data));
            volume.persisted.peers = (0..servers).map(Ordinal).collect();
        }
    }

    /// Executes a step and runs the model until it settles.
    pub fn step(&mut self, step: &Step) -> StepResult {
        let answer = match step {
            Step::Write(at) => self.write(*at),
            Step::KillClient(number) => self.kill_client(*number),
            Step::Process(name, signal) => self.control_process(*name, *signal),
            Step::Statement(name, statement) => self.run_statement(*name, *statement),
            Step::Disk(name, damage) => self.modify_files(*name, *damage),
            Step::Clone { to, from } => self.clone_from(*to, *from),
        };
        self.settle();
        answer
    }

    fn settle(&mut self) {
        loop {
            let until = self.world.now + SETTLE_TIME_MS;
            while self.world.step(until) {}
            // Writes that a freeze blocked continue, so the model must settle again.
            if !self.advance_writes() {
                return;
            }
        }
    }

    fn write(&mut self, at: ServerId) -> StepResult {
        self.writes.push(ClientWrite {
            at,
            tx: None,
            result: WriteResult::Waits,
        });
        self.advance_writes();
        StepResult::Done
    }

    fn kill_client(&mut self, number: usize) -> StepResult {
        if let Some(write) = self.writes.get_mut(number.saturating_sub(1))
            && write.result == WriteResult::Waits
        {
            write.result = WriteResult::Lost;
        }
        StepResult::Done
    }

    fn control_process(&mut self, name: ServerId, signal: ProcessControl) -> StepResult {
        match signal {
            ProcessControl::Kill => self.terminate(name, Simulation::kill_mysqld),
            ProcessControl::Terminate => self.terminate(name, Simulation::shut_down),
            ProcessControl::Boot => self.boot(process_id(name)),
            ProcessControl::BootRecovering => {
                let answer = self.boot(process_id(name));
                self.update_server(name, |server, data, _| server.purge_relay_logs(data));
                answer
            }
            ProcessControl::Pause => {
                self.update_server(name, |server, _, _| server.frozen_until = u64::MAX)
            }
        }
    }

    fn run_statement(&mut self, name: ServerId, statement: Statement) -> StepResult {
        match statement {
            Statement::Open => self.update_server(name, |server, _, _| {
                server.read_only = false;
                server.offline = false;
            }),
            Statement::Offline(to) => {
                if to.is_on() {
                    self.disconnect_clients(name);
                }
                self.update_server(name, |server, _, _| server.offline = to.is_on())
            }
            Statement::Freeze => self.freeze(name, FREEZE_TIMEOUT_MS),
            Statement::FreezeWithoutTimeout => self.freeze(name, u64::MAX / 2),
            Statement::SemiSync(k) => self.set_ack_count(name, |_| k),
            Statement::AckCount(k) => self.set_ack_count(name, |before| before.map(|_| k)),
            Statement::Acks(to) => {
                self.update_server(name, |server, _, _| server.acks_on = to.is_on())
            }
            Statement::Account(of, to) => self.set_account_enabled(name, of, to),
            Statement::Source(source) => self.change_source(name, source),
            Statement::Receiver(to) => self.update_replica(name, |server, now| match to {
                Switch::On => server.start_receiver(now),
                Switch::Off => server.stop_receiver(),
            }),
            Statement::Applier(to) => {
                self.update_replica(name, |server, _| server.applier = to.is_on())
            }
            Statement::Stall(to) => self.update_server(name, |server, _, _| {
                server.stalled_until = if to.is_on() { u64::MAX } else { 0 };
            }),
            Statement::Reset => self.reset_replica(name),
            Statement::FlushEngine => StepResult::Done,
        }
    }

    fn set_ack_count(
        &mut self,
        name: ServerId,
        k: impl FnOnce(Option<u32>) -> Option<u32>,
    ) -> StepResult {
        let answer = self.update_server(name, |server, _, _| server.k = k(server.k));
        self.world.release(process_id(name));
        answer
    }

    fn set_account_enabled(&mut self, at: ServerId, of: ServerId, to: Switch) -> StepResult {
        let ordinal = Ordinal(of.0);
        let change = |peers: &mut std::collections::BTreeSet<Ordinal>| match to {
            Switch::On => peers.insert(ordinal),
            Switch::Off => peers.remove(&ordinal),
        };
        if let Some(volume) = self.world.volume_of_mut(process_id(at)) {
            change(&mut volume.persisted.peers);
        }
        self.update_server(at, |server, _, _| {
            change(&mut server.peers);
        })
    }

    fn change_source(&mut self, replica: ServerId, source: ServerId) -> StepResult {
        let receiver = self.server(replica).map(|server| server.receiver);
        let uuid = self.world.data_of(process_id(source)).map(|data| data.uuid);
        let (Some(ReceiverState::No), Some(wanted)) = (receiver, uuid) else {
            return StepResult::Refused;
        };
        let source = SourceConfig {
            ordinal: Ordinal(source.0),
            uuid: None,
            wanted,
            ordered: self.world.now,
        };
        self.update_server(replica, |server, data, _| {
            server.change_source(data, source);
        })
    }

    fn reset_replica(&mut self, name: ServerId) -> StepResult {
        let stopped = self
            .server(name)
            .is_some_and(|server| server.receiver == ReceiverState::No && !server.applier);
        if stopped {
            self.update_server(name, |server, data, _| server.reset_replica(data))
        } else {
            StepResult::Refused
        }
    }

    fn modify_files(&mut self, name: ServerId, damage: FileChange) -> StepResult {
        let volume = self.world.volume_of_mut(process_id(name));
        let Some(data) = volume.and_then(Volume::data_mut) else {
            return StepResult::Refused;
        };
        match damage {
            FileChange::TruncateRelayLog(count) => data.truncate_relay_log(count),
            FileChange::TearRelayLog => data.truncate_relay_log(1),
            FileChange::TruncateBinlog(count) => {
                let kept = data.without_last(count);
                drop(data.truncate_binlog(&kept));
            }
            FileChange::RemoveAutoCnf => data.needs_new_uuid = true,
        }
        StepResult::Done
    }

    fn update_server(
        &mut self,
        name: ServerId,
        change: impl FnOnce(&mut Server, &mut DataDir, u64),
    ) -> StepResult {
        let now = self.world.now;
        match self.world.server_and_data(process_id(name)) {
            Some((server, data)) => {
                change(server, data, now);
                StepResult::Done
            }
            None => StepResult::Refused,
        }
    }

    /// Refused where no source is configured.
    fn update_replica(
        &mut self,
        name: ServerId,
        change: impl FnOnce(&mut Server, u64),
    ) -> StepResult {
        match self.world.data_of(process_id(name)).map(|data| data.source) {
            Some(Some(_)) => self.update_server(name, |server, _, now| change(server, now)),
            Some(None) | None => StepResult::Refused,
        }
    }

    fn server(&self, name: ServerId) -> Option<&Server> {
        self.world
            .process(process_id(name))
            .and_then(Process::server)
    }

    fn boot(&mut self, id: usize) -> StepResult {
        let run = self.world.next_id();
        let Some(process) = self.world.process_mut(id) else {
            return StepResult::Refused;
        };
        process.mysqld = Mysqld::Starting { run };
        self.world.mark_mysqld_running(id, run);
        StepResult::Done
    }

    fn terminate(
        &mut self,
        name: ServerId,
        change: impl FnOnce(&mut Simulation, usize),
    ) -> StepResult {
        change(&mut self.world, process_id(name));
        self.collect_commit_results();
        self.disconnect_clients(name);
        StepResult::Done
    }

    /// Marks the server's pending writes as lost.
    fn disconnect_clients(&mut self, name: ServerId) {
        for write in &mut self.writes {
            if write.at == name && write.result == WriteResult::Waits {
                write.result = WriteResult::Lost;
            }
        }
    }

    fn freeze(&mut self, name: ServerId, bound: u64) -> StepResult {
        let until = self.world.now + bound;
        let Some(run) = self.server(name).map(|server| server.run) else {
            return StepResult::Refused;
        };
        self.update_server(name, |server, _, _| {
            let then = AfterFreeze::Nothing;
            server.freezing = Some(PendingFreeze { until, then });
        });
        let process = process_id(name);
        self.world.schedule(1, Event::Freezing { process, run });
        self.settle();
        match self.server(name) {
            Some(server) if server.freezing.is_some() => StepResult::Pending,
            Some(server) if server.read_only => StepResult::Done,
            Some(_) | None => StepResult::Refused,
        }
    }

    /// The recipient's data is deleted before the donor sends any (fact 16).
    fn clone_from(&mut self, to: ServerId, from: ServerId) -> StepResult {
        let to = process_id(to);
        let Some(run) = self.server(from).map(|server| server.run) else {
            return StepResult::Refused;
        };
        self.world.kill_mysqld(to);
        if let Some(volume) = self.world.volume_of_mut(to) {
            volume.content = VolumeContent::Empty;
        }
        let work = JobState::Clone {
            donor: process_id(from),
            run,
            base: None,
            steps: 0,
        };
        self.world.add_job(to, "Clone", work);
        StepResult::Done
    }

    /// Resumes writes that were blocked before reaching the binlog.
    fn advance_writes(&mut self) -> bool {
        let mut moved = false;
        for number in 0..self.writes.len() {
            let Some(write) = self.writes.get(number).copied() else {
                continue;
            };
            if write.result != WriteResult::Waits || write.tx.is_some() {
                continue;
            }
            let after = self.advance_write(write);
            moved |= after.tx.is_some() || after.result != WriteResult::Waits;
            if let Some(write) = self.writes.get_mut(number) {
                *write = after;
            }
        }
        self.collect_commit_results();
        moved
    }

    fn advance_write(&mut self, mut write: ClientWrite) -> ClientWrite {
        match self.server(write.at) {
            Some(server) if server.offline => write.result = WriteResult::Refused,
            Some(server) if server.read_only => write.result = WriteResult::Refused,
            // Fact 9: no error, until the freeze has happened.
            Some(server) if server.freezing.is_some() => {}
            Some(_) => {
                let at = process_id(write.at);
                if let Some((server, data)) = self.world.server_and_data(at) {
                    write.tx = Some(server.write(data, CommitOrigin::Client));
                }
                self.world.release(at);
            }
            None => write.result = WriteResult::Refused,
        }
        write
    }

    fn collect_commit_results(&mut self) {
        let result = self
            .world
            .acknowledged
            .union(&self.world.unacknowledged_commits);
        for write in &mut self.writes {
            if write.result == WriteResult::Waits
                && write.tx.is_some_and(|tx| contains_gtid(&result, tx))
            {
                write.result = WriteResult::Ok;
            }
        }
    }
}

fn process_id(name: ServerId) -> usize {
    name.0 as usize
}
