//! Detects stalled commits: sessions wait for acknowledgements and none completes. This can happen
//! even while replicas report a healthy connection.

use std::time::Duration;

use gtid::GtidSet;
use tokio::time::Instant;
use wire::ServerState;

/// Acknowledgements of the largest transactions take a second or two.
const STALL_THRESHOLD: Duration = Duration::from_secs(5);

/// The last `gtid_executed` seen while commits were waiting, and when it changed.
#[derive(Debug, Default)]
pub(crate) struct CommitStallDetector(Option<(GtidSet, Instant)>);

impl CommitStallDetector {
    /// Records a poll. Waiting commits are not yet in `gtid_executed` (fact 24).
    pub(crate) fn is_stalled(&mut self, server: &ServerState) -> bool {
        if server.semi_sync.waiting == 0 {
            self.0 = None;
            return false;
        }
        match &self.0 {
            Some((executed, since)) if *executed == server.executed => {
                since.elapsed() >= STALL_THRESHOLD
            }
            Some(_) | None => {
                self.0 = Some((server.executed.clone(), Instant::now()));
                false
            }
        }
    }
}
