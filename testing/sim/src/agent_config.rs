//! The agent releases and the grace period of a run.

use crate::fault_sequences::{GUARDED_SEQUENCES, UNGUARDED_SEQUENCES};
use crate::in_use::Profile;
use crate::run::RunConfig;
use crate::world::Simulation;

#[derive(Debug, Clone, Copy)]
pub(crate) struct AgentConfig {
    /// A bit for each instance with an agent of 0.5.0, which has no guard against signals.
    old_instances: u32,
    /// Whether the target of a switchover answers the primary's agent.
    pub(crate) answers_look_ahead: bool,
    /// `terminationGracePeriodSeconds`.
    pub(crate) grace_period_ms: u64,
    /// How long the kernel takes to free a killed primary.
    pub(crate) exit_ms: u64,
    /// How long a shutdown takes until the Stop event.
    pub(crate) closing_ms: u64,
}

impl AgentConfig {
    pub(crate) const DEFAULT: Self = Self {
        old_instances: 0,
        answers_look_ahead: true,
        grace_period_ms: 60_000,
        exit_ms: 0,
        closing_ms: 0,
    };

    /// For chosen faults.
    pub(crate) const TYPICAL: Self = Self {
        closing_ms: 1_000,
        ..Self::DEFAULT
    };

    /// Uses a separate RNG, which leaves the faults of a seed unchanged.
    pub(crate) fn random(case: &RunConfig) -> Self {
        let profile = Profile::of(case);
        let mut rng = fastrand::Rng::with_seed(case.seed ^ 0xa6_e275);
        let old_instances = match rng.u32(0..8) {
            _ if profile.checks_availability() => 0,
            0 => u32::MAX,
            1 => rng.u32(..),
            _ => 0,
        };
        let old_instances = match case.story {
            Some(story) if UNGUARDED_SEQUENCES.contains(&story) => u32::MAX,
            Some(story) if GUARDED_SEQUENCES.contains(&story) => 0,
            Some(_) | None => old_instances,
        };
        let is_long = profile == Profile::PlannedWork || rng.u32(0..3) == 0;
        let exit_ms = match rng.u32(0..8) {
            0..3 => 0,
            7 if !profile.checks_availability() => 8_000,
            _ => rng.u64(100..1_500),
        };
        Self {
            old_instances,
            answers_look_ahead: rng.u32(0..8) > 0 || profile.checks_availability(),
            closing_ms: rng.u64(100..2_500),
            exit_ms,
            grace_period_ms: if is_long { 300_000 } else { 60_000 },
        }
    }
}

impl Simulation {
    pub(crate) fn is_old_agent(&self, id: usize) -> bool {
        self.process(id)
            .is_some_and(|it| self.agents.old_instances >> it.ordinal.0 & 1 == 1)
    }
}
