//! A connection to the local mysqld with statement timeouts. After a timeout the connection is
//! dropped, and the next statement reconnects.

use std::{path::PathBuf, time::Duration};

use gtid::GtidSet;
use mysql_async::{Conn, OptsBuilder, Row, ServerError, prelude::Queryable};
use session::{first_text, within};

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

    /// The error with which the server rejected the statement.
    pub(crate) fn rejection(&self) -> Option<&ServerError> {
        let Self::Statement { source, .. } = self else {
            return None;
        };
        session::rejection(source)
    }

    /// The server's error number.
    pub(crate) fn code(&self) -> Option<u16> {
        self.rejection().map(|it| it.code)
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
        let failed = |error| match error {
            session::Error::Driver(error) => SqlError::Login(error),
            session::Error::Timeout(_) => SqlError::LoginTimeout,
        };
        let login = Conn::new(self.login.client_options());
        let mut conn = within(bound, login).await.map_err(failed)?;
        let settings = format!(
            "{SESSION_SETTINGS}, SESSION wait_timeout=31536000, SESSION lock_wait_timeout=5"
        );
        let request = conn.query_drop(settings);
        within(bound, request).await.map_err(failed)?;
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
        let result = within(bound, read_results(&mut conn, statement)).await;
        self.finish(conn, statement, result)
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
        let result = within(bound, read).await;
        self.finish(conn, statement, result)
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
        result: Result<T, session::Error>,
    ) -> Result<T, SqlError> {
        if !result.as_ref().is_err_and(session::Error::is_fatal) {
            self.conn = Some(conn);
        }
        result.map_err(|error| {
            let statement = redact_password(statement);
            match error {
                session::Error::Driver(source) => SqlError::Statement { statement, source },
                session::Error::Timeout(bound) => SqlError::Timeout { statement, bound },
            }
        })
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
