//! Pure checks of a write history: lost writes, unexpected rows and changes of primary.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use super::history::{WriteHistory, WriteOutcome};

/// The result of comparing a history with one server's rows.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DurabilityCheck {
    pub attempted: usize,
    pub acknowledged: usize,
    pub unknown: usize,
    /// Writes that must be present but are missing. Any entry is a violation.
    pub lost: BTreeSet<u64>,
    /// Rows whose write failed or was never attempted. Any entry is a violation.
    pub unexpected: BTreeSet<u64>,
    /// The number of writes with an unknown outcome that are present. This is not a violation.
    pub recovered: usize,
}

impl DurabilityCheck {
    /// Compares the history with the IDs that are `present` on a server.
    pub fn compare(history: &WriteHistory, present: &BTreeSet<u64>) -> Self {
        let mut acknowledged = BTreeSet::new();
        let mut unknown = BTreeSet::new();
        for attempt in &history.attempts {
            match attempt.answer {
                WriteOutcome::Acknowledged { .. } => drop(acknowledged.insert(attempt.id)),
                WriteOutcome::Unknown { .. } => drop(unknown.insert(attempt.id)),
                WriteOutcome::Failed { .. } => {}
            }
        }
        let required = required_writes(history, &acknowledged, &unknown);
        let is_unexpected = |id: &&u64| !acknowledged.contains(*id) && !unknown.contains(*id);
        Self {
            attempted: history.attempts.len(),
            acknowledged: acknowledged.len(),
            unknown: unknown.len(),
            lost: required.difference(present).copied().collect(),
            unexpected: present.iter().filter(is_unexpected).copied().collect(),
            recovered: unknown.intersection(present).count(),
        }
    }

    /// Whether there are no lost writes or unexpected rows.
    pub fn is_consistent(&self) -> bool {
        self.lost.is_empty() && self.unexpected.is_empty()
    }
}

/// Returns the writes that must be present: acknowledged writes, and writes with an unknown outcome
/// that an acknowledged append has read.
fn required_writes(
    history: &WriteHistory,
    acknowledged: &BTreeSet<u64>,
    unknown: &BTreeSet<u64>,
) -> BTreeSet<u64> {
    let links = history
        .acknowledged_writes()
        .filter_map(|(attempt, _)| attempt.link);
    let read: BTreeSet<u64> = links.map(|link| link.previous).collect();
    let read = read.intersection(unknown).copied();
    acknowledged.iter().copied().chain(read).collect()
}

/// A period in which one server acknowledged writes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PrimaryTerm {
    /// The server's UUID.
    pub server: String,
    /// The latest possible start of the term, in microseconds since the history began.
    pub started_by_micros: u64,
}

/// Returns the provable sequence of primaries.
///
/// This is the longest chain of acknowledged writes in which each write started after the previous
/// one finished and was acknowledged by a different server. More terms than actual primaries
/// indicate split-brain. A change hidden by slow responses is not counted, so there are no false
/// positives.
pub fn primary_terms(history: &WriteHistory) -> Vec<PrimaryTerm> {
    let writes: Vec<_> = history.acknowledged_writes().collect();
    let mut order: Vec<usize> = (0..writes.len()).collect();
    order.sort_by_key(|index| writes[*index].0.started_micros);
    // In-flight writes, ordered by completion time.
    let mut waiting: BTreeMap<(u64, usize), Option<Rc<TermChain>>> = BTreeMap::new();
    // For each server, the longest chain of completed writes that ends on it.
    let mut longest: BTreeMap<&str, Rc<TermChain>> = BTreeMap::new();
    for index in order {
        let (attempt, server) = writes[index];
        let later = waiting.split_off(&(attempt.started_micros, 0));
        for ((ended, index), before) in std::mem::replace(&mut waiting, later) {
            extend_term_chain(&mut longest, writes[index].1, ended, before);
        }
        let others = longest
            .iter()
            .filter(|(name, _)| **name != server)
            .map(|(_, link)| link);
        let before = others.max_by_key(|link| link.length).cloned();
        waiting.insert((attempt.ended_micros, index), before);
    }
    for ((ended, index), before) in waiting {
        extend_term_chain(&mut longest, writes[index].1, ended, before);
    }
    let last = longest.into_values().max_by_key(|link| link.length);
    let chain = std::iter::successors(last, |link| link.before.clone());
    let mut terms: Vec<PrimaryTerm> = chain.map(|link| link.term.clone()).collect();
    terms.reverse();
    terms
}

struct TermChain {
    term: PrimaryTerm,
    length: usize,
    before: Option<Rc<TermChain>>,
}

