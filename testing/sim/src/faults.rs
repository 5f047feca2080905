//! Fault injection. All faults end by the recovery phase, and none modifies the HA record.

use std::cmp::Ordering;

use katazuke_core::observed::{ManualFences, SwitchoverRequest};
use katazuke_core::record::{DurabilityLevel, Ordinal};

use crate::disk::{AgentRecord, VolumeContent};
use crate::event::Event;
use crate::in_use::Work;
use crate::routing::Webhook;
use crate::signals::Recipient;
use crate::world::{NetworkEndpoint, REPLICAS_MAX, Simulation};

/// A fault or user action. A `None` target means the primary at injection time.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Fault {
    KillMysqld(Option<Ordinal>),
    KillAgent(Option<Ordinal>),
    ForceDelete(Option<Ordinal>),
    Delete(Option<Ordinal>),
    NodeDies(Option<Ordinal>, u64),
    AllNodesDie(u64),
    LoseDisk(Option<Ordinal>, u64),
    CutLink(Option<Ordinal>, Ordinal, Direction, u64),
    Isolate(Option<Ordinal>, Direction, u64),
    CutFromOperators(Option<Ordinal>, Direction, u64),
    /// Separates the instances in the bit mask from the others and the operators.
    Partition(u32, u64),
    Freeze(Option<Ordinal>, u64),
    /// mysqld exits and fails to start for the given time.
    StartsFail(Option<Ordinal>, u64),
    StallApplier(Ordinal, u64),
    FillDisk(Option<Ordinal>, u64),
    /// SIGTERM from outside the container.
    Signal(Option<Ordinal>, Recipient),
    /// SIGTERM to all processes. The power is cut after `grace_ms`, for `away_ms`.
    NodeShutsDown {
        victim: Option<Ordinal>,
        grace_ms: u64,
        away_ms: u64,
    },
    /// A replica outside the cluster acknowledges the waiting commits.
    ExternalAck(Option<Ordinal>),
    /// An administrator sets `rpl_semi_sync_source_enabled=OFF`.
    SemiSyncOff(Option<Ordinal>),
    OperatorDies(usize, u64),
    OperatorPauses(usize, u64),
    OperatorsDie(u64),
    ApiDown(u64),
    Webhook(Webhook, u64),
    Switchover(Option<Ordinal>),
    /// mysqld dies, and its next start truncates the damaged relay logs (fact 25).
    DamageRelayLogs(Ordinal),
    /// An administrator writes on a replica.
    ErrantWrite(Ordinal),
    /// `FLUSH STATUS` on every replica that serves reads.
    FlushReplicas,
    /// Every server purges its older binlogs.
    PurgeBinlogs,
    /// The user changes the durability level.
    ChangeDurability,
    /// The user changes `spec.replicas`.
    Scale(u32),
    /// The user approves the suggested recovery action.
    Approve,
    /// The user fences an instance.
    Fence(Option<Ordinal>),
    /// The user removes all manual fences.
    Unfence,
    Work(Work),
    Rows(crate::rows::RowFault),
}

/// The affected directions of a network link.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Direction {
    From,
    To,
    Both,
}

impl Simulation {
    fn resolve_target(&mut self, victim: Option<Ordinal>) -> Ordinal {
        victim
            .or_else(|| self.api.record.primary_ordinal())
            .unwrap_or(Ordinal(0))
    }

