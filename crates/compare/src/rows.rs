//! Compares a table's rows, one key range at a time. The servers compute the checksums, and only a
//! range whose checksums differ is read row by row.

use std::{collections::BTreeSet, time::Duration};

use tokio::time::Instant;

use crate::layout::{Bound, Layout, Range};
use crate::report::count;
use crate::server::{Error, Server};
use crate::settle::{Digest, Digests, Pair, Probe, Servers, unequal};

const FIRST_RANGE_ROWS: u64 = 256;
const RANGE_ROWS_MAX: u64 = 16_384;
const RANGE_BYTES_MAX: u64 = 8 << 20;
const RANGE_DURATION_MAX: Duration = Duration::from_millis(500);
/// The most rows whose hashes are in memory. A larger range is first divided into buckets.
const HASHES_MAX: u64 = 32_768;
const BUCKETS: u64 = 32_768;
/// The most rows that a statement selects by their IDs.
const LISTED_IDS_MAX: usize = 2048;

#[derive(Debug)]
pub(crate) struct Cursor {
    after: Option<Bound>,
    range_rows: u64,
}

impl Default for Cursor {
    fn default() -> Self {
        Self {
            after: None,
            range_rows: FIRST_RANGE_ROWS,
        }
    }
}

impl Cursor {
    /// Makes the next range smaller. Returns whether that was possible.
    pub(crate) fn shrink(&mut self) -> bool {
        let was_larger = self.range_rows > 1;
        self.range_rows = (self.range_rows / 128).max(1);
        was_larger
    }

    /// Sizes the next range by the last one, which had `bytes` and took `duration`.
    fn resize(&mut self, bytes: u64, duration: Duration, bytes_per_second: u64) {
        let target = RANGE_BYTES_MAX.min(bytes_per_second / 4);
        let limit = if duration > RANGE_DURATION_MAX {
            self.range_rows / 2
        } else {
            self.range_rows * 4
        };
        let rows = self.range_rows * target / bytes.max(1);
        self.range_rows = rows.min(limit).clamp(1, RANGE_ROWS_MAX);
    }
}

#[derive(Debug, Default)]
pub(crate) struct Outcome {
    pub(crate) rows: u64,
    /// The rows that kept changing.
    pub(crate) unsettled: u64,
    pub(crate) difference: Option<String>,
    pub(crate) is_last: bool,
}

/// Compares the next range. The cursor moves only on success.
pub(crate) async fn compare_range(
    servers: &mut Servers,
    layout: &Layout,
    cursor: &mut Cursor,
) -> Result<Outcome, Error> {
    let start = Instant::now();
    let range = layout
        .next_range(&mut servers.source, cursor.after.clone(), cursor.range_rows)
        .await?;
    let query = format!(
        "SELECT IFNULL(SUM({}), 0), COUNT(*), IFNULL(SUM({}), 0) {}",
        layout.row_bytes(),
        layout.row_hash(),
        layout.rows_in(&range)
    );
    let (source, standby) = tokio::join!(
        read_digests(&mut servers.source, &query),
        read_digests(&mut servers.standby, &query)
    );
    let duration = start.elapsed();
    let [(bytes, source), (_, standby)] =
        [source?, standby?].map(|mut it| it.pop_first().unwrap_or_default());
    servers.throttle(start, bytes).await;
    let mut outcome = Outcome {
        rows: source.rows,
        is_last: range.through.is_none(),
        ..Outcome::default()
    };
    if source != standby {
        let mut groups = Groups {
            layout,
            rows: layout.rows_in(&range),
            group: layout.row_id(),
            bytes,
        };
        if source.rows.max(standby.rows) > HASHES_MAX {
            outcome.unsettled = groups.keep_unequal_buckets(servers).await?;
        }
        let mismatches = servers.settle(&groups).await?;
        outcome.unsettled += mismatches.unsettled;
        if let Some((id, pair)) = mismatches.different.first_key_value() {
            let example = groups.describe_row(servers, *id, pair).await?;
            let pairs = mismatches.different.values();
            outcome.difference = Some(describe(layout, &range, pairs, example));
        }
    }
    cursor.after = range.through;
    cursor.resize(bytes, duration, servers.bytes_per_second);
    Ok(outcome)
}

