//! The simulation state, its event queue and the virtual clock.

use std::collections::BTreeMap;

use gtid::GtidSet;
use katazuke_core::notation;
use katazuke_core::observed::{ReadPolicy, ReplicaShortagePolicy, Volume as ObservedVolume};
use katazuke_core::record::{DurabilityLevel, Ordinal, Version};

use crate::agent_config::AgentConfig;
use crate::autonomous::PeerEvent;
use crate::coverage::EventCounters;
use crate::disk::{DataDir, Volume};
use crate::event::Event;
use crate::in_use::{Availability, Workload};
use crate::kube::ApiServer;
use crate::mysqld::{Mysqld, Process, Server};
use crate::node::Node;
use crate::operator::Operator;
use crate::routing::Routing;
use crate::unreplicated::UnreplicatedCommits;

/// One end of a network link.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum NetworkEndpoint {
    Instance(Ordinal),
    Operator(usize),
}

/// The maximum number of simulated instances.
pub(crate) const REPLICAS_MAX: u32 = 5;

/// The cluster spec of a run.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ClusterConfig {
    pub(crate) replicas: u32,
    pub(crate) acknowledge: DurabilityLevel,
    pub(crate) when_short: ReplicaShortagePolicy,
    pub(crate) reads: ReadPolicy,
}

/// The complete state of a simulation run.
#[derive(Clone)]
pub(crate) struct Simulation {
    pub(crate) now: u64,
    pub(crate) rng: fastrand::Rng,
    pub(crate) queue: BTreeMap<(u64, u64), Event>,
    numbers: u64,
    uuids: u64,
    pub(crate) config: ClusterConfig,
    pub(crate) agents: AgentConfig,
    /// Set if the database is in use. Otherwise nothing takes long.
    pub(crate) workload: Option<Workload>,
    pub(crate) availability: Availability,
    pub(crate) volumes: BTreeMap<(Ordinal, u32), Volume>,
    pub(crate) processes: Vec<Process>,
    pub(crate) nodes: Vec<Node>,
    pub(crate) cuts: BTreeMap<(NetworkEndpoint, NetworkEndpoint), u64>,
    /// No action or reply is delayed for long, and no action is repeated.
    pub(crate) is_network_reliable: bool,
    pub(crate) api: ApiServer,
    pub(crate) routing: Routing,
    pub(crate) operators: [Operator; 2],
    /// Every GTID that was ever given to a transaction.
    pub(crate) written: GtidSet,
    /// Transactions on replicas that changed no data.
    pub(crate) no_ops: GtidSet,
    /// Whether replicas report their lag. Otherwise it is always zero.
    pub(crate) reports_lag: bool,
    /// Acknowledged by k members.
    pub(crate) acknowledged: GtidSet,
    /// Commits that returned success without k acknowledgements (facts 5 and 6).
    pub(crate) unacknowledged_commits: GtidSet,
    pub(crate) unreplicated: UnreplicatedCommits,
    /// Transactions that clients read on a serving primary.
    pub(crate) read: GtidSet,
    /// Transactions whose discard an administrator approved on one server.
    pub(crate) approved_discards: GtidSet,
    pub(crate) faults_until: u64,
    pub(crate) full_until: BTreeMap<Ordinal, u64>,
    /// How many faults were drawn.
    pub(crate) planned: usize,
    /// Events since the first fault.
    pub(crate) events: u64,
    pub(crate) writing: bool,
    pub(crate) counters: EventCounters,
    pub(crate) trace: Option<Vec<String>>,
    pub(crate) hash: u64,
    pub(crate) violation: Option<String>,
    /// The HA record version at which each server was made writable.
    pub(crate) opened: BTreeMap<gtid::Uuid, Version>,
    pub(crate) disks_lost: u32,
    /// The hashes of the judged states, if they are collected.
    pub(crate) states: Option<std::collections::BTreeSet<u64>>,
    /// The last reconciliation pass of the operator leader.
    pub(crate) last: Option<crate::operator::LastPass>,
    pub(crate) external: Option<crate::external::ExternalOperator>,
    /// `spec.source`.
    pub(crate) source: Option<crate::standby::ExternalSource>,
    /// The cluster to which the writes move.
    pub(crate) peer_cluster: Option<crate::standby::demotion::PeerCluster>,
    pub(crate) rows: crate::rows::RowModel,
    /// Set unless the cluster simply starts empty.
    pub(crate) start: Option<crate::origin::Start>,
}

