//! Request timeouts that grow while the API server is slow.
//!
//! A short timeout replaces a dead connection quickly, but cancels every request that an admission
//! webhook delays. A webhook selects requests by verb, resource and namespace, so each such class
//! has its own timeout.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use crate::leader_only::RequestClass;

const MIN_TIMEOUT: Duration = Duration::from_secs(5);
/// The API server itself ends a write after 34 s. One webhook may take 30 s.
pub(crate) const MAX_TIMEOUT: Duration = Duration::from_secs(35);
/// How long a raised timeout lasts after the last slow request. Longer than the delays of retries.
const RAISED_FOR: Duration = Duration::from_mins(2);

/// The raised timeouts, each with the time at which it was last needed.
#[derive(Default)]
pub(crate) struct Timeouts(BTreeMap<RequestClass, (Duration, Instant)>);

impl Timeouts {
    pub(crate) fn get(&self, class: &RequestClass) -> Duration {
        let raised = self.0.get(class);
        let current = raised.filter(|(_, at)| at.elapsed() < RAISED_FOR);
        current.map_or(MIN_TIMEOUT, |(timeout, _)| *timeout)
    }

    /// Records how long a request took, or after how long it timed out.
    pub(crate) fn record(&mut self, class: RequestClass, elapsed: Duration) {
        let needed = (3 * elapsed).min(MAX_TIMEOUT);
        if needed > MIN_TIMEOUT {
            let timeout = needed.max(self.get(&class));
            self.0.retain(|_, (_, at)| at.elapsed() < RAISED_FOR);
            self.0.insert(class, (timeout, Instant::now()));
        }
    }
}
