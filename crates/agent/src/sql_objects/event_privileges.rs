//! Finds accounts that could gain privileges when the agent enables a scheduled event.
//!
//! `ALTER EVENT` makes the caller the definer, so the agent must name the original one. An account
//! that replaces the event's body just before that statement has it run with the definer's privileges.

use mysql_async::Row;
use session::{Columns, code::ER_NONEXISTING_GRANT};

use super::privileges::Privileges;
use crate::sql::accounts::roles_query;
use crate::sql::quote;
use crate::sql::session::{Session, SqlError};

type Account = (String, String);

/// Whether an account can alter the events of `schema`, but lacks a privilege of `definer`.
pub(crate) async fn could_impersonate_definer(
    session: &mut Session,
    schema: &str,
    definer: &str,
) -> Result<bool, SqlError> {
    let (user, host) = definer.rsplit_once('@').unwrap_or((definer, ""));
    let definer = (user.to_owned(), host.to_owned());
    let mut editors = query_accounts(session, &editors_query(schema)).await?;
    editors.retain(|it| *it != definer);
    if editors.is_empty() {
        return Ok(false);
    }
    let Some(granted) = read_grants(session, &definer).await? else {
        return Ok(true);
    };
    for editor in &editors {
        let grants = read_grants(session, editor).await?;
        let has_all = grants.is_some_and(|own| {
            !own.has_partial_revokes && granted.privileges.missing_from(&own.privileges).is_empty()
        });
        if !has_all {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Selects the accounts that have `EVENT` on a schema, directly or through roles.
///
/// A global `EVENT` with a global `SELECT` or `REPLICATION SLAVE` is trusted: administrators, dump
/// accounts, instances and standbys can read all data and password hashes. No MySQLUser can have a
/// global `EVENT`. A locked account or a role cannot log in, so it counts only as a mandatory role.
fn editors_query(schema: &str) -> String {
    let schema = quote::literal(schema);
    format!(
        "WITH RECURSIVE editors (user, host) AS (\
         SELECT user, host FROM mysql.user WHERE event_priv='Y' \
         AND repl_slave_priv='N' AND select_priv='N' \
         UNION SELECT user, host FROM mysql.db WHERE event_priv='Y' \
         AND ({schema} = db OR {schema} LIKE db ESCAPE X'5C') \
         UNION SELECT to_user, to_host FROM mysql.role_edges JOIN editors \
         ON from_user=editors.user AND from_host=editors.host) \
         SELECT user AS user, host AS host FROM editors WHERE NOT EXISTS (\
         SELECT 1 FROM mysql.user AS account \
         WHERE account.user=editors.user AND account.host=editors.host \
         AND ((event_priv='Y' AND (repl_slave_priv='Y' OR select_priv='Y')) \
         OR (account_locked='Y' AND NOT LOCATE(\
         CAST(account.user AS BINARY), CAST(@@global.mandatory_roles AS BINARY)))))"
    )
}

async fn query_accounts(session: &mut Session, query: &str) -> Result<Vec<Account>, SqlError> {
    let rows = session.query_without_timeout(query).await?;
    let account = |row: &Row| row.optional_text("user").zip(row.optional_text("host"));
    Ok(rows.iter().filter_map(account).collect())
}

#[derive(Default)]
struct Grants {
    privileges: Privileges,
    has_partial_revokes: bool,
}

/// Includes the privileges of the account's roles. `None` if the account does not exist, or if its
/// grants cannot be parsed.
async fn read_grants(
    session: &mut Session,
    (user, host): &Account,
) -> Result<Option<Grants>, SqlError> {
    let roles = query_accounts(session, &roles_query(user, host)).await?;
    let mut query = format!("SHOW GRANTS FOR {}", quote::account(user, host));
    for (index, (user, host)) in roles.iter().enumerate() {
        let separator = if index == 0 { " USING " } else { ", " };
        query.extend([separator, &quote::account(user, host)]);
    }
    session
        .execute("SET SESSION sql_quote_show_create=1")
        .await?;
    let rows = match session.query_without_timeout(&query).await {
        Err(error) if error.code() == Some(ER_NONEXISTING_GRANT) => return Ok(None),
        result => result?,
    };
    Ok(rows.iter().try_fold(Grants::default(), |mut grants, row| {
        let line = row.bytes(0)?;
        grants.has_partial_revokes |= line.starts_with(b"REVOKE ");
        grants.privileges.add_line(line)?;
        Some(grants)
    }))
}
