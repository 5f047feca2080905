//! Computes checksums of the rows and the definition of each InnoDB table.

use std::{
    collections::BTreeMap,
    num::NonZero,
    sync::atomic::{AtomicUsize, Ordering},
};

use futures::future::try_join_all;
use mysql_async::{Row, prelude::Queryable};
use wire::quote;

use crate::{
    BackupError,
    mysqld::{Server, qualified_name},
};

const SESSIONS_MAX: usize = 16;
/// The stored columns of the tables that have a multi-valued index. For those tables,
/// `CHECKSUM TABLE` returns another value each time.
const MULTI_VALUED_QUERY: &str = "SELECT table_schema, table_name, column_name, data_type \
     FROM information_schema.columns WHERE extra NOT LIKE '%VIRTUAL%' \
     AND (table_schema, table_name) IN (SELECT table_schema, table_name \
     FROM information_schema.statistics WHERE expression LIKE '% array)%') \
     ORDER BY ordinal_position";
/// `SHOW CREATE TABLE` would differ between equal tables: it prints the `AUTO_INCREMENT` counter,
/// and a column's character set only if the statement named it.
const DEFINITIONS_QUERY: &str = "SELECT table_schema, table_name, CAST(SUM(CRC32(JSON_ARRAY(\
     ordinal_position, column_name, column_type, is_nullable, column_default, collation_name, \
     column_key, extra, generation_expression, column_comment, table_collation, table_comment))) \
     AS UNSIGNED) FROM information_schema.columns \
     JOIN information_schema.tables USING (table_schema, table_name) \
     WHERE engine = 'InnoDB' GROUP BY table_schema, table_name";

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Checksum {
    rows: u64,
    definition: Option<u64>,
}

/// By quoted table name.
pub(super) type Checksums = BTreeMap<String, Checksum>;

/// Reads one table per core at a time.
pub(super) async fn read_checksums(server: &mut Server) -> Result<Checksums, BackupError> {
    let tables = server.tables_with_engine("InnoDB").await?;
    let multi_valued = read_multi_valued(server).await?;
    let definitions: Vec<(String, String, u64)> = server.query(DEFINITIONS_QUERY).await?;
    let definitions: BTreeMap<String, u64> = definitions
        .into_iter()
        .map(|(schema, table, checksum)| (qualified_name(&schema, &table), checksum))
        .collect();
    let server = &*server;
    let next = AtomicUsize::new(0);
    let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
    let sessions = (0..cores.min(SESSIONS_MAX)).map(async |_| {
        let mut connection = server.connect().await?;
        let mut checksums = Vec::new();
        while let Some(name) = tables.get(next.fetch_add(1, Ordering::Relaxed)) {
            let statement = match multi_valued.get(name) {
                None => format!("CHECKSUM TABLE {name}"),
                Some(columns) => format!(
                    "SELECT CAST(IFNULL(SUM(CRC32(CONCAT_WS(',', {}))), 0) % (1 << 63) \
                     AS UNSIGNED) AS Checksum FROM {name}",
                    columns.join(", ")
                ),
            };
            let failed = BackupError::sql(format!("compute the checksum of table {name}"));
            let row: Option<Row> = connection.query_first(statement).await.map_err(failed)?;
            let Some(rows) = row.and_then(|row| row.get_opt("Checksum")?.ok()) else {
                let message =
                    format!("table {name} is unreadable. Run CHECK TABLE on the instances");
                return Err(BackupError::other("TableUnreadable", message));
            };
            let definition = definitions.get(name).copied();
            checksums.push((name.clone(), Checksum { rows, definition }));
        }
        connection
            .disconnect()
            .await
            .map_err(BackupError::sql("disconnect from the temporary server"))?;
        Ok(checksums)
    });
    let checksums = try_join_all(sessions).await?;
    Ok(checksums.into_iter().flatten().collect())
}

/// Returns an expression for the checksum of each column, by quoted table name.
async fn read_multi_valued(
    server: &mut Server,
) -> Result<BTreeMap<String, Vec<String>>, BackupError> {
    let rows: Vec<(String, String, String, String)> = server.query(MULTI_VALUED_QUERY).await?;
    let mut tables = BTreeMap::<String, Vec<String>>::new();
    for (schema, table, column, data_type) in rows {
        let mut value = quote::identifier(&column);
        // The text of a FLOAT has only six digits.
        if data_type == "float" {
            value = format!("CAST({value} AS DOUBLE)");
        }
        let columns = tables.entry(qualified_name(&schema, &table)).or_default();
        columns.push(format!("IFNULL(CRC32(CAST({value} AS BINARY)), -1)"));
    }
    Ok(tables)
}
