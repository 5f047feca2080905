//! Ends the connections of replicas. `KILL` closes the socket while mysqld's ACK receiver may be
//! reading it, which can stop all commits (fact 43). After `KILL QUERY`, a dump thread first leaves
//! the receiver, and then closes its own connection.

use std::time::Duration;

use session::column_texts;
use tokio::time::{Instant, sleep};

use super::accounts::{ignore_unknown_thread, kill_connection};
use super::session::{Session, SqlError};

/// Only a dump thread that is blocked in a write takes longer. Its replica reads little and sends
/// few ACKs, and a fence cannot wait for it. `jobs::semisync::ack_receiver` covers the remaining risk.
const GRACE_PERIOD: Duration = Duration::from_millis(1500);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Ends connections that may belong to semi-sync replicas.
pub(crate) async fn disconnect(session: &mut Session, ids: &[String]) -> Result<(), SqlError> {
    let query = format!(
        "SELECT processlist_id AS id FROM performance_schema.threads \
         WHERE processlist_id IN ({}) AND processlist_command LIKE 'Binlog Dump%'",
        ids.join(",")
    );
    let deadline = Instant::now() + GRACE_PERIOD;
    while !ids.is_empty() && Instant::now() < deadline {
        let dumping: Vec<String> = column_texts(&session.query(&query).await?, "id");
        if dumping.is_empty() {
            break;
        }
        for id in dumping {
            ignore_unknown_thread(session.execute(&format!("KILL QUERY {id}")).await)?;
        }
        sleep(POLL_INTERVAL).await;
    }
    for id in ids {
        kill_connection(session, id).await?;
    }
    Ok(())
}
