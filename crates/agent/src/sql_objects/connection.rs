//! Runs statements for a request. Every write first checks that it can be acknowledged, and errors
//! never include a statement.

use std::time::Duration;

use mysql_async::Row;
use session::{Columns, code::ER_PARSE_ERROR};
use tokio::time::{Instant, sleep};
use wire::sql_object::Sensitive;

use super::Rejection;
use super::names::NameRules;
use crate::operations::is_serving_writes;
use crate::sql::accounts::kill_connection;
use crate::sql::quote;
use crate::sql::session::{Session, SqlError};
use crate::state::published::PublishedState;
use crate::state::running::RunningMysqld;

/// Too many connections, shutdown, read-only, query interrupted, read-only mode and offline mode.
const TRANSIENT_ERRORS: [u16; 6] = [1040, 1053, 1290, 1317, 1836, 3032];
/// How long commits may wait without any acknowledgement before a write is postponed.
const ACK_TIMEOUT: Duration = Duration::from_secs(1);
const ACK_POLL_INTERVAL: Duration = Duration::from_millis(5);
const SEMI_SYNC_QUERY: &str = "SELECT \
     NOT @@global.rpl_semi_sync_source_enabled \
     OR SUM(IF(variable_name = 'Rpl_semi_sync_source_clients', variable_value, 0)) \
     >= @@global.rpl_semi_sync_source_wait_for_replica_count AS has_replicas, \
     SUM(IF(variable_name = 'Rpl_semi_sync_source_wait_sessions', variable_value, 0)) = 0 AS is_idle, \
     MAX(IF(variable_name = 'Rpl_semi_sync_source_yes_tx', variable_value, '')) AS acknowledged \
     FROM performance_schema.global_status WHERE variable_name LIKE 'Rpl_semi_sync_source%'";

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Statement {
    /// Completes "failed to".
    pub(super) operation: String,
    pub(super) sql: Sensitive,
    /// A password in `sql`.
    pub(super) password: Option<Sensitive>,
}

impl Statement {
    pub(super) fn new(operation: impl Into<String>, sql: String) -> Self {
        Self {
            operation: operation.into(),
            sql: Sensitive(sql),
            password: None,
        }
    }

    pub(super) fn with_password(self, password: &Sensitive) -> Self {
        Self {
            password: Some(password.clone()),
            ..self
        }
    }
}

pub(super) struct Connection<'a> {
    pub(super) published: &'a PublishedState,
    pub(super) running: &'a RunningMysqld,
    pub(super) session: &'a mut Session,
}

