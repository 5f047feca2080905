//! Compares a standby primary with its source, from successive samples of both.

use std::time::Duration;

use gtid::{GtidSet, Uuid};
use wire::source::SourceState;

use super::channel::ChannelStatus;

/// A read-only source must stay unchanged for this long. That outlasts the moment in a switchover
/// of another cluster at which its old primary is read-only but not yet offline.
const READ_ONLY_CONFIRMATION: Duration = Duration::from_secs(1);
/// A source sends transactions before it commits them, so a shorter difference is normal.
const DIVERGENCE_CONFIRMATION: Duration = Duration::from_secs(3);
const LAG_STEP_SECONDS: u64 = 10;

/// One reading of the standby, followed by one of the source.
#[derive(Debug, Clone)]
pub(super) struct Sample {
    /// The time since the monitor started.
    pub(super) at: Duration,
    pub(super) executed: GtidSet,
    pub(super) channel: Option<ChannelStatus>,
    pub(super) source_uuid: Uuid,
    /// Read-only, online and without a running applier. Read before `source_executed`.
    pub(super) is_source_frozen: bool,
    pub(super) source_executed: GtidSet,
}

impl Sample {
    /// The standby's transactions that came from the source's former primaries, and that the
    /// source lacks. Those of its current server may still be waiting for acknowledgements, and
    /// those of the standby's own servers change no data.
    fn extra_gtids(&self) -> GtidSet {
        let extra = self.executed.subtract(&self.source_executed);
        let retrieved = self.channel.iter().flat_map(|it| it.retrieved.uuids());
        let uuids = self.source_executed.uuids().chain(retrieved);
        uuids
            .filter(|uuid| *uuid != self.source_uuid)
            .fold(GtidSet::new(), |all, uuid| all.union(&extra.only(uuid)))
    }
}

/// What earlier samples on the same connection have shown.
#[derive(Debug, Default)]
pub(super) struct History {
    /// The frozen source's GTIDs, and since when they are unchanged.
    frozen: Option<(GtidSet, Duration)>,
    /// Extra GTIDs that every sample has shown since that time.
    extra: Option<(GtidSet, Duration)>,
}

impl History {
    /// Adds a sample and classifies it. `obstacles` explains a channel that was not started.
    pub(super) fn classify(&mut self, sample: &Sample, obstacles: Option<String>) -> SourceState {
        let (at, extra) = (sample.at, sample.extra_gtids());
        let unchanged = self
            .frozen
            .take()
            .filter(|(gtids, _)| *gtids == sample.source_executed);
        self.frozen = sample
            .is_source_frozen
            .then(|| unchanged.unwrap_or_else(|| (sample.source_executed.clone(), at)));
        let persistent = self.extra.take().filter(|(gtids, _)| extra.contains(gtids));
        self.extra = persistent.or_else(|| (!extra.is_empty()).then(|| (extra.clone(), at)));
        let has_lasted = |entry: &Option<(GtidSet, Duration)>, duration| {
            entry
                .as_ref()
                .is_some_and(|(_, since)| at >= *since + duration)
        };
        if has_lasted(&self.extra, DIVERGENCE_CONFIRMATION) {
            return SourceState::Diverged { gtids: extra };
        }
        if let Some(message) = obstacles {
            return SourceState::Stopped { message };
        }
        let has_everything = sample.executed.contains(&sample.source_executed) && extra.is_empty();
        if has_everything && has_lasted(&self.frozen, READ_ONLY_CONFIRMATION) {
            return SourceState::CaughtUp;
        }
        match &sample.channel {
            Some(channel) if channel.receiver == "Yes" && channel.is_applying => {
                match sample.is_source_frozen {
                    true => SourceState::CatchingUp,
                    false => SourceState::Following,
                }
            }
            Some(ChannelStatus {
                error: Some(error), ..
            }) => SourceState::Stopped {
                message: error.clone(),
            },
            Some(_) | None => SourceState::Connecting,
        }
    }
}

/// Rounds down to 0, 10, 20, 40 and so on, because every change causes a status update.
pub(super) fn round_lag(seconds: u64) -> u64 {
    let steps = (seconds / LAG_STEP_SECONDS).checked_ilog2();
    steps.map_or(0, |exponent| LAG_STEP_SECONDS << exponent)
}

#[cfg(test)]
mod tests {
    use super::*;
    use SourceState::{CatchingUp, CaughtUp, Diverged, Following};

    /// `a` is the source's former primary, `b` its current one and `c` the standby primary.
    fn set(text: &str) -> GtidSet {
        let expand = |part: &str| {
            let (digit, range) = part.split_at(1);
            [8, 4, 4, 4, 12]
                .map(|length| digit.repeat(length))
                .join("-")
                + range
        };
        text.split(',')
            .map(expand)
            .collect::<Vec<_>>()
            .join(",")
            .parse()
            .unwrap()
    }

    /// Each sample has the standby's GTIDs, the source's, and whether the source is frozen.
    fn classify_each_second(samples: &[(&str, &str, bool)]) -> Vec<SourceState> {
        let mut history = History::default();
        let classify = |(&(executed, source, is_source_frozen), second): (&(_, _, _), u64)| {
            let sample = Sample {
                at: Duration::from_secs(second),
                executed: set(executed),
                channel: Some(ChannelStatus {
                    receiver: "Yes".to_owned(),
                    is_applying: true,
                    ..ChannelStatus::default()
                }),
                source_uuid: Uuid::from_bytes([0xbb; 16]),
                is_source_frozen,
                source_executed: set(source),
            };
            history.classify(&sample, None)
        };
        samples.iter().zip(0..).map(classify).collect()
    }

    #[test]
    fn caught_up_needs_an_unchanged_frozen_source_and_all_its_transactions() {
        let states = classify_each_second(&[
            ("b:1-5", "b:1-5", false),
            ("b:1-5", "b:1-5", true),
            ("b:1-6", "b:1-6", true),
            ("b:1-6", "b:1-7", true),
            ("b:1-6", "b:1-7", true),
            ("b:1-7,c:1", "b:1-7", true),
            ("b:1-7,c:1", "b:1-7", false),
        ]);
        let waiting = [CatchingUp, CatchingUp, CatchingUp, CatchingUp];
        assert_eq!(
            states,
            [&[Following][..], &waiting, &[CaughtUp, Following]].concat()
        );
    }

    #[test]
    fn only_lasting_transactions_of_a_former_source_primary_are_a_divergence() {
        let rolled_back = classify_each_second(&[("a:1-6,b:1-2", "a:1-5,b:1-2", true); 4]);
        let diverged = Diverged { gtids: set("a:6") };
        assert_eq!(rolled_back, [CatchingUp, CatchingUp, CatchingUp, diverged]);
        let uncommitted = classify_each_second(&[("a:1-5,b:1-3,c:1", "a:1-5,b:1-2", false); 5]);
        assert_eq!(uncommitted, vec![Following; 5]);
        let relayed = ["a:1-2", "a:1-3", "a:1-4", "a:1-5", "a:1-6", "a:1-7"];
        let relayed: Vec<_> = relayed.windows(2).map(|it| (it[1], it[0], false)).collect();
        assert_eq!(classify_each_second(&relayed), vec![Following; 5]);
    }

    #[test]
    fn rounds_lag_down() {
        assert_eq!(
            [0, 9, 10, 39, 40, 100].map(round_lag),
            [0, 0, 10, 20, 40, 80]
        );
    }
}
