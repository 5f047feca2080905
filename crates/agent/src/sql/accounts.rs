//! Manages system accounts without binlogging. Replication accounts authenticate with the
//! instance's certificate and have no password.

use std::{collections::BTreeSet, fmt::Write, time::Duration};

use sha2::{Digest, Sha256};

use super::session::{Session, SqlError, text};
use crate::certificate::SubjectPattern;

/// The agent's own account.
pub(crate) const AGENT: &str = "katazuke_agent@localhost";
pub(crate) const AGENT_USER: &str = "katazuke_agent";
/// The account for interactive administration.
pub(crate) const ADMINISTRATOR: &str = "katazuke_admin";
/// SQL condition that selects replication accounts in `mysql.user`.
pub(crate) const REPLICATES: &str = "LEFT(user, 3) = 'kz_'";
/// MySQL's limit on user name length.
const USER_LENGTH_MAX: usize = 32;

/// The replication account of one instance.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Account {
    user: String,
    subject: String,
}

impl Account {
    /// The user name depends on the volume generation; the certificate subject does not.
    pub(crate) fn new(peer: &str, subjects: &SubjectPattern) -> Self {
        Self {
            user: user(peer),
            subject: subjects.of(wire::instance_of(peer)),
        }
    }

    /// Returns statements that allow the instance to replicate and clone, even in `offline_mode`
    /// (fact 10). The empty password is given as a hash, which `validate_password` does not check.
    pub(crate) fn open(&self) -> [String; 3] {
        let Self { user, subject } = self;
        let subject = subject.replace('\\', "\\\\").replace('\'', "''");
        [
            format!(
                "CREATE USER IF NOT EXISTS '{user}'@'%' \
                 IDENTIFIED WITH caching_sha2_password AS '' ACCOUNT LOCK"
            ),
            format!(
                "GRANT REPLICATION SLAVE, BACKUP_ADMIN, CONNECTION_ADMIN ON *.* TO '{user}'@'%'"
            ),
            format!(
                "ALTER USER '{user}'@'%' IDENTIFIED WITH caching_sha2_password AS '' \
                 REQUIRE SUBJECT '{subject}' PASSWORD EXPIRE NEVER ACCOUNT UNLOCK"
            ),
        ]
    }
}

/// Generates a random password. The fixed suffix satisfies strict password policies, using no
/// characters that are special in a shell or an option file.
pub(crate) fn password() -> String {
    format!("{}-QzXvKwJq.QzXvKwJq:7391_7391", uuid::Uuid::new_v4())
}

/// `kz_<peer>`; long names end in a digest.
pub(crate) fn user(peer: &str) -> String {
    let plain = format!("kz_{peer}");
    if plain.len() <= USER_LENGTH_MAX {
        return plain;
    }
    let digest = Sha256::digest(peer.as_bytes());
    let mut short: String = plain.chars().take(USER_LENGTH_MAX - 13).collect();
    short.push('_');
    for byte in digest.iter().take(6) {
        // Writing to a String does not fail.
        let _ = write!(short, "{byte:02x}");
    }
    short
}

/// Whether `user` has the prefix of operator-managed replication accounts.
pub(crate) fn is_of_an_instance(user: &str) -> bool {
    user.starts_with("kz_")
}

/// Unlocks the accounts of `peers`. Other replication accounts are locked, or dropped if obsolete,
/// and disconnected. The session must be able to write. Nothing is binlogged.
pub(crate) async fn keep_only(
    session: &mut Session,
    peers: &[Account],
    is_past: impl Fn(&str) -> bool,
) -> Result<(), SqlError> {
    session.run("SET SESSION sql_log_bin=0").await?;
    let done = keep_only_unlogged(session, peers, is_past).await;
    session.run("SET SESSION sql_log_bin=1").await?;
    done
}

/// Whether exactly the accounts of `peers` are unlocked.
pub(crate) async fn open_to_only(
    session: &mut Session,
    peers: &[Account],
) -> Result<bool, SqlError> {
    let open = session
        .rows(&format!(
            "SELECT user AS user FROM mysql.user WHERE {REPLICATES} AND account_locked='N'"
        ))
        .await?;
    let open: BTreeSet<String> = open.iter().filter_map(|row| text(row, "user")).collect();
    let wanted = peers.iter().map(|peer| peer.user.clone()).collect();
    Ok(open == wanted)
}

async fn keep_only_unlogged(
    session: &mut Session,
    peers: &[Account],
    is_past: impl Fn(&str) -> bool,
) -> Result<(), SqlError> {
    for statement in peers.iter().flat_map(Account::open) {
        session.run(&statement).await?;
    }
    let users = session
        .rows(&format!(
            "SELECT user AS user FROM mysql.user WHERE {REPLICATES}"
        ))
        .await?;
    let others: Vec<String> = users
        .iter()
        .filter_map(|row| text(row, "user"))
        .filter(|user| peers.iter().all(|peer| peer.user != *user))
        .collect();
    for user in &others {
        let statement = match is_past(user) {
            true => format!("DROP USER IF EXISTS '{user}'@'%'"),
            false => format!("ALTER USER '{user}'@'%' ACCOUNT LOCK"),
        };
        session.run(&statement).await?;
    }
    cut_off(session, &others).await
}

