//! Limits concurrent connection attempts. Thousands of simultaneous TLS handshakes, after a leader
//! change or a network interruption, would all time out and start again.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Semaphore;

use super::clock::ListeningClock;

const CONCURRENT_ATTEMPTS: usize = 24;
/// A slower attempt gives up its slot, because it probably waits for a failed node.
const SLOT_DURATION: Duration = Duration::from_millis(200);

/// Shared by all agent links. Cheap to clone.
#[derive(Clone)]
pub struct ConnectionPacer {
    regular: Arc<Semaphore>,
    /// For agents whose last attempt timed out, so that a failed zone does not delay the others.
    after_timeout: Arc<Semaphore>,
    pub clock: ListeningClock,
}

impl Default for ConnectionPacer {
    fn default() -> Self {
        Self {
            regular: Arc::new(Semaphore::new(CONCURRENT_ATTEMPTS)),
            after_timeout: Arc::new(Semaphore::new(CONCURRENT_ATTEMPTS)),
            clock: ListeningClock::default(),
        }
    }
}

impl ConnectionPacer {
    /// Whether a first attempt would have to wait.
    pub(crate) fn is_busy(&self) -> bool {
        self.regular.available_permits() == 0
    }

    /// Runs `attempt` once a slot is free.
    pub(super) async fn run<T>(&self, has_timed_out: bool, attempt: impl Future<Output = T>) -> T {
        let slots = if has_timed_out {
            &self.after_timeout
        } else {
            &self.regular
        };
        let slot = slots.acquire().await;
        let mut attempt = pin!(attempt);
        if let Some(result) = self.clock.timeout(SLOT_DURATION, &mut attempt).await {
            return result;
        }
        drop(slot);
        attempt.await
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn hanging_attempts_delay_only_their_own_kind_and_only_briefly() {
        let pacer = ConnectionPacer::default();
        let start = Instant::now();
        for _ in 0..CONCURRENT_ATTEMPTS {
            let pacer = pacer.clone();
            tokio::spawn(async move { pacer.run(true, pending::<()>()).await });
        }
        tokio::task::yield_now().await;
        let started = || async { start.elapsed() };
        assert_eq!(pacer.run(false, started()).await, Duration::ZERO);
        assert_eq!(pacer.run(true, started()).await, SLOT_DURATION);
    }
}
