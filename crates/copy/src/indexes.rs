//! Builds the secondary indexes of large tables after their rows, by sorting.

use futures::{StreamExt, TryStreamExt, stream};

use crate::Options;
use crate::catalog::{show_table, without_counter};
use crate::connection::{Connection, Error};
use crate::table::Table;

/// The indexes of a smaller table are cheaper to maintain than to build.
const TABLE_BYTES_MIN: u64 = 4 << 20;
/// Each build uses several threads.
const CONCURRENT_BUILDS: usize = 2;

/// Indexes that have been dropped.
pub(crate) struct Deferred {
    table: String,
    /// The definition before they were dropped.
    expected: Vec<u8>,
    statement: String,
}

/// Returns the quoted name and the definition of each index after which only nonunique and
/// full-text indexes follow. Adding these again keeps the order of all indexes.
fn trailing_indexes(create: &str) -> Vec<(&str, &str)> {
    let mut indexes = Vec::new();
    for line in create.split('\n') {
        let definition = line.trim_start().trim_end_matches(',');
        let key = line
            .strip_prefix("  KEY ")
            .and_then(|it| it.split_once(" ("));
        let is_whole = line.matches('`').count() % 2 == 0;
        match key {
            // A name has a line break, or text that looks like a name.
            _ if !is_whole => return Vec::new(),
            // A functional index has a hidden column, whose position would change.
            Some(_) if line.contains("((") || line.contains(",(") => indexes.clear(),
            Some((name, _)) if name.matches('`').count() != 2 => indexes.clear(),
            Some((name, _)) => indexes.push((name, definition)),
            None if line.starts_with("  SPATIAL KEY ") => indexes.clear(),
            None => {}
        }
    }
    indexes
}

/// Drops indexes from the empty tables.
pub(crate) async fn defer(
    target: &mut Connection,
    tables: &[Table],
) -> Result<Vec<Deferred>, Error> {
    let mut deferred = Vec::new();
    for table in tables.iter().filter(|it| it.size >= TABLE_BYTES_MIN) {
        let expected = show_table(target, &table.name).await?;
        let mut additions = Vec::new();
        let text = str::from_utf8(&expected).unwrap_or_default();
        for (name, definition) in trailing_indexes(text).into_iter().rev() {
            let statement = format!("ALTER TABLE {} DROP KEY {name}", table.name);
            match target.run(statement).await {
                Ok(()) => additions.insert(0, format!("ADD {definition}")),
                // A foreign key or an AUTO_INCREMENT column needs it.
                Err(error) if error.code().is_some() => break,
                Err(error) => return Err(error),
            }
        }
        if !additions.is_empty() {
            deferred.push(Deferred {
                statement: format!("ALTER TABLE {} {}", table.name, additions.join(", ")),
                table: table.name.clone(),
                expected,
            });
        }
    }
    Ok(deferred)
}

pub(crate) async fn build(options: &Options<'_>, deferred: Vec<Deferred>) -> Result<(), Error> {
    let builds = stream::iter(deferred).map(Ok);
    builds
        .try_for_each_concurrent(CONCURRENT_BUILDS, |it| build_one(options, it))
        .await
}

async fn build_one(options: &Options<'_>, deferred: Deferred) -> Result<(), Error> {
    let mut target = Connection::to_target(options).await?;
    // An expression in the table is evaluated as it is for applications.
    target.run("SET time_zone=DEFAULT").await?;
    target.run_for(&deferred.table, &deferred.statement).await?;
    target.run("SET time_zone='+00:00'").await?;
    let actual = show_table(&mut target, &deferred.table).await?;
    let indexes = |create: &[u8]| {
        let text = String::from_utf8_lossy(&without_counter(create)).into_owned();
        let lines = text.lines().filter(|line| line.contains(" KEY `"));
        lines.map(str::to_owned).collect::<Vec<_>>()
    };
    if indexes(&actual) != indexes(&deferred.expected) {
        let error = Error::Unexpected("its rebuilt indexes differ from the source's".to_owned());
        return Err(error.about(&deferred.table));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defers_only_plain_indexes_that_no_other_kind_follows() {
        let create = "CREATE TABLE `t` (\n  `a` int,\n  UNIQUE KEY `u` (`a`),\n  KEY `b` (`a`),\n  \
             KEY `f` (((`a` + 1))),\n  KEY `c` (`a` DESC) COMMENT 'x',\n  FULLTEXT KEY `t` (`a`)\n)";
        assert_eq!(
            trailing_indexes(create),
            [("`c`", "KEY `c` (`a` DESC) COMMENT 'x'")]
        );
        assert_eq!(trailing_indexes("(\n  KEY `c` (`a\nb`)\n)"), []);
    }
}
