//! Keeps the comparison out of the Performance Schema's statement digests. It would add several for
//! each table, and leave no room for the application's.

use crate::sql::accounts::{AGENT_USER, is_replication_user};
use crate::sql::session::{Login, Session};

/// Ends the instrumentation of a reading session on this instance. Its state and its metadata locks
/// stay visible. The comparison proceeds even if this fails.
pub(crate) async fn exclude(login: &Login, connection_id: u32) {
    // `super_read_only` permits this statement.
    let statement = format!(
        "UPDATE performance_schema.threads SET instrumented='NO' \
         WHERE processlist_id={connection_id} AND (processlist_user='{AGENT_USER}' OR {})",
        is_replication_user("processlist_user")
    );
    let update = async {
        let mut session = Session::open(login.clone()).await?;
        session.execute("SET SESSION sql_log_bin=0").await?;
        session.execute(&statement).await
    };
    if let Err(error) = Box::pin(update).await {
        tracing::warn!(%error, "failed to exclude the comparison from the statement digests");
    }
}