impl Simulation {
    pub(crate) fn new(seed: u64, config: ClusterConfig, traced: bool) -> Simulation {
        let nodes = vec![Node::UP; REPLICAS_MAX as usize];
        let mut world = Simulation {
            now: 0,
            rng: fastrand::Rng::with_seed(seed),
            queue: BTreeMap::new(),
            numbers: 0,
            uuids: 0,
            config,
            agents: AgentConfig::DEFAULT,
            workload: None,
            availability: Availability::default(),
            volumes: BTreeMap::new(),
            processes: Vec::new(),
            nodes,
            cuts: BTreeMap::new(),
            is_network_reliable: false,
            api: ApiServer::new(),
            routing: Routing::default(),
            operators: [Operator::new(), Operator::new()],
            written: GtidSet::new(),
            no_ops: GtidSet::new(),
            reports_lag: false,
            acknowledged: GtidSet::new(),
            unacknowledged_commits: GtidSet::new(),
            unreplicated: UnreplicatedCommits::default(),
            read: GtidSet::new(),
            approved_discards: GtidSet::new(),
            faults_until: 0,
            full_until: BTreeMap::new(),
            planned: 0,
            events: 0,
            writing: true,
            counters: EventCounters::default(),
            trace: traced.then(Vec::new),
            hash: 0xcbf2_9ce4_8422_2325,
            violation: None,
            opened: BTreeMap::new(),
            disks_lost: 0,
            states: None,
            last: None,
            external: None,
            source: None,
            peer_cluster: None,
            rows: crate::rows::RowModel::default(),
            start: None,
        };
        for operator in 0..2 {
            world.schedule(1, Event::Cache(operator));
            world.schedule(5, Event::Pass(operator));
        }
        for client in 0..3 {
            world.schedule(100, Event::Write(client));
        }
        world.schedule(100, Event::Read);
        world
    }

    // Time.

    pub(crate) fn next_id(&mut self) -> u64 {
        self.numbers += 1;
        self.numbers
    }

    pub(crate) fn fresh_uuid(&mut self) -> gtid::Uuid {
        self.uuids += 1;
        crate::mysqld::uuid(self.uuids - 1)
    }

    pub(crate) fn schedule(&mut self, milliseconds: u64, event: Event) {
        let number = self.next_id();
        self.queue.insert((self.now + milliseconds, number), event);
    }

    pub(crate) fn random_between(&mut self, from: u64, to: u64) -> u64 {
        self.rng.u64(from..=to)
    }

