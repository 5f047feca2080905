//! Records which times a search has covered, so that an incomplete search never looks like one
//! that found nothing.

use std::ops::RangeInclusive;

use gtid::GtidSet;
use jiff::{SignedDuration, Timestamp};
use recovery::search::Report;

use super::TIME_RESOLUTION;
use crate::{
    catalog::Catalog,
    error::BackupError,
    format::segment::{BreakKind, SegmentHeader},
};

/// An idle cluster's archive advances once a minute.
const USUAL_DELAY: SignedDuration = SignedDuration::from_mins(2);
const LISTED_PERIODS_MAX: usize = 20;

#[derive(Default)]
pub(super) struct Coverage {
    since: Timestamp,
    until: Timestamp,
    /// The oldest segment and its start, if the range begins with it.
    archive_start: Option<(u64, Timestamp)>,
    /// The end of the last readable segment.
    position: Option<Timestamp>,
    /// The first failure since then.
    failure: Option<String>,
    last_failed_segment: Option<u64>,
    unsearched: Vec<String>,
    notes: Vec<String>,
}

impl Coverage {
    pub(super) fn new(
        period: &RangeInclusive<Timestamp>,
        previous: Option<&SegmentHeader>,
    ) -> Self {
        Self {
            since: *period.start(),
            until: *period.end(),
            position: previous.map(|it| it.complete_until),
            ..Self::default()
        }
    }

    pub(super) fn add_failure(&mut self, sequence: u64, error: &BackupError) {
        self.last_failed_segment = Some(sequence);
        self.failure
            .get_or_insert_with(|| error.to_problem().message);
    }

    pub(super) fn add_searched(&mut self, header: &SegmentHeader) {
        let last_break = header.last_break;
        let own_break = (last_break.sequence == header.sequence).then_some(last_break.kind);
        if let Some(cause) = self.failure.take() {
            self.skip_to(header.starts_after, &cause);
        } else if self.position.is_none() {
            self.archive_start = Some((header.sequence, header.starts_after));
        } else if own_break == Some(BreakKind::Gap) {
            self.skip_to(
                header.starts_after,
                "The archive has a gap, because binary logs were purged before they were archived.",
            );
        }
        if own_break == Some(BreakKind::Fork) {
            self.notes.push(format!(
                "At {:.0}, the cluster continued without some archived transactions. Matches \
                 among them are marked as lost.",
                last_break.time
            ));
        }
        self.position = Some(header.complete_until);
    }

    fn skip_to(&mut self, end: Timestamp, cause: &str) {
        let from = self.position.unwrap_or(self.since).max(self.since);
        let until = end.min(self.until);
        if from.duration_since(until) > TIME_RESOLUTION {
            return;
        }
        let count = self.unsearched.len();
        if count < LISTED_PERIODS_MAX {
            self.unsearched
                .push(format!("From {from:.0} to {until:.0}. {cause}"));
        } else if count == LISTED_PERIODS_MAX {
            self.unsearched
                .push(format!("Further periods after {from:.0}."));
        }
    }

    /// The transactions of each backup from which the archive leads into this segment.
    pub(super) fn restore_bases(&self, catalog: &Catalog, header: &SegmentHeader) -> Vec<GtidSet> {
        let archived = header.after();
        let manifests = catalog.backups.iter().map(|it| &it.manifest);
        manifests
            .filter(|it| Some(it.first_segment) > self.last_failed_segment)
            .filter(|it| it.gtids.contains(&header.base) && archived.contains(&it.gtids))
            .map(|it| it.gtids.clone())
            .collect()
    }

    /// When this cluster began to archive, if the range starts earlier.
    pub(super) fn history_start(&self) -> Option<Timestamp> {
        let (sequence, start) = self.archive_start?;
        (sequence == 0 && start > self.since).then_some(start)
    }

    /// A range may exceed the archive. That makes a search incomplete if the archive has stopped
    /// advancing, or if it found nothing and older logs have expired.
    pub(super) fn finish(mut self, report: &mut Report) {
        let from = self
            .archive_start
            .map_or(self.since, |(_, it)| it.max(self.since));
        let until = self.position.map(|it| it.min(self.until));
        report.searched_until = until.filter(|it| from.duration_since(*it) <= TIME_RESOLUTION);
        report.searched_from = report.searched_until.and(Some(from));
        let mut limits = Vec::new();
        if let Some((sequence, start)) = self.archive_start.filter(|_| from > self.since) {
            let cause = match sequence {
                0 => "when archiving began. The range begins before this cluster's history",
                _ => "because older binary logs have expired",
            };
            limits.push((
                format!("The archive starts at {start:.0}, {cause}."),
                sequence > 0 && report.matched == 0,
            ));
        }
        if let Some(cause) = self.failure.take() {
            self.skip_to(self.until, &cause);
        } else if let Some(end) = until.filter(|it| *it < self.until) {
            let delay = SignedDuration::from_secs(self.until.as_second() - end.as_second());
            let is_stale = delay > USUAL_DELAY;
            let advice = if is_stale {
                "If the cluster still runs, check its Archiving condition"
            } else {
                "If the transaction is newer, search again shortly"
            };
            let text = format!(
                "The archive ends at {end:.0}, {delay:#} before the end of the range. {advice}."
            );
            limits.push((text, is_stale));
        }
        for (text, may_hide_matches) in limits {
            if report.searched_from.is_none() || may_hide_matches {
                self.unsearched.push(text);
            } else {
                self.notes.push(text);
            }
        }
        report.complete = self.unsearched.is_empty();
        report.unsearched = self.unsearched;
        report.notes.extend(self.notes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::format::{segment::Break, tests::at};

    #[test]
    fn a_gap_counts_only_within_the_range() {
        let previous = SegmentHeader {
            complete_until: at(10),
            ..SegmentHeader::default()
        };
        let gap = SegmentHeader {
            starts_after: at(20),
            complete_until: at(20),
            last_break: Break {
                sequence: 1,
                kind: BreakKind::Gap,
                time: at(20),
            },
            ..previous.successor()
        };
        let unsearched = |until| {
            let mut coverage = Coverage::new(&(at(5)..=at(until)), None);
            coverage.add_searched(&previous);
            coverage.add_searched(&gap);
            let mut report = Report::default();
            coverage.finish(&mut report);
            report.unsearched.concat()
        };
        assert_eq!(unsearched(9), "");
        let expected = "From 1970-01-01T00:00:10Z to 1970-01-01T00:00:15Z. The archive has a gap";
        assert!(unsearched(15).starts_with(expected));
    }
}
