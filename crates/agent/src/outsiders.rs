//! Prevents replicas outside the cluster from acknowledging commits, because failover does not
//! consider them. Asynchronous external replicas are unaffected.
//!
//! mysqld accepts acknowledgements from any replica, and a killed receiver reconnects at once (fact
//! 29), so its account is locked. The application account only loses its replication privilege.

use std::sync::Arc;

use crate::{
    acts::app::App,
    agent::{Agent, Running},
    lock,
    sql::{
        accounts::{ignore_gone, kill},
        observe::{Patience, rows},
        session::{Session, SqlError, text},
    },
    strictness::Serving,
};

/// The join starts from the few dump threads and looks up their user variables by key.
const ACKNOWLEDGING: &str = "SELECT STRAIGHT_JOIN processlist_id AS id, \
     QUOTE(processlist_user) AS user FROM performance_schema.threads AS thread \
     JOIN performance_schema.user_variables_by_thread AS said \
     ON said.thread_id = thread.thread_id \
     AND said.variable_name IN ('rpl_semi_sync_replica', 'rpl_semi_sync_slave') \
     WHERE processlist_command LIKE 'Binlog Dump%' AND LEFT(processlist_user, 3) <> 'kz_'";
/// The attribute marks accounts that the agent locked.
const LOCK: &str = "ACCOUNT LOCK ATTRIBUTE '{\"katazuke\": \"it acknowledged commits\"}'";
const LOCKED: &str = "SELECT CONCAT(QUOTE(user), '@', QUOTE(host)) AS account FROM mysql.user \
     WHERE account_locked = 'Y' \
     AND JSON_CONTAINS_PATH(user_attributes, 'one', '$.metadata.katazuke')";

/// The connection ID and SQL-quoted user of an external semi-sync replica.
#[derive(Debug)]
pub(crate) struct Outsider {
    id: String,
    user: String,
}

async fn acknowledging(
    session: &mut Session,
    patience: Patience,
) -> Result<Vec<Outsider>, SqlError> {
    let rows = rows(session, ACKNOWLEDGING, patience).await?;
    let outsider = |row| {
        Some(Outsider {
            id: text(row, "id")?,
            user: text(row, "user")?,
        })
    };
    Ok(rows.iter().filter_map(outsider).collect())
}

/// Blocks external semi-sync replicas before writes are enabled.
pub(crate) async fn keep_out(agent: &Agent, session: &mut Session) -> Result<(), SqlError> {
    let outsiders = acknowledging(session, Patience::Bounded).await?;
    if !outsiders.is_empty() {
        shut_out(session, &outsiders, &application(agent)).await?;
    }
    Ok(())
}

/// The application user, or an empty string if the Secret is unreadable.
fn application(agent: &Agent) -> String {
    App::read(&agent.options.app_dir).map_or_else(|_| String::new(), |app| app.user)
}

/// Runs in every poll of a writable primary. Uses only KILL on the polling connection, because
/// account statements can block behind waiting commits (fact 7).
pub(crate) async fn cut_off(
    agent: &Agent,
    running: &Arc<Running>,
    session: &mut Session,
    serving: Serving,
) -> Result<(), SqlError> {
    let outsiders = acknowledging(session, Patience::Endless).await?;
    if outsiders.is_empty() {
        return Ok(());
    }
    // A just-killed connection may still be listed. Marking unnecessarily is safe.
    agent.mark_not_strict(serving);
    for Outsider { id, .. } in &outsiders {
        // No timeout: it would drop this connection, and new logins may be blocked.
        ignore_gone(
            rows(session, &format!("KILL {id}"), Patience::Endless)
                .await
                .map(drop),
        )?;
    }
    look_after(agent, running, outsiders);
    Ok(())
}

/// Locks the accounts and refreshes the locked list in the background. Skipped while a command is
/// running; a later poll retries.
pub(crate) fn look_after(agent: &Agent, running: &Arc<Running>, outsiders: Vec<Outsider>) {
    let (running, application) = (Arc::clone(running), application(agent));
    tokio::spawn(async move {
        let Ok(mut session) = running.orders.try_lock() else {
            return;
        };
        let looked = async {
            if !outsiders.is_empty() {
                shut_out(&mut session, &outsiders, &application).await?;
            }
            locked(&mut session).await
        };
        match looked.await {
            Ok(locked) => lock(&running.facts).outsiders = locked,
            Err(error) => tracing::warn!(%error, "failed to block external semi-sync replicas"),
        }
    });
}

/// Locks the accounts before killing the connections, which would otherwise reconnect.
async fn shut_out(
    session: &mut Session,
    outsiders: &[Outsider],
    application: &str,
) -> Result<(), SqlError> {
    let mut users: Vec<&str> = outsiders.iter().map(|one| one.user.as_str()).collect();
    users.sort_unstable();
    users.dedup();
    let accounts = format!(
        "SELECT CONCAT(QUOTE(user), '@', QUOTE(host)) AS account FROM mysql.user \
         WHERE user IN ({})",
        users.join(",")
    );
    let accounts = accounts_of(session, &accounts).await?;
    // A binlogged statement would block all logins while waiting for an acknowledgement.
    session.run("SET SESSION sql_log_bin=0").await?;
    for account in &accounts {
        let statement = match account.starts_with(&format!("'{application}'@")) {
            true => format!("REVOKE REPLICATION SLAVE ON *.* FROM {account}"),
            false => format!("ALTER USER {account} {LOCK}"),
        };
        // Continue with the remaining accounts if one fails.
        if let Err(error) = session.run(&statement).await {
            tracing::warn!(%error, account, "failed to block an external semi-sync replica's account");
        }
    }
    session.run("SET SESSION sql_log_bin=1").await?;
    for Outsider { id, .. } in outsiders {
        kill(session, id).await?;
    }
    tracing::warn!(
        accounts = accounts.join(", "),
        "blocked an external replica that acknowledged commits; to restore it, run SET GLOBAL \
         rpl_semi_sync_replica_enabled=OFF on the replica, then ALTER USER … ACCOUNT UNLOCK on \
         this instance (GRANT REPLICATION SLAVE for the application account)"
    );
    Ok(())
}

/// Returns the accounts that the agent locked and that are still locked.
pub(crate) async fn locked(session: &mut Session) -> Result<Vec<String>, SqlError> {
    accounts_of(session, LOCKED).await
}

async fn accounts_of(session: &mut Session, statement: &str) -> Result<Vec<String>, SqlError> {
    let rows = session.rows(statement).await?;
    Ok(rows.iter().filter_map(|row| text(row, "account")).collect())
}
