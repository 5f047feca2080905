//! Fault injection. All faults end by the recovery phase, and none modifies the HA record.

use std::cmp::Ordering;

use katazuke_core::observed::{ByHand, Request};
use katazuke_core::record::{Acknowledge, Ordinal};

use crate::disk::{Content, Noted};
use crate::event::Event;
use crate::world::{Place, REPLICAS_MAX, World};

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
    Cut(Option<Ordinal>, Ordinal, Way, u64),
    Isolate(Option<Ordinal>, Way, u64),
    CutFromOperators(Option<Ordinal>, Way, u64),
    /// These instances (bits) on one side, the others and the operators on the other.
    Partition(u32, u64),
    Freeze(Option<Ordinal>, u64),
    /// Its mysqld ends, and does not start for a while.
    StartsFail(Option<Ordinal>, u64),
    StallApplier(Ordinal, u64),
    FillDisk(Option<Ordinal>, u64),
    Sigterm(Option<Ordinal>),
    /// By hand: SET GLOBAL rpl_semi_sync_source_enabled=OFF.
    SemiSyncOff(Option<Ordinal>),
    OperatorDies(usize, u64),
    OperatorPauses(usize, u64),
    OperatorsDie(u64),
    ApiDown(u64),
    Switchover(Option<Ordinal>),
    /// Its mysqld dies, and its next boot cuts damaged relay logs off (fact 25).
    DamageRelayLogs(Ordinal),
    /// By hand: a write on a replica.
    ErrantWrite(Ordinal),
    /// The user asks for the other level of acknowledgement.
    ChangeLevel,
    /// The user asks for another number of instances.
    Scale(u32),
    /// The user looks, and consents to what is offered.
    Consent,
    /// The user takes an instance out of service,
    Fence(Option<Ordinal>),
    /// and puts all back.
    Unfence,
}

/// The affected directions of a network link.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Way {
    From,
    To,
    Both,
}

impl World {
    fn whom(&mut self, victim: Option<Ordinal>) -> Ordinal {
        victim
            .or_else(|| self.api.record.primary_ordinal())
            .unwrap_or(Ordinal(0))
    }

    pub(crate) fn fault(&mut self, fault: Fault) {
        self.say(|| format!("FAULT {fault:?}"));
        match fault {
            Fault::KillMysqld(victim) => {
                let victim = self.whom(victim);
                if let Some(id) = self.named(victim) {
                    self.tally.count("mysqld killed");
                    self.end_mysqld(id);
                }
            }
            Fault::KillAgent(victim) => self.kill_agent(victim),
            Fault::ForceDelete(victim) => {
                let victim = self.whom(victim);
                self.force_delete(victim);
            }
            Fault::Delete(victim) => {
                let victim = self.whom(victim);
                self.delete_pod(victim);
            }
            Fault::NodeDies(victim, time) => {
                let victim = self.whom(victim);
                self.node_dies(victim, time);
            }
            Fault::AllNodesDie(time) => self.all_nodes_die(time),
            Fault::LoseDisk(victim, time) => self.lose_disk(victim, time),
            Fault::Cut(from, to, way, time) => {
                let from = self.whom(from);
                self.cut(Place::Instance(from), Place::Instance(to), way, time);
            }
            Fault::Isolate(victim, way, time) => self.isolate(victim, way, time),
            Fault::CutFromOperators(victim, way, time) => {
                self.cut_from_operators(victim, way, time);
            }
            Fault::Partition(side, time) => self.partition(side, time),
            Fault::Freeze(victim, time) => self.freeze(victim, time),
            Fault::StartsFail(victim, time) => {
                let victim = self.whom(victim);
                self.keep_from_starting(victim, time);
            }
            Fault::StallApplier(victim, time) => self.stall_applier(victim, time),
            Fault::DamageRelayLogs(victim) => self.damage_relay_logs(victim),
            Fault::ErrantWrite(victim) => self.write_by_hand(victim),
            Fault::FillDisk(victim, time) => {
                let victim = self.whom(victim);
                self.fill_disk(victim, time);
            }
            Fault::Sigterm(victim) => {
                let victim = self.whom(victim);
                if let Some(id) = self.named(victim).filter(|id| !self.frozen(*id)) {
                    self.shut_down(id);
                }
            }
            Fault::SemiSyncOff(victim) => {
                let victim = self.whom(victim);
                if let Some(id) = self.named(victim).filter(|id| !self.frozen(*id)) {
                    self.semi_sync_off(id);
                }
            }
            Fault::OperatorDies(..)
            | Fault::OperatorPauses(..)
            | Fault::OperatorsDie(_)
            | Fault::ApiDown(_)
            | Fault::Switchover(_)
            | Fault::ChangeLevel
            | Fault::Consent
            | Fault::Fence(_)
            | Fault::Unfence
            | Fault::Scale(_) => self.fault_above(fault),
        }
    }

    fn stall_applier(&mut self, victim: Ordinal, time: u64) {
        let until = self.now + time;
        if let Some((server, _)) = self.named(victim).and_then(|id| self.server_and_data(id)) {
            server.stalled_until = until;
        }
    }

