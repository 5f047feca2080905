//! Finds out whether the source is read-only, and who can write to it all the same (sb-3).

mod accounts;

use std::collections::BTreeSet;

use syntax::grants::global_privileges;
use wire::source::Writers;

use super::source::SourceSession;
use crate::error::CommandError;
use crate::util::list_and_count;
pub(super) use accounts::with_grantees;
use accounts::{ACCOUNTS_QUERY, Accounts, GRANTEES_QUERY};

/// For each kind of writer. A longer list is continued as its entries are resolved.
const NAMES_MAX: usize = 10;
/// The server ends a slow check before the agent would give up the connection.
const LIMIT_QUERY_TIME: &str = "SET SESSION max_execution_time=4000, SESSION sql_big_selects=1";

const READ_ONLY_QUERY: &str = "SELECT IF(@@global.super_read_only, 'super', 'plain') FROM DUAL \
     WHERE @@global.read_only AND NOT @@global.offline_mode";
/// Also finds this query's own lock, unless the Performance Schema does not record locks.
const LOCKS_QUERY: &str = "SELECT DISTINCT lock_status FROM performance_schema.metadata_locks \
     WHERE object_type IN ('GLOBAL', 'COMMIT') OR object_name='metadata_locks'";
const LOCK_WAITS: [&str; 2] = ["Waiting for global read lock", "Waiting for commit lock"];
/// Without `PROCESS`, this would silently list only the account's own sessions.
const PROCESS_LIST_QUERY: &str =
    "SELECT id, user, host, command, state FROM information_schema.processlist";
/// Needs only `SELECT`, but is empty without the Performance Schema.
const THREADS_QUERY: &str = "SELECT processlist_id, processlist_user, processlist_host, \
     processlist_command, processlist_state FROM performance_schema.threads \
     WHERE processlist_id IS NOT NULL AND processlist_user IS NOT NULL";
/// These commit with the privileges of their definer, even if that account is locked. A function,
/// trigger or view is part of its caller's statement.
const PROGRAMS_QUERY: &str = "SELECT definer, CONCAT('event ', event_schema, '.', event_name) \
     FROM information_schema.events WHERE status='ENABLED' AND @@global.event_scheduler='ON' \
     UNION ALL SELECT definer, CONCAT('procedure ', MIN(CONCAT(routine_schema, '.', routine_name)), \
     IF(COUNT(*) > 1, CONCAT(' and ', COUNT(*) - 1, ' more of ', definer), '')) \
     FROM information_schema.routines WHERE routine_type='PROCEDURE' AND security_type='DEFINER' \
     AND routine_schema<>'sys' GROUP BY definer";

const SESSIONS_HIDDEN: &str = "The source's sessions are not visible, so one may still be writing. \
     Grant PROCESS ON *.* to the source account.";
const EVENTS_HIDDEN: &str =
    "The source's events are not visible. Grant EVENT ON *.* to the source account.";

/// How far the source rejects writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ReadOnly {
    Off,
    /// `read_only` without `super_read_only`.
    Plain,
    Super,
    /// `super_read_only` is on, but statements that began earlier cannot be ruled out.
    Unconfirmed,
}

/// The variables read as ON while their SET is still waiting for running statements (fact 9).
pub(super) async fn query_read_only(source: &mut SourceSession) -> Result<ReadOnly, CommandError> {
    let Some(level) = source.query_texts(READ_ONLY_QUERY).await?.pop() else {
        return Ok(ReadOnly::Off);
    };
    let locks = source.try_texts(LOCKS_QUERY).await?.unwrap_or_default();
    let is_waiting = if locks.is_empty() {
        let sessions = query_sessions(source).await?;
        sessions.map(|all| {
            all.iter()
                .any(|[.., state]| LOCK_WAITS.contains(&state.as_str()))
        })
    } else {
        Some(locks.iter().any(|[status]| status == "PENDING"))
    };
    Ok(match (is_waiting, level.as_str()) {
        (Some(true), _) => ReadOnly::Off,
        (Some(false), "super") => ReadOnly::Super,
        (None, "super") => ReadOnly::Unconfirmed,
        // The search for writers reports hidden sessions.
        (Some(false) | None, _) => ReadOnly::Plain,
    })
}

async fn has_privilege(source: &mut SourceSession, privilege: &str) -> Result<bool, CommandError> {
    let grants = source.query_texts("SHOW GRANTS").await?;
    Ok(grants
        .iter()
        .flat_map(|it| global_privileges(it))
        .any(|it| it == privilege))
}

