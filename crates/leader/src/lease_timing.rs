//! Derives the Lease's duration from the latency of its writes, and sends its requests.

use std::collections::VecDeque;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use tokio::time::Instant;

use crate::timeouts::MAX_TIMEOUT;

/// The duration of the Lease while a write takes at most a second.
pub(crate) const MIN_DURATION: Duration = Duration::from_secs(6);
/// The leader stops this long before a standby may take over.
pub(crate) const EXPIRY_MARGIN: Duration = Duration::from_secs(1);
/// Leaves a second of the shortest term to repeat a renewal that hangs.
const MIN_RESEND_INTERVAL: Duration = Duration::from_millis(2500);
/// The Lease becomes shorter after this many quick writes, which take 12 s.
const REMEMBERED_WRITES: usize = 8;

/// The latencies of this process's latest successful writes.
#[derive(Default)]
pub(crate) struct WriteLatencies(VecDeque<Duration>);

impl WriteLatencies {
    pub(crate) fn record(&mut self, latency: Duration) {
        self.0.truncate(REMEMBERED_WRITES - 1);
        self.0.push_front(latency.min(MAX_TIMEOUT));
    }

    pub(crate) fn slowest(&self) -> Option<Duration> {
        self.0.iter().copied().max()
    }

    /// The duration to write. Before its first write, a process relies on the `stored` one.
    pub(crate) fn lease_duration(&self, stored: Duration) -> Duration {
        let needed = self.slowest().map_or(stored, duration_for);
        needed.clamp(MIN_DURATION, duration_for(MAX_TIMEOUT))
    }

    pub(crate) fn resend_interval(&self) -> Duration {
        let overdue = self.slowest().unwrap_or_default() + Duration::from_secs(1);
        overdue.max(MIN_RESEND_INTERVAL)
    }
}

/// A term starts when a write is sent. It must outlast that write, a renewal that is lost, and the
/// repeated renewal.
fn duration_for(latency: Duration) -> Duration {
    let needed = 3 * latency + Duration::from_secs(2) + EXPIRY_MARGIN;
    Duration::from_secs(needed.as_secs() + u64::from(needed.subsec_nanos() > 0))
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum LeaseError {
    #[error(transparent)]
    Api(#[from] kube::Error),
    #[error("the API server did not respond in time")]
    Timeout,
}

/// Sends a request at each `interval`, and returns the first response with the time at which its
/// request was sent. A timeout would have to choose between a lost request and a slow one. Here the
/// first is replaced, and the second still completes.
pub(crate) async fn first_response<T, F>(
    interval: Duration,
    send: impl Fn() -> F,
) -> Result<(T, Instant), LeaseError>
where
    F: Future<Output = Result<T, kube::Error>>,
{
    let mut requests = FuturesUnordered::new();
    loop {
        let sent_at = Instant::now();
        let request = tokio::time::timeout(MAX_TIMEOUT, send());
        requests.push(async move { (request.await, sent_at) });
        if let Ok(Some((response, sent_at))) = tokio::time::timeout(interval, requests.next()).await
        {
            return Ok((response.map_err(|_| LeaseError::Timeout)??, sent_at));
        }
    }
}
