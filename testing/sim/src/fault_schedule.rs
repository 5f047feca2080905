//! Generates the faults of a run from its seed.

use katazuke_core::record::Ordinal;

use crate::event::Event;
use crate::faults::{Direction, Fault};
use crate::in_use::Profile;
use crate::run::RunConfig;
use crate::shutdown_schedule::{SHUTDOWN_STORY, has_shutdowns};
use crate::signals::Recipient;
use crate::world::{REPLICAS_MAX, Simulation};

impl Simulation {
    /// Generates the faults of a run and schedules those that the case selects.
    pub(crate) fn plan_faults(&mut self, length: u64, case: &RunConfig) {
        self.faults_until = self.now + length;
        let kept = case.kept.as_ref();
        let drawn = match case.scenario {
            Some(scenario) => scenario.faults(self),
            None => self.generate_faults(length, case),
        };
        self.planned = drawn.len();
        for (number, (at, fault)) in drawn.into_iter().enumerate() {
            if kept.is_none_or(|kept| kept.contains(&number)) {
                self.schedule(at, Event::Fault(fault));
            }
        }
    }

    fn generate_faults(&mut self, length: u64, case: &RunConfig) -> Vec<(u64, Fault)> {
        if crate::rows::has_row_faults(case) {
            self.api.provisioning.shortage = crate::provisioning::Shortage::of(case);
            return self.row_faults(length);
        }
        if case.story == Some(SHUTDOWN_STORY) {
            return self.shutdown_faults(length, case.seed);
        }
        let profile = Profile::of(case);
        let mut drawn = self.generate_work(profile);
        if profile.checks_availability() {
            return drawn;
        }
        drawn.extend(self.random_faults(length, case.story));
        if case.story.is_none() && has_shutdowns(case.seed) {
            drawn.extend(self.shutdown_faults(length, case.seed));
        }
        self.schedule_approvals(length, case.seed);
        if case.story.is_none() && case.seed % 8 == 6 {
            self.schedule_manual_fences(length, case.seed);
        }
        if case.story.is_none() && matches!(case.seed % 16, 7 | 8) {
            self.schedule_startup_failures(length, case.seed);
        }
        if case.story.is_none() && matches!(case.seed % 16, 1 | 10) {
            self.schedule_routine_use(length, case.seed);
        }
        if case.story.is_none() && matches!(case.seed % 32, 10 | 14 | 21 | 30) {
            self.schedule_webhook(length, case.seed);
        }
        if case.story.is_none() && case.seed % 32 == 30 && self.config.replicas > 3 {
            self.schedule_errant_relay_logs();
        }
        drawn
    }

    /// One replica receives transactions that no other has, and misses the failover. Random faults
    /// reach this too rarely.
    fn schedule_errant_relay_logs(&mut self) {
        let primary = self.api.record.primary_ordinal();
        let mut replicas = self.ordinals().filter(|it| Some(*it) != primary);
        let Some(ahead) = replicas.next() else {
            return;
        };
        let cuts = replicas.map(|it| Fault::CutLink(primary, it, Direction::Both, 5_000));
        let absent = Fault::CutFromOperators(Some(ahead), Direction::Both, 15_000);
        for fault in cuts.chain([absent, Fault::StallApplier(ahead, 40_000)]) {
            self.schedule(0, Event::Fault(fault));
        }
        self.schedule(2_000, Event::Fault(Fault::KillMysqld(primary)));
    }

    /// Uses a separate RNG, so that approvals do not change the faults of a seed.
    fn schedule_approvals(&mut self, length: u64, seed: u64) {
        let mut side_rng = fastrand::Rng::with_seed(seed ^ 0x0c0_45e7);
        for _ in 0..side_rng.u32(0..4) {
            self.schedule(side_rng.u64(0..length), Event::Fault(Fault::Approve));
        }
    }

    /// Runs for one seed in eight, none of them in seeds.txt, so those runs are unaffected.
    fn schedule_manual_fences(&mut self, length: u64, seed: u64) {
        let mut side_rng = fastrand::Rng::with_seed(seed ^ 0xfe_0ce5);
        for _ in 0..side_rng.u32(1..5) {
            let any = Ordinal(side_rng.u32(0..self.config.replicas));
            let victim = side_rng.bool().then_some(any);
            let at = side_rng.u64(0..length);
            let time = side_rng.u64(500..30_000);
            self.schedule(at, Event::Fault(Fault::Fence(victim)));
            self.schedule(at + time, Event::Fault(Fault::Unfence));
        }
    }