    /// Processes one event. Returns `false` if there is none before `until`.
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
        self.update_hash(at ^ (number << 20));
        if self.events > 0 || matches!(event, Event::Fault(_)) {
            self.events += 1;
        }
        self.dispatch(event);
        self.check_after_event();
        self.check_availability();
        true
    }

    pub(crate) fn update_hash(&mut self, value: u64) {
        self.hash = (self.hash ^ value).wrapping_mul(0x0000_0100_0000_01b3);
    }

    // Tracing.

    pub(crate) fn trace(&mut self, line: impl FnOnce() -> String) {
        let now = self.now;
        if let Some(trace) = &mut self.trace {
            let line = line();
            trace.push(format!("{:>4}.{:03}  {line}", now / 1000, now % 1000));
        }
    }

    pub(crate) fn report_violation(&mut self, invariant: &str, why: String) {
        if self.violation.is_none() {
            self.violation = Some(format!("{invariant}: {why}"));
            self.trace(move || format!("VIOLATED {invariant}: {why}"));
        }
    }

    pub(crate) fn format_gtids(set: &GtidSet) -> String {
        notation::format_gtids(set)
    }

    // The network.

    pub(crate) fn is_reachable(&self, from: NetworkEndpoint, to: NetworkEndpoint) -> bool {
        let cut = self
            .cuts
            .get(&(from, to))
            .is_some_and(|until| *until > self.now);
        let up = [from, to].into_iter().all(|place| match place {
            NetworkEndpoint::Instance(ordinal) => self.is_node_up(ordinal),
            NetworkEndpoint::Operator(_) => true,
        });
        !cut && up
    }

    pub(crate) fn is_node_up(&self, ordinal: Ordinal) -> bool {
        self.nodes
            .get(ordinal.0 as usize)
            .is_some_and(|node| node.up)
    }

    pub(crate) fn runs_containers(&self, ordinal: Ordinal) -> bool {
        self.nodes
            .get(ordinal.0 as usize)
            .is_some_and(|node| node.up && !node.is_shutting_down)
    }

    /// Returns a random network latency, usually short.
    pub(crate) fn network_delay(&mut self) -> u64 {
        match self.rng.u32(0..100) {
            _ if self.is_network_reliable => 1,
            0..90 => self.random_between(1, 6),
            90..98 => self.random_between(10, 200),
            _ => self.random_between(200, 1500),
        }
    }

    pub(crate) fn process(&self, id: usize) -> Option<&Process> {
        self.processes.get(id).filter(|process| process.alive)
    }

    pub(crate) fn process_mut(&mut self, id: usize) -> Option<&mut Process> {
        self.processes.get_mut(id).filter(|process| process.alive)
    }

    /// Returns the process that an instance's host name resolves to.
    pub(crate) fn process_of(&self, ordinal: Ordinal) -> Option<usize> {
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

    pub(crate) fn data_of(&self, id: usize) -> Option<&DataDir> {
        self.volume_of(id)?.data()
    }

    /// The running mysqld of a process and the data under it.
    pub(crate) fn server_and_data(&mut self, id: usize) -> Option<(&mut Server, &mut DataDir)> {
        let process = self.processes.get_mut(id).filter(|process| process.alive)?;
        let key = (process.ordinal, process.generation);
        let server = process.server_mut()?;
        let data = self.volumes.get_mut(&key)?.data_mut()?;
        Some((server, data))
    }

    pub(crate) fn running_server(&self, id: usize, run: u64) -> Option<&Server> {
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
            boot: self.nodes.get(ordinal.0 as usize).map_or(0, |it| it.boots),
            alive: true,
            terminating: false,
            keeps_serving: false,
            shutdown_at: 0,
            job: None,
            job_failure: None,
            applied_version: Version(0),
            mysqld: Mysqld::Gated,
            failed_starts: 0,
            reported: Process::gated_state(),
            volume: ObservedVolume::Locked,
            round: 0,
            published: 0,
            poll_in_progress: None,
            answered: self.now,
            arrives: [0; 2],
            has_lost_frame: [false; 2],
            confirmed_at_shutdown: GtidSet::new(),
            unproven_shutdown: None,
            knows_of_shutdown: false,
            subscribed_at: self.now,
            peer_poll: None,
        });
        self.try_lock(id);
        self.schedule(20, Event::StateReport(id));
        self.schedule(250, Event::Peer(PeerEvent::Check(id)));
        id
    }

    /// An agent takes the volume's lock before it reads anything.
    pub(crate) fn try_lock(&mut self, id: usize) {
        let Some(volume) = self.volume_of_mut(id) else {
            return;
        };
        if volume.lock.is_none() {
            volume.lock = Some(id);
            let reported = volume.observed_state();
            if let Some(process) = self.process_mut(id) {
                process.volume = reported;
            }
        } else if volume.lock != Some(id) {
            self.counters.increment("volume locked by a previous agent");
        }
    }

    /// Kills mysqld. Its writes remain in the page cache.
    pub(crate) fn kill_mysqld(&mut self, id: usize) {
        self.record_prepared_transactions(id);
        self.notice_shutdown(id);
        let reported = self.volume_of(id).map(Volume::observed_state);
        let Some(process) = self.process_mut(id) else {
            return;
        };
        process.mysqld = Mysqld::Gated;
        process.unproven_shutdown = None;
        process.reported = Process::gated_state();
        process.poll_in_progress = None;
        if let Some(reported) = reported {
            process.volume = reported;
        }
    }

    /// Records the binlog transactions that InnoDB had not committed when mysqld died. An
    /// interrupted recovery may have committed them with the in-use flag still set.
    pub(crate) fn record_prepared_transactions(&mut self, id: usize) {
        let prepared = match self.process(id).map(|process| &process.mysqld) {
            Some(Mysqld::Running(server)) => {
                crate::disk::gtid_set(server.waiting.iter().map(|waiting| waiting.tx))
            }
            Some(Mysqld::Starting { .. }) => {
                let holds = self
                    .data_of(id)
                    .is_some_and(|data| !data.prepared.is_empty());
                if !holds || self.rng.bool() {
                    return;
                }
                self.counters.increment("crash recoveries interrupted");
                GtidSet::new()
            }
            Some(Mysqld::Gated | Mysqld::Stopping { .. }) | None => return,
        };
        if let Some(data) = self.volume_of_mut(id).and_then(Volume::data_mut) {
            data.prepared = prepared;
        }
    }

    /// Kills the whole container.
    pub(crate) fn kill_process(&mut self, id: usize) {
        let is_rolling_back = self.owns_volume(id)
            && self
                .volume_of(id)
                .is_some_and(|volume| volume.rollback.is_some());
        if is_rolling_back {
            self.counters.increment("rollbacks interrupted");
        }
        self.interrupt_shutdown(id);
        self.kill_mysqld(id);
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
