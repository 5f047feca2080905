//! Reads the state that a session can see of itself, and rebuilds it on another connection.

mod next_transaction;
mod pipeline;
mod user_variables;

use std::collections::BTreeSet;

use data_encoding::HEXLOWER;
use serde_json::Value;
use tokio::sync::SemaphorePermit;
use wire::session::{Inspection, Presence};

use super::state::State;
use crate::backend::{Backend, BackendError};
use crate::cause::Cause;
use crate::protocol::Malformed;
use crate::protocol::command::COM_INIT_DB;
use crate::protocol::response::Expect;
use crate::route::{Primary, VariableNames};
use next_transaction::Characteristics;
use user_variables::{Settings, UserVariables};

/// Variables that describe the connection or its last statement, or follow from the schema.
const NOT_COPIED: [&str; 16] = [
    "character_set_database",
    "collation_database",
    "error_count",
    "external_user",
    "gtid_next",
    "gtid_owned",
    "identity",
    "insert_id",
    "last_insert_id",
    "proxy_user",
    "pseudo_thread_id",
    "rand_seed1",
    "rand_seed2",
    "statement_id",
    "timestamp",
    "warning_count",
];

/// Common settings that change no other variable.
const INDEPENDENT: [&str; 7] = [
    "autocommit",
    "character_set_client",
    "character_set_results",
    "sql_mode",
    "time_zone",
    "transaction_isolation",
    "wait_timeout",
];

/// The session lacks the privilege (1227), or the variable is read-only (1238, 1621). It cannot
/// have set such a variable, so only the servers' configurations differ.
const NOT_SETTABLE_ERRORS: [u16; 3] = [1227, 1238, 1621];

/// A string result is binary, so that `character_set_results` does not apply. `LIMIT` overrides
/// `sql_select_limit`.
const TIMESTAMP: &str = "CAST(@@timestamp AS BINARY) AS t LIMIT 1";
const FACTS: &str = "CAST(JSON_ARRAY(CURRENT_USER(), CONVERT(CURRENT_ROLE() USING utf8mb4), \
     DATABASE(), LAST_INSERT_ID(), @@insert_id, @@gtid_next, @@sql_auto_is_null, \
     @@character_set_client, @@max_allowed_packet, @@transaction_isolation, \
     @@transaction_read_only, @@collation_connection) AS BINARY) AS f";

/// The values of [`FACTS`], in the same order.
#[derive(serde::Deserialize)]
struct Facts {
    account: String,
    role: String,
    schema: Option<String>,
    last_insert_id: u64,
    insert_id: u64,
    gtid_next: String,
    sql_auto_is_null: u8,
    character_set_client: String,
    max_allowed_packet: usize,
    transaction_isolation: String,
    transaction_read_only: u8,
    collation_connection: String,
}

impl Facts {
    fn settings(&self) -> Settings<'_> {
        Settings {
            character_set_client: &self.character_set_client,
            max_allowed_packet: self.max_allowed_packet,
        }
    }

    fn default_transaction(&self) -> Characteristics {
        Characteristics {
            isolation_level: self.transaction_isolation.replace('-', " "),
            is_read_only: self.transaction_read_only != 0,
        }
    }
}

pub(super) struct Snapshot {
    facts: Facts,
    /// In the order of [`copied`], and as JSON because thousands of sessions may wait.
    values: String,
    timestamp: String,
    has_fixed_timestamp: bool,
    user_variables: UserVariables,
    /// An unused `SET TRANSACTION`, or empty.
    next_transaction: String,
}

/// The names are sorted, so a character set is restored before its collation.
fn copied(names: &[String]) -> impl Iterator<Item = &str> {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"_.".contains(&byte);
    let names: BTreeSet<&str> = names.iter().map(String::as_str).collect();
    names
        .into_iter()
        .filter(move |name| !NOT_COPIED.contains(name) && name.bytes().all(is_plain))
}

fn query<'a>(names: impl Iterator<Item = &'a str>) -> String {
    let list = names.collect::<Vec<_>>().join(",@@session.");
    format!("SELECT {FACTS}, CAST(JSON_ARRAY(@@session.{list}) AS BINARY) AS v, {TIMESTAMP}")
}

/// The result of saving a session.
pub(super) enum Saved {
    /// The session can be rebuilt on another connection.
    Movable(Box<Snapshot>),
    /// The session cannot move, but it can still resume on its connection.
    Pinned(Cause),
}

