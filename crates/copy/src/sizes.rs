//! Estimates the sizes of tables. `information_schema.tables` would open each table for that.

use syntax::quote;

/// Lists the tables with persistent statistics: the database, the name, the bytes with and without
/// secondary indexes, and the rows. A partition is named `table#p#partition`.
pub const TABLE_SIZES_QUERY: &str = "SELECT database_name, \
     SUBSTRING_INDEX(table_name, '#p#', 1) AS name, \
     SUM(clustered_index_size + sum_of_other_index_sizes) * @@innodb_page_size, \
     SUM(clustered_index_size) * @@innodb_page_size, SUM(n_rows) \
     FROM mysql.innodb_table_stats GROUP BY database_name, name";

/// Returns the three numbers of a table that [`TABLE_SIZES_QUERY`] does not list.
pub fn table_size_query(database: &str, table: &str) -> String {
    format!(
        "SELECT data_length + index_length, data_length, table_rows FROM information_schema.tables \
         WHERE {}",
        table_filter(database, table)
    )
}

/// Selects one table in a view of `information_schema`.
pub(crate) fn table_filter(database: &str, table: &str) -> String {
    format!(
        "table_schema={} AND table_name={}",
        quote::literal(database),
        quote::literal(table)
    )
}