    pub(crate) fn inject_fault(&mut self, fault: Fault) {
        self.trace(|| format!("FAULT {fault:?}"));
        match fault {
            Fault::KillMysqld(victim) => {
                let victim = self.resolve_target(victim);
                if let Some(id) = self.process_of(victim) {
                    self.counters.increment("mysqld killed");
                    self.signal_kill(id);
                }
            }
            Fault::KillAgent(victim) => self.kill_agent(victim),
            Fault::ForceDelete(victim) => {
                let victim = self.resolve_target(victim);
                self.force_delete(victim);
            }
            Fault::Delete(victim) => {
                let victim = self.resolve_target(victim);
                self.delete_pod(victim);
            }
            Fault::NodeDies(victim, time) => {
                let victim = self.resolve_target(victim);
                self.power_off_node(victim, time);
            }
            Fault::AllNodesDie(time) => self.power_off_all_nodes(time),
            Fault::LoseDisk(victim, time) => self.lose_disk(victim, time),
            Fault::CutLink(from, to, direction, time) => {
                let from = NetworkEndpoint::Instance(self.resolve_target(from));
                self.cut_link(from, NetworkEndpoint::Instance(to), direction, time);
            }
            Fault::Isolate(victim, direction, time) => self.isolate(victim, direction, time),
            Fault::CutFromOperators(victim, direction, time) => {
                self.cut_from_operators(victim, direction, time);
            }
            Fault::Partition(side, time) => self.partition(side, time),
            Fault::Freeze(victim, time) => self.suspend_mysqld(victim, time),
            Fault::StartsFail(victim, time) => {
                let victim = self.resolve_target(victim);
                self.inject_startup_failure(victim, time);
            }
            Fault::StallApplier(victim, time) => self.stall_applier(victim, time),
            Fault::DamageRelayLogs(victim) => self.damage_relay_logs(victim),
            Fault::ErrantWrite(victim) => self.write_errant_transaction(victim),
            Fault::Rows(fault) => _ = self.inject_row_fault(fault),
            Fault::Work(work) => self.start_work(work),
            Fault::FlushReplicas => self.flush_replicas(),
            Fault::PurgeBinlogs => self.purge_binlogs(),
            Fault::FillDisk(victim, time) => {
                let victim = self.resolve_target(victim);
                self.fill_disk(victim, time);
            }
            Fault::Signal(victim, recipient) => {
                let victim = self.resolve_target(victim);
                self.signal(victim, recipient);
            }
            Fault::NodeShutsDown {
                victim,
                grace_ms,
                away_ms,
            } => {
                let victim = self.resolve_target(victim);
                self.shut_down_node(victim, grace_ms, away_ms);
            }
            Fault::ExternalAck(victim) => {
                let victim = self.resolve_target(victim);
                if let Some(id) = self.process_of(victim).filter(|id| !self.is_suspended(*id)) {
                    self.acknowledge_externally(id);
                }
            }
            Fault::SemiSyncOff(victim) => {
                let victim = self.resolve_target(victim);
                if let Some(id) = self.process_of(victim).filter(|id| !self.is_suspended(*id)) {
                    self.disable_semi_sync_manually(id);
                }
            }
            Fault::OperatorDies(..)
            | Fault::OperatorPauses(..)
            | Fault::OperatorsDie(_)
            | Fault::ApiDown(_)
            | Fault::Webhook(..)
            | Fault::Switchover(_)
            | Fault::ChangeDurability
            | Fault::Approve
            | Fault::Fence(_)
            | Fault::Unfence
            | Fault::Scale(_) => self.inject_control_plane_fault(fault),
        }
    }

    fn stall_applier(&mut self, victim: Ordinal, time: u64) {
        let until = self.now + time;
        if let Some((server, _)) = self
            .process_of(victim)
            .and_then(|id| self.server_and_data(id))
        {
            server.stalled_until = until;
        }
    }

    /// Handles faults and user actions that affect the operators or the API server.
    fn inject_control_plane_fault(&mut self, fault: Fault) {
        let now = self.now;
        match fault {
            Fault::OperatorDies(operator, time) => {
                self.counters.increment("operators killed");
                self.operators[operator].crash(now + time);
            }
            Fault::OperatorsDie(time) => {
                self.counters.increment("all operators killed");
                for operator in &mut self.operators {
                    operator.crash(now + time);
                }
            }
            Fault::OperatorPauses(operator, time) => {
                self.operators[operator].pauses_next = Some(time);
            }
            Fault::ApiDown(time) => self.api.down_until = now + time,
            Fault::Webhook(webhook, time) => self.routing.webhook = Some((webhook, now + time)),
            // A single instance has no switchover target, so the request would never end.
            Fault::Switchover(_) if self.config.replicas == 1 => {}
            Fault::Switchover(to) => {
                let id = format!("r{}", self.next_id());
                self.api.request = Some(SwitchoverRequest { id, to });
            }
            Fault::Scale(replicas) => {
                self.counters
                    .increment(match replicas.cmp(&self.config.replicas) {
                        Ordering::Less => "scale downs",
                        Ordering::Equal => "no-op scale requests",
                        Ordering::Greater => "scale ups",
                    });
                self.config.replicas = replicas;
            }
            Fault::Approve => self.review_offers(),
            Fault::Fence(victim) => {
                let victim = self.resolve_target(victim);
                self.counters.increment("manual fences");
                self.api.manual_fences.requested.insert(victim);
            }
            Fault::Unfence => self.api.manual_fences = ManualFences::default(),
            Fault::ChangeDurability => {
                self.config.acknowledge = match self.config.acknowledge {
                    DurabilityLevel::Received => DurabilityLevel::Fsynced,
                    DurabilityLevel::Fsynced => DurabilityLevel::Received,
                };
            }
            Fault::KillMysqld(_)
            | Fault::KillAgent(_)
            | Fault::ForceDelete(_)
            | Fault::Delete(_)
            | Fault::NodeDies(..)
            | Fault::AllNodesDie(_)
            | Fault::LoseDisk(..)
            | Fault::CutLink(..)
            | Fault::Isolate(..)
            | Fault::CutFromOperators(..)
            | Fault::Partition(..)
            | Fault::Freeze(..)
            | Fault::StartsFail(..)
            | Fault::StallApplier(..)
            | Fault::SemiSyncOff(_)
            | Fault::FillDisk(..)
            | Fault::DamageRelayLogs(_)
            | Fault::ErrantWrite(_)
            | Fault::FlushReplicas
            | Fault::PurgeBinlogs
            | Fault::Rows(_)
            | Fault::Work(_)
            | Fault::ExternalAck(_)
            | Fault::NodeShutsDown { .. }
            | Fault::Signal(..) => {}
        }
    }