impl Snapshot {
    /// Takes the reply to [`query`].
    fn parse(reply: pipeline::Reply) -> Result<Self, Malformed> {
        let [facts, values, timestamp] = reply.texts()?;
        Ok(Self {
            facts: serde_json::from_str(&facts).or(Err(Malformed))?,
            values,
            timestamp,
            has_fixed_timestamp: false,
            user_variables: UserVariables::default(),
            next_transaction: String::new(),
        })
    }

    /// For the inspection that [`Self::take`] is given. A procedure may have prepared a statement
    /// with a name that is unsafe to list, which [`counted_obstacle`] must rule out first.
    pub(super) const fn first_names(state: &State) -> VariableNames {
        if state.has_called() {
            VariableNames::Skip
        } else {
            VariableNames::List
        }
    }

    /// Changes only the session's diagnostics, unless it is cancelled or fails with another error
    /// than [`BackendError::Server`]. `turn` ends before any further inspection, so that many
    /// sessions can share a batch.
    pub(super) async fn take(
        backend: &mut Backend,
        primary: &Primary,
        state: &State,
        mut inspection: Inspection,
        mut turn: Option<SemaphorePermit<'_>>,
    ) -> Result<Saved, BackendError> {
        if let Some(cause) = state.obstacle(&inspection) {
            return Ok(Saved::Pinned(cause));
        }
        let (names, connection_id) = (primary.variables().await?, backend.connection_id);
        // The second statement also clears the warnings about deprecated variables.
        let (all, later) = (query(copied(names)), format!("SELECT {TIMESTAMP}"));
        let [all, later] = pipeline::run(backend, [&all, &later]).await?;
        let (mut snapshot, [later]) = (Self::parse(all)?, later.texts()?);
        snapshot.has_fixed_timestamp = later == snapshot.timestamp;
        let facts = &snapshot.facts;
        if facts.insert_id != 0 || facts.sql_auto_is_null != 0 || facts.gtid_next != "AUTOMATIC" {
            return Ok(Saved::Pinned(Cause::OtherState));
        }
        // The statements above use no table, so they have left a `SET TRANSACTION` unused.
        if state.may_have_set_transaction() {
            let inspect_again = async {
                drop(turn.take());
                primary.inspect(connection_id, VariableNames::Skip).await
            };
            let next = Characteristics::consume(backend, &inspection, inspect_again).await?;
            if next != facts.default_transaction() {
                snapshot.next_transaction = next.statement();
            }
        }
        let obstacle = counted_obstacle(backend, state, &inspection).await;
        if !snapshot.next_transaction.is_empty() {
            let set = backend.query(&snapshot.next_transaction).await;
            set.map_err(|_| invalid("failed to repeat SET TRANSACTION"))?;
        }
        if let Some(cause) = obstacle? {
            return Ok(Saved::Pinned(cause));
        }
        if Self::first_names(state) == VariableNames::Skip {
            drop(turn);
            let Some(listed) = primary.inspect(connection_id, VariableNames::List).await else {
                return Ok(Saved::Pinned(Cause::UnknownState));
            };
            if let Some(cause) = state.obstacle(&listed) {
                return Ok(Saved::Pinned(cause));
            }
            // A connection that was being closed would have shown no variables.
            backend.ping().await?;
            inspection = listed;
        }
        // This uses no table either.
        let read = UserVariables::read(backend, &inspection.user_variables, facts.settings());
        let Some(user_variables) = read.await? else {
            return Ok(Saved::Pinned(Cause::UserVariables));
        };
        snapshot.user_variables = user_variables;
        Ok(Saved::Movable(Box::new(snapshot)))
    }

    /// Restores what must precede the prepared statements. `old` and `new` are the system variables
    /// of the two servers.
    pub(super) async fn restore(
        &self,
        backend: &mut Backend,
        old: &[String],
        new: &[String],
    ) -> Result<(), BackendError> {
        let values: Vec<Value> = serde_json::from_str(&self.values).or(Err(Malformed))?;
        let new: BTreeSet<&str> = copied(new).collect();
        let mut wanted: Vec<_> = copied(old).zip(values).collect();
        wanted.retain(|(name, _)| new.contains(name));
        let query = query(wanted.iter().map(|(name, _)| *name));

        // CURRENT_ROLE() may have used either kind of quote. A numeric user variable invisibly keeps
        // the connection's collation, which applies once it becomes a NULL string.
        let neutral = format!(
            "SET NAMES utf8mb4, sql_mode='ANSI_QUOTES', collation_connection='{}'",
            self.facts.collation_connection
        );
        let [_, fresh] = pipeline::run(backend, [&neutral, &query]).await?;
        let fresh = Self::parse(fresh)?;
        let (role, schema) = (&self.facts.role, &self.facts.schema);
        if fresh.facts.account != self.facts.account {
            return Err(invalid("the login matched another account"));
        }
        let settings = fresh.facts.settings();
        self.user_variables.restore(backend, settings).await?;
        if fresh.facts.role != *role {
            backend.query(&format!("SET ROLE {role}")).await?;
        }
        if let Some(schema) = schema {
            let payload = [&[COM_INIT_DB], schema.as_bytes()].concat();
            backend.command(&payload, Expect::Result).await?;
        }
        let differences = fresh.differences(&wanted)?;
        assign(backend, &differences).await?;
        // Some assignments change a second variable, as `max_join_size` does.
        if differences.iter().any(|it| !INDEPENDENT.contains(&it.0)) {
            let [assigned] = pipeline::run(backend, [&query]).await?;
            assign(backend, &Self::parse(assigned)?.differences(&wanted)?).await?;
        }
        if self.has_fixed_timestamp {
            let statement = format!("SET timestamp={}", self.timestamp);
            backend.query(&statement).await?;
        }
        Ok(())
    }