    /// Handles faults and user actions that affect the operators or the API server.
    fn fault_above(&mut self, fault: Fault) {
        let now = self.now;
        match fault {
            Fault::OperatorDies(operator, time) => {
                self.tally.count("operators killed");
                self.operators[operator].crash(now + time);
            }
            Fault::OperatorsDie(time) => {
                self.tally.count("all operators killed");
                for operator in &mut self.operators {
                    operator.crash(now + time);
                }
            }
            Fault::OperatorPauses(operator, time) => {
                self.operators[operator].pauses_next = Some(time);
            }
            Fault::ApiDown(time) => self.api.down_until = now + time,
            // A single instance has nobody to hand over to, and says so for ever.
            Fault::Switchover(_) if self.setting.replicas == 1 => {}
            Fault::Switchover(to) => {
                let id = format!("r{}", self.number());
                self.api.request = Some(Request { id, to });
            }
            Fault::Scale(replicas) => {
                self.tally
                    .count(match replicas.cmp(&self.setting.replicas) {
                        Ordering::Less => "scale downs",
                        Ordering::Equal => "no-op scale requests",
                        Ordering::Greater => "scale ups",
                    });
                self.setting.replicas = replicas;
            }
            Fault::Consent => self.human_looks(),
            Fault::Fence(victim) => {
                let victim = self.whom(victim);
                self.tally.count("manual fences");
                self.api.by_hand.fenced.insert(victim);
            }
            Fault::Unfence => self.api.by_hand = ByHand::default(),
            Fault::ChangeLevel => {
                self.setting.acknowledge = match self.setting.acknowledge {
                    Acknowledge::Received => Acknowledge::Fsynced,
                    Acknowledge::Fsynced => Acknowledge::Received,
                };
            }
            Fault::KillMysqld(_)
            | Fault::KillAgent(_)
            | Fault::ForceDelete(_)
            | Fault::Delete(_)
            | Fault::NodeDies(..)
            | Fault::AllNodesDie(_)
            | Fault::LoseDisk(..)
            | Fault::Cut(..)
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
            | Fault::Sigterm(_) => {}
        }
    }

    fn partition(&mut self, side: u32, time: u64) {
        let (here, there): (Vec<Ordinal>, Vec<Ordinal>) = self
            .ordinals()
            .partition(|ordinal| side >> ordinal.0 & 1 == 1);
        for one in here {
            self.cut_from_operators(Some(one), Way::Both, time);
            for other in &there {
                let (one, other) = (Place::Instance(one), Place::Instance(*other));
                self.cut(one, other, Way::Both, time);
            }
        }
    }

    fn isolate(&mut self, victim: Option<Ordinal>, way: Way, time: u64) {
        let victim = self.whom(victim);
        for other in self.ordinals().filter(|other| *other != victim) {
            self.cut(Place::Instance(victim), Place::Instance(other), way, time);
        }
        if self.rng.bool() {
            self.cut_from_operators(Some(victim), way, time);
        }
    }

    fn cut_from_operators(&mut self, victim: Option<Ordinal>, way: Way, time: u64) {
        let victim = Place::Instance(self.whom(victim));
        for operator in 0..2 {
            self.cut(victim, Place::Operator(operator), way, time);
        }
    }

    fn cut(&mut self, a: Place, b: Place, way: Way, time: u64) {
        let until = (self.now + time).min(self.faults_until);
        if matches!(way, Way::From | Way::Both) {
            self.cuts.insert((a, b), until);
        }
        if matches!(way, Way::To | Way::Both) {
            self.cuts.insert((b, a), until);
        }
    }

    fn freeze(&mut self, victim: Option<Ordinal>, time: u64) {
        let victim = self.whom(victim);
        let until = (self.now + time).min(self.faults_until);
        if let Some((server, _)) = self.named(victim).and_then(|id| self.server_and_data(id)) {
            server.frozen_until = until;
            self.tally.count("mysqld stopped (SIGSTOP)");
        }
    }

    /// Kills PID 1 and thus the container. The Pod's memory-backed volume survives.
    fn kill_agent(&mut self, victim: Option<Ordinal>) {
        let victim = self.whom(victim);
        let Some(id) = self.named(victim) else { return };
        self.tally.count("agents killed");
        let works = self
            .process(id)
            .is_some_and(|process| process.job.is_some());
        if works && !self.has_data(id) {
            self.tally.count("clones interrupted");
        }
        self.end_process(id);
        let Some(pod) = self.api.pods.get(&victim) else {
            return;
        };
        let uid = pod.uid.clone();
        let time = self.between(300, 3_000);
        self.after(
            time,
            Event::ContainerStarts {
                ordinal: victim,
                uid,
            },
        );
    }

    fn all_nodes_die(&mut self, time: u64) {
        self.tally.count("cold starts");
        for ordinal in self.ordinals() {
            let time = self.between(200, time.max(300));
            self.node_dies(ordinal, time);
        }
    }

    fn lose_disk(&mut self, victim: Option<Ordinal>, time: u64) {
        let victim = self.whom(victim);
        if self.disks_lost > 0 || !self.node_up(victim) {
            return;
        }
        self.node_dies(victim, time);
        self.disks_lost += 1;
        self.tally.count("disks lost");
        for (key, volume) in &mut self.volumes {
            if key.0 == victim {
                volume.content = Content::Empty;
                volume.noted = Noted::default();
                volume.undo = None;
            }
        }
    }

    /// Ends all remaining faults at the start of the recovery phase.
    pub(crate) fn heal(&mut self) {
        self.say(|| "FAULTS CLEARED".to_owned());
        self.cuts.clear();
        self.api.down_until = 0;
        self.api.by_hand = ByHand::default();
        for operator in &mut self.operators {
            operator.pauses_next = None;
            operator.paused_until = operator.paused_until.min(self.now);
            operator.down_until = operator.down_until.min(self.now);
        }
        for ordinal in (0..REPLICAS_MAX).map(Ordinal) {
            if !self.node_up(ordinal) {
                let time = self.between(0, 2_000);
                self.after(time, Event::NodeReturns(ordinal));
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
