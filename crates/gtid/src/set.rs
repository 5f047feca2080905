//! GTID set operations. Empty entries are removed, so equal sets have equal representations.

use crate::error::ParseError;
use crate::intervals::{Interval, Intervals};
use crate::parse::Parser;
use crate::tag::Tag;
use crate::transaction::Gtid;
use crate::uuid::Uuid;
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// A set of transactions, partially ordered by inclusion.
///
/// `a < b` means that `a` is a proper subset of `b`. `partial_cmp` returns `None` if neither set
/// contains the other.
#[derive(Clone, PartialEq, Eq, Hash, Default)]
pub struct GtidSet {
    sources: BTreeMap<(Uuid, Option<Tag>), Intervals>,
}

impl GtidSet {
    /// Creates an empty set.
    pub const fn new() -> Self {
        Self {
            sources: BTreeMap::new(),
        }
    }

    /// Whether the set is empty.
    pub fn is_empty(&self) -> bool {
        self.sources.is_empty()
    }

    /// Returns the number of transactions.
    pub fn count(&self) -> u128 {
        self.sources.values().map(Intervals::count).sum()
    }

    /// Whether every transaction of `other` is in this set.
    pub fn contains(&self, other: &Self) -> bool {
        other.sources.iter().all(|(source, required)| {
            self.sources
                .get(source)
                .is_some_and(|intervals| intervals.contains(required))
        })
    }

    /// Whether this one transaction is in the set.
    pub fn contains_gtid(&self, gtid: &Gtid) -> bool {
        let source = (gtid.uuid(), gtid.tag().cloned());
        self.sources
            .get(&source)
            .is_some_and(|intervals| intervals.contains_number(gtid.number()))
    }

    /// Adds one transaction.
    pub fn insert(&mut self, gtid: Gtid) {
        let (uuid, tag, number) = gtid.into_parts();
        if let Some(interval) = Interval::new(number, number) {
            self.insert_interval(uuid, tag, interval);
        }
    }

    /// Adds a server's transactions with these numbers.
    pub fn insert_interval(&mut self, uuid: Uuid, tag: Option<Tag>, interval: Interval) {
        self.sources
            .entry((uuid, tag))
            .or_default()
            .insert(interval);
    }

    /// Returns the transactions in either set.
    #[must_use]
    pub fn union(&self, other: &Self) -> Self {
        let mut union = self.clone();
        for (source, other_intervals) in &other.sources {
            let intervals = union.sources.entry(source.clone()).or_default();
            *intervals = intervals.union(other_intervals);
        }
        union
    }

    /// Returns the transactions in this set but not in `other`.
    #[must_use]
    pub fn subtract(&self, other: &Self) -> Self {
        self.map_intervals(|source, intervals| match other.sources.get(source) {
            Some(other_intervals) => intervals.subtract(other_intervals),
            None => intervals.clone(),
        })
    }

    /// Returns the transactions in both sets.
    #[must_use]
    pub fn intersect(&self, other: &Self) -> Self {
        self.map_intervals(|source, intervals| match other.sources.get(source) {
            Some(other_intervals) => intervals.intersect(other_intervals),
            None => Intervals::default(),
        })
    }

    /// Returns the transactions that originated on `uuid`, with any tag.
    #[must_use]
    pub fn only(&self, uuid: Uuid) -> Self {
        self.map_intervals(|source, intervals| {
            if source.0 == uuid {
                intervals.clone()
            } else {
                Intervals::default()
            }
        })
    }

    /// Whether any transaction has a tag.
    pub fn has_tags(&self) -> bool {
        self.sources.keys().any(|(_, tag)| tag.is_some())
    }

    /// Returns the distinct server UUIDs, in order.
    pub fn uuids(&self) -> impl Iterator<Item = Uuid> {
        let mut previous = None;
        self.sources.keys().filter_map(move |(uuid, _)| {
            let new = previous != Some(*uuid);
            previous = Some(*uuid);
            new.then_some(*uuid)
        })
    }

    /// Every interval in canonical order.
    pub fn intervals(&self) -> impl Iterator<Item = (Uuid, Option<&Tag>, Interval)> {
        self.sources.iter().flat_map(|((uuid, tag), intervals)| {
            intervals
                .as_slice()
                .iter()
                .map(move |interval| (*uuid, tag.as_ref(), *interval))
        })
    }

    fn map_intervals(
        &self,
        transform: impl Fn(&(Uuid, Option<Tag>), &Intervals) -> Intervals,
    ) -> Self {
        let sources = self
            .sources
            .iter()
            .map(|(source, intervals)| (source.clone(), transform(source, intervals)))
            .filter(|(_, derived)| !derived.is_empty())
            .collect();
        Self { sources }
    }
}

impl PartialOrd for GtidSet {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        match (self.contains(other), other.contains(self)) {
            (true, true) => Some(Ordering::Equal),
            (true, false) => Some(Ordering::Greater),
            (false, true) => Some(Ordering::Less),
            (false, false) => None,
        }
    }
}

impl FromIterator<Gtid> for GtidSet {
    fn from_iter<I: IntoIterator<Item = Gtid>>(gtids: I) -> Self {
        let mut set = Self::new();
        set.extend(gtids);
        set
    }
}

impl Extend<Gtid> for GtidSet {
    fn extend<I: IntoIterator<Item = Gtid>>(&mut self, gtids: I) {
        for gtid in gtids {
            self.insert(gtid);
        }
    }
}

impl FromStr for GtidSet {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        Ok(Self {
            sources: Parser::new(text).parse_set()?,
        })
    }
}

/// MySQL's canonical form: `uuid:1-3:5:blue:1-2`, servers in order, on one
/// line. The alternate form (`{:#}`) puts each server on a line of its own, as
/// `@@gtid_executed` does; the server reads both.
impl fmt::Display for GtidSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut previous = None;
        for ((uuid, tag), intervals) in &self.sources {
            if previous != Some(uuid) {
                if previous.is_some() {
                    f.write_str(if f.alternate() { ",\n" } else { "," })?;
                }
                write!(f, "{uuid}")?;
            }
            previous = Some(uuid);
            if let Some(tag) = tag {
                write!(f, ":{tag}")?;
            }
            for interval in intervals.as_slice() {
                write!(f, ":{interval}")?;
            }
        }
        Ok(())
    }
}

impl fmt::Debug for GtidSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{{{self}}}")
    }
}