/// Returns `None` if the sessions of other accounts are not visible. A session's static privileges
/// date from its login, so `SHOW GRANTS` cannot tell whether it has `PROCESS`. A statement that
/// needs the privilege can.
async fn query_sessions(
    source: &mut SourceSession,
) -> Result<Option<Vec<[String; 5]>>, CommandError> {
    let probe = "SELECT 1 FROM information_schema.innodb_cmp LIMIT 1";
    let has_process = source
        .try_texts::<1>(probe)
        .await?
        .is_ok_and(|it| !it.is_empty());
    let query = if has_process {
        PROCESS_LIST_QUERY
    } else {
        THREADS_QUERY
    };
    Ok(source
        .try_texts(query)
        .await?
        .ok()
        .filter(|it| !it.is_empty()))
}

/// Searches one running server repeatedly.
#[derive(Default)]
pub(super) struct WriterSearch {
    /// The IDs of the sessions that could write in the last sample. They keep a revoked `SUPER`.
    sessions: BTreeSet<String>,
}

impl WriterSearch {
    pub(super) async fn run(
        &mut self,
        source: &mut SourceSession,
        read_only: ReadOnly,
    ) -> Result<Writers, CommandError> {
        let findings = match read_only {
            ReadOnly::Off | ReadOnly::Super => Vec::new(),
            ReadOnly::Unconfirmed => vec![SESSIONS_HIDDEN.to_owned()],
            ReadOnly::Plain => self.find_privileged(source).await?,
        };
        if findings.is_empty() {
            return Ok(Writers::Nobody);
        }
        let cause = if read_only == ReadOnly::Plain {
            "It has only read_only=ON, which does not stop SUPER or CONNECTION_ADMIN. Run SET GLOBAL \
             super_read_only=ON if the source permits it, or resolve the following. "
        } else {
            ""
        };
        let message =
            format!("{cause}{}", findings.join(" ")).replace(char::is_control, "\u{fffd}");
        Ok(Writers::Possible { message })
    }

    /// Accounts and events are read before the sessions that they can start, so that a writer which
    /// is stopped in between appears in one of the lists.
    async fn find_privileged(
        &mut self,
        source: &mut SourceSession,
    ) -> Result<Vec<String>, CommandError> {
        source.query(LIMIT_QUERY_TIME).await?;
        let rows = source.try_texts(ACCOUNTS_QUERY).await?;
        let accounts = match (rows, source.try_texts(GRANTEES_QUERY).await?) {
            (Ok(rows), Ok(edges)) => Accounts::new(rows, edges),
            (Err(error), _) | (_, Err(error)) => {
                return Ok(vec![format!(
                    "The source's accounts could not be read: {error}."
                )]);
            }
        };
        let logins = describe(
            "Accounts that can write",
            accounts.unlocked.clone(),
            "Keep one administrator unlocked, and accept PossibleWrites if only that one remains. Lock \
             the others with ALTER USER ... ACCOUNT LOCK. That is replicated, so unlock them on this \
             cluster after the promotion.",
        );
        let programs = match source.try_texts(PROGRAMS_QUERY).await? {
            Ok(mut programs) => {
                programs.retain(|[definer, _]| accounts.definers.contains(definer));
                describe(
                    "Stored programs with a privileged definer",
                    programs.into_iter().map(|[_, name]| name).collect(),
                    "Turn off event_scheduler for events, or revoke those privileges from the definer.",
                )
            }
            Err(error) => Some(format!(
                "The source's stored programs could not be read: {error}."
            )),
        };
        let events = (!has_privilege(source, "EVENT").await?).then(|| EVENTS_HIDDEN.to_owned());
        let sessions = match query_sessions(source).await? {
            Some(sessions) => self.describe_sessions(&accounts, sessions),
            None => Some(SESSIONS_HIDDEN.to_owned()),
        };
        Ok([logins, sessions, programs, events]
            .into_iter()
            .flatten()
            .collect())
    }

    /// Names users rather than IDs, because each change of the message updates the status.
    fn describe_sessions(
        &mut self,
        accounts: &Accounts,
        mut sessions: Vec<[String; 5]>,
    ) -> Option<String> {
        sessions.retain(|[id, user, client, command, _]| {
            let is_client = !["Daemon", "Binlog Dump", "Binlog Dump GTID"]
                .contains(&command.as_str())
                && !["unauthenticated user", "system user"].contains(&user.as_str());
            is_client && (self.sessions.contains(id) || accounts.can_session_write(user, client))
        });
        self.sessions = sessions.iter().map(|[id, ..]| id.clone()).collect();
        describe(
            "Users whose open sessions can write",
            sessions.into_iter().map(|[_, user, ..]| user).collect(),
            "Find them with SHOW PROCESSLIST, and end them.",
        )
    }
}

fn describe(subject: &str, mut names: Vec<String>, action: &str) -> Option<String> {
    names.sort();
    names.dedup();
    let listed = list_and_count(&names, NAMES_MAX);
    (!names.is_empty()).then(|| format!("{subject}: {listed}. {action}"))
}