/// Reads rows that consist of a number, a row count and a sum of hashes.
async fn read_digests(server: &mut Server, query: &str) -> Result<Digests<u64>, Error> {
    let mut digests = Digests::new();
    let mut is_valid = true;
    let read = server.for_each(query, |row| {
        match (
            row.text(0).parse(),
            row.text(1).parse(),
            row.text(2).parse(),
        ) {
            (Ok(key), Ok(rows), Ok(sum)) => drop(digests.insert(key, Digest { rows, sum })),
            _ => is_valid = false,
        }
    });
    read.await?;
    if is_valid {
        Ok(digests)
    } else {
        Err(Error::Invalid(server.side, "checksum"))
    }
}

struct Groups<'a> {
    layout: &'a Layout,
    /// The FROM and WHERE clauses.
    rows: String,
    /// The expression that numbers the groups.
    group: String,
    bytes: u64,
}

impl Probe for Groups<'_> {
    type Key = u64;

    async fn read(
        &self,
        server: &mut Server,
        only: Option<&BTreeSet<u64>>,
    ) -> Result<Digests<u64>, Error> {
        let Self { rows, group, .. } = self;
        let filter = only
            .filter(|it| it.len() <= LISTED_IDS_MAX)
            .map(|ids| and_in(group, ids))
            .unwrap_or_default();
        let hash = self.layout.row_hash();
        let query = format!("SELECT {group}, COUNT(*), SUM({hash}) {rows}{filter} GROUP BY 1");
        read_digests(server, &query).await
    }

    fn bytes(&self) -> u64 {
        self.bytes
    }
}

impl Groups<'_> {
    /// Restricts the rows to those of unequal buckets, as many as fit in memory. Returns the number
    /// of rows in the other unequal buckets.
    async fn keep_unequal_buckets(&mut self, servers: &mut Servers) -> Result<u64, Error> {
        let buckets = Groups {
            rows: self.rows.clone(),
            group: format!("{} % {BUCKETS}", self.group),
            ..*self
        };
        servers.wait_for_standby().await?;
        let read = servers.read(&buckets).await?;
        let mut kept = BTreeSet::new();
        let mut kept_rows = 0;
        let mut other_rows = 0;
        for (bucket, pair) in unequal(&read) {
            let [source, standby] = row_counts(&pair);
            if kept_rows < HASHES_MAX {
                kept.insert(*bucket);
                kept_rows += source.max(standby);
            } else {
                other_rows += source;
            }
        }
        self.rows += &and_in(&buckets.group, &kept);
        Ok(other_rows)
    }

    /// Returns the unique key of a row.
    async fn describe_row(
        &self,
        servers: &mut Servers,
        id: u64,
        pair: &Pair,
    ) -> Result<Option<String>, Error> {
        let Some(description) = self.layout.row_description() else {
            return Ok(None);
        };
        let server = match pair {
            [_, Some(_)] => &mut servers.standby,
            [_, None] => &mut servers.source,
        };
        let Self { rows, group, .. } = self;
        let query = format!("SELECT {description} {rows} AND {group} = {id} LIMIT 1");
        Ok(server.query_texts(&query).await?.pop())
    }
}

fn and_in(expression: &str, numbers: &BTreeSet<u64>) -> String {
    let numbers: Vec<_> = numbers.iter().map(u64::to_string).collect();
    if numbers.is_empty() {
        " AND FALSE".to_owned()
    } else {
        format!(" AND {expression} IN ({})", numbers.join(","))
    }
}

fn row_counts(pair: &Pair) -> [u64; 2] {
    pair.map(|digest| digest.map_or(0, |it| it.rows))
}

fn describe<'a>(
    layout: &Layout,
    range: &Range,
    pairs: impl Iterator<Item = &'a Pair>,
    example: Option<String>,
) -> String {
    let mut changed = 0;
    let mut missing = 0;
    let mut extra = 0;
    for [source, standby] in pairs.map(row_counts) {
        changed += u64::from(source == standby);
        missing += source.saturating_sub(standby);
        extra += standby.saturating_sub(source);
    }
    let kinds = [
        (changed, "changed row"),
        (missing, "missing row"),
        (extra, "extra row"),
    ];
    let kinds: Vec<_> = kinds
        .into_iter()
        .filter(|(rows, _)| *rows > 0)
        .map(|(rows, kind)| count(rows, kind))
        .collect();
    let range = layout
        .describe(range)
        .map(|it| format!(" in the key range {it}"));
    let example = example.map(|it| match changed + missing + extra {
        1 => format!(" ({it})"),
        _ => format!(" (such as {it})"),
    });
    let [range, example] = [range, example].map(Option::unwrap_or_default);
    format!("has {}{range}{example}", kinds.join(" and "))
}
