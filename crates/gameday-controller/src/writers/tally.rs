//! Computes write statistics from a history that may still be growing.

use api::Writes;
use gameday::observed::Tally;
use jiff::Timestamp;
use verify::{Answer, Attempt, History, PROBE};

/// A shorter gap reflects the probe interval and is not an outage.
const OUTAGE_MICROS_MIN: u64 = 1_000_000;

/// Converts to Unix microseconds, the unit of the history.
pub(crate) fn micros(at: Timestamp) -> u64 {
    u64::try_from(at.as_microsecond()).unwrap_or_default()
}

fn moment(micros: u64) -> Option<Timestamp> {
    Timestamp::from_microsecond(i64::try_from(micros).ok()?).ok()
}

/// Summarizes the attempts that completed at or after `since`, or all attempts if it is `None`.
pub(crate) fn tally(history: &History, since: Option<Timestamp>, now: Timestamp) -> Tally {
    let since = since.map(micros).unwrap_or_default();
    let at = |attempt: &Attempt| history.on_the_wall(attempt.ended_micros);
    // Attempts are ordered by completion time, so the scan can stop at the first older one.
    let recent = history.attempts.iter().rev();
    let recent = recent.take_while(|attempt| at(attempt) >= since);
    let (mut writes, mut good) = (Writes::default(), Vec::new());
    for attempt in recent {
        writes.attempted += 1;
        match &attempt.answer {
            Answer::Acknowledged { .. } => writes.acknowledged += 1,
            Answer::Unknown { .. } => writes.unknown += 1,
            Answer::Failed { .. } => {}
        }
        if attempt.client == PROBE && attempt.is_acknowledged() {
            good.push(at(attempt));
        }
    }
    let acknowledged = history.attempts.iter().rev();
    let last = acknowledged
        .clone()
        .find(|one| one.is_acknowledged())
        .map(at);
    // The outage may have started before `since`.
    let older = acknowledged.skip(usize::try_from(writes.attempted).unwrap_or(usize::MAX));
    let mut probes = older.filter(|one| one.client == PROBE && one.is_acknowledged());
    good.push(probes.next().map_or(history.on_the_wall(0), at));
    good.reverse();
    let (length, end) = longest(&good, micros(now));
    writes.unavailable_milliseconds = length / 1000;
    Tally {
        last_acknowledged: last.and_then(moment),
        writes,
        available_again: end.filter(|_| length >= OUTAGE_MICROS_MIN).and_then(moment),
    }
}

/// Returns the longest gap between successful probes and its end, which is `None` if ongoing.
fn longest(good: &[u64], now: u64) -> (u64, Option<u64>) {
    let ended = good
        .windows(2)
        .map(|pair| (pair[1].saturating_sub(pair[0]), Some(pair[1])));
    let lasting = good.last().map(|last| (now.saturating_sub(*last), None));
    let all = ended.chain(lasting);
    all.max_by_key(|(length, _)| *length).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use verify::{Keeper, More};

    use super::*;

    const SECOND: u64 = 1_000_000;

    fn second(number: u64) -> Timestamp {
        moment(number * SECOND).unwrap()
    }

    /// One probe per second from second 1: `+` is acknowledged, `?` unknown and `!` failed.
    fn history(answers: &str) -> History {
        let mut keeper = Keeper::begin(None, None, 0).unwrap();
        for (number, answer) in (1..).zip(answers.chars()) {
            let why = String::new();
            let answer = match answer {
                '+' => Answer::Acknowledged {
                    server: "a".to_owned(),
                    gtid: None,
                },
                '?' => Answer::Unknown { why },
                _ => Answer::Failed { why },
            };
            let attempt = Attempt {
                id: number,
                client: PROBE,
                started_micros: number * SECOND,
                ended_micros: number * SECOND,
                answer,
                link: None,
            };
            keeper.keep(attempt, More::Later).unwrap();
        }
        keeper.end().unwrap()
    }

    fn writes([attempted, acknowledged, unknown, unavailable]: [u64; 4]) -> Writes {
        Writes {
            attempted,
            acknowledged,
            unknown,
            unavailable_milliseconds: unavailable,
            lost: None,
        }
    }

    #[test]
    fn an_outage_is_from_the_last_good_write_before_it_to_the_next() {
        let tally = tally(&history("+++?!!+++"), Some(second(4)), second(10));
        assert_eq!(
            tally,
            Tally {
                last_acknowledged: Some(second(9)),
                writes: writes([6, 3, 1, 4000]),
                available_again: Some(second(7)),
            }
        );
    }

    #[test]
    fn an_outage_that_lasts_counts_and_has_no_end() {
        let tally = tally(&history("++??"), Some(second(2)), second(12));
        assert_eq!(tally.writes, writes([3, 1, 2, 10_000]));
        assert_eq!(tally.available_again, None);
        assert_eq!(tally.last_acknowledged, Some(second(2)));
    }

    #[test]
    fn an_outage_before_the_drill_is_not_the_drills() {
        let all = tally(&history("+!!!!++++"), None, second(9));
        assert_eq!(all.writes.unavailable_milliseconds, 5000);
        let since = tally(&history("+!!!!++++"), Some(second(8)), second(9));
        assert_eq!(since.writes, writes([2, 2, 0, 1000]));
    }

    #[test]
    fn nobody_who_never_got_an_answer_says_when() {
        let tally = tally(&history("!!"), None, second(3));
        assert_eq!(tally.last_acknowledged, None);
        assert_eq!(tally.writes, writes([2, 0, 0, 3000]));
    }
}