    fn partition(&mut self, side: u32, time: u64) {
        let (here, there): (Vec<Ordinal>, Vec<Ordinal>) = self
            .ordinals()
            .partition(|ordinal| side >> ordinal.0 & 1 == 1);
        for one in here {
            self.cut_from_operators(Some(one), Direction::Both, time);
            for other in &there {
                let one = NetworkEndpoint::Instance(one);
                let other = NetworkEndpoint::Instance(*other);
                self.cut_link(one, other, Direction::Both, time);
            }
        }
    }

    fn isolate(&mut self, victim: Option<Ordinal>, direction: Direction, time: u64) {
        let victim = self.resolve_target(victim);
        for other in self.ordinals().filter(|other| *other != victim) {
            self.cut_link(
                NetworkEndpoint::Instance(victim),
                NetworkEndpoint::Instance(other),
                direction,
                time,
            );
        }
        if self.rng.bool() {
            self.cut_from_operators(Some(victim), direction, time);
        }
    }

    fn cut_from_operators(&mut self, victim: Option<Ordinal>, direction: Direction, time: u64) {
        let victim = NetworkEndpoint::Instance(self.resolve_target(victim));
        for operator in 0..2 {
            self.cut_link(victim, NetworkEndpoint::Operator(operator), direction, time);
        }
    }

    fn cut_link(
        &mut self,
        a: NetworkEndpoint,
        b: NetworkEndpoint,
        direction: Direction,
        time: u64,
    ) {
        let until = (self.now + time).min(self.faults_until);
        if matches!(direction, Direction::From | Direction::Both) {
            self.cuts.insert((a, b), until);
        }
        if matches!(direction, Direction::To | Direction::Both) {
            self.cuts.insert((b, a), until);
        }
    }

    fn suspend_mysqld(&mut self, victim: Option<Ordinal>, time: u64) {
        let victim = self.resolve_target(victim);
        let until = (self.now + time).min(self.faults_until);
        if let Some((server, _)) = self
            .process_of(victim)
            .and_then(|id| self.server_and_data(id))
        {
            server.frozen_until = until;
            self.counters.increment("mysqld stopped (SIGSTOP)");
        }
    }

    /// Kills PID 1 and thus the container. The Pod's memory-backed volume survives.
    fn kill_agent(&mut self, victim: Option<Ordinal>) {
        let victim = self.resolve_target(victim);
        let Some(id) = self.process_of(victim) else {
            return;
        };
        self.counters.increment("agents killed");
        let works = self
            .process(id)
            .is_some_and(|process| process.job.is_some());
        if works && !self.has_data(id) {
            self.counters.increment("clones interrupted");
        }
        self.close_streams(id);
        self.kill_process(id);
        // The kubelet may report the kill only together with the restart.
        let is_reported = self.rng.bool();
        let Some(pod) = self.api.pods.get_mut(&victim) else {
            return;
        };
        pod.killed = is_reported;
        self.restart_container(victim);
    }

    fn power_off_all_nodes(&mut self, time: u64) {
        self.counters.increment("cold starts");
        for ordinal in self.ordinals() {
            let time = self.random_between(200, time.max(300));
            self.power_off_node(ordinal, time);
        }
    }

    fn lose_disk(&mut self, victim: Option<Ordinal>, time: u64) {
        let victim = self.resolve_target(victim);
        if self.disks_lost > 0 || !self.is_node_up(victim) {
            return;
        }
        self.power_off_node(victim, time);
        self.disks_lost += 1;
        self.counters.increment("disks lost");
        for (key, volume) in &mut self.volumes {
            if key.0 == victim {
                volume.content = VolumeContent::Empty;
                volume.persisted = AgentRecord::default();
                volume.rollback = None;
            }
        }
    }

    /// Ends all remaining faults at the start of the recovery phase.
    pub(crate) fn clear_faults(&mut self) {
        self.trace(|| "FAULTS CLEARED".to_owned());
        self.cuts.clear();
        self.api.down_until = 0;
        self.routing.webhook = None;
        self.api.manual_fences = ManualFences::default();
        for operator in &mut self.operators {
            operator.pauses_next = None;
            operator.paused_until = operator.paused_until.min(self.now);
            operator.down_until = operator.down_until.min(self.now);
        }
        for ordinal in (0..REPLICAS_MAX).map(Ordinal) {
            if !self.is_node_up(ordinal) {
                let time = self.random_between(0, 2_000);
                self.schedule(time, Event::NodeReturns(ordinal));
            }
        }
        for process in &mut self.processes {
            if let Some(server) = process.server_mut() {
                server.frozen_until = 0;
                server.stalled_until = 0;
            }
        }
    }
}
