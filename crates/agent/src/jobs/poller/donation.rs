//! Detects that a clone is being read from this server.

use crate::sql::observe::SessionCounters;
use crate::sql::session::{Session, SqlError};

const DONOR_THREADS_QUERY: &str =
    "SELECT 1 FROM performance_schema.threads WHERE processlist_command='clone' LIMIT 1";

#[derive(Debug, Default)]
pub(super) struct DonationDetector {
    /// The counters at the last two checks.
    checked_at: [Option<SessionCounters>; 2],
    is_donating: bool,
}

impl DonationDetector {
    /// Scans the sessions only if some have started or ended. It then scans twice, because a
    /// recipient logs in before it starts the clone.
    pub(super) async fn check(
        &mut self,
        session: &mut Session,
        counters: SessionCounters,
    ) -> Result<bool, SqlError> {
        if self.is_donating || self.checked_at != [Some(counters); 2] {
            let threads = session.query_without_timeout(DONOR_THREADS_QUERY).await?;
            self.is_donating = !threads.is_empty();
            self.checked_at = [self.checked_at[1], Some(counters)];
        }
        Ok(self.is_donating)
    }
}
