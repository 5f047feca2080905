//! A connection to the local mysqld with statement timeouts. After a timeout the connection is
//! dropped, and the next statement reconnects.

use std::{path::PathBuf, time::Duration};

use gtid::GtidSet;
use mysql_async::{Conn, OptsBuilder, Row, prelude::Queryable};
use tokio::time::{error::Elapsed, timeout};

use crate::volume::live_binlog::LiveBinlogError;
pub(crate) use server::session::SESSION_SETTINGS;

pub(crate) const STATEMENT_TIMEOUT: Duration = Duration::from_secs(5);
/// A slower login indicates that mysqld is running but blocked (fact 7).
const LOGIN_TIMEOUT: Duration = Duration::from_secs(2);
/// Effectively unlimited.
pub(crate) const NO_TIMEOUT: Duration = Duration::from_hours(8760);

#[derive(Debug, thiserror::Error)]
pub(crate) enum SqlError {
    #[error("login to mysqld timed out after {} ms", LOGIN_TIMEOUT.as_millis())]
    LoginTimeout,
    #[error("failed to log in to mysqld: {0}")]
    Login(mysql_async::Error),
    #[error("`{statement}` timed out after {} ms", .bound.as_millis())]
    Timeout { statement: String, bound: Duration },
    #[error("`{statement}` failed: {source}")]
    Statement {
        statement: String,
        source: mysql_async::Error,
    },
    #[error("unexpected result from `{statement}`: {detail}")]
    UnexpectedResult { statement: String, detail: String },
    #[error(transparent)]
    Binlog(LiveBinlogError),
}

impl SqlError {
    pub(crate) fn unexpected(statement: &str, detail: impl std::fmt::Display) -> Self {
        Self::UnexpectedResult {
            statement: statement.to_owned(),
            detail: detail.to_string(),
        }
    }

    /// The server's error number.
    pub(crate) fn code(&self) -> Option<u16> {
        let Self::Statement {
            source: mysql_async::Error::Server(error),
            ..
        } = self
        else {
            return None;
        };
        Some(error.code)
    }
}

#[derive(Debug, Clone)]
pub(crate) struct Login {
    pub(crate) socket: PathBuf,
    pub(crate) user: String,
    pub(crate) password: String,
}

impl Login {
    pub(crate) fn client_options(&self) -> OptsBuilder {
        OptsBuilder::default()
            .socket(Some(self.socket.to_string_lossy()))
            .user(Some(&self.user))
            .pass(Some(&self.password))
            // Set explicitly so that the driver does not query them at login.
            .max_allowed_packet(Some(64 * 1024 * 1024))
            .wait_timeout(Some(31_536_000))
            .prefer_socket(false)
    }
}

/// A persistent connection that reconnects on demand.
#[derive(Debug)]
pub(crate) struct Session {
    login: Login,
    conn: Option<Conn>,
}

impl Session {
    /// Creates a session that connects on first use.
    pub(crate) const fn lazy(login: Login) -> Self {
        Self { login, conn: None }
    }

    pub(crate) async fn open(login: Login) -> Result<Self, SqlError> {
        Self::open_with_timeout(login, LOGIN_TIMEOUT).await
    }

    /// Connects without a timeout. An abandoned login would occupy a server connection until it is
    /// unblocked.
    pub(crate) async fn open_without_timeout(login: Login) -> Result<Self, SqlError> {
        Self::open_with_timeout(login, NO_TIMEOUT).await
    }

    async fn open_with_timeout(login: Login, bound: Duration) -> Result<Self, SqlError> {
        let mut session = Self::lazy(login);
        session.conn = Some(session.connect(bound).await?);
        Ok(session)
    }

    async fn connect(&self, bound: Duration) -> Result<Conn, SqlError> {
        let options = self.login.client_options();
        let mut conn = match timeout(bound, Conn::new(options)).await {
            Ok(conn) => conn.map_err(SqlError::Login)?,
            Err(_) => return Err(SqlError::LoginTimeout),
        };
        let settings = format!(
            "{SESSION_SETTINGS}, SESSION wait_timeout=31536000, SESSION lock_wait_timeout=5"
        );
        match timeout(bound, conn.query_drop(settings)).await {
            Ok(done) => done.map_err(SqlError::Login)?,
            Err(_) => return Err(SqlError::LoginTimeout),
        }
        Ok(conn)
    }

    pub(crate) async fn query_with_timeout(
        &mut self,
        statement: &str,
        bound: Duration,
    ) -> Result<Vec<Row>, SqlError> {
        let [rows] = self.query_batch(statement, bound).await?;
        Ok(rows)
    }

    /// Runs `N` semicolon-separated statements in one round trip, and returns the rows of each.
    pub(crate) async fn query_batch<const N: usize>(
        &mut self,
        statement: &str,
        bound: Duration,
    ) -> Result<[Vec<Row>; N], SqlError> {
        let mut conn = self.take_connection().await?;
        let result = timeout(bound, read_results(&mut conn, statement)).await;
        self.finish(conn, statement, bound, result)
    }

