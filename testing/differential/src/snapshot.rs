//! Reads a server's definitions, rows and accounts, and compares them with another server's.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, io,
};

use crate::Client;

/// Makes the output independent of the server's defaults.
const SESSION: &str = "SET sql_mode='', time_zone='+00:00', character_set_results=NULL, \
    group_concat_max_len=1000000, print_identified_with_as_hex=ON, \
    show_gipk_in_create_table_and_information_schema=ON;\n";
/// Returns an object's kind, its name and the statements that read it.
const CATALOG: &str = include_str!("catalog.sql");
/// Precedes each object's output. Values cannot look like it, because they are delimited.
const MARKER: &str = "#object";
/// Parts of SHOW CREATE TABLE that also differ on a replica. Failed and bulk inserts advance the
/// counter without a trace in the binary log. A column's character set is printed only if it was
/// spelled out, as in a logged CREATE TABLE ... SELECT, so [`Kind::Collations`] compares it instead.
const UNSTABLE_CLAUSES: [&str; 3] = [" AUTO_INCREMENT=", " CHARACTER SET ", " COLLATE "];
const DIFFERENCES_SHOWN: usize = 20;
const CONTEXT_CHARACTERS: usize = 100;

/// What a part of a snapshot describes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// The definition of a database.
    Database,
    /// The definition of a table or view.
    Table,
    /// The collations of a table's columns.
    Collations,
    /// The rows of a table or view.
    Rows,
    /// The rows of a MEMORY table, which no copy has.
    MemoryRows,
    /// A procedure or function.
    Routine,
    Trigger,
    /// A scheduled event.
    Event,
    /// A user or role, named `user@host`, with its authentication settings.
    Account,
    /// The privileges and roles of an account.
    Grants,
    /// The prepared XA transactions.
    Prepared,
}

impl Kind {
    fn parse(text: &str) -> Option<Self> {
        Some(match text {
            "Database" => Self::Database,
            "Table" => Self::Table,
            "Collations" => Self::Collations,
            "Rows" => Self::Rows,
            "MemoryRows" => Self::MemoryRows,
            "Routine" => Self::Routine,
            "Trigger" => Self::Trigger,
            "Event" => Self::Event,
            "Account" => Self::Account,
            "Grants" => Self::Grants,
            "Prepared" => Self::Prepared,
            _ => return None,
        })
    }
}

/// The sorted output lines for each object outside MySQL's own schemas.
#[derive(Debug, Clone)]
pub struct Snapshot(BTreeMap<(Kind, String), Vec<String>>);

impl Snapshot {
    /// Reads a server that is not being written to.
    pub fn take(server: &Client) -> io::Result<Self> {
        let mut names = Vec::new();
        let mut script = SESSION.to_owned();
        for row in server.query(&format!("{SESSION}{CATALOG}"))? {
            let invalid = || io::Error::other(format!("unexpected catalog row {row:?}"));
            let [kind, name, statements] = row.split('\t').collect::<Vec<_>>()[..] else {
                return Err(invalid());
            };
            names.push((Kind::parse(kind).ok_or_else(invalid)?, name.to_owned()));
            script.extend(["SELECT '", MARKER, "';\n", statements, ";\n"]);
        }
        let rows = server.query(&script)?;
        let mut objects = BTreeMap::new();
        for (name, rows) in names.into_iter().zip(rows.split(|it| it == MARKER).skip(1)) {
            let mut rows = rows.to_vec();
            if name.0 == Kind::Table {
                rows.iter_mut().for_each(normalize_definition);
            }
            rows.sort();
            objects.insert(name, rows);
        }
        Ok(Self(objects))
    }

    /// Keeps only the objects that `is_kept` accepts, by kind and name.
    pub fn retain(&mut self, is_kept: impl Fn(Kind, &str) -> bool) {
        self.0.retain(|(kind, name), _| is_kept(*kind, name));
    }

    /// Replaces text in all objects of a kind, to state an expected difference.
    pub fn replace(&mut self, kind: Kind, from: &str, to: &str) {
        let objects = self.0.iter_mut().filter(|(name, _)| name.0 == kind);
        for row in objects.flat_map(|(_, rows)| rows) {
            *row = row.replace(from, to);
        }
    }

    /// Describes the first objects that differ in `copy`, if any.
    pub fn differences(&self, copy: &Self) -> Option<String> {
        let names: BTreeSet<_> = self.0.keys().chain(copy.0.keys()).collect();
        let mut differences = Vec::new();
        for key @ (kind, name) in names {
            let difference = match (self.0.get(key), copy.0.get(key)) {
                (Some(original), Some(copy)) if original == copy => continue,
                (Some(original), Some(copy)) => describe(original, copy),
                (Some(_), None) => "missing from the copy".to_owned(),
                (None, _) => "only in the copy".to_owned(),
            };
            differences.push(format!("{kind:?} {name}: {difference}"));
        }
        let count = differences.len();
        differences.truncate(DIFFERENCES_SHOWN);
        (count > 0).then(|| format!("{count} objects differ\n{}", differences.join("\n")))
    }
}

impl fmt::Display for Snapshot {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let of_kind = |kind| self.0.iter().filter(move |(name, _)| name.0 == kind);
        write!(
            formatter,
            "{} tables and views, {} rows, {} stored programs and {} accounts",
            of_kind(Kind::Table).count(),
            of_kind(Kind::Rows).map(|it| it.1.len()).sum::<usize>(),
            [Kind::Routine, Kind::Trigger, Kind::Event]
                .into_iter()
                .flat_map(of_kind)
                .count(),
            of_kind(Kind::Account).count(),
        )
    }
}

/// Removes each clause of [`UNSTABLE_CLAUSES`] with its value.
fn normalize_definition(definition: &mut String) {
    for clause in UNSTABLE_CLAUSES {
        while let Some((before, after)) = definition.split_once(clause) {
            let after = after.trim_start_matches(|it: char| it.is_alphanumeric() || it == '_');
            *definition = format!("{before}{after}");
        }
    }
}

/// Shows the first unequal rows around their first unequal character.
fn describe(original: &[String], copy: &[String]) -> String {
    let index = original
        .iter()
        .zip(copy)
        .take_while(|(a, b)| a == b)
        .count();
    let [left, right] = [original, copy].map(|it| it.get(index).map_or("(none)", String::as_str));
    let equal: String = left
        .chars()
        .zip(right.chars())
        .take_while(|(a, b)| a == b)
        .map(|it| it.0)
        .collect();
    let skipped = equal.chars().count().saturating_sub(CONTEXT_CHARACTERS);
    let excerpt = |row: &str| {
        let shown = row.chars().skip(skipped).take(2 * CONTEXT_CHARACTERS);
        shown.collect::<String>().replace(char::is_control, " ")
    };
    format!(
        "row {} of {} ({} in the copy), field {}\n  original: {}\n  copy:     {}",
        index + 1,
        original.len(),
        copy.len(),
        equal.split('\t').count(),
        excerpt(left),
        excerpt(right),
    )
}
