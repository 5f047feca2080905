//! The agent releases and the grace period of a run.

use crate::in_use::Profile;
use crate::world::Simulation;

#[derive(Debug, Clone, Copy)]
pub(crate) struct AgentConfig {
    /// A bit for each instance whose agent predates orderly stops, the look-ahead of `Freeze`,
    /// `Follow.acknowledge`, `UnblockApplier` and `Warm`.
    old_instances: u32,
    /// `terminationGracePeriodSeconds`.
    pub(crate) grace_period_ms: u64,
}

impl AgentConfig {
    pub(crate) const DEFAULT: Self = Self {
        old_instances: 0,
        grace_period_ms: 60_000,
    };

    pub(crate) const OLD: Self = Self {
        old_instances: u32::MAX,
        ..Self::DEFAULT
    };

    /// Uses a separate RNG, which leaves the faults of a seed unchanged.
    pub(crate) fn random(seed: u64, profile: Profile) -> Self {
        let mut rng = fastrand::Rng::with_seed(seed ^ 0xa6_e275);
        let old_instances = match rng.u32(0..8) {
            _ if profile.checks_availability() => 0,
            0 => u32::MAX,
            1 => rng.u32(..),
            _ => 0,
        };
        let is_long = profile == Profile::PlannedWork || rng.u32(0..3) == 0;
        Self {
            old_instances,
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
