//! Reads the data dictionary and grant tables of the local mysqld or of a standby's source.

use std::time::Duration;

use mysql_async::Row;

use super::session::{Session, SqlError};

/// Allows for a data dictionary with hundreds of thousands of tables.
pub(crate) const QUERY_TIMEOUT: Duration = Duration::from_mins(2);

/// A connection that remains usable after an error with a server error number.
pub(crate) trait Catalog {
    async fn rows(&mut self, statement: &str) -> Result<Vec<Row>, SqlError>;

    /// Returns the first `N` columns of each row. NULL is empty.
    async fn texts<const N: usize>(&mut self, query: &str) -> Result<Vec<[String; N]>, SqlError> {
        Ok(self.rows(query).await?.iter().map(session::texts).collect())
    }

    /// Returns the first column of each row.
    async fn names(&mut self, query: &str) -> Result<Vec<String>, SqlError> {
        Ok(self.texts::<1>(query).await?.concat())
    }
}

impl Catalog for Session {
    async fn rows(&mut self, statement: &str) -> Result<Vec<Row>, SqlError> {
        self.query_with_timeout(statement, QUERY_TIMEOUT).await
    }
}
