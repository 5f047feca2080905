//! The names of tables and views, and the queries that list them.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use syntax::quote;

use crate::server::{Error, Row, Server};
use crate::servers::Servers;

/// This many tables or views share each round trip.
const BATCH_NAMES_MAX: usize = 32;
/// In a larger database, a scan of all names for each batch costs more than the batch saves.
const SCANNED_NAMES_MAX: usize = 10_000;
/// Separate from the list that the copy uses, so that a database which it wrongly skips is detected.
const SYSTEM_DATABASES: &str = "'mysql', 'sys', 'information_schema', 'performance_schema'";

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TableName {
    pub database: String,
    pub table: String,
}

impl TableName {
    pub fn quoted(&self) -> String {
        let names = [&self.database, &self.table].map(|it| quote::identifier(it));
        names.join(".")
    }

    /// Such as "table `d`.`t`".
    pub fn object(&self) -> String {
        format!("table {}", self.quoted())
    }
}

/// One or more tables or views of a database, in the order of their names.
#[derive(Debug, Clone)]
pub(crate) struct Batch {
    pub(crate) database: String,
    pub(crate) names: Vec<String>,
}

impl From<TableName> for Batch {
    fn from(name: TableName) -> Self {
        Self {
            database: name.database,
            names: vec![name.table],
        }
    }
}

impl Batch {
    pub(crate) fn divide(
        database: &str,
        names: BTreeSet<String>,
        size: usize,
    ) -> impl Iterator<Item = Self> {
        let mut rest = names.into_iter();
        std::iter::from_fn(move || {
            let names: Vec<_> = rest.by_ref().take(size).collect();
            let database = database.to_owned();
            (!names.is_empty()).then_some(Self { database, names })
        })
    }

    pub(crate) fn name(&self, table: &str) -> TableName {
        TableName {
            database: self.database.clone(),
            table: table.to_owned(),
        }
    }

    pub(crate) fn tables(&self) -> Vec<TableName> {
        self.names.iter().map(|it| self.name(it)).collect()
    }

    /// Selects its rows in `information_schema`.
    pub(crate) fn condition(&self) -> String {
        let database = quote::literal(&self.database);
        let names = quote::literals(&self.names);
        // Only with the catalog is the database a constant for the optimizer. Otherwise it scans
        // all tables of the database for each batch.
        format!("table_catalog='def' AND table_schema={database} AND table_name IN ({names})")
    }
}

/// Lists the user databases that any server has.
pub(crate) async fn databases(servers: &mut Servers) -> Result<BTreeSet<String>, Error> {
    let query = format!(
        "SELECT schema_name FROM information_schema.schemata \
         WHERE schema_name NOT IN ({SYSTEM_DATABASES})"
    );
    let mut names = BTreeSet::new();
    for server in servers.all_mut() {
        names.extend(server.query_texts(&query).await?);
    }
    Ok(names)
}

/// The number of user tables. It only serves to show the progress, so it is 0 if it takes too long.
pub(crate) async fn count_tables(server: &mut Server) -> Result<u64, Error> {
    let query = format!(
        "SELECT COUNT(*) FROM information_schema.tables \
         WHERE table_schema NOT IN ({SYSTEM_DATABASES}) AND table_type='BASE TABLE'"
    );
    match server.query_texts(&query).await {
        Err(error) if error.is_too_slow() => Ok(0),
        result => Ok(result?.concat().parse().unwrap_or_default()),
    }
}

/// The number of rows in user tables, or 0 if the server rejects the query. Unlike `table_rows` in
/// `information_schema`, this opens no table.
pub(crate) async fn estimate_rows(server: &mut Server) -> Result<u64, Error> {
    let query = format!(
        "SELECT SUM(n_rows) FROM mysql.innodb_table_stats \
         WHERE database_name NOT IN ({SYSTEM_DATABASES})"
    );
    match server.query_texts(&query).await {
        Err(error) if error.code().is_some() && !error.is_interruption() => Ok(0),
        result => Ok(result?.concat().parse().unwrap_or_default()),
    }
}

/// The names in one database that any server has.
#[derive(Default)]
pub(crate) struct Listing {
    pub(crate) tables: BTreeSet<String>,
    pub(crate) views: BTreeSet<String>,
}

impl Listing {
    /// With case-insensitive names, `information_schema` can look up one name, but not a list.
    pub(crate) async fn batch_size(&self, server: &mut Server) -> Result<usize, Error> {
        let is_slow = self.tables.len() + self.views.len() > SCANNED_NAMES_MAX
            && server
                .query_texts("SELECT @@lower_case_table_names")
                .await?
                != ["0"];
        Ok(if is_slow { 1 } else { BATCH_NAMES_MAX })
    }

    pub(crate) async fn read(servers: &mut Servers, condition: &str) -> Result<Self, Error> {
        let query = format!(
            "SELECT table_name, table_type FROM information_schema.tables \
             WHERE {condition} AND table_schema NOT IN ({SYSTEM_DATABASES})"
        );
        let mut listing = Self::default();
        for server in servers.all_mut() {
            let add = |row: Row| {
                match row.bytes(1) {
                    b"VIEW" => listing.views.insert(row.text(0)),
                    _ => listing.tables.insert(row.text(0)),
                };
            };
            server.for_each(&query, add).await?;
        }
        Ok(listing)
    }
}
