//! Parses the dependency table in ARCHITECTURE.md, the only source of the dependency rules.

use std::collections::BTreeSet;

/// Heading of the first column; the table is found by it.
const FIRST_COLUMN: &str = "crate";
const COLUMNS: usize = 4;

/// The crates that a table cell allows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AllowedCrates {
    /// The cell says "any".
    Any,
    /// These and no others; a dash is an empty list.
    Only(BTreeSet<String>),
}

impl AllowedCrates {
    pub(super) fn allows(&self, name: &str) -> bool {
        match self {
            Self::Any => true,
            Self::Only(names) => names.contains(name),
        }
    }
}

/// The allowed and banned dependencies of one crate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DependencyRule {
    /// Folder below `crates/`.
    pub name: String,
    /// Crates of this workspace.
    pub ours: AllowedCrates,
    /// Crates from outside, as direct dependencies.
    pub outside: AllowedCrates,
    /// Crates that it must not even reach through others.
    pub never: BTreeSet<String>,
}

/// The table is missing or malformed.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum TableError {
    #[error("no table whose first column is `{FIRST_COLUMN}`")]
    Missing,
    #[error("the row `{row}` has {cells} cells instead of {COLUMNS}")]
    CellCount { row: String, cells: usize },
    #[error("the row `{row}` names no crate in backticks")]
    MissingName { row: String },
}

/// The rows of the first table whose first column is "crate".
pub fn parse_table(page: &str) -> Result<Vec<DependencyRule>, TableError> {
    let mut lines = page.lines().skip_while(|line| !is_heading(line));
    if lines.next().is_none() {
        return Err(TableError::Missing);
    }
    lines
        .skip(1)
        .take_while(|line| line.trim_start().starts_with('|'))
        .map(parse_row)
        .collect()
}

fn is_heading(line: &str) -> bool {
    line.starts_with('|')
        && cells(line)
            .first()
            .is_some_and(|cell| *cell == FIRST_COLUMN)
}

fn cells(line: &str) -> Vec<&str> {
    line.trim()
        .trim_matches('|')
        .split('|')
        .map(str::trim)
        .collect()
}

fn parse_row(line: &str) -> Result<DependencyRule, TableError> {
    let cells = cells(line);
    let [name, ours, outside, never] = cells.as_slice() else {
        return Err(TableError::CellCount {
            row: line.to_owned(),
            cells: cells.len(),
        });
    };
    let Some(name) = parse_names(name).into_iter().next() else {
        return Err(TableError::MissingName {
            row: line.to_owned(),
        });
    };
    Ok(DependencyRule {
        name,
        ours: parse_allowed(ours),
        outside: parse_allowed(outside),
        never: parse_names(never),
    })
}

fn parse_allowed(cell: &str) -> AllowedCrates {
    if cell.starts_with("any") {
        AllowedCrates::Any
    } else {
        AllowedCrates::Only(parse_names(cell))
    }
}

/// Extracts the names in backticks and ignores other text.
fn parse_names(cell: &str) -> BTreeSet<String> {
    cell.split('`')
        .skip(1)
        .step_by(2)
        .map(str::to_owned)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(names: &[&str]) -> BTreeSet<String> {
        names.iter().map(|name| (*name).to_owned()).collect()
    }

    #[test]
    fn parses_only_names_in_backticks() {
        let page = "text\n\n| crate | ours | from outside | never |\n|---|---|---|---|\n\
                    | `core` | `gtid` | `serde`, `thiserror` | `kube`, a clock |\n\
                    | `xtask` | any | any | – |\n\nmore | text\n";
        let rows = parse_table(page).unwrap();
        assert_eq!(
            rows,
            [
                DependencyRule {
                    name: "core".into(),
                    ours: AllowedCrates::Only(set(&["gtid"])),
                    outside: AllowedCrates::Only(set(&["serde", "thiserror"])),
                    never: set(&["kube"]),
                },
                DependencyRule {
                    name: "xtask".into(),
                    ours: AllowedCrates::Any,
                    outside: AllowedCrates::Any,
                    never: set(&[])
                },
            ]
        );
    }

    #[test]
    fn a_dash_allows_nothing() {
        let rows = parse_table("| crate | a | b | c |\n|-|-|-|-|\n| `gtid` | – | – | – |").unwrap();
        assert!(!rows[0].ours.allows("wire"));
        assert!(!rows[0].outside.allows("serde"));
    }

    #[test]
    fn a_page_without_the_table_and_a_broken_row_are_errors() {
        assert_eq!(parse_table("# page"), Err(TableError::Missing));
        let broken = "| crate | a | b | c |\n|-|-|-|-|\n| `gtid` | – |";
        assert!(matches!(
            parse_table(broken),
            Err(TableError::CellCount { cells: 2, .. })
        ));
        let nameless = "| crate | a | b | c |\n|-|-|-|-|\n| gtid | – | – | – |";
        assert!(matches!(
            parse_table(nameless),
            Err(TableError::MissingName { .. })
        ));
    }
}
