//! What goes wrong, when, and to whom: drawn from the seed. Every fault ends by
//! itself at the latest when the second phase begins. Never touches the record.

use std::cmp::Ordering;

use katazuke_core::observed::{ByHand, Request};
use katazuke_core::record::{Acknowledge, Ordinal};

use crate::disk::{Content, Noted};
use crate::event::Event;
use crate::run::Case;
use crate::world::{Place, REPLICAS_MAX, World};

/// One fault. `None` for a victim is whoever is the primary then.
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

/// Which directions of a link.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Way {
    From,
    To,
    Both,
}

impl World {
    /// Draws the faults of the first phase, and lets those happen that are kept.
    pub(crate) fn plan_faults(&mut self, length: u64, case: &Case) {
        self.faults_until = self.now + length;
        let kept = case.kept.as_ref();
        let drawn = match case.scenario {
            Some(scenario) => scenario.faults(self),
            None => self.draw_world(length, case),
        };
        self.planned = drawn.len();
        for (number, (at, fault)) in drawn.into_iter().enumerate() {
            if kept.is_none_or(|kept| kept.contains(&number)) {
                self.after(at, Event::Fault(fault));
            }
        }
    }

    fn draw_world(&mut self, length: u64, case: &Case) -> Vec<(u64, Fault)> {
        let drawn = self.draw_all(length, case.story);
        self.ask_a_human(length, case.seed);
        if case.story.is_none() && case.seed % 8 == 6 {
            self.fence_by_hand(length, case.seed);
        }
        if case.story.is_none() && matches!(case.seed % 16, 7 | 8) {
            self.fail_starts(length, case.seed);
        }
        drawn
    }

    /// Of some worlds a human looks at the faults while they happen. By dice of
    /// its own, so that the faults of a seed are the same with it.
    fn ask_a_human(&mut self, length: u64, seed: u64) {
        let mut dice = fastrand::Rng::with_seed(seed ^ 0x0c0_45e7);
        for _ in 0..dice.u32(0..4) {
            self.after(dice.u64(0..length), Event::Fault(Fault::Consent));
        }
    }

    /// In every eighth world a human takes instances out of service for a while. None
    /// of seeds.txt is among them, so that those stay what they are.
    fn fence_by_hand(&mut self, length: u64, seed: u64) {
        let mut dice = fastrand::Rng::with_seed(seed ^ 0xfe_0ce5);
        for _ in 0..dice.u32(1..5) {
            let any = Ordinal(dice.u32(0..self.setting.replicas));
            let victim = dice.bool().then_some(any);
            let (at, time) = (dice.u64(0..length), dice.u64(500..30_000));
            self.after(at, Event::Fault(Fault::Fence(victim)));
            self.after(at + time, Event::Fault(Fault::Unfence));
        }
    }

    /// In another eighth of the worlds mysqld does not start here and there: by dice of its
    /// own, too.
    fn fail_starts(&mut self, length: u64, seed: u64) {
        let mut dice = fastrand::Rng::with_seed(seed ^ 0x5_7a27);
        for _ in 0..dice.u32(1..4) {
            let any = Ordinal(dice.u32(0..self.setting.replicas));
            let victim = dice.bool().then_some(any);
            let (at, time) = (dice.u64(0..length), dice.u64(3_000..60_000));
            self.after(at, Event::Fault(Fault::StartsFail(victim, time)));
        }
    }

    fn draw_all(&mut self, length: u64, story: Option<u32>) -> Vec<(u64, Fault)> {
        let mut drawn = Vec::new();
        let count = self.between(1, 9);
        let mut at = self.between(0, length / 2);
        if self.rng.u32(0..4) == 0 || story.is_some() {
            let at = self.between(0, length / 2);
            let drawn_story = self.rng.u32(0..crate::stories::DRAWN);
            let row = self.story(story.unwrap_or(drawn_story), at);
            // Nothing goes wrong in the second phase.
            drawn.extend(
                row.into_iter()
                    .map(|(at, fault)| (at.min(length - 1), fault)),
            );
        }
        if self.rng.u32(0..3) == 0 {
            for _ in 0..self.rng.u32(1..4) {
                let at = self.between(0, length - 1);
                drawn.push((at, Fault::Scale(self.rng.u32(1..=REPLICAS_MAX))));
            }
        }
        for _ in 0..count {
            let fault = self.draw();
            drawn.push((at, fault));
            at = match self.rng.u32(0..3) {
                0 => at + self.between(0, 300),
                1 => at + self.between(0, 4_000),
                _ => self.between(0, length),
            }
            .min(length - 1);
        }
        drawn
    }

