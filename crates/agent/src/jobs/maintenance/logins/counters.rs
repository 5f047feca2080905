//! Watches MySQL's counters for errors that the agent's own login does not meet, such as a pool that
//! is only sometimes at its limit, or clients without TLS.

use std::collections::BTreeMap;

use mysql_async::Row;
use session::Columns;

use super::finding::ERRORS_AFTER_AUTHENTICATION;
use crate::sql::accounts::{ADMIN_USER, AGENT_USER, READER_USER, is_replication_user};
use crate::sql::quote;
use crate::sql::session::{STATEMENT_TIMEOUT, Session, SqlError};

/// An error that has occurred since the previous reading.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Refusal {
    Application(u16),
    AnyAccount(u16),
}

type Counts = BTreeMap<u16, u64>;

/// The previous counts of the application's user, and of the whole server.
#[derive(Default)]
pub(super) struct ErrorCounters(Option<[Counts; 2]>);

impl ErrorCounters {
    /// The summary by user is indexed by user and error. The summary by account would have to be read
    /// in full for each client address.
    pub(super) async fn read(
        &mut self,
        session: &mut Session,
        user: &str,
    ) -> Result<Option<Refusal>, SqlError> {
        let user = quote::literal(user);
        let codes = ERRORS_AFTER_AUTHENTICATION.map(|code| code.to_string());
        let select = |table| {
            format!(
                "SELECT error_number AS code, sum_error_raised AS raised \
                 FROM performance_schema.events_errors_summary_{table}_by_error \
                 WHERE error_number IN ({})",
                codes.join(",")
            )
        };
        let query = format!(
            "{} AND user={user}; {}",
            select("by_user"),
            select("global")
        );
        let results = session.query_batch::<2>(&query, STATEMENT_TIMEOUT).await?;
        let [own, all] = results.map(|rows| rows.iter().filter_map(parse).collect::<Counts>());
        let Some([own_before, all_before]) = self.0.replace([own.clone(), all.clone()]) else {
            return Ok(None);
        };
        if let Some(code) = first_increase(&own_before, &own) {
            return Ok(Some(Refusal::Application(code)));
        }
        let Some(code) = first_increase(&all_before, &all) else {
            return Ok(None);
        };
        // Unlike 9.7, MySQL 8.4 records a session's user only once its login has succeeded.
        let other_clients = format!(
            "SELECT 1 FROM mysql.user WHERE account_locked='N' AND user NOT IN \
             ({user}, '{AGENT_USER}', '{ADMIN_USER}', '{READER_USER}', '{}') AND NOT {} LIMIT 1",
            wire::backup::BACKUP_USER,
            is_replication_user("user")
        );
        Ok(Some(if session.query(&other_clients).await?.is_empty() {
            Refusal::Application(code)
        } else {
            Refusal::AnyAccount(code)
        }))
    }
}

fn parse(row: &Row) -> Option<(u16, u64)> {
    let code = row.parse("code")?;
    Some((code, row.parse("raised")?))
}

fn first_increase(before: &Counts, after: &Counts) -> Option<u16> {
    let mut counts = after.iter();
    let increased = counts.find(|(code, count)| **count > before.get(code).copied().unwrap_or(0));
    increased.map(|(code, _)| *code)
}
