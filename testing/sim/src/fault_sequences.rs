//! Numbered fault sequences that random generation would rarely produce. A mutant selects one with
//! its `story` key.

use katazuke_core::record::Ordinal;

use crate::faults::{Direction, Fault};
use crate::world::Simulation;

/// Seeds choose among this many sequences. Later ones run only on request, so that existing seeds
/// stay reproducible.
pub(crate) const RANDOM_SEQUENCE_COUNT: u32 = 17;

impl Simulation {
    /// Returns the faults of a sequence, starting at `at`.
    pub(crate) fn fault_sequence(&mut self, number: u32, at: u64) -> Vec<(u64, Fault)> {
        let time = self.random_between(6_000, 30_000);
        let other = Ordinal(self.rng.u32(0..self.config.replicas));
        let primary = self.api.record.primary_ordinal().unwrap_or(Ordinal(0));
        let row = match number {
            // Unreported commits without acknowledgement, then a failover (fact 5).
            0 => vec![
                (0, Fault::Isolate(None, Direction::Both, time)),
                (1_500, Fault::Sigterm(Some(primary))),
                (200, Fault::NodeDies(Some(primary), time)),
            ],
            // A tail that is only in relay logs, on the wrong side.
            1 => vec![
                (0, Fault::StallApplier(other, time + 20_000)),
                (0, Fault::Partition(1 << primary.0 | 1 << other.0, time)),
            ],
            // Acknowledgements are lost, the primary fails, and its rollback is interrupted.
            2 => vec![
                (0, Fault::Isolate(None, Direction::To, time)),
                (700, Fault::KillMysqld(Some(primary))),
                (
                    self.random_between(1_200, 4_000),
                    Fault::KillAgent(Some(primary)),
                ),
            ],
            // The primary, then the candidate.
            3 => vec![
                (0, Fault::KillMysqld(None)),
                (120, Fault::KillMysqld(Some(other))),
                (200, Fault::NodeDies(None, time)),
            ],
            // Received, not applied, not fsynced: memory goes, then the only disk that has it.
            4 => self
                .ordinals()
                .filter(|ordinal| *ordinal != primary)
                .map(|ordinal| (0, Fault::StallApplier(ordinal, time)))
                .chain([
                    (900, Fault::NodeDies(Some(other), 400)),
                    (10, Fault::NodeDies(Some(primary), time)),
                ])
                .collect(),
            // From one primary to another and back, and an old acker hears of neither.
            5 => vec![
                (0, Fault::Partition(1 << other.0, 18_000)),
                (300, Fault::KillMysqld(Some(primary))),
                (8_000, Fault::KillMysqld(None)),
            ],
            _ => self.extended_sequence(number, primary, other),
        };
        // A long row needs its time.
        let mut at = if number == 20 { at / 20 } else { at };
        row.into_iter()
            .map(|(wait, fault)| {
                at += wait;
                (at, fault)
            })
            .collect()
    }

    fn extended_sequence(
        &mut self,
        number: u32,
        primary: Ordinal,
        other: Ordinal,
    ) -> Vec<(u64, Fault)> {
        let time = self.random_between(6_000, 30_000);
        let soon = self.random_between(20, 400);
        match number {
            // A hand-over whose primary is not heard any more.
            6 => vec![
                (0, Fault::Switchover(None)),
                (
                    soon,
                    Fault::CutFromOperators(Some(primary), Direction::Both, time),
                ),
            ],
            // One primary after the other loses its machine.
            7 => vec![
                (0, Fault::NodeDies(None, time)),
                (soon * 5, Fault::NodeDies(None, time)),
                (soon * 5, Fault::NodeDies(None, time)),
            ],
            // Commits without acknowledgement while no agent is alive to record them.
            8 => vec![
                (0, Fault::Isolate(Some(primary), Direction::Both, time)),
                (1_500, Fault::Sigterm(Some(primary))),
                (0, Fault::KillAgent(Some(primary))),
                (soon * 20, Fault::KillMysqld(Some(primary))),
            ],
            // A name leads to a new container while the old one still runs.
            9 => vec![
                (0, Fault::ForceDelete(Some(other))),
                (soon * 7, Fault::NodeDies(Some(primary), time)),
            ],
            // No replica is electable, so the primary starts to recover waiting commits;
            // a replica becomes electable before recovery ends (fact 2).
            10 => self.interrupted_recovery(primary),
            // The primary's mysqld dies with no operator leader and resumes autonomously.
            11 => vec![
                (0, Fault::OperatorsDie(time + 12_000)),
                (time / 4, Fault::KillMysqld(None)),
            ],
            // The same, while who leads comes back in the middle of it.
            12 => vec![
                (0, Fault::OperatorsDie(10_000 + time / 8)),
                (0, Fault::KillMysqld(None)),
                (9_000, Fault::CutFromOperators(None, Direction::Both, time)),
                (400, Fault::KillMysqld(Some(other))),
            ],
            // The primary restarts with no semi-sync replica available.
            13 => self.restart_without_replicas(primary, time / 4),
            // Gone for so long that it is fenced at the source, while it acknowledges still,
            14 => vec![
                (
                    0,
                    Fault::CutFromOperators(Some(other), Direction::Both, 50_000),
                ),
                (
                    33_000,
                    Fault::CutLink(Some(other), primary, Direction::Both, 9_000),
                ),
                (12_000, Fault::KillMysqld(None)),
            ],
            // or it comes back with its ACKs on.
            15 => vec![
                (0, Fault::Isolate(Some(other), Direction::Both, 38_000)),
                (
                    0,
                    Fault::CutFromOperators(Some(other), Direction::Both, 36_000),
                ),
            ],
            17..=25 => self.mutant_sequence(number, primary),
            // A late leader.
            _ => vec![
                (0, Fault::OperatorPauses(0, time)),
                (0, Fault::OperatorPauses(1, time / 2)),
                (100, Fault::KillMysqld(None)),
            ],
        }
    }