    fn victim(&mut self) -> Option<Ordinal> {
        let any = Ordinal(self.rng.u32(0..self.setting.replicas));
        (self.rng.u32(0..2) == 0).then_some(any)
    }

    fn time(&mut self) -> u64 {
        match self.rng.u32(0..3) {
            0 => self.between(100, 3_000),
            1 => self.between(3_000, 15_000),
            _ => self.between(15_000, 40_000),
        }
    }

    fn way(&mut self) -> Way {
        match self.rng.u32(0..4) {
            0 => Way::From,
            1 => Way::To,
            _ => Way::Both,
        }
    }

    fn draw(&mut self) -> Fault {
        let any = Ordinal(self.rng.u32(0..self.setting.replicas));
        let (victim, time, way) = (self.victim(), self.time(), self.way());
        let operator = self.rng.usize(0..2);
        match self.rng.u32(0..100) {
            0..14 => Fault::KillMysqld(victim),
            14..18 => Fault::KillAgent(victim),
            18..25 => Fault::ForceDelete(victim),
            25..31 => Fault::Delete(victim),
            31..41 => Fault::NodeDies(victim, time),
            41..44 => Fault::AllNodesDie(time),
            44..47 => Fault::LoseDisk(victim, time),
            47..49 => Fault::Partition(self.rng.u32(1..1 << self.setting.replicas), time),
            49..56 => Fault::Cut(victim, any, way, time),
            56..64 => Fault::Isolate(victim, way, time),
            64..69 => Fault::CutFromOperators(victim, way, time),
            69..75 => Fault::Freeze(victim, time),
            75..79 => Fault::StallApplier(any, time),
            79..82 => Fault::Sigterm(victim),
            82..86 => Fault::OperatorDies(operator, time.min(9_000)),
            86 => Fault::OperatorsDie(time + 12_000),
            87..91 => Fault::OperatorPauses(operator, time),
            91 => Fault::ApiDown(time.min(12_000)),
            92 => Fault::FillDisk(victim, time),
            93..95 => Fault::ChangeLevel,
            _ if self.setting.replicas == 1 => Fault::KillMysqld(victim),
            _ => Fault::Switchover(victim.filter(|_| time % 2 == 0)),
        }
    }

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

    /// At the operators and the API server.
    fn fault_above(&mut self, fault: Fault) {
        let now = self.now;
        match fault {
            Fault::OperatorDies(operator, time) => {
                self.tally.count("operators killed");
                self.operators[operator].crash(now + time);
            }
            Fault::OperatorsDie(time) => {
                self.tally.count("all operators gone");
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
                        Ordering::Equal => "scales to the same",
                        Ordering::Greater => "scale ups",
                    });
                self.setting.replicas = replicas;
            }
            Fault::Consent => self.human_looks(),
            Fault::Fence(victim) => {
                let victim = self.whom(victim);
                self.tally.count("fences by hand");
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

    /// PID 1 dies: so does everything in the container; its memory volume stays.
    fn kill_agent(&mut self, victim: Option<Ordinal>) {
        let victim = self.whom(victim);
        let Some(id) = self.named(victim) else { return };
        self.tally.count("agents killed");
        let works = self
            .process(id)
            .is_some_and(|process| process.job.is_some());
        if works && !self.has_data(id) {
            self.tally.count("clones cut short");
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

    /// The second phase: whatever still is wrong ends.
    pub(crate) fn heal(&mut self) {
        self.say(|| "HEALED".to_owned());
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