fn extend_term_chain<'a>(
    longest: &mut BTreeMap<&'a str, Rc<TermChain>>,
    server: &'a str,
    started_by_micros: u64,
    before: Option<Rc<TermChain>>,
) {
    let length = 1 + before.as_ref().map_or(0, |link| link.length);
    if longest.get(server).is_none_or(|link| link.length < length) {
        let term = PrimaryTerm {
            server: server.to_owned(),
            started_by_micros,
        };
        let chain = TermChain {
            term,
            length,
            before,
        };
        longest.insert(server, Rc::new(chain));
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::history::WriteAttempt;
    use super::*;

    /// Parses lines such as "7 a 10-20": write 7, acknowledged by server a, from time 10 to 20. In
    /// place of the server, `?` means an unknown outcome and `!` a failure.
    fn parse_history(lines: &[&str]) -> WriteHistory {
        let attempts = lines.iter().map(|line| {
            let words: Vec<&str> = line.split([' ', '-']).collect();
            let number = |at: usize| words[at].parse().unwrap();
            let answer = match words[1] {
                "?" => WriteOutcome::Unknown { why: String::new() },
                "!" => WriteOutcome::Failed { why: String::new() },
                server => WriteOutcome::Acknowledged {
                    server: server.to_owned(),
                    gtid: None,
                },
            };
            let started_micros = number(2);
            let ended_micros = number(3);
            WriteAttempt {
                id: number(0),
                client: 1,
                started_micros,
                ended_micros,
                answer,
                link: None,
            }
        });
        WriteHistory::from_attempts(attempts.collect())
    }

    fn primary_sequence(lines: &[&str]) -> String {
        primary_terms(&parse_history(lines))
            .into_iter()
            .map(|term| term.server)
            .collect()
    }

    #[test]
    fn missing_acknowledged_write_is_lost() {
        let history = parse_history(&["1 a 0-1", "2 a 1-2", "3 ? 2-3", "4 ? 3-4", "5 ! 4-5"]);
        let verdict = DurabilityCheck::compare(&history, &BTreeSet::from([1, 3]));
        assert_eq!(
            verdict,
            DurabilityCheck {
                attempted: 5,
                acknowledged: 2,
                unknown: 2,
                lost: BTreeSet::from([2]),
                unexpected: BTreeSet::new(),
                recovered: 1,
            }
        );
        assert!(!verdict.is_consistent());
    }

    #[test]
    fn failed_or_unattempted_row_is_unexpected() {
        let verdict = DurabilityCheck::compare(
            &parse_history(&["1 a 0-1", "5 ! 4-5"]),
            &BTreeSet::from([1, 5, 9]),
        );
        assert_eq!(verdict.unexpected, BTreeSet::from([5, 9]));
        assert!(!verdict.is_consistent());
    }

    #[test]
    fn a_change_of_primary_is_two_terms() {
        assert_eq!(
            primary_sequence(&["1 a 0-1", "2 a 1-2", "3 b 5-6", "4 b 6-7"]),
            "ab"
        );
    }

    #[test]
    fn late_response_does_not_add_term() {
        assert_eq!(primary_sequence(&["1 a 0-1", "2 b 3-4", "3 a 1-9"]), "ab");
        assert_eq!(
            primary_sequence(&["1 b 1-1", "2 a 0-14", "3 b 21-21"]),
            "ab"
        );
    }

    #[test]
    fn split_brain_produces_extra_terms() {
        assert_eq!(
            primary_sequence(&["1 a 0-1", "2 b 2-3", "3 a 4-5", "4 b 6-7"]),
            "abab"
        );
    }

    #[test]
    fn a_server_may_become_primary_again() {
        assert_eq!(primary_sequence(&["1 a 0-1", "2 b 2-3", "3 a 8-9"]), "aba");
    }

    proptest! {
        #[test]
        fn sequential_primaries_produce_no_extra_terms(
            lengths in proptest::collection::vec(1u64..50, 1..8),
            writes in proptest::collection::vec((0u64..400, 0u64..30, 0u64..30), 0..60),
        ) {
            let server_at = |at: u64| {
                let mut end = 0;
                lengths.iter().position(|length| { end += length; at < end })
                    .unwrap_or(lengths.len() - 1) % 3
            };
            let mut attempts: Vec<WriteAttempt> = writes.iter().zip(0..).map(|((at, before, after), id)| {
                WriteAttempt {
                    id,
                    client: 1,
                    started_micros: at.saturating_sub(*before),
                    ended_micros: at + after,
                    answer: WriteOutcome::Acknowledged { server: server_at(*at).to_string(), gtid: None },
                    link: None,
                }
            }).collect();
            attempts.sort_by_key(|attempt| attempt.ended_micros);
            let history = WriteHistory::from_attempts(attempts);
            prop_assert!(primary_terms(&history).len() <= lengths.len());
        }

        #[test]
        fn server_without_data_loss_passes(
            answers in proptest::collection::vec((0u8..3, any::<bool>()), 0..50),
        ) {
            let attempts: Vec<WriteAttempt> = answers.iter().zip(0..).map(|((kind, _), id)| WriteAttempt {
                id,
                client: 1,
                started_micros: id,
                ended_micros: id + 1,
                answer: match kind {
                    0 => WriteOutcome::Acknowledged { server: "a".into(), gtid: None },
                    1 => WriteOutcome::Unknown { why: String::new() },
                    _ => WriteOutcome::Failed { why: String::new() },
                },
                link: None,
            }).collect();
            let is_present = |(kind, committed): &(u8, bool)| *kind == 0 || (*kind == 1 && *committed);
            let present: BTreeSet<u64> =
                (0..).zip(&answers).filter(|(_, row)| is_present(row)).map(|(id, _)| id).collect();
            let history = WriteHistory::from_attempts(attempts);
            prop_assert!(DurabilityCheck::compare(&history, &present).is_consistent());
            // Removing any acknowledged row must be detected.
            for (id, (kind, _)) in (0..).zip(&answers) {
                let mut remaining = present.clone();
                remaining.remove(&id);
                prop_assert_eq!(DurabilityCheck::compare(&history, &remaining).is_consistent(), *kind != 0);
            }
        }
    }
}
