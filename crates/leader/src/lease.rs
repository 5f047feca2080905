//! Leader election with a Lease of six seconds, or longer while its writes are slow.
//!
//! Only the local monotonic clock is used, so clock skew between nodes is harmless. The leader
//! measures from before it sent the renewal, and a standby from when it saw the Lease change. Every
//! API write and agent command calls [`LeaderTerm::check`] first, so a leader that lost the Lease
//! stops immediately.
//!
//! Each write states its own duration, and standbys of every release wait for the stored one. A
//! longer Lease therefore only delays a takeover.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::future::BoxFuture;
use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use kube::api::{ObjectMeta, PostParams};
use kube::{Api, Client};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::lease_timing::{
    EXPIRY_MARGIN, LeaseError, MIN_DURATION, WriteLatencies, first_response,
};

/// How often the leader renews the Lease and a standby polls it.
const RENEW_INTERVAL: Duration = Duration::from_millis(1500);
/// The time from the start of a failed renewal to the next attempt.
const RETRY_INTERVAL: Duration = Duration::from_millis(250);
/// Fits into the termination grace period of the Pod.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(7);

/// One period of leadership, checked before every side effect.
#[derive(Debug, Clone)]
pub struct LeaderTerm {
    started_at: Instant,
    /// When the term expires, in milliseconds after `started_at`.
    expires_after_ms: Arc<AtomicU64>,
    ended: CancellationToken,
}

/// This process is not the leader, or can no longer be sure that it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("this process does not hold the leader Lease")]
pub struct NotLeader;

impl LeaderTerm {
    /// An inactive term, which allows no writes.
    pub fn inactive() -> Self {
        Self {
            started_at: Instant::now(),
            expires_after_ms: Arc::default(),
            ended: CancellationToken::new(),
        }
    }

    /// A term that does not expire, for tests and single-replica development.
    pub fn unlimited() -> Self {
        let term = Self::inactive();
        term.expires_after_ms.store(u64::MAX, Ordering::SeqCst);
        term
    }

    /// Fails if another replica may hold the Lease. Reads the clock, so a process that was
    /// suspended also detects the expiry.
    pub fn check(&self) -> Result<(), NotLeader> {
        let conflicting =
            millis(self.started_at.elapsed()) < self.expires_after_ms.load(Ordering::SeqCst);
        if conflicting && !self.ended.is_cancelled() {
            Ok(())
        } else {
            Err(NotLeader)
        }
    }

    /// Returns a token that is cancelled when the term ends.
    pub fn ended(&self) -> CancellationToken {
        self.ended.clone()
    }

    fn extend(&self, requested_at: Instant, lease_duration: Duration) {
        let until = self.expiry_ms(requested_at, lease_duration);
        self.expires_after_ms.store(until, Ordering::SeqCst);
    }

    /// Must precede a write, which may shorten the Lease even if its response is lost.
    fn limit_to(&self, lease_duration: Duration) {
        let until = self.expiry_ms(Instant::now(), lease_duration);
        self.expires_after_ms.fetch_min(until, Ordering::SeqCst);
    }

    fn expiry_ms(&self, requested_at: Instant, lease_duration: Duration) -> u64 {
        let length = lease_duration.saturating_sub(EXPIRY_MARGIN);
        millis(requested_at.duration_since(self.started_at) + length)
    }

    fn remaining(&self) -> Duration {
        let length = Duration::from_millis(self.expires_after_ms.load(Ordering::SeqCst));
        length.saturating_sub(self.started_at.elapsed())
    }

