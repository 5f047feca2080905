//! Finds the views, routines, triggers and tables that observe their connection. Moving a
//! session changes their results, and a proxy cannot see that a statement uses them.

mod body;
mod objects;
mod reach;
mod row_counts;
mod stamp;

use std::time::Duration;

use mysql_async::Row;
use session::Columns;

use super::session::{Session, SqlError};
pub(crate) use objects::{PROGRAM_QUERIES, TABLE_QUERIES, scan};
pub(crate) use reach::{Grants, Observers};
pub(crate) use stamp::{Stamp, Statements};

const SCAN_TIMEOUT: Duration = Duration::from_mins(10);

/// Each row has a kind, a user and what it was granted. The anonymous user stands for everyone.
const GRANT_QUERIES: &str = "SELECT 'schema', user, '%' FROM mysql.user WHERE 'Y' IN (select_priv, \
     insert_priv, update_priv, delete_priv, execute_priv, create_routine_priv); \
     SELECT 'schema', user, db FROM mysql.db; \
     SELECT DISTINCT 'schema', user, db FROM mysql.tables_priv; \
     SELECT DISTINCT 'schema', user, db FROM mysql.procs_priv; \
     SELECT 'schema', user, '%' FROM mysql.proxies_priv WHERE proxied_user=''; \
     SELECT 'role', user, proxied_user FROM mysql.proxies_priv; \
     SELECT 'role', to_user, from_user FROM mysql.role_edges; \
     SELECT 'role', '', user FROM mysql.user \
     WHERE INSTR(CAST(@@global.mandatory_roles AS BINARY), CAST(user AS BINARY))>0";

/// Adds the current privileges to `grants`.
pub(crate) async fn read_grants(
    session: &mut Session,
    mut grants: Grants,
) -> Result<Grants, SqlError> {
    let add = |row: &Row| {
        let [kind, user, granted] = std::array::from_fn(|index| row.lossy_text(index));
        let (edges, granted) = if kind == "role" {
            (&mut grants.roles, granted.into_owned())
        } else {
            (&mut grants.schemas, granted.to_lowercase())
        };
        edges.entry(user.into_owned()).or_default().insert(granted);
    };
    session
        .for_each_row(GRANT_QUERIES, SCAN_TIMEOUT, add)
        .await?;
    Ok(grants)
}
