//! Generates signals, node shutdowns and the other causes of a `notStrict` mark. Each matters only
//! together with further faults in a short window, which independent faults rarely hit.

use fastrand::Rng;
use katazuke_core::record::Ordinal;

use crate::faults::{Direction, Fault};
use crate::signals::Recipient;
use crate::world::Simulation;

/// Faults with their times from the start of an episode.
type Episode = Vec<(u64, Fault)>;

/// The longest episode is shorter than this.
const EPISODE_MS: u64 = 8_000;
/// The story whose runs have only these faults.
pub(crate) const SHUTDOWN_STORY: u32 = 106;

/// Twelve seeds in 64.
pub(crate) fn has_shutdowns(seed: u64) -> bool {
    matches!(
        seed % 64,
        0 | 8 | 13 | 24 | 31 | 33 | 39 | 43 | 46 | 49 | 53 | 58
    )
}

impl Simulation {
    /// Uses a separate RNG, which leaves the other faults of a seed unchanged.
    pub(crate) fn shutdown_faults(&self, length: u64, seed: u64) -> Vec<(u64, Fault)> {
        let rng = &mut Rng::with_seed(seed ^ 0x51_67e2);
        let count = rng.u64(1..=3);
        let slot = length / count;
        let mut all = Vec::new();
        for number in 0..count {
            let start = number * slot + rng.u64(0..slot - EPISODE_MS);
            let episode = match rng.u32(0..8) {
                0..4 => self.confirmation_then_kill(rng),
                4 => self.one_instance_stops(rng),
                5 => new_primary_stops(rng),
                _ => self.all_nodes_shut_down(rng),
            };
            all.extend(episode.into_iter().map(|(at, fault)| (start + at, fault)));
        }
        all
    }

    /// Commits wait, something may confirm them, and the primary is then killed.
    fn confirmation_then_kill(&self, rng: &mut Rng) -> Episode {
        let time = rng.u64(1_000..20_000);
        let mut all: Episode = self
            .ordinals()
            .map(|it| (0, Fault::CutLink(None, it, Direction::Both, time)))
            .collect();
        // Soon after the cut, the latest reports still show replicas that have everything.
        let at = match rng.u32(0..4) {
            0 => rng.u64(0..3_000),
            _ => rng.u64(30..250),
        };
        let cause = match rng.u32(0..6) {
            0 => Fault::SemiSyncOff(None),
            1 => Fault::ExternalAck(None),
            2 => Fault::Signal(None, Recipient::Both),
            _ => Fault::Signal(None, Recipient::Mysqld),
        };
        let kill = match rng.u32(0..4) {
            0 => Fault::KillMysqld(None),
            1 => Fault::NodeDies(None, rng.u64(1_000..30_000)),
            _ => Fault::KillAgent(None),
        };
        // Before the mark, before its report, or after the operator has acted on it.
        let delay = match rng.u32(0..4) {
            0 => rng.u64(0..30),
            1 => rng.u64(30..300),
            _ => rng.u64(300..2_000),
        };
        all.extend([(at, cause), (at + delay, kill)]);
        all.extend(operator_outage(rng, 5));
        all
    }

    fn one_instance_stops(&self, rng: &mut Rng) -> Episode {
        let any = Ordinal(rng.u32(0..self.config.replicas));
        let victim = rng.bool().then_some(any);
        let mut all = vec![(100, stop(rng, victim))];
        all.extend(operator_outage(rng, 4));
        all
    }

    /// All nodes shut down within a second, and return in any order.
    fn all_nodes_shut_down(&self, rng: &mut Rng) -> Episode {
        let mut all: Episode = self
            .ordinals()
            .map(|it| (rng.u64(0..1_000), node_shutdown(rng, Some(it))))
            .collect();
        all.extend(operator_outage(rng, 2));
        all
    }
}

/// The signal arrives at about the time of a promotion.
fn new_primary_stops(rng: &mut Rng) -> Episode {
    let change = if rng.bool() {
        Fault::Switchover(None)
    } else {
        Fault::KillMysqld(None)
    };
    vec![(0, change), (rng.u64(300..2_000), stop(rng, None))]
}

fn stop(rng: &mut Rng, victim: Option<Ordinal>) -> Fault {
    match rng.u32(0..5) {
        0 => Fault::Signal(victim, Recipient::Mysqld),
        1 => Fault::Signal(victim, Recipient::Agent),
        2 => Fault::Signal(victim, Recipient::Both),
        _ => node_shutdown(rng, victim),
    }
}

fn node_shutdown(rng: &mut Rng, victim: Option<Ordinal>) -> Fault {
    Fault::NodeShutsDown {
        victim,
        grace_ms: rng.u64(100..5_000),
        away_ms: rng.u64(1_000..40_000),
    }
}

/// In one of `odds` episodes, no operator runs.
fn operator_outage(rng: &mut Rng, odds: u32) -> Option<(u64, Fault)> {
    (rng.u32(0..odds) == 0).then(|| (0, Fault::OperatorsDie(rng.u64(2_000..25_000))))
}