    /// The last step, because it also clears the warnings of the others and repeats an unused
    /// `SET TRANSACTION`.
    pub(super) async fn restore_insert_id(
        &self,
        backend: &mut Backend,
    ) -> Result<(), BackendError> {
        let statement = format!("DO LAST_INSERT_ID({})", self.facts.last_insert_id);
        pipeline::run(backend, [&statement, &self.next_transaction]).await?;
        Ok(())
    }

    fn differences<'a>(
        &self,
        wanted: &[(&'a str, Value)],
    ) -> Result<Vec<(&'a str, Value)>, Malformed> {
        let current: Vec<Value> = serde_json::from_str(&self.values).or(Err(Malformed))?;
        let pairs = wanted.iter().zip(current);
        let different = pairs.filter(|((_, wanted), current)| wanted != current);
        Ok(different.map(|(wanted, _)| wanted.clone()).collect())
    }
}

/// Finds statements that stored programs have run by comparing mysqld's counters with the proxy's.
/// A session with `sql_select_limit=0` or UTF-16 results cannot show them, and is unknown.
async fn counted_obstacle(
    backend: &mut Backend,
    state: &State,
    inspection: &Inspection,
) -> Result<Option<Cause>, BackendError> {
    let tables = (
        "Com_create_table",
        state.created_tables,
        Cause::TemporaryTable,
    );
    // The text that a procedure prepares is unknown, and may have read the connection ID.
    let prepares = ("Com_prepare_sql", state.sql_prepares, Cause::SqlPrepared);
    let counters = [
        (inspection.temporary_tables != Presence::Absent).then_some(tables),
        state.has_called().then_some(prepares),
    ];
    for (name, expected, cause) in counters.into_iter().flatten() {
        let status = format!("SHOW SESSION STATUS LIKE '{name}'");
        let actual = backend.query(&status).await?.pop();
        match actual.and_then(|it| it.parse::<u64>().ok()) {
            None => return Ok(Some(Cause::UnknownState)),
            Some(actual) if actual != expected => return Ok(Some(cause)),
            Some(_) => {}
        }
    }
    Ok(None)
}

/// An error that closes the session without another attempt.
fn invalid(message: &'static str) -> BackendError {
    std::io::Error::new(std::io::ErrorKind::InvalidData, message).into()
}

/// Strings are written in hexadecimal, which means the same under every `sql_mode`.
fn assignment((name, value): &(&str, Value)) -> String {
    match value.as_str() {
        Some(text) => format!(
            "@@session.{name}=_utf8mb4 X'{}'",
            HEXLOWER.encode(text.as_bytes())
        ),
        None => format!("@@session.{name}={value}"),
    }
}

/// One statement usually suffices. Otherwise each variable is tried by itself.
async fn assign(backend: &mut Backend, values: &[(&str, Value)]) -> Result<(), BackendError> {
    let assignments: Vec<String> = values.iter().map(assignment).collect();
    if assignments.is_empty() {
        return Ok(());
    }
    match backend
        .query(&format!("SET {}", assignments.join(",")))
        .await
    {
        Err(BackendError::Server(_)) => {}
        result => return result.map(drop),
    }
    for assignment in assignments {
        match pipeline::run(backend, [&format!("SET {assignment}")]).await {
            Err(BackendError::Server(error)) if NOT_SETTABLE_ERRORS.contains(&error.code()) => {}
            Err(error) => {
                let variable = assignment.split('=').next();
                tracing::warn!(%error, variable, "failed to restore a session variable");
                return Err(error);
            }
            Ok(_) => {}
        }
    }
    Ok(())
}
