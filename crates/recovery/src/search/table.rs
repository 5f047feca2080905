//! The value of `--table`. Case is ignored, because a missed transaction is worse than an extra one.

use std::{fmt, str::FromStr};

/// Names in lower case. `None` matches every name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TablePattern {
    database: Option<String>,
    table: Option<String>,
}

impl TablePattern {
    pub(crate) fn of(database: &str, table: &str) -> Self {
        let [database, table] = [database, table].map(|it| Some(it.to_lowercase()));
        Self { database, table }
    }

    pub(crate) fn matches(&self, database: &str, table: &str) -> bool {
        matches_name(self.table.as_deref(), table) && self.matches_database(database)
    }

    pub(crate) fn matches_database(&self, database: &str) -> bool {
        matches_name(self.database.as_deref(), database)
    }
}

fn matches_name(pattern: Option<&str>, name: &str) -> bool {
    match pattern {
        None => true,
        Some(pattern) if name.is_ascii() => pattern.eq_ignore_ascii_case(name),
        // A statement in a character set that was not converted.
        Some(pattern) if name.contains(char::REPLACEMENT_CHARACTER) => !pattern.is_ascii(),
        Some(pattern) => pattern == name.to_lowercase(),
    }
}

impl FromStr for TablePattern {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parse = || {
            let (first, rest) = split_name(text)?;
            let (database, (table, rest)) = match rest.strip_prefix('.') {
                Some(rest) => (first, split_name(rest)?),
                None => (None, (first, rest)),
            };
            rest.is_empty().then_some(Self { database, table })
        };
        parse().ok_or(
            "use TABLE, DATABASE.TABLE or DATABASE.*, and repeat --table for several tables; put \
             a name with special characters in backticks, within single quotes for the shell",
        )
    }
}

/// Returns the first name and the remaining text. Refuses what looks like a list or a partial
/// wildcard, which would find nothing.
fn split_name(text: &str) -> Option<(Option<String>, &str)> {
    let text = text.trim();
    if text.starts_with(['`', '"']) {
        let token = syntax::sql::tokens(text, "ANSI_QUOTES").next()?;
        let name = syntax::sql::unquote_name(token)?.to_lowercase();
        return (!name.is_empty()).then_some((Some(name), text[token.len()..].trim()));
    }
    let (name, rest) = text.split_at(text.find('.').unwrap_or(text.len()));
    match name.trim() {
        "*" | "%" => Some((None, rest)),
        name if name.is_empty() || name.contains(['*', '%', ',', ';', '`', '"', '\'']) => None,
        name => Some((Some(name.to_lowercase()), rest)),
    }
}

impl fmt::Display for TablePattern {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [database, table] = [&self.database, &self.table]
            .map(|name| name.as_deref().map_or_else(|| "*".to_owned(), quote));
        write!(formatter, "{database}.{table}")
    }
}

/// Puts a name in backticks if it needs them.
pub(crate) fn quote(name: &str) -> String {
    if name.chars().all(|c| c.is_alphanumeric() || c == '_') {
        name.to_owned()
    } else {
        syntax::quote::identifier(name)
    }
}