impl Connection<'_> {
    pub(super) fn require_writable(&self) -> Result<(), Rejection> {
        if is_serving_writes(self.published, self.running) {
            Ok(())
        } else if self.published.is_standby() {
            Err(Rejection::postponed(
                "the cluster is a standby, which is read-only until its promotion",
            ))
        } else {
            Err(Rejection::postponed(
                "it is read-only, or its commits are stalled",
            ))
        }
    }

    pub(super) async fn execute(&mut self, operation: &str, sql: String) -> Result<(), Rejection> {
        self.write(&Statement::new(operation, sql)).await
    }

    pub(super) async fn read(&mut self, operation: &str, sql: &str) -> Result<Vec<Row>, Rejection> {
        let result = self.session.query(sql).await;
        result.map_err(|error| rejection(operation, &error, None))
    }

    /// Has no timeout, because an abandoned commit would keep waiting and hold a connection.
    pub(super) async fn write(&mut self, statement: &Statement) -> Result<(), Rejection> {
        self.require_acknowledgements().await?;
        self.require_writable()?;
        let operation = &statement.operation;
        let result = self.session.query_without_timeout(&statement.sql.0).await;
        result.map_err(|error| rejection(operation, &error, statement.password.as_ref()))?;
        tracing::info!(operation, "changed a declared database or account");
        Ok(())
    }

    /// An account statement blocks all logins while it waits for acknowledgements (fact 7). Under
    /// load some commit is always waiting, so a new acknowledgement is also sufficient.
    async fn require_acknowledgements(&mut self) -> Result<(), Rejection> {
        let deadline = Instant::now() + ACK_TIMEOUT;
        let mut first_count = None;
        while Instant::now() < deadline {
            let rows = self
                .read("read the semi-sync status", SEMI_SYNC_QUERY)
                .await?;
            let Some(row) = rows.first().filter(|row| row.is_true("has_replicas")) else {
                return Err(Rejection::postponed(
                    "not enough semi-sync replicas are connected",
                ));
            };
            let count = row.text("acknowledged");
            if row.is_true("is_idle") || *first_count.get_or_insert(count.clone()) != count {
                return Ok(());
            }
            sleep(ACK_POLL_INTERVAL).await;
        }
        Err(Rejection::postponed(
            "commits are waiting for semi-sync acknowledgements",
        ))
    }

    pub(super) async fn name_rules(&mut self) -> Result<NameRules, Rejection> {
        let query = "SELECT @@global.lower_case_table_names <> 0 AS lower_case, \
             @@global.partial_revokes AS partial_revokes";
        let rows = self.read("read the server settings", query).await?;
        let is_set = |column| rows.first().is_some_and(|row| row.is_true(column));
        Ok(NameRules {
            lower_case: is_set("lower_case"),
            partial_revokes: is_set("partial_revokes"),
        })
    }

    /// Closes the sessions of a user name that has no account. They would keep their privileges.
    pub(super) async fn disconnect_dropped_user(&mut self, user: &str) -> Result<(), Rejection> {
        let operation = "disconnect the dropped account";
        let user = quote::literal(user);
        let query = format!(
            "SELECT processlist_id AS id FROM performance_schema.threads \
             WHERE type = 'FOREGROUND' AND CAST(processlist_user AS BINARY) = {user} \
             AND NOT EXISTS (SELECT 1 FROM mysql.user WHERE user = {user})"
        );
        for row in self.read(operation, &query).await? {
            let killed = kill_connection(self.session, &row.text("id")).await;
            killed.map_err(|error| rejection(operation, &error, None))?;
        }
        Ok(())
    }
}

fn rejection(operation: &str, error: &SqlError, password: Option<&Sensitive>) -> Rejection {
    let Some(error) = error.rejection() else {
        return Rejection::Postponed(format!("failed to {operation}: mysqld did not respond"));
    };
    // A syntax error quotes an arbitrary part of the statement.
    let may_quote_password = password
        .is_some_and(|it| error.code == ER_PARSE_ERROR || error.message.contains(it.0.as_str()));
    let mut message = format!("failed to {operation}: {}", error_number(error));
    if !may_quote_password {
        message = format!("{message}: {}", error.message);
    }
    if TRANSIENT_ERRORS.contains(&error.code) {
        Rejection::Postponed(message)
    } else {
        Rejection::Failed(message)
    }
}

/// Formats an error like the mysql client, without its text.
pub(super) fn error_number(error: &mysql_async::ServerError) -> String {
    format!("ERROR {} ({})", error.code, error.state)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_text_is_omitted_if_it_may_quote_the_password() {
        let password = Sensitive("top'secret".to_owned());
        for (code, message, expected) in [
            (1819, "too weak", "ERROR 1819 (HY000): too weak"),
            (1064, "near 'secret'", "ERROR 1064 (HY000)"),
            (1300, "invalid string top'secret", "ERROR 1300 (HY000)"),
        ] {
            let error = SqlError::Statement {
                statement: String::new(),
                source: mysql_async::Error::Server(mysql_async::ServerError {
                    code,
                    message: message.to_owned(),
                    state: "HY000".to_owned(),
                }),
            };
            assert_eq!(
                rejection("create it", &error, Some(&password)),
                Rejection::Failed(format!("failed to create it: {expected}"))
            );
        }
    }
}
