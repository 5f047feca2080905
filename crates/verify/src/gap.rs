//! Measures downtime twice: the write gap between successful probes, and the longer period in which
//! clients that open new sessions meet errors or delays.

use super::history::{LOGIN_CLIENT, PROBE_CLIENT, WriteAttempt, WriteHistory};

/// A login and write that take this long count as stalled.
const STALLED_MICROS: u64 = 500_000;

/// An interval without a successful probe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct DowntimeInterval {
    /// The wall-clock time of the last success before the gap.
    pub from_micros: u64,
    /// The wall-clock time of the first success after the gap.
    pub until_micros: u64,
}

impl DowntimeInterval {
    pub fn milliseconds(&self) -> u64 {
        (self.until_micros - self.from_micros) / 1000
    }
}

/// Returns the wall-clock completion times of successful probes, in order.
pub fn successful_probe_times(history: &WriteHistory) -> Vec<u64> {
    let probes = history
        .acknowledged_writes()
        .filter(|(attempt, _)| attempt.client == PROBE_CLIENT);
    let mut successes: Vec<u64> = probes
        .map(|(attempt, _)| history.to_wall_micros(attempt.ended_micros))
        .collect();
    successes.sort_unstable();
    successes
}

/// Returns the longest gap that overlaps the given wall-clock interval, or `None` if no such gap
/// has a successful probe at both ends.
pub fn write_gap(
    history: &WriteHistory,
    since_micros: u64,
    until_micros: u64,
) -> Option<DowntimeInterval> {
    let successes = successful_probe_times(history);
    let gaps = successes.windows(2).map(|pair| DowntimeInterval {
        from_micros: pair[0],
        until_micros: pair[1],
    });
    let overlapping =
        gaps.filter(|gap| gap.until_micros > since_micros && gap.from_micros < until_micros);
    overlapping.max_by_key(|gap| gap.until_micros - gap.from_micros)
}

/// Returns the milliseconds from the start of the first failed or stalled attempt of the login probe
/// to the end of the last, among those that ended in the given wall-clock interval. `None` if the
/// login probe did not run.
pub fn application_downtime_ms(
    history: &WriteHistory,
    since_micros: u64,
    until_micros: u64,
) -> Option<u64> {
    let ended_at = |attempt: &WriteAttempt| history.to_wall_micros(attempt.ended_micros);
    let mut logins = history
        .attempts
        .iter()
        .filter(|attempt| {
            attempt.client == LOGIN_CLIENT
                && (since_micros..=until_micros).contains(&ended_at(attempt))
        })
        .peekable();
    logins.peek()?;
    let disrupted = logins.filter(|attempt| {
        !attempt.is_acknowledged()
            || attempt.ended_micros >= attempt.started_micros + STALLED_MICROS
    });
    let period = disrupted
        .map(|attempt| (attempt.started_micros, attempt.ended_micros))
        .reduce(|(from, until), (started, ended)| (from.min(started), until.max(ended)));
    Some(period.map_or(0, |(from, until)| until.saturating_sub(from) / 1000))
}

/// Returns the longest time without a successful probe in the whole history, in milliseconds. An
/// ongoing outage counts too.
pub fn longest_write_downtime_ms(history: &WriteHistory) -> Option<u64> {
    let end_times = history.attempts.iter().map(|attempt| attempt.ended_micros);
    let begin = history.to_wall_micros(0);
    let end = history.to_wall_micros(end_times.max()?);
    let mut times = successful_probe_times(history);
    times.insert(0, begin);
    times.push(end);
    times
        .windows(2)
        .map(|pair| pair[1].saturating_sub(pair[0]))
        .max()
        .map(|micros| micros / 1000)
}

#[cfg(test)]
mod tests {
    use super::super::history::WriteOutcome;
    use super::*;

    fn probe_history(successes: &[u64]) -> WriteHistory {
        let attempt = |at: &u64| WriteAttempt {
            id: *at,
            client: PROBE_CLIENT,
            started_micros: at - 1,
            ended_micros: *at,
            answer: WriteOutcome::Acknowledged {
                server: "a".into(),
                gtid: None,
            },
            link: None,
        };
        let mut history = WriteHistory::from_attempts(successes.iter().map(attempt).collect());
        history.wall_micros = Some(1000);
        history
    }

    #[test]
    fn gap_spans_consecutive_successful_probes() {
        let gap = write_gap(&probe_history(&[10, 20, 30, 90, 100]), 1035, 2000);
        assert_eq!(
            gap,
            Some(DowntimeInterval {
                from_micros: 1030,
                until_micros: 1090
            })
        );
    }

    #[test]
    fn ignores_gap_before_fault() {
        let gap = write_gap(&probe_history(&[10, 60, 70, 90, 100]), 1065, 2000);
        assert_eq!(
            gap,
            Some(DowntimeInterval {
                from_micros: 1070,
                until_micros: 1090
            })
        );
    }

    #[test]
    fn gap_is_unknown_until_probe_succeeds() {
        assert_eq!(write_gap(&probe_history(&[10, 20]), 1030, 2000), None);
    }

    #[test]
    fn refused_writes_and_other_clients_do_not_end_a_gap() {
        let mut history = probe_history(&[10, 90]);
        let mut other = history.attempts[0].clone();
        (other.client, other.ended_micros) = (1, 50);
        let mut refused = history.attempts[0].clone();
        (refused.ended_micros, refused.answer) = (60, WriteOutcome::Failed { why: String::new() });
        history.attempts.extend([other, refused]);
        assert_eq!(
            write_gap(&history, 1020, 2000).map(|gap| gap.until_micros),
            Some(1090)
        );
    }

    #[test]
    fn application_downtime_spans_successes_between_failed_and_stalled_logins() {
        let mut history = probe_history(&[1_000_000, 2_000_000, 3_000_000, 4_000_000, 5_000_000]);
        assert_eq!(application_downtime_ms(&history, 0, u64::MAX), None);
        for attempt in &mut history.attempts {
            attempt.client = LOGIN_CLIENT;
        }
        assert_eq!(application_downtime_ms(&history, 0, u64::MAX), Some(0));
        history.attempts[1].answer = WriteOutcome::Failed { why: String::new() };
        history.attempts[3].started_micros = 3_500_000;
        assert_eq!(application_downtime_ms(&history, 0, u64::MAX), Some(2_000));
        assert_eq!(
            application_downtime_ms(&history, 2_500_000, u64::MAX),
            Some(500)
        );
    }

    #[test]
    fn an_outage_that_has_not_ended_counts() {
        let mut history = probe_history(&[1_000, 2_000]);
        let mut refused = history.attempts[0].clone();
        (refused.ended_micros, refused.answer) =
            (9_000, WriteOutcome::Unknown { why: String::new() });
        history.attempts.push(refused);
        assert_eq!(longest_write_downtime_ms(&history), Some(7));
        assert_eq!(longest_write_downtime_ms(&probe_history(&[])), None);
    }
}
