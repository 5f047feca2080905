//! Selects the runs that have a database in use, and generates their work.

use std::collections::BTreeMap;

use katazuke_core::record::Ordinal;

use super::{Work, Workload};
use crate::faults::Fault;
use crate::run::RunConfig;
use crate::world::Simulation;

/// The kind of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Profile {
    /// Random faults on a small database.
    Faults,
    /// Random faults and planned work on a database in use.
    FaultsInUse,
    /// Only planned work, on a database in use (L2 and L3).
    PlannedWork,
    /// One failure of the primary, on a database in use (L3).
    PrimaryFailure,
}

impl Profile {
    /// A mutant selects a profile with its `story` key, like a fault sequence.
    pub(crate) fn of(case: &RunConfig) -> Self {
        match (case.story, case.seed % 32) {
            _ if case.scenario.is_some() => Self::Faults,
            (Some(100), _) | (None, 3 | 15 | 20 | 28) => Self::PlannedWork,
            (Some(101), _) | (None, 16 | 29) => Self::PrimaryFailure,
            (None, 21 | 22 | 24) => Self::FaultsInUse,
            (_, _) => Self::Faults,
        }
    }

    pub(crate) fn checks_availability(self) -> bool {
        matches!(self, Self::PlannedWork | Self::PrimaryFailure)
    }

    pub(crate) fn fault_phase_ms(self) -> u64 {
        match self {
            Self::Faults => 60_000,
            Self::FaultsInUse => 120_000,
            Self::PlannedWork | Self::PrimaryFailure => 300_000,
        }
    }
}

impl Simulation {
    /// Puts the database in use, and returns the work of the profile.
    pub(crate) fn generate_work(&mut self, profile: Profile) -> Vec<(u64, Fault)> {
        if profile == Profile::Faults {
            return Vec::new();
        }
        self.reports_lag = true;
        self.workload = Some(Workload {
            start_ms: self.random_between(0, 15_000),
            crash_recovery_ms: self.random_between(5_000, 90_000),
            shutdown_ms: self.random_between(500, 45_000),
            written_at: BTreeMap::new(),
            apply_ms: BTreeMap::new(),
        });
        if self.rng.u32(0..6) == 0 {
            self.api.budget.limit_ms = 20_000;
        }
        self.availability.only_planned_work = profile == Profile::PlannedWork;
        self.availability.only_primary_fails = profile.checks_availability();
        if profile == Profile::PrimaryFailure {
            return self.primary_failure();
        }
        let length = profile.fault_phase_ms();
        [self.client_work(length), self.planned_work(length)].concat()
    }

    fn random_ordinal(&mut self) -> Ordinal {
        Ordinal(self.rng.u32(0..self.config.replicas))
    }

    /// Jobs of up to a minute, with time for the replicas to catch up in between.
    fn client_work(&mut self, length: u64) -> Vec<(u64, Fault)> {
        let mut all = Vec::new();
        let mut at = self.random_between(0, 20_000);
        while at < length {
            let time = self.random_between(2_000, 60_000).min(length - at);
            let job = match self.rng.u32(0..8) {
                0 => vec![Work::Backup(self.random_ordinal(), time)],
                1 => vec![Work::ClientLock(self.random_ordinal(), time)],
                2 | 3 => self
                    .ordinals()
                    .map(|it| Work::ClientLock(it, time))
                    .collect(),
                _ => vec![Work::LongStatement(time)],
            };
            all.extend(job.into_iter().map(|work| (at, Fault::Work(work))));
            at += 2 * time + self.random_between(20_000, 50_000);
        }
        all
    }

    fn planned_work(&mut self, length: u64) -> Vec<(u64, Fault)> {
        let drain = Fault::Work(Work::Drain {
            next: self.random_ordinal(),
            count: self.config.replicas,
            away: self.random_between(0, 90_000),
        });
        let rollout = Fault::Work(Work::Rollout);
        let work = match self.rng.u32(0..8) {
            0 | 1 => vec![rollout],
            2 => vec![rollout, drain],
            3 => vec![Fault::Switchover(None), drain],
            _ => vec![drain],
        };
        work.into_iter()
            .map(|it| (self.random_between(0, length / 4), it))
            .collect()
    }

    /// The primary fails, or is deleted despite the budget, at about the time when all replicas lag.
    fn primary_failure(&mut self) -> Vec<(u64, Fault)> {
        let primary = self.api.record.primary_ordinal().unwrap_or(Ordinal(0));
        let time = self.random_between(5_000, 60_000);
        let at = self.random_between(time / 2, 2 * time);
        let away = self.random_between(0, 300_000);
        let mut all = if self.rng.u32(0..3) == 0 {
            let lock = |it| (0, Fault::Work(Work::ClientLock(it, 3 * time)));
            self.ordinals().map(lock).collect()
        } else {
            vec![(0, Fault::Work(Work::LongStatement(time)))]
        };
        let failure = match self.rng.u32(0..8) {
            0..2 => Fault::KillMysqld(None),
            2 => Fault::KillAgent(None),
            3 => Fault::NodeDies(None, away / 2),
            4 => Fault::NodeShutsDown {
                victim: None,
                grace_ms: 3_000,
                away_ms: away / 2,
            },
            _ => Fault::Delete(None),
        };
        all.extend([
            (at, Fault::Work(Work::Cordon(primary, away))),
            (at, failure),
        ]);
        all
    }
}