    /// Sequences for three instances that each exercise a single safety rule.
    fn mutant_sequence(&mut self, number: u32, primary: Ordinal) -> Vec<(u64, Fault)> {
        let after = |by: u32| Ordinal((primary.0 + by) % self.config.replicas);
        let one = after(1);
        let other = after(2);
        let time = self.random_between(15_000, 30_000);
        let soon = self.random_between(400, 3_000);
        let cut = |of: Ordinal| Fault::CutLink(Some(of), primary, Direction::Both, time);
        match number {
            // The only replica with an acknowledged transaction has not applied it.
            17 => vec![
                (0, Fault::StallApplier(one, time)),
                (0, cut(other)),
                (soon, Fault::KillMysqld(Some(primary))),
            ],
            // A primary that is left comes back while its former ackers try to reach it.
            18 => vec![(0, Fault::Partition(1 << primary.0, 2_000 + soon * 2))],
            // Left alone, it is made to go on without acknowledgements.
            19 => vec![
                (0, Fault::Partition(1 << primary.0, time)),
                (soon, Fault::SemiSyncOff(Some(primary))),
                (soon * 2, Fault::KillMysqld(Some(primary))),
            ],
            // Locked out at the source, it knocks on; the source starts again by itself.
            20 => vec![
                (
                    0,
                    Fault::CutFromOperators(Some(other), Direction::Both, 60_000),
                ),
                (
                    0,
                    Fault::CutLink(Some(other), primary, Direction::Both, 37_000),
                ),
                (36_000, Fault::OperatorsDie(60_000)),
                (300, Fault::KillMysqld(Some(primary))),
            ],
            // A replica with unapplied relay logs is reattached to a stalled primary.
            21 => vec![
                (0, Fault::StallApplier(one, time)),
                (0, cut(other)),
                (soon, cut(one)),
                (10, Fault::KillMysqld(Some(one))),
                (4_500, Fault::NodeDies(Some(primary), time)),
            ],
            // It lost its memory, and is to be replaced by itself.
            22 => vec![
                (0, cut(other)),
                (0, Fault::StallApplier(one, time)),
                (soon, Fault::NodeDies(Some(one), 300)),
                (soon * 2, Fault::NodeDies(Some(primary), time)),
            ],
            // Whoever undoes a tail dies, and again.
            23 => vec![
                (0, Fault::Isolate(Some(primary), Direction::To, 5_000)),
                (700, Fault::KillMysqld(Some(primary))),
                (700 + soon, Fault::KillAgent(Some(primary))),
                (300 + soon, Fault::KillAgent(Some(primary))),
            ],
            // What one acknowledged is cut off its relay logs by a boot, and the primary dies.
            25 => vec![
                (0, Fault::StallApplier(one, time)),
                (0, cut(other)),
                (soon, Fault::DamageRelayLogs(one)),
                (20, Fault::NodeDies(Some(primary), time)),
            ],
            // A primary that has begun to wait for more hears no more of it.
            _ => vec![
                (0, Fault::Scale(5)),
                (
                    time - 14_000,
                    Fault::CutFromOperators(Some(primary), Direction::To, 60_000),
                ),
                (2_000, Fault::OperatorsDie(60_000)),
                (50, Fault::KillMysqld(Some(primary))),
            ],
        }
    }

    fn restart_without_replicas(&self, primary: Ordinal, then: u64) -> Vec<(u64, Fault)> {
        self.ordinals()
            .filter(|ordinal| *ordinal != primary)
            .map(|ordinal| (0, Fault::NodeDies(Some(ordinal), 45_000)))
            .chain([(then, Fault::KillMysqld(Some(primary)))])
            .collect()
    }

    fn interrupted_recovery(&self, primary: Ordinal) -> Vec<(u64, Fault)> {
        self.ordinals()
            .filter(|ordinal| *ordinal != primary)
            .map(|other| {
                (
                    0,
                    Fault::CutFromOperators(Some(other), Direction::Both, 5_500),
                )
            })
            .chain([
                (0, Fault::Isolate(Some(primary), Direction::Both, 5_000)),
                (1_000, Fault::KillMysqld(Some(primary))),
                (4_900, Fault::KillMysqld(Some(primary))),
            ])
            .collect()
    }
}
