//! Detects a hung ACK receiver, which a `KILL` of a replica's connection can cause (fact 43). No
//! commit finishes until mysqld restarts.

use std::{collections::BTreeMap, time::Duration};

use session::column_texts;
use tokio::time::Instant;
use wire::ServerState;

use crate::sql::session::{Session, SqlError};

/// A killed dump thread waits in this state for the receiver. Only this deprecated table shows which
/// threads are killed.
const LEAVING_QUERY: &str = "SELECT id AS id FROM information_schema.processlist \
     WHERE command='Killed' AND state='Waiting to finalize termination'";
/// A working receiver releases such a thread within a second.
const LEAVING_MAX: Duration = Duration::from_secs(5);
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(crate) struct HungReceiverDetector {
    next_check: Option<Instant>,
    leaving_since: BTreeMap<String, Instant>,
}

impl HungReceiverDetector {
    pub(crate) async fn is_hung(
        &mut self,
        session: &mut Session,
        server: &ServerState,
    ) -> Result<bool, SqlError> {
        let now = Instant::now();
        if !server.semi_sync.stalled || self.next_check > Some(now) {
            return Ok(false);
        }
        self.next_check = Some(now + CHECK_INTERVAL);
        let rows = session.query_without_timeout(LEAVING_QUERY).await?;
        let leaving: Vec<String> = column_texts(&rows, "id");
        self.leaving_since.retain(|id, _| leaving.contains(id));
        for id in leaving {
            self.leaving_since.entry(id).or_insert(now);
        }
        let oldest = self.leaving_since.values().min();
        Ok(oldest.is_some_and(|since| now - *since >= LEAVING_MAX))
    }
}