    /// Runs for three more seeds in 32, also with a separate RNG.
    fn schedule_startup_failures(&mut self, length: u64, seed: u64) {
        let mut side_rng = fastrand::Rng::with_seed(seed ^ 0x5_7a27);
        for _ in 0..side_rng.u32(1..4) {
            let any = Ordinal(side_rng.u32(0..self.config.replicas));
            let victim = side_rng.bool().then_some(any);
            let at = side_rng.u64(0..length);
            let time = side_rng.u64(3_000..60_000);
            self.schedule(at, Event::Fault(Fault::StartsFail(victim, time)));
        }
    }

    pub(crate) fn random_faults(&mut self, length: u64, story: Option<u32>) -> Vec<(u64, Fault)> {
        let mut drawn = Vec::new();
        let count = self.random_between(1, 9);
        let mut at = self.random_between(0, length / 2);
        if self.rng.u32(0..4) == 0 || story.is_some() {
            let at = self.random_between(0, length / 2);
            let drawn_story = self
                .rng
                .u32(0..crate::fault_sequences::RANDOM_SEQUENCE_COUNT);
            let row = self.fault_sequence(story.unwrap_or(drawn_story), at);
            // The recovery phase has no faults.
            drawn.extend(
                row.into_iter()
                    .map(|(at, fault)| (at.min(length - 1), fault)),
            );
        }
        if self.rng.u32(0..3) == 0 {
            for _ in 0..self.rng.u32(1..4) {
                let at = self.random_between(0, length - 1);
                drawn.push((at, Fault::Scale(self.rng.u32(1..=REPLICAS_MAX))));
            }
        }
        for _ in 0..count {
            let fault = self.random_fault();
            drawn.push((at, fault));
            at = match self.rng.u32(0..3) {
                0 => at + self.random_between(0, 300),
                1 => at + self.random_between(0, 4_000),
                _ => self.random_between(0, length),
            }
            .min(length - 1);
        }
        drawn
    }

    fn random_target(&mut self) -> Option<Ordinal> {
        let any = Ordinal(self.rng.u32(0..self.config.replicas));
        (self.rng.u32(0..2) == 0).then_some(any)
    }

    fn random_duration(&mut self) -> u64 {
        match self.rng.u32(0..3) {
            0 => self.random_between(100, 3_000),
            1 => self.random_between(3_000, 15_000),
            _ => self.random_between(15_000, 40_000),
        }
    }

    fn random_direction(&mut self) -> Direction {
        match self.rng.u32(0..4) {
            0 => Direction::From,
            1 => Direction::To,
            _ => Direction::Both,
        }
    }

    fn random_fault(&mut self) -> Fault {
        let any = Ordinal(self.rng.u32(0..self.config.replicas));
        let victim = self.random_target();
        let time = self.random_duration();
        let direction = self.random_direction();
        let operator = self.rng.usize(0..2);
        match self.rng.u32(0..100) {
            0..14 => Fault::KillMysqld(victim),
            14..18 => Fault::KillAgent(victim),
            18..25 => Fault::ForceDelete(victim),
            25..31 => Fault::Delete(victim),
            31..41 => Fault::NodeDies(victim, time),
            41..44 => Fault::AllNodesDie(time),
            44..47 => Fault::LoseDisk(victim, time),
            47..49 => Fault::Partition(self.rng.u32(1..1 << self.config.replicas), time),
            49..56 => Fault::CutLink(victim, any, direction, time),
            56..64 => Fault::Isolate(victim, direction, time),
            64..69 => Fault::CutFromOperators(victim, direction, time),
            69..75 => Fault::Freeze(victim, time),
            75..79 => Fault::StallApplier(any, time),
            79..82 => Fault::Signal(victim, Recipient::Mysqld),
            82..86 => Fault::OperatorDies(operator, time.min(9_000)),
            86 => Fault::OperatorsDie(time + 12_000),
            87..91 => Fault::OperatorPauses(operator, time),
            91 => Fault::ApiDown(time.min(12_000)),
            92 => Fault::FillDisk(victim, time),
            93..95 => Fault::ChangeDurability,
            _ if self.config.replicas == 1 => Fault::KillMysqld(victim),
            _ => Fault::Switchover(victim.filter(|_| time.is_multiple_of(2))),
        }
    }
}
