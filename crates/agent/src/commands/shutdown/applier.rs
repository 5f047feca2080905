//! Interrupts an applier that would delay a shutdown. mysqld waits for a worker's current
//! transaction without a limit, and for 60 s if it is only partly received (fact 13).

use std::{collections::BTreeSet, time::Duration};

use session::column_texts;
use tokio::time::{Instant, sleep};

use crate::commands::access::blockers::STATEMENT_GRACE_PERIOD;
use crate::sql::applier::interrupt;
use crate::sql::session::{Session, SqlError};

const POLL_INTERVAL: Duration = Duration::from_millis(10);
const TRANSACTIONS_QUERY: &str = "SELECT applying_transaction AS gtid \
     FROM performance_schema.replication_applier_status_by_worker \
     WHERE service_state = 'ON' AND applying_transaction <> '' \
     UNION SELECT processing_transaction \
     FROM performance_schema.replication_applier_status_by_coordinator \
     WHERE service_state = 'ON' AND processing_transaction <> ''";

/// Kills the applier's threads unless their current transactions finish soon. Those are rolled back
/// and stay in the relay log, so they are applied after the next start (fact 12).
pub(super) async fn interrupt_if_busy(session: &mut Session) -> Result<(), SqlError> {
    let deadline = Instant::now() + STATEMENT_GRACE_PERIOD;
    let mut unfinished = current_transactions(session).await?;
    while !unfinished.is_empty() && Instant::now() < deadline {
        sleep(POLL_INTERVAL).await;
        unfinished = &unfinished & &current_transactions(session).await?;
    }
    if let Some(gtid) = unfinished.first() {
        tracing::info!(
            gtid,
            "interrupting the replication applier for the shutdown"
        );
        interrupt(session).await?;
    }
    Ok(())
}

async fn current_transactions(session: &mut Session) -> Result<BTreeSet<String>, SqlError> {
    Ok(column_texts(
        &session.query(TRANSACTIONS_QUERY).await?,
        "gtid",
    ))
}
