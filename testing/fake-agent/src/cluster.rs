//! One simulated cluster of a fleet, and its clock.
//!
//! The model runs in real time while its state changes. At rest it stops, or under write load
//! advances just enough for each progress frame. Commands take no real time, because the model's
//! random delays would otherwise dominate a benchmark. Without write load, neither do jobs and
//! starts of mysqld.

use std::collections::BTreeMap;
use std::io;
use std::time::{Duration, Instant};

use katazuke_core::observed::{Agent, Mysqld};
use katazuke_core::record::Ordinal;
use sim::SimulatedCluster;
use wire::{CommandRequest, CommandResponse};

use crate::Certificates;
use crate::convert::{self, StateSource};
use crate::instance::Instance;

/// The number of instances in each cluster.
pub const INSTANCES: u32 = 3;

/// The real agent's interval between frames, when the operator allows idle heartbeats.
const HEARTBEAT_INTERVAL: Duration =
    Duration::from_millis(wire::IDLE_HEARTBEAT_MILLISECONDS_MAX * 4 / 5);
/// The real agent's interval between states that differ only in replication progress.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);
/// The same interval for a primary.
const PRIMARY_PROGRESS_INTERVAL: Duration = Duration::from_millis(500);
/// Model time for a few commits and one poll of each mysqld.
const PROGRESS_STEP_MILLISECONDS: u64 = 200;
/// How long the model runs after a change or a job. Longer than a start of mysqld.
const ACTIVE_PERIOD: Duration = Duration::from_secs(4);
/// How often a running model is checked for changes.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The step and limit when skipping model time.
const SKIP_STEP_MILLISECONDS: u64 = 10;
const SKIP_STEPS_MAX: u32 = 12_000;

/// The model and agents of one cluster.
pub struct ClusterModel {
    model: SimulatedCluster,
    instances: BTreeMap<u32, Instance>,
    has_load: bool,
    active_until: Instant,
    polled_at: Instant,
    next_heartbeat: Instant,
    next_progress: Instant,
    next_primary_progress: Instant,
    primary: Option<(u32, Instant)>,
    had_two_primaries: bool,
}

impl ClusterModel {
    /// `phase`, from 0 to 1, staggers the frames of different clusters.
    pub(crate) fn new(seed: u64, phase: f64) -> Self {
        let mut model = SimulatedCluster::new(seed, INSTANCES);
        model.stop_writing();
        let now = Instant::now();
        let first_frame = now + PROGRESS_INTERVAL.mul_f64(phase);
        Self {
            model,
            instances: BTreeMap::new(),
            has_load: false,
            active_until: now,
            polled_at: now,
            next_heartbeat: first_frame,
            next_progress: first_frame,
            next_primary_progress: first_frame,
            primary: None,
            had_two_primaries: false,
        }
    }

    /// Starts the agent of a Pod, on the instance's first volume.
    pub fn start_pod(
        &mut self,
        source: StateSource,
        certificates: &Certificates,
    ) -> io::Result<()> {
        let tls = certificates.server_config()?;
        let ordinal = convert::ordinal(&source.instance);
        self.model.create_pod(ordinal, 0);
        let started = self.skip_until(|model| {
            let process = model.process(ordinal)?;
            Some((process, model.agent_state(process)?))
        });
        let (process, agent) = started.ok_or(io::ErrorKind::TimedOut)?;
        let instance = Instance::new(process, tls, source, agent);
        self.instances.insert(ordinal.0, instance);
        Ok(())
    }

    /// Shuts an instance down.
    pub fn stop_pod(&mut self, ordinal: u32) {
        self.instances.remove(&ordinal);
        self.model.delete_pod(Ordinal(ordinal));
        self.skip_until(|model| (!model.has_pod(Ordinal(ordinal))).then_some(()));
    }

    /// Starts or stops client writes.
    pub fn set_load(&mut self, has_load: bool) {
        self.has_load = has_load;
        if has_load {
            self.model.resume_writing();
        } else {
            self.model.stop_writing();
            // Replicas must catch up before the clock stops.
            self.activate();
        }
    }

    /// Kills the mysqld of the writable instance and returns its ordinal.
    pub fn kill_primary(&mut self) -> Option<u32> {
        let (ordinal, _) = self.primary?;
        self.model.kill_mysqld(Ordinal(ordinal));
        self.activate();
        self.publish();
        Some(ordinal)
    }

    /// The writable instance, and when it became writable.
    pub fn primary(&self) -> Option<(u32, Instant)> {
        self.primary
    }

