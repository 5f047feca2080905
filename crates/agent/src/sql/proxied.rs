//! What a proxy needs to know about sessions, and cannot read with its clients' privileges.

use session::{column_texts, first_text};
use wire::proxy::SESSION_ATTRIBUTE;

use super::session::{Session, SqlError};

pub(crate) async fn session_variables(session: &mut Session) -> Result<Vec<String>, SqlError> {
    let query = "SELECT variable_name AS name FROM performance_schema.variables_by_thread \
         WHERE thread_id=PS_CURRENT_THREAD_ID()";
    let names: Vec<String> = column_texts(&session.query(query).await?, "name");
    if names.is_empty() {
        return Err(SqlError::unexpected(query, "no variables"));
    }
    Ok(names)
}

/// Returns `None` unless exactly one connection has the attribute.
pub(crate) async fn find_connection(
    session: &mut Session,
    attribute: u32,
) -> Result<Option<u32>, SqlError> {
    let query = format!(
        "SELECT processlist_id AS id FROM performance_schema.session_connect_attrs WHERE \
         ordinal_position=0 AND attr_name='{SESSION_ATTRIBUTE}' AND attr_value='{attribute}'"
    );
    let rows = session.query(&query).await?;
    Ok(first_text(&rows, "id")
        .filter(|_| rows.len() == 1)
        .and_then(|id| id.parse().ok()))
}
