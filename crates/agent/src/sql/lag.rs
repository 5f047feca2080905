//! Corrects the lag that a standby cluster's replica reports.

use wire::ReplicationStatus;

use super::observe::{PollStart, QueryTimeout, query_text};
use super::session::{Session, SqlError};

/// The time since the primary committed the newest transaction that the applier has started.
const LAG_BEHIND_PRIMARY_QUERY: &str = "SELECT GREATEST(0, FLOOR(UNIX_TIMESTAMP(NOW(6)) - GREATEST( \
     MAX(UNIX_TIMESTAMP(applying_transaction_immediate_commit_timestamp)), \
     MAX(UNIX_TIMESTAMP(last_applied_transaction_immediate_commit_timestamp))))) \
     FROM performance_schema.replication_applier_status_by_worker WHERE channel_name=''";

pub(super) async fn refine(
    session: &mut Session,
    query_timeout: QueryTimeout,
    poll_start: &PollStart,
    status: &mut ReplicationStatus,
) -> Result<(), SqlError> {
    let Some(lag) = &mut status.lag_seconds else {
        return Ok(());
    };
    if poll_start.is_standby && *lag > 0 {
        // Seconds_Behind_Source includes the standby primary's own lag, which must not delay a
        // switchover or failover.
        let behind = query_text(session, LAG_BEHIND_PRIMARY_QUERY, query_timeout).await?;
        *lag = behind
            .and_then(|it| it.parse().ok())
            .unwrap_or(*lag)
            .min(*lag);
    }
    Ok(())
}
