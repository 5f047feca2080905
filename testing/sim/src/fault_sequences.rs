//! Numbered fault sequences that random generation would rarely produce. A mutant selects one with
//! its `story` key.

use katazuke_core::record::Ordinal;

use crate::faults::{Direction, Fault};
use crate::in_use::Work;
use crate::shutdown::NOTICE_MS_MAX;
use crate::signals::Recipient;
use crate::world::Simulation;

/// Seeds choose among this many sequences. Later ones run only on request, so that existing seeds
/// stay reproducible.
pub(crate) const RANDOM_SEQUENCE_COUNT: u32 = 17;
/// On request, these sequences run with agents of 0.5.0, under which a signal begins a shutdown.
pub(crate) const UNGUARDED_SEQUENCES: [u32; 5] = [0, 8, 27, 28, 32];
/// These run only with current agents.
pub(crate) const GUARDED_SEQUENCES: [u32; 3] = [29, 30, 31];

impl Simulation {
    /// Returns the faults of a sequence, starting at `at`.
    pub(crate) fn fault_sequence(&mut self, number: u32, at: u64) -> Vec<(u64, Fault)> {
        let time = self.random_between(6_000, 30_000);
        let other = Ordinal(self.rng.u32(0..self.config.replicas));
        let primary = self.api.record.primary_ordinal().unwrap_or(Ordinal(0));
        let faults = match number {
            // Unreported commits without acknowledgement, then a failover (fact 5).
            0 => vec![
                (0, Fault::Isolate(None, Direction::Both, time)),
                (1_500, Fault::Signal(Some(primary), Recipient::Mysqld)),
                (200, Fault::NodeDies(Some(primary), time)),
            ],
            // Unacknowledged transactions exist only in relay logs on the old primary's side of a
            // partition.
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
            // The primary fails, then the candidate.
            3 => vec![
                (0, Fault::KillMysqld(None)),
                (120, Fault::KillMysqld(Some(other))),
                (200, Fault::NodeDies(None, time)),
            ],
            // A power loss drops unapplied, unsynced relay logs, then the only disk with those
            // transactions is lost.
            4 => self
                .ordinals()
                .filter(|ordinal| *ordinal != primary)
                .map(|ordinal| (0, Fault::StallApplier(ordinal, time)))
                .chain([
                    (900, Fault::NodeDies(Some(other), 400)),
                    (10, Fault::NodeDies(Some(primary), time)),
                ])
                .collect(),
            // The primary changes twice, while a former member is cut off.
            5 => vec![
                (0, Fault::Partition(1 << other.0, 18_000)),
                (300, Fault::KillMysqld(Some(primary))),
                (8_000, Fault::KillMysqld(None)),
            ],
            _ => self.extended_sequence(number, primary, other),
        };
        // Leave time for a long sequence.
        let mut at = if number == 20 { at / 20 } else { at };
        faults
            .into_iter()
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
        let delay = self.random_between(20, 400);
        match number {
            // The primary becomes unreachable during a switchover.
            6 => vec![
                (0, Fault::Switchover(None)),
                (
                    delay,
                    Fault::CutFromOperators(Some(primary), Direction::Both, time),
                ),
            ],
            // Successive primaries lose their nodes.
            7 => vec![
                (0, Fault::NodeDies(None, time)),
                (delay * 5, Fault::NodeDies(None, time)),
                (delay * 5, Fault::NodeDies(None, time)),
            ],
            // Commits without acknowledgement while no agent is alive to record them.
            8 => vec![
                (0, Fault::Isolate(Some(primary), Direction::Both, time)),
                (1_500, Fault::Signal(Some(primary), Recipient::Mysqld)),
                (0, Fault::KillAgent(Some(primary))),
                (delay * 20, Fault::KillMysqld(Some(primary))),
            ],
            // A host name resolves to a new container while the old one still runs.
            9 => vec![
                (0, Fault::ForceDelete(Some(other))),
                (delay * 7, Fault::NodeDies(Some(primary), time)),
            ],
            // No replica is electable, so the primary starts to recover waiting commits;
            // a replica becomes electable before recovery ends (fact 2).
            10 => self.interrupted_recovery(primary),
            // The primary's mysqld dies with no operator leader and resumes autonomously.
            11 => vec![
                (0, Fault::OperatorsDie(time + 12_000)),
                (time / 4, Fault::KillMysqld(None)),
            ],
            // The same, but the operator leader returns during the resume.
            12 => vec![
                (0, Fault::OperatorsDie(10_000 + time / 8)),
                (0, Fault::KillMysqld(None)),
                (9_000, Fault::CutFromOperators(None, Direction::Both, time)),
                (400, Fault::KillMysqld(Some(other))),
            ],
            // The primary restarts with no semi-sync replica available.
            13 => self.restart_without_replicas(primary, time / 4),
            // A member is unreachable until it is fenced at the source. It either keeps
            // acknowledging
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
            // or returns with its ACKs on.
            15 => vec![
                (0, Fault::Isolate(Some(other), Direction::Both, 38_000)),
                (
                    0,
                    Fault::CutFromOperators(Some(other), Direction::Both, 36_000),
                ),
            ],
            17..=32 => self.mutant_sequence(number, primary),
            // A former leader acts late.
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
        let delay = self.random_between(400, 3_000);
        let cut = |of: Ordinal| Fault::CutLink(Some(of), primary, Direction::Both, time);
        let shut_down = |of: Ordinal, away_ms: u64| Fault::NodeShutsDown {
            victim: Some(of),
            grace_ms: 4_000,
            away_ms,
        };
        match number {
            // The only replica with an acknowledged transaction has not applied it.
            17 => vec![
                (0, Fault::StallApplier(one, time)),
                (0, cut(other)),
                (delay, Fault::KillMysqld(Some(primary))),
            ],
            // A former primary returns while its former members try to reconnect to it.
            18 => vec![(0, Fault::Partition(1 << primary.0, 2_000 + delay * 2))],
            // Semi-sync is disabled on a primary without replicas.
            19 => vec![
                (0, Fault::Partition(1 << primary.0, time)),
                (delay, Fault::SemiSyncOff(Some(primary))),
                (delay * 2, Fault::KillMysqld(Some(primary))),
            ],
            // A locked-out replica keeps reconnecting while its source restarts autonomously.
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
                (delay, cut(one)),
                (10, Fault::KillMysqld(Some(one))),
                (4_500, Fault::NodeDies(Some(primary), time)),
            ],
            // A member loses its page cache and must be recorded with its new incarnation.
            22 => vec![
                (0, cut(other)),
                (0, Fault::StallApplier(one, time)),
                (delay, Fault::NodeDies(Some(one), 300)),
                (delay * 2, Fault::NodeDies(Some(primary), time)),
            ],
            // The agent dies repeatedly during a rollback.
            23 => vec![
                (0, Fault::Isolate(Some(primary), Direction::To, 5_000)),
                (700, Fault::KillMysqld(Some(primary))),
                (700 + delay, Fault::KillAgent(Some(primary))),
                (300 + delay, Fault::KillAgent(Some(primary))),
            ],
            // A restart truncates acknowledged transactions from a relay log, then the primary
            // dies.
            25 => vec![
                (0, Fault::StallApplier(one, time)),
                (0, cut(other)),
                (delay, Fault::DamageRelayLogs(one)),
                (20, Fault::NodeDies(Some(primary), time)),
            ],
            // The primary's Pod is deleted while commits wait, and stays away.
            26 => vec![
                (0, cut(one)),
                (0, cut(other)),
                (0, Fault::Work(Work::Cordon(primary, 60_000))),
                (0, Fault::OperatorsDie(16_000 + delay)),
                (delay, Fault::Delete(Some(primary))),
            ],
            // A shutdown confirms waiting commits, and the operators hear only of its beginning.
            27 => vec![
                (0, cut(one)),
                (0, cut(other)),
                (delay, Fault::Signal(Some(primary), Recipient::Mysqld)),
                (
                    0,
                    Fault::CutFromOperators(Some(primary), Direction::Both, time),
                ),
            ],
            // The container is killed during such a shutdown, after the agent has reported it.
            28 => vec![
                (0, cut(one)),
                (0, cut(other)),
                (delay, Fault::Signal(Some(primary), Recipient::Mysqld)),
                (NOTICE_MS_MAX + 10, Fault::KillAgent(Some(primary))),
            ],
            // mysqld is signaled before any report shows its waiting commit, and killed a second later.
            29 | 32 => vec![
                (0, cut(one)),
                (0, cut(other)),
                (100, Fault::Signal(Some(primary), Recipient::Mysqld)),
                (1_000, Fault::KillAgent(Some(primary))),
            ],
            // The kill overtakes the agent's reaction to the signal.
            30 => vec![
                (0, cut(one)),
                (0, cut(other)),
                (delay, Fault::Signal(Some(primary), Recipient::Mysqld)),
                (0, Fault::KillAgent(Some(primary))),
            ],
            // All nodes shut down without an operator. The primary's is the last, also to return.
            31 => vec![
                (0, Fault::OperatorsDie(8_000)),
                (0, shut_down(one, 4_000)),
                (0, shut_down(other, 4_000)),
                (delay / 3, shut_down(primary, 15_000 + time)),
            ],
            // The primary is cut off while k is being raised.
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
