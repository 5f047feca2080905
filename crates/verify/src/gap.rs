//! Measures client-visible write downtime as the interval between successful probes.

use super::record::{History, PROBE};

/// An interval without a successful probe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Gap {
    /// The wall-clock time of the last success before the gap.
    pub from_micros: u64,
    /// The wall-clock time of the first success after the gap.
    pub until_micros: u64,
}

impl Gap {
    /// Returns the duration of the gap.
    pub fn milliseconds(&self) -> u64 {
        (self.until_micros - self.from_micros) / 1000
    }
}

/// Returns the wall-clock completion times of successful probes, in order.
pub fn good_probes(history: &History) -> Vec<u64> {
    let probes = history
        .acknowledged()
        .filter(|(attempt, _)| attempt.client == PROBE);
    let mut good: Vec<u64> = probes
        .map(|(attempt, _)| history.on_the_wall(attempt.ended_micros))
        .collect();
    good.sort_unstable();
    good
}

/// Returns the longest gap that overlaps the given wall-clock interval, or `None` if no such gap
/// has a successful probe at both ends.
pub fn write_gap(history: &History, since_micros: u64, until_micros: u64) -> Option<Gap> {
    let good = good_probes(history);
    let gaps = good.windows(2).map(|pair| Gap {
        from_micros: pair[0],
        until_micros: pair[1],
    });
    let near = gaps.filter(|gap| gap.until_micros > since_micros && gap.from_micros < until_micros);
    near.max_by_key(|gap| gap.until_micros - gap.from_micros)
}

/// Returns the longest time without a successful probe in the whole history, in milliseconds. An
/// ongoing outage counts too.
pub fn longest_without_write(history: &History) -> Option<u64> {
    let ended = history.attempts.iter().map(|attempt| attempt.ended_micros);
    let (begin, end) = (history.on_the_wall(0), history.on_the_wall(ended.max()?));
    let mut moments = good_probes(history);
    moments.insert(0, begin);
    moments.push(end);
    let gaps = moments
        .windows(2)
        .map(|pair| pair[1].saturating_sub(pair[0]));
    gaps.max().map(|micros| micros / 1000)
}

#[cfg(test)]
mod tests {
    use super::super::record::{Answer, Attempt};
    use super::*;

    fn probes(good: &[u64]) -> History {
        let attempt = |at: &u64| Attempt {
            id: *at,
            client: PROBE,
            started_micros: at - 1,
            ended_micros: *at,
            answer: Answer::Acknowledged {
                server: "a".into(),
                gtid: None,
            },
            link: None,
        };
        let mut history = History::of(good.iter().map(attempt).collect());
        history.wall_micros = Some(1000);
        history
    }

    #[test]
    fn the_gap_is_between_the_last_good_probe_and_the_next() {
        let gap = write_gap(&probes(&[10, 20, 30, 90, 100]), 1035, 2000);
        assert_eq!(
            gap,
            Some(Gap {
                from_micros: 1030,
                until_micros: 1090
            })
        );
    }

    #[test]
    fn a_gap_before_the_fault_is_not_its_gap() {
        let gap = write_gap(&probes(&[10, 60, 70, 90, 100]), 1065, 2000);
        assert_eq!(
            gap,
            Some(Gap {
                from_micros: 1070,
                until_micros: 1090
            })
        );
    }

    #[test]
    fn without_a_good_probe_after_the_fault_nothing_is_known() {
        assert_eq!(write_gap(&probes(&[10, 20]), 1030, 2000), None);
    }

    #[test]
    fn refused_writes_and_other_clients_do_not_end_a_gap() {
        let mut history = probes(&[10, 90]);
        let mut other = history.attempts[0].clone();
        (other.client, other.ended_micros) = (1, 50);
        let mut refused = history.attempts[0].clone();
        (refused.ended_micros, refused.answer) = (60, Answer::Failed { why: String::new() });
        history.attempts.extend([other, refused]);
        assert_eq!(
            write_gap(&history, 1020, 2000).map(|gap| gap.until_micros),
            Some(1090)
        );
    }

    #[test]
    fn an_outage_that_has_not_ended_counts() {
        let mut history = probes(&[1_000, 2_000]);
        let mut refused = history.attempts[0].clone();
        (refused.ended_micros, refused.answer) = (9_000, Answer::Unknown { why: String::new() });
        history.attempts.push(refused);
        assert_eq!(longest_without_write(&history), Some(7));
        assert_eq!(longest_without_write(&probes(&[])), None);
    }
}