/// Polls to wait for locked users to disconnect, and polls before unfinished logins are killed.
/// Logins take milliseconds, and most come from applications.
const LOOKS_MAX: u32 = 100;
const LOOKS_AT_LOGINS: u32 = 25;
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// Connections that have not authenticated yet.
const NAMELESS: &str = "SELECT processlist_id AS id FROM performance_schema.threads \
     WHERE name='thread/sql/one_connection' AND processlist_id IS NOT NULL \
     AND processlist_user IS NULL";

/// Fails if `performance_schema` is disabled or has lost threads. An unlisted connection could
/// still acknowledge commits.
async fn sees_everybody(session: &mut Session) -> Result<(), SqlError> {
    const SIGHT: &str = "SELECT (SELECT COUNT(*) FROM performance_schema.threads \
         WHERE processlist_id = CONNECTION_ID()) AS own, variable_value AS lost \
         FROM performance_schema.global_status \
         WHERE variable_name = 'Performance_schema_thread_instances_lost'";
    let rows = session.rows(SIGHT).await?;
    let number = |column| rows.first().and_then(|row| text(row, column));
    match (number("own").as_deref(), number("lost").as_deref()) {
        (Some("1"), Some("0")) => Ok(()),
        (own, lost) => Err(SqlError::Answer {
            statement: SIGHT.to_owned(),
            what: format!(
                "performance_schema does not list all connections (rows for this connection: {}, \
                 lost threads: {}). Remove the performance_schema* settings from spec.config",
                own.unwrap_or("unknown"),
                lost.unwrap_or("unknown")
            ),
        }),
    }
}

/// Kills the connections of `users` and confirms that they are closed. Also waits for logins in
/// progress, which may have passed the account lock check already.
async fn cut_off(session: &mut Session, users: &[String]) -> Result<(), SqlError> {
    if users.is_empty() {
        return Ok(());
    }
    sees_everybody(session).await?;
    let list = format!("'{}'", users.join("','"));
    let named = format!(
        "SELECT processlist_id AS id FROM performance_schema.threads \
         WHERE processlist_user IN ({list})"
    );
    let mut logging_in = ids(session, NAMELESS).await?;
    for look in 0..LOOKS_MAX {
        // Query this second, to include connections that have just authenticated.
        let mut to_end = ids(session, &named).await?;
        if logging_in.is_empty() && to_end.is_empty() {
            return Ok(());
        }
        if look >= LOOKS_AT_LOGINS {
            to_end.extend(logging_in.iter().cloned());
        }
        for id in to_end {
            kill(session, &id).await?;
        }
        tokio::time::sleep(LOOK_EVERY).await;
        let nameless = ids(session, NAMELESS).await?;
        logging_in.retain(|id| nameless.contains(id));
    }
    Err(SqlError::Answer {
        statement: named,
        what: "locked accounts are still connected".to_owned(),
    })
}

async fn ids(session: &mut Session, statement: &str) -> Result<BTreeSet<String>, SqlError> {
    let rows = session.rows(statement).await?;
    Ok(rows.iter().filter_map(|row| text(row, "id")).collect())
}

pub(crate) async fn kill(session: &mut Session, id: &str) -> Result<(), SqlError> {
    ignore_gone(session.run(&format!("KILL {id}")).await)
}

/// Treats an unknown thread ID as a successful KILL.
pub(crate) fn ignore_gone(killed: Result<(), SqlError>) -> Result<(), SqlError> {
    const NO_SUCH_THREAD: u16 = 1094;
    match killed {
        Err(error) if error.code() == Some(NO_SUCH_THREAD) => Ok(()),
        other => other,
    }
}

/// Kills all sessions except those of the system, the agent and peers.
pub(crate) async fn kill_clients(session: &mut Session) -> Result<(), SqlError> {
    sees_everybody(session).await?;
    let clients = session
        .rows(&format!("SELECT processlist_id AS id {CLIENTS}"))
        .await?;
    for id in clients.iter().filter_map(|row| text(row, "id")) {
        kill(session, &id).await?;
    }
    Ok(())
}

/// FROM and WHERE clauses that select client sessions.
pub(crate) const CLIENTS: &str = "FROM performance_schema.threads WHERE type='FOREGROUND' \
     AND processlist_id IS NOT NULL AND processlist_user IS NOT NULL \
     AND processlist_user NOT IN ('katazuke_agent','event_scheduler','system user') \
     AND LEFT(processlist_user, 3) <> 'kz_'";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_name_fits_and_stays_distinct() {
        assert_eq!(user("shop-0"), "kz_shop-0");
        let long = "a-very-long-cluster-name-of-a-team-1";
        assert_eq!(user(long).len(), USER_LENGTH_MAX);
        assert_ne!(user(long), user("a-very-long-cluster-name-of-a-team-2"));
        assert!(is_of_an_instance(&user(long)) && !is_of_an_instance("repl"));
    }
}
