//! The flags that select transactions.

use std::ops::RangeInclusive;

use clap::{Args, ValueEnum, value_parser};
use jiff::{SignedDuration, Timestamp};

use super::{RowCounts, Statement, TablePattern, TimeBound};

const DEFAULT_PERIOD: SignedDuration = SignedDuration::from_hours(24);

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Kind {
    Insert,
    Update,
    Delete,
    // Every statement but the three above.
    Ddl,
    Create,
    Alter,
    Drop,
    Truncate,
    Rename,
}

#[derive(Debug, Clone, PartialEq, Eq, Args)]
pub struct Filter {
    /// Start of the range: a duration such as 30m, 2h or 7d, or a time with Z, UTC or an offset (default: 24h before the end)
    #[arg(long, value_name = "TIME")]
    since: Option<TimeBound>,
    /// End of the range, in the same formats (default: now)
    #[arg(long, value_name = "TIME")]
    until: Option<TimeBound>,
    /// TABLE, DATABASE.TABLE or DATABASE.*, in any case; repeatable
    #[arg(long = "table", value_name = "TABLE")]
    tables: Vec<TablePattern>,
    /// Kind of statement; repeatable or comma-separated
    #[arg(
        long = "kind",
        value_name = "KIND",
        value_delimiter = ',',
        ignore_case = true
    )]
    kinds: Vec<Kind>,
    /// Minimum number of matching rows in a transaction. DROP and TRUNCATE have no count, and always pass
    #[arg(long, value_name = "COUNT", default_value_t = 0)]
    min_rows: u64,
    /// Maximum number of transactions to list, oldest first. The others are only counted
    #[arg(long, value_name = "COUNT", default_value_t = 100, value_parser = value_parser!(u16).range(1..=10_000))]
    pub limit: u16,
}

impl Filter {
    /// The commit times to search.
    pub fn period(&self, now: Timestamp) -> Result<RangeInclusive<Timestamp>, String> {
        let until = self.until.map_or(now, |it| it.resolve(now).min(now));
        let since = match self.since {
            Some(since) => since.resolve(now),
            None => TimeBound::Ago(DEFAULT_PERIOD).resolve(until),
        };
        if since > now {
            return Err(format!(
                "--since {since} is in the future; check its UTC offset"
            ));
        }
        if since > until {
            return Err(format!(
                "--since ({since:.0}) is after --until ({until:.0}); swap them"
            ));
        }
        Ok(since..=until)
    }

    pub fn has_default_start(&self) -> bool {
        self.since.is_none()
    }

    /// The flags for another process. Durations stay relative, because its clock is closer to the
    /// primary's than that of a workstation.
    pub fn to_arguments(&self) -> Vec<String> {
        let Self {
            since,
            until,
            tables,
            kinds,
            min_rows,
            limit,
        } = self;
        let kinds = kinds.iter().filter_map(Kind::to_possible_value);
        let mut arguments = Vec::new();
        arguments.extend(since.map(|it| format!("--since={it}")));
        arguments.extend(until.map(|it| format!("--until={it}")));
        arguments.extend(tables.iter().map(|it| format!("--table={it}")));
        arguments.extend(kinds.map(|it| format!("--kind={}", it.get_name())));
        arguments.extend([format!("--min-rows={min_rows}"), format!("--limit={limit}")]);
        arguments
    }

    /// The part of a table's changes that `--table` and `--kind` select.
    pub fn select_rows(&self, database: &str, table: &str, rows: RowCounts) -> RowCounts {
        if !self.has_table(|it| it.matches(database, table)) {
            return RowCounts::default();
        }
        let select = |kind, count| if self.has_kind(kind) { count } else { 0 };
        RowCounts {
            inserted: select(Kind::Insert, rows.inserted),
            updated: select(Kind::Update, rows.updated),
            deleted: select(Kind::Delete, rows.deleted),
        }
    }

    /// Whether a transaction matches, given the sum of its selected rows.
    pub fn accepts_rows(&self, selected: RowCounts) -> bool {
        selected.total() >= self.min_rows.max(1)
    }

    /// A statement has no row count, so `--min-rows` excludes it only if it cannot remove or change
    /// rows, and no `--kind` asks for it.
    pub fn accepts_statement(&self, statement: &Statement<'_>) -> bool {
        let is_selected = |kind: &Kind| match kind {
            _ if !self.kinds.is_empty() => self.kinds.contains(kind),
            Kind::Insert | Kind::Update | Kind::Delete | Kind::Drop | Kind::Truncate => true,
            Kind::Ddl | Kind::Create | Kind::Alter | Kind::Rename => self.min_rows == 0,
        };
        statement.kinds().iter().any(is_selected) && self.has_table(|it| statement.may_affect(it))
    }

    fn has_kind(&self, kind: Kind) -> bool {
        self.kinds.is_empty() || self.kinds.contains(&kind)
    }

    fn has_table(&self, is_match: impl Fn(&TablePattern) -> bool) -> bool {
        self.tables.is_empty() || self.tables.iter().any(is_match)
    }
}