    fn end(&self) {
        self.expires_after_ms.store(0, Ordering::SeqCst);
        self.ended.cancel();
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// Acquires, renews and releases the leader Lease.
pub struct LeaderElector {
    api: Api<Lease>,
    name: String,
    identity: String,
    /// The Lease's last resource version, and when this standby first saw it.
    last_change: Option<(String, Instant)>,
    /// The Lease as this process last wrote it. Cleared by any failure.
    last_written: Option<Lease>,
    /// The write in flight. If the term expires first, its response can start the next one.
    pending_write: Option<BoxFuture<'static, Result<(Lease, Instant), LeaseError>>>,
    latencies: WriteLatencies,
}

/// The result of trying to acquire or renew the Lease.
enum LeaseOutcome {
    /// The write that was sent at this time, with this duration, succeeded.
    Acquired(Instant, Duration),
    HeldBy(String),
    /// The Lease changed since it was read, possibly by this process's own timed-out write.
    Conflict,
}

impl LeaderElector {
    /// `identity` must be unique across replicas and their restarts.
    pub fn new(client: Client, namespace: &str, name: &str, identity: String) -> Self {
        Self {
            api: Api::namespaced(client, namespace),
            name: name.to_owned(),
            identity,
            last_change: None,
            last_written: None,
            pending_write: None,
            latencies: WriteLatencies::default(),
        }
    }

    /// Waits until this process is the leader. Returns `None` if `stop` is cancelled first.
    pub async fn acquire(&mut self, stop: &CancellationToken) -> Option<LeaderTerm> {
        self.last_written = None;
        loop {
            let inactive = LeaderTerm::inactive();
            let attempt = self.try_acquire_or_renew(&inactive);
            let Some(outcome) = stop.run_until_cancelled(attempt).await else {
                if self.pending_write.is_some() {
                    self.release().await;
                }
                return None;
            };
            match outcome {
                Ok(LeaseOutcome::Acquired(requested_at, duration)) => {
                    let term = LeaderTerm {
                        started_at: requested_at,
                        ..inactive
                    };
                    term.extend(requested_at, duration);
                    if term.remaining() <= requested_at.elapsed() {
                        // The term would expire during its first renewal. Write a longer Lease.
                        continue;
                    }
                    tracing::info!(identity = self.identity, "acquired the leader Lease");
                    return Some(term);
                }
                Ok(LeaseOutcome::HeldBy(holder)) => {
                    tracing::debug!(holder, "waiting for the leader Lease");
                }
                Ok(LeaseOutcome::Conflict) => tracing::debug!("the leader Lease changed"),
                Err(error) => tracing::warn!(%error, "failed to acquire the leader Lease"),
            }
            tokio::select! {
                biased;
                () = stop.cancelled() => return None,
                () = tokio::time::sleep(RENEW_INTERVAL) => {}
            }
        }
    }

    /// Renews the Lease until it is lost or `stop` is cancelled, then ends the term.
    pub async fn keep_renewing(&mut self, term: &LeaderTerm, stop: &CancellationToken) {
        // Intervals start when a request is sent, so that latency does not add to them.
        let mut next_attempt = term.started_at + RENEW_INTERVAL;
        loop {
            let delay = next_attempt.saturating_duration_since(Instant::now());
            tokio::select! {
                biased;
                () = stop.cancelled() => break,
                () = tokio::time::sleep(delay.min(term.remaining())) => {}
            }
            next_attempt = Instant::now() + RETRY_INTERVAL;
            let outcome = match term.check() {
                Ok(()) => {
                    let renewal = before_expiry(term, self.try_acquire_or_renew(term));
                    let Some(outcome) = stop.run_until_cancelled(renewal).await else {
                        break;
                    };
                    outcome
                }
                Err(NotLeader) => None,
            };
            match outcome.filter(|_| term.check().is_ok()) {
                Some(Ok(LeaseOutcome::Acquired(requested_at, duration))) => {
                    term.extend(requested_at, duration);
                    next_attempt = requested_at + RENEW_INTERVAL;
                }
                Some(Ok(LeaseOutcome::HeldBy(holder))) => {
                    tracing::warn!(holder, "lost leadership: another replica holds the Lease");
                    break;
                }
                Some(Ok(LeaseOutcome::Conflict)) => {
                    tracing::info!("the leader Lease changed, reading it again");
                }
                Some(Err(error)) => tracing::warn!(%error, "failed to renew the leader Lease"),
                None => {
                    tracing::warn!("lost leadership: the Lease expired");
                    break;
                }
            }
        }
        term.end();
    }

    /// Releases the Lease so that a standby need not wait for it to expire. Call this only after
    /// all tasks of the term have stopped.
    pub async fn release(&mut self) {
        let pending_write = self.pending_write.take();
        let releasing = async {
            if let Some(write) = pending_write {
                // It would conflict with the release. The read below shows its result.
                let _ = write.await;
            }
            let mut lease = self.api.get(&self.name).await?;
            let spec = lease.spec.get_or_insert_default();
            if spec.holder_identity.as_deref() != Some(&self.identity) {
                return Ok(());
            }
            spec.holder_identity = None;
            self.api
                .replace(&self.name, &PostParams::default(), &lease)
                .await
                .map(|_| ())
        };
        match tokio::time::timeout(RELEASE_TIMEOUT, releasing).await {
            Ok(Ok(())) => tracing::info!("released the leader Lease"),
            Ok(Err(error)) => tracing::warn!(%error, "failed to release the leader Lease"),
            Err(error) => tracing::warn!(%error, "failed to release the leader Lease"),
        }
    }

    /// Acquires or renews the Lease unless another replica holds it and it has not expired.
    /// A renewal is a single request, because the resource version detects other writers.
    async fn try_acquire_or_renew(
        &mut self,
        term: &LeaderTerm,
    ) -> Result<LeaseOutcome, LeaseError> {
        let write = if let Some(write) = &mut self.pending_write {
            write
        } else {
            let interval = self.latencies.resend_interval();
            let current = if let Some(lease) = self.last_written.take() {
                Some(lease)
            } else {
                let (api, name) = (&self.api, &self.name);
                first_response(interval, || api.get_opt(name)).await?.0
            };
            if let Some(holder) = current.as_ref().and_then(|it| self.other_holder(it)) {
                self.latencies = WriteLatencies::default();
                return Ok(LeaseOutcome::HeldBy(holder));
            }
            let lease = self.next_lease(current);
            term.limit_to(stored_duration(&lease));
            let write = write_lease(self.api.clone(), lease, interval);
            self.pending_write.insert(Box::pin(write))
        };
        let response = write.await;
        self.pending_write = None;
        match response {
            Ok((lease, requested_at)) => {
                let duration = stored_duration(&lease);
                self.latencies.record(requested_at.elapsed());
                self.last_written = Some(lease);
                Ok(LeaseOutcome::Acquired(requested_at, duration))
            }
            Err(LeaseError::Api(kube::Error::Api(status))) if status.code == 409 => {
                Ok(LeaseOutcome::Conflict)
            }
            Err(error) => Err(error),
        }
    }

    /// The replica that holds the Lease, unless it is this one or the Lease has expired.
    fn other_holder(&mut self, lease: &Lease) -> Option<String> {
        let holder = lease.spec.as_ref()?.holder_identity.clone()?;
        (!holder.is_empty() && holder != self.identity && !self.has_expired(lease))
            .then_some(holder)
    }

    /// Whether the Lease has been unchanged for its full duration, by the local clock.
    fn has_expired(&mut self, lease: &Lease) -> bool {
        let version = lease.metadata.resource_version.clone().unwrap_or_default();
        match &self.last_change {
            Some((seen, since)) if *seen == version => since.elapsed() >= stored_duration(lease),
            Some(_) | None => {
                self.last_change = Some((version, Instant::now()));
                false
            }
        }
    }

    /// The Lease with this process as its holder.
    fn next_lease(&self, current: Option<Lease>) -> Lease {
        let is_new = current.is_none();
        let mut lease = current.unwrap_or_else(|| Lease {
            metadata: ObjectMeta {
                name: Some(self.name.clone()),
                ..ObjectMeta::default()
            },
            spec: None,
        });
        let stored = stored_duration(&lease);
        let duration = self.latencies.lease_duration(stored);
        if duration > stored {
            let seconds = duration.as_secs();
            tracing::info!(seconds, "lengthening the leader Lease: its writes are slow");
        }
        let spec = lease.spec.take().unwrap_or_default();
        let is_holder = spec.holder_identity.as_ref() == Some(&self.identity);
        let transitions = spec.lease_transitions.unwrap_or(0) + i32::from(!is_holder && !is_new);
        lease.spec = Some(LeaseSpec {
            holder_identity: Some(self.identity.clone()),
            lease_duration_seconds: i32::try_from(duration.as_secs()).ok(),
            acquire_time: spec.acquire_time.filter(|_| is_holder).or(Some(now())),
            renew_time: Some(now()),
            lease_transitions: Some(transitions),
            ..LeaseSpec::default()
        });
        lease
    }
}

/// Runs `work` until the term expires. `work` may shorten the term.
async fn before_expiry<T>(term: &LeaderTerm, work: impl Future<Output = T>) -> Option<T> {
    let mut work = std::pin::pin!(work);
    while term.check().is_ok() {
        let wait = term.remaining().min(RENEW_INTERVAL);
        if let Ok(result) = tokio::time::timeout(wait, &mut work).await {
            return Some(result);
        }
    }
    None
}

/// Repeating the write is safe: all copies have the same resource version, so only one succeeds.
async fn write_lease(
    api: Api<Lease>,
    lease: Lease,
    resend_interval: Duration,
) -> Result<(Lease, Instant), LeaseError> {
    let (api, lease, params) = (&api, &lease, &PostParams::default());
    let name = lease.metadata.name.as_deref().unwrap_or_default();
    let send = move || async move {
        match lease.metadata.resource_version {
            Some(_) => api.replace(name, params, lease).await,
            None => api.create(params, lease).await,
        }
    };
    first_response(resend_interval, send).await
}

fn stored_duration(lease: &Lease) -> Duration {
    let seconds = lease.spec.as_ref().and_then(|it| it.lease_duration_seconds);
    seconds.map_or(MIN_DURATION, |it| {
        Duration::from_secs(it.unsigned_abs().into())
    })
}

/// Wall-clock timestamps in the Lease are informational. The election does not use them.
fn now() -> MicroTime {
    MicroTime(k8s_openapi::jiff::Timestamp::now())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn inactive_or_ended_term_fails_check() {
        assert_eq!(LeaderTerm::inactive().check(), Err(NotLeader));
        let term = LeaderTerm::unlimited();
        assert_eq!(term.check(), Ok(()));
        term.end();
        assert_eq!(term.check(), Err(NotLeader));
    }

    #[test]
    fn term_expires_before_standby_can_take_over() {
        let requested_at = Instant::now();
        let earlier = requested_at
            .checked_sub(Duration::from_secs(5))
            .expect("the machine has been up for 5 s");
        let term = LeaderTerm {
            started_at: earlier,
            ..LeaderTerm::inactive()
        };
        term.extend(earlier, MIN_DURATION);
        assert_eq!(term.check(), Err(NotLeader));
        term.extend(requested_at, MIN_DURATION);
        assert_eq!(term.check(), Ok(()));
    }
}
