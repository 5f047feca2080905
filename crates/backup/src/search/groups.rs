//! Divides the matches into groups, so that a routine change and a later mistake get separate
//! commands. A group's GTID set is exact or absent.

use std::collections::BTreeMap;

use gtid::{Gtid, GtidSet};
use jiff::{SignedDuration, Timestamp};
use recovery::search::{Group, Match, Report, RowCounts};

/// The longest pause that is assumed between the transactions of a batch.
const BATCH_PAUSE: SignedDuration = SignedDuration::from_mins(1);
const GROUPS_MAX: usize = 50;
/// Linux limits one argument to 128 KiB.
const SET_BYTES_MAX: usize = 100_000;
const TRANSACTIONS_PER_LENGTH_CHECK: u64 = 4096;

/// Matches that differ in these never share a group.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Class {
    pub(super) is_restorable: bool,
    /// An undecodable transaction matches every filter, so it may be unrelated.
    pub(super) is_decoded: bool,
    pub(super) is_statement: bool,
}

/// A match. That of an XA PREPARE joins its group later, unless it is rolled back.
pub(super) struct Member {
    pub(super) group: u64,
    /// Its position among all matches.
    pub(super) number: u64,
    pub(super) gtid: Gtid,
    pub(super) time: Timestamp,
    pub(super) rows: RowCounts,
}

struct Entry {
    group: Group,
    first_number: u64,
    gtids: Option<GtidSet>,
}

#[derive(Default)]
pub(super) struct Groups {
    entries: BTreeMap<u64, Entry>,
    current: u64,
    previous_match: Option<(Timestamp, Class)>,
    last_omitted: Option<(u64, Timestamp)>,
}

impl Groups {
    /// Returns the group of the next match.
    pub(super) fn assign(&mut self, time: Timestamp, class: Class) -> u64 {
        let previous = self.previous_match.replace((time, class));
        let continues = previous
            .is_some_and(|(at, it)| it == class && time.duration_since(at).abs() <= BATCH_PAUSE);
        self.current += u64::from(!continues);
        self.current
    }

    pub(super) fn add(&mut self, member: Member, describe: impl FnOnce() -> Match) {
        if self.last_omitted.is_some_and(|(id, _)| member.group <= id) {
            return;
        }
        let entry = self.entries.entry(member.group).or_insert_with(|| Entry {
            group: Group::default(),
            first_number: u64::MAX,
            gtids: Some(GtidSet::default()),
        });
        let group = &mut entry.group;
        if member.number < entry.first_number {
            entry.first_number = member.number;
            group.first = describe();
        }
        group.transactions += 1;
        group.until = group.until.max(member.time);
        group.rows = group.rows + member.rows;
        group.largest_rows = group.largest_rows.max(member.rows.total());
        if let Some(gtids) = &mut entry.gtids {
            gtids.insert(member.gtid);
            let is_due = group
                .transactions
                .is_multiple_of(TRANSACTIONS_PER_LENGTH_CHECK);
            if is_due && to_argument(gtids).is_none() {
                entry.gtids = None;
            }
        }
        if self.entries.len() > GROUPS_MAX {
            let oldest = self.entries.pop_first();
            self.last_omitted = oldest.map(|(id, it)| (id, it.group.until));
        }
    }

    pub(super) fn finish(self, report: &mut Report) {
        let groups = self.entries.into_values().map(|it| Group {
            gtids: it.gtids.as_ref().and_then(to_argument),
            ..it.group
        });
        report.groups = groups.collect();
        if let Some((_, time)) = self.last_omitted {
            report.notes.push(format!(
                "Only the newest {GROUPS_MAX} groups are shown. For earlier groups, search with \
                 --until {time}"
            ));
        }
    }
}

fn to_argument(gtids: &GtidSet) -> Option<String> {
    Some(gtids.to_string()).filter(|it| it.len() <= SET_BYTES_MAX)
}

/// Says where a group may be only a part of its batch.
pub(super) fn note_partial_batches(report: &mut Report) {
    let (Some(oldest), Some(newest)) = (report.groups.first(), report.groups.last()) else {
        return;
    };
    let end = report.searched_until.unwrap_or(report.until);
    let notes = [
        (oldest.first.time.duration_since(report.since) < BATCH_PAUSE).then_some(
            "The first group is close to the start of the range. If it is part of a batch, find \
             the batch's first transaction with an earlier --since.",
        ),
        (end.duration_since(newest.until) < BATCH_PAUSE).then_some(
            "The last group is close to the end of the search. If it is part of a batch that \
             continued, search again up to a later time.",
        ),
        (!report.complete).then_some("The groups lack any matches in the unsearched periods."),
    ];
    report
        .notes
        .extend(notes.into_iter().flatten().map(str::to_owned));
}
