//! Finds the stored objects that `RENAME USER` of the application account has left without a definer.

use session::{Columns, column_texts};

use crate::sql::app_account::AppAccount;
use crate::sql::quote;
use crate::sql::session::{STATEMENT_TIMEOUT, Session, SqlError};
use crate::util::{NAMES_MAX, list_names};

/// The table of `information_schema`, its columns for the schema and the name, and the condition that
/// an object runs as its definer.
const KINDS: [(&str, &str, &str, &str); 4] = [
    ("view", "table_schema", "table_name", AS_DEFINER),
    ("trigger", "trigger_schema", "trigger_name", "TRUE"),
    ("routine", "routine_schema", "routine_name", AS_DEFINER),
    ("event", "event_schema", "event_name", "TRUE"),
];
const AS_DEFINER: &str = "security_type='DEFINER'";

/// The user's accounts at the last search, if it found nothing. Only a change repeats that search.
#[derive(Default)]
pub(super) struct MissingDefiners(Vec<String>);

impl MissingDefiners {
    pub(super) async fn warning(
        &mut self,
        session: &mut Session,
        account: &AppAccount,
    ) -> Result<Option<String>, SqlError> {
        let user = quote::literal(&account.user);
        let query =
            format!("SELECT CONCAT(user, '@', host) AS name FROM mysql.user WHERE user={user}");
        let existing: Vec<String> = column_texts(&session.query(&query).await?, "name");
        let was_just_renamed = !existing.contains(&format!("{}@{}", account.user, account.host));
        if was_just_renamed || existing == self.0 {
            return Ok(None);
        }
        // These are ranges of the dictionary's indexes on the definer, so intact objects are not read.
        // `A` follows `@`, and a further `@` belongs to another user name.
        let [first, end] = ['@', 'A'].map(|it| quote::literal(&format!("{}{it}", account.user)));
        let queries = KINDS.map(|(kind, schema, name, condition)| {
            format!(
                "SELECT '{kind}' AS kind, {schema} AS db, {name} AS name, \
                 SUBSTRING_INDEX(definer, '@', -1) AS host FROM information_schema.{kind}s \
                 WHERE definer > {first} AND definer < {end} AND definer NOT IN ({}) \
                 AND LOCATE('@', definer, CHAR_LENGTH({first}) + 1) = 0 AND {condition} LIMIT {}",
                quote::literals(&existing),
                NAMES_MAX + 1
            )
        });
        let queries = queries.join("; ");
        let results: [_; 4] = session.query_batch(&queries, STATEMENT_TIMEOUT).await?;
        let objects = results
            .iter()
            .flatten()
            .map(|row| ["host", "kind", "db", "name"].map(|it| row.text(it)));
        let objects: Vec<_> = objects.collect();
        let Some([host, ..]) = objects.first() else {
            self.0 = existing;
            return Ok(None);
        };
        let names = objects.iter().filter(|it| it[0] == *host);
        let names = names.map(|[_, kind, db, name]| format!("{kind} {db}.{name}"));
        let definer = quote::account(&account.user, host);
        // As a role, the account passes on exactly its privileges. With another host than `%`, MySQL
        // could choose the locked account for the application's clients.
        let advice = if host == "%" {
            format!(
                "To create it without admitting any client, run: CREATE USER {definer} IDENTIFIED BY \
                 RANDOM PASSWORD DEFAULT ROLE {} ACCOUNT LOCK;",
                account.name()
            )
        } else {
            "Undo the RENAME USER, or create the objects again with an existing definer.".to_owned()
        };
        Ok(list_names(&names.collect::<Vec<_>>()).map(|names| {
            format!(
                "Stored objects fail with error 1449, because their definer {definer} does not \
                 exist. {advice} The objects are: {names}"
            )
        }))
    }
}
