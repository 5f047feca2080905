//! Tells a column change that converted rows from one that changed only metadata. InnoDB writes new
//! statistics whenever it rebuilds a table, so older statistics show that the rows are untouched.

use compare::TableName;
use session::first_text;
use syntax::quote;

use super::suspects::Suspects;
use crate::sql::session::{Login, Session, SqlError};

/// Removes the tables that need no comparison. After an error, and without statistics, they stay.
pub(super) async fn dismiss_untouched(
    login: &Login,
    suspects: &mut Suspects,
) -> Result<(), SqlError> {
    let tables = suspects.tables.iter_mut();
    let undecided: Vec<_> = tables
        .filter_map(|it| Some((it.if_rebuilt_since.take()?, it.table.clone())))
        .collect();
    if undecided.is_empty() {
        return Ok(());
    }
    let mut session = Session::open(login.clone()).await?;
    for (since_seconds, table) in undecided {
        let rows = session.query(&statistics_time_query(&table)).await?;
        let written = first_text(&rows, "written").and_then(|it| it.parse::<u64>().ok());
        if written.is_some_and(|it| it < since_seconds) {
            tracing::info!(
                table = table.quoted(),
                "DDL changed no rows; not comparing the table"
            );
            suspects.tables.retain(|it| it.table != table);
        }
    }
    Ok(())
}

/// The statistics of a partition have a name such as `orders#p#p0`.
fn statistics_time_query(name: &TableName) -> String {
    let database = quote::literal(&name.database);
    let [table, first, last] =
        ["", "#p#", "#p$"].map(|suffix| quote::literal(&format!("{}{suffix}", name.table)));
    format!(
        "SELECT MAX(UNIX_TIMESTAMP(last_update)) AS written FROM mysql.innodb_table_stats \
         WHERE database_name={database} \
         AND (table_name={table} OR table_name BETWEEN {first} AND {last})"
    )
}
