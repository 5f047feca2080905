//! Finds the tables that determine how long the checksums take, and divides them by primary key.

use syntax::quote;

use crate::{error::BackupError, mysqld::Server};

/// The largest tables with their pages and those of all tables. `information_schema` would open
/// each table for this. Stale statistics cost only time.
const LARGEST_QUERY: &str = "SELECT database_name, SUBSTRING_INDEX(table_name, '#p#', 1) AS name, \
     SUM(clustered_index_size), (SELECT SUM(clustered_index_size) FROM mysql.innodb_table_stats) \
     FROM mysql.innodb_table_stats GROUP BY database_name, name ORDER BY 3 DESC LIMIT 100";
/// A checksum in SQL takes about three times as long as `CHECKSUM TABLE`, which reads no ranges.
const RANGE_COST: u64 = 3;
const DIVIDED_PAGES_MIN: u64 = 100;
/// More than there are sessions, because keys are not evenly distributed.
const RANGES: i128 = 256;

#[derive(Debug, Clone)]
pub(super) struct LargeTable {
    pub(super) schema: String,
    pub(super) name: String,
    /// One session would still be reading it long after the others have finished.
    pub(super) dominates: bool,
}

/// Largest first.
pub(super) async fn find(
    server: &mut Server,
    sessions: u8,
) -> Result<Vec<LargeTable>, BackupError> {
    let rows: Vec<(String, String, u64, u64)> = server.query(LARGEST_QUERY).await?;
    let speedup = u64::from(sessions).saturating_sub(RANGE_COST);
    let tables = rows
        .into_iter()
        .map(|(schema, name, pages, total)| LargeTable {
            schema,
            name,
            dominates: pages >= DIVIDED_PAGES_MIN && pages.saturating_mul(speedup) > total,
        });
    Ok(tables.collect())
}

impl LargeTable {
    pub(super) fn quoted(&self) -> String {
        crate::util::qualified_name(&self.schema, &self.name)
    }

    /// Selects the table in `information_schema`.
    pub(super) fn selection(&self) -> String {
        let [schema, name] = [&self.schema, &self.name].map(|it| quote::literal(it));
        format!("table_schema = {schema} AND table_name = {name}")
    }

    /// Returns conditions of which each row meets exactly one. There are none unless the table has
    /// rows and its primary key begins with an integer.
    pub(super) async fn ranges(&self, server: &mut Server) -> Result<Vec<String>, BackupError> {
        let selection = self.selection();
        let statement = format!(
            "SELECT column_name FROM information_schema.columns WHERE {selection} \
             AND data_type IN ('tinyint', 'smallint', 'mediumint', 'int', 'bigint') \
             AND column_name = (SELECT column_name FROM information_schema.statistics \
             WHERE {selection} AND index_name = 'PRIMARY' AND seq_in_index = 1)"
        );
        let Some(key) = server.query::<String>(&statement).await?.pop() else {
            return Ok(Vec::new());
        };
        let key = quote::identifier(&key);
        let statement = format!("SELECT MIN({key}), MAX({key}) FROM {}", self.quoted());
        let bounds: Vec<(Option<i128>, Option<i128>)> = server.query(&statement).await?;
        let [(Some(min), Some(max))] = bounds[..] else {
            return Ok(Vec::new());
        };
        let condition = |(first, last)| format!("{key} BETWEEN {first} AND {last}");
        Ok(divide(min, max).map(condition).collect())
    }
}

fn divide(min: i128, max: i128) -> impl Iterator<Item = (i128, i128)> {
    let width = (max - min) / RANGES + 1;
    let starts = (0..RANGES).map(move |index| min + index * width);
    starts
        .filter(move |first| *first <= max)
        .map(move |first| (first, max.min(first + width - 1)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_cover_each_key_once() {
        for (min, max) in [
            (7, 7),
            (0, 255),
            (-1, 255),
            (i64::MIN.into(), u64::MAX.into()),
        ] {
            let mut next = min;
            for (first, last) in divide(min, max) {
                assert_eq!(first, next);
                next = last + 1;
            }
            assert_eq!(next, max + 1);
        }
    }
}