    /// Runs semicolon-separated queries, with only one row in memory at a time.
    pub(crate) async fn for_each_row(
        &mut self,
        statement: &str,
        bound: Duration,
        mut visit: impl FnMut(&Row),
    ) -> Result<(), SqlError> {
        let mut conn = self.take_connection().await?;
        let read = async {
            let mut results = conn.query_iter(statement).await?;
            while !results.is_empty() {
                results.for_each(|row| visit(&row)).await?;
            }
            results.drop_result().await
        };
        let result = timeout(bound, read).await;
        self.finish(conn, statement, bound, result)
    }

    async fn take_connection(&mut self) -> Result<Conn, SqlError> {
        match self.conn.take() {
            Some(conn) => Ok(conn),
            None => self.connect(LOGIN_TIMEOUT).await,
        }
    }

    /// Keeps the connection if it is still usable.
    fn finish<T>(
        &mut self,
        conn: Conn,
        statement: &str,
        bound: Duration,
        result: Result<Result<T, mysql_async::Error>, Elapsed>,
    ) -> Result<T, SqlError> {
        match result {
            Ok(Ok(rows)) => {
                self.conn = Some(conn);
                Ok(rows)
            }
            Ok(Err(source)) => {
                if !source.is_fatal() {
                    self.conn = Some(conn);
                }
                Err(SqlError::Statement {
                    statement: redact_password(statement),
                    source,
                })
            }
            Err(_) => Err(SqlError::Timeout {
                statement: redact_password(statement),
                bound,
            }),
        }
    }

    /// Runs a query without a timeout, to keep the connection while mysqld is blocked.
    pub(crate) async fn query_without_timeout(
        &mut self,
        statement: &str,
    ) -> Result<Vec<Row>, SqlError> {
        self.query_with_timeout(statement, NO_TIMEOUT).await
    }

    pub(crate) async fn query(&mut self, statement: &str) -> Result<Vec<Row>, SqlError> {
        self.query_with_timeout(statement, STATEMENT_TIMEOUT).await
    }

    /// Parses a GTID set from the first row. Returns `None` if there is no row or value.
    pub(crate) async fn query_gtids(
        &mut self,
        statement: &str,
        column: &str,
    ) -> Result<Option<GtidSet>, SqlError> {
        let rows = self.query(statement).await?;
        let value = first_text(&rows, column);
        let set = value.map(|value| value.parse()).transpose();
        set.map_err(|error: gtid::ParseError| SqlError::unexpected(statement, error))
    }

    pub(crate) async fn execute(&mut self, statement: &str) -> Result<(), SqlError> {
        self.query(statement).await.map(drop)
    }

    pub(crate) async fn execute_with_timeout(
        &mut self,
        statement: &str,
        bound: Duration,
    ) -> Result<(), SqlError> {
        self.query_with_timeout(statement, bound).await.map(drop)
    }
}

async fn read_results<const N: usize>(
    conn: &mut Conn,
    statement: &str,
) -> Result<[Vec<Row>; N], mysql_async::Error> {
    let mut results = conn.query_iter(statement).await?;
    let mut sets = [const { Vec::new() }; N];
    for rows in &mut sets {
        *rows = results.collect().await?;
    }
    results.drop_result().await?;
    Ok(sets)
}

fn redact_password(statement: &str) -> String {
    // Unicode case mapping would change byte offsets.
    let upper = statement.to_ascii_uppercase();
    let find = |keyword: &'static str| Some((upper.find(&format!("{keyword}'"))?, keyword));
    match [" BY ", " PASSWORD="].into_iter().filter_map(find).min() {
        Some((at, keyword)) => format!("{}{keyword}…", &statement[..at]),
        None => statement.to_owned(),
    }
}

/// A column by name; NULL and absent are both `None`.
pub(crate) fn column_text(row: &Row, column: &str) -> Option<String> {
    row.get_opt::<Option<String>, _>(column)
        .and_then(Result::ok)
        .flatten()
}

pub(crate) fn first_text(rows: &[Row], column: &str) -> Option<String> {
    column_text(rows.first()?, column)
}

/// A column of every row in which it is not NULL.
pub(crate) fn column_texts<T: FromIterator<String>>(rows: &[Row], column: &str) -> T {
    rows.iter()
        .filter_map(|row| column_text(row, column))
        .collect()
}

/// The result of `SHOW VARIABLES` or `SHOW STATUS`.
pub(crate) fn variables_of<T: FromIterator<(String, String)>>(rows: &[Row]) -> T {
    let pair = |row| column_text(row, "Variable_name").zip(column_text(row, "Value"));
    rows.iter().filter_map(pair).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redacts_replication_password() {
        let statement = "START REPLICA USER='copy' PASSWORD='a BY ''b' FOR CHANNEL 'c'";
        assert_eq!(
            redact_password(statement),
            "START REPLICA USER='copy' PASSWORD=…"
        );
    }

    #[test]
    fn redacts_password_after_non_ascii_text() {
        // In upper case, these characters take more or fewer bytes.
        for user in ["app", "ΐΐΐ", "ııé", "ΐΐΐΐΐΐΐΐ"] {
            let statement = format!("ALTER USER '{user}' IDENTIFIED by 'sécret'");
            assert_eq!(
                redact_password(&statement),
                format!("ALTER USER '{user}' IDENTIFIED BY …")
            );
        }
    }
}