    /// Whether two instances were ever writable at once.
    pub fn had_two_primaries(&self) -> bool {
        self.had_two_primaries
    }

    /// Counts the agents with a watch stream that was opened after `time`.
    pub fn watched_since(&self, time: Instant) -> usize {
        let instances = self.instances.values();
        instances.filter(|one| one.is_watched_since(time)).count()
    }

    pub(crate) fn instance(&mut self, ordinal: u32) -> io::Result<&mut Instance> {
        let instance = self.instances.get_mut(&ordinal);
        Ok(instance.ok_or(io::ErrorKind::ConnectionRefused)?)
    }

    pub(crate) fn execute(
        &mut self,
        ordinal: u32,
        request: &CommandRequest,
    ) -> io::Result<CommandResponse> {
        let process = self.instance(ordinal)?.process;
        let command = convert::external_command(request);
        let ticket = self.model.send_command(process, command);
        let has_load = self.has_load;
        let reply = ticket.and_then(|ticket| {
            self.skip_until(|model| {
                // Provisioning is faster if the operator has no intermediate states to report.
                let is_pending = !has_load && is_busy(&model.agent_state(process)?);
                (!is_pending).then(|| model.take_reply(ticket))?
            })
        });
        Ok(CommandResponse {
            outcome: convert::outcome(&request.command, reply.ok_or(io::ErrorKind::TimedOut)?),
            state: self.instance(ordinal)?.state(),
        })
    }

    /// Advances the model and sends the frames that are due.
    pub(crate) fn tick(&mut self, now: Instant) {
        let is_active = self.polled_at < self.active_until;
        if is_active && now >= self.polled_at + POLL_INTERVAL {
            let elapsed = u64::try_from((now - self.polled_at).as_millis()).unwrap_or_default();
            self.polled_at = now;
            self.advance(elapsed);
            self.publish();
        }
        let busy_primary = self.primary.filter(|_| self.has_load).map(|it| it.0);
        if now >= self.next_primary_progress {
            self.next_primary_progress = now + PRIMARY_PROGRESS_INTERVAL;
            if let Some(primary) = busy_primary.and_then(|it| self.instances.get_mut(&it)) {
                primary.send_progress();
            }
        }
        if now < self.next_heartbeat {
            return;
        }
        let with_progress = self.next_heartbeat >= self.next_progress;
        if with_progress {
            self.next_progress = self.next_heartbeat + PROGRESS_INTERVAL;
            if self.has_load && !is_active {
                self.advance(PROGRESS_STEP_MILLISECONDS);
                self.publish();
            }
        }
        while self.next_heartbeat <= now {
            self.next_heartbeat += HEARTBEAT_INTERVAL;
        }
        for (ordinal, instance) in &mut self.instances {
            if busy_primary != Some(*ordinal) {
                instance.send_heartbeat(with_progress);
            }
        }
    }

    fn activate(&mut self) {
        let now = Instant::now();
        if self.polled_at >= self.active_until {
            self.polled_at = now;
        }
        self.active_until = now + ACTIVE_PERIOD;
    }

    /// Skips model time until `find` returns a value.
    fn skip_until<T>(
        &mut self,
        mut find: impl FnMut(&mut SimulatedCluster) -> Option<T>,
    ) -> Option<T> {
        let found = (0..SKIP_STEPS_MAX).find_map(|_| {
            let found = find(&mut self.model);
            if found.is_none() {
                self.advance(SKIP_STEP_MILLISECONDS);
            }
            found
        });
        self.activate();
        self.publish();
        found
    }

    fn advance(&mut self, milliseconds: u64) {
        self.model.run_until(self.model.now() + milliseconds);
    }

    fn publish(&mut self) {
        let mut writable = (0..INSTANCES).filter(|one| self.model.is_writable(Ordinal(*one)));
        let primary = writable.next();
        self.had_two_primaries |= writable.next().is_some();
        if primary != self.primary.map(|(ordinal, _)| ordinal) {
            self.primary = primary.map(|ordinal| (ordinal, Instant::now()));
        }
        let mut has_changed = false;
        for instance in self.instances.values_mut() {
            let agent = self.model.agent_state(instance.process);
            has_changed |= agent.is_some_and(|agent| instance.update(agent));
        }
        if has_changed || self.instances.values().any(Instance::has_job) {
            self.activate();
        }
    }
}

fn is_busy(agent: &Agent) -> bool {
    agent.job.is_some() || agent.mysqld == Mysqld::Starting
}
