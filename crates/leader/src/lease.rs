//! Leader election with a six-second Lease.
//!
//! Only the local monotonic clock is used, so clock skew between nodes is harmless. The leader
//! measures from before it sent the renewal, and a standby from when it saw the Lease change. Every
//! API write and agent command calls [`LeaderTerm::check`] first, so a leader that lost the Lease
//! stops immediately.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use kube::api::{ObjectMeta, PostParams};
use kube::{Api, Client};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

const LEASE_DURATION_SECONDS: i32 = 6;
/// How often the leader renews the Lease and a standby polls it.
const RENEW_INTERVAL: Duration = Duration::from_millis(1500);
/// Leaves a second of the term to retry a renewal that hangs.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(2500);
/// The time from the start of a failed renewal to the next attempt.
const RETRY_INTERVAL: Duration = Duration::from_millis(250);
/// The leader stops this long before a standby may take over.
const EXPIRY_MARGIN: Duration = Duration::from_secs(1);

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

    fn extend(&self, requested_at: Instant) {
        let conflicting = Duration::from_secs(u64::from(LEASE_DURATION_SECONDS.unsigned_abs()))
            .saturating_sub(EXPIRY_MARGIN);
        let until = requested_at.duration_since(self.started_at) + conflicting;
        self.expires_after_ms.store(millis(until), Ordering::SeqCst);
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
}

/// The result of trying to acquire or renew the Lease.
enum LeaseOutcome {
    /// The write that was sent at this time succeeded.
    Acquired(Instant),
    HeldBy(String),
    /// The Lease changed since it was read, possibly by this process's own timed-out write.
    Conflict,
}

#[derive(Debug, thiserror::Error)]
enum LeaseError {
    #[error(transparent)]
    Api(#[from] kube::Error),
    #[error("the API server did not respond in time")]
    Timeout,
}

async fn with_timeout<T>(
    request: impl Future<Output = Result<T, kube::Error>>,
) -> Result<T, LeaseError> {
    let response = tokio::time::timeout(REQUEST_TIMEOUT, request).await;
    Ok(response.map_err(|_| LeaseError::Timeout)??)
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
        }
    }

    /// Waits until this process is the leader. Returns `None` if `stop` is cancelled first.
    pub async fn acquire(&mut self, stop: &CancellationToken) -> Option<LeaderTerm> {
        self.last_written = None;
        loop {
            match self.try_acquire_or_renew().await {
                Ok(LeaseOutcome::Acquired(requested_at)) => {
                    let term = LeaderTerm {
                        started_at: requested_at,
                        ..LeaderTerm::inactive()
                    };
                    term.extend(requested_at);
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
                Ok(()) => tokio::time::timeout(term.remaining(), self.try_acquire_or_renew())
                    .await
                    .ok(),
                Err(NotLeader) => None,
            };
            match outcome.filter(|_| term.check().is_ok()) {
                Some(Ok(LeaseOutcome::Acquired(requested_at))) => {
                    term.extend(requested_at);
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
        let releasing = async {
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
        match with_timeout(releasing).await {
            Ok(()) => tracing::info!("released the leader Lease"),
            Err(error) => tracing::warn!(%error, "failed to release the leader Lease"),
        }
    }

    /// Acquires or renews the Lease unless another replica holds it and it has not expired.
    /// A renewal is a single request, because the resource version detects other writers.
    async fn try_acquire_or_renew(&mut self) -> Result<LeaseOutcome, LeaseError> {
        let current = match self.last_written.take() {
            Some(lease) => Some(lease),
            None => with_timeout(self.api.get_opt(&self.name)).await?,
        };
        let params = PostParams::default();
        let requested_at = Instant::now();
        let Some(mut lease) = current else {
            let lease = Lease {
                metadata: ObjectMeta {
                    name: Some(self.name.clone()),
                    ..ObjectMeta::default()
                },
                spec: Some(self.lease_spec(0)),
            };
            let response = with_timeout(self.api.create(&params, &lease)).await;
            return self.outcome_of_write(response, requested_at);
        };
        let spec = lease.spec.clone().unwrap_or_default();
        let holder = spec.holder_identity.clone().unwrap_or_default();
        let is_holder = holder == self.identity;
        if !is_holder && !holder.is_empty() && !self.has_expired(&lease, &spec) {
            return Ok(LeaseOutcome::HeldBy(holder));
        }
        let transitions = spec.lease_transitions.unwrap_or(0) + i32::from(!is_holder);
        let acquired = spec.acquire_time.filter(|_| is_holder);
        lease.spec = Some(LeaseSpec {
            acquire_time: acquired.or(Some(now())),
            ..self.lease_spec(transitions)
        });
        let response = with_timeout(self.api.replace(&self.name, &params, &lease)).await;
        self.outcome_of_write(response, requested_at)
    }

    fn outcome_of_write(
        &mut self,
        response: Result<Lease, LeaseError>,
        requested_at: Instant,
    ) -> Result<LeaseOutcome, LeaseError> {
        match response {
            Ok(lease) => {
                self.last_written = Some(lease);
                Ok(LeaseOutcome::Acquired(requested_at))
            }
            Err(LeaseError::Api(kube::Error::Api(status))) if status.code == 409 => {
                Ok(LeaseOutcome::Conflict)
            }
            Err(error) => Err(error),
        }
    }

    /// Whether the Lease has been unchanged for its full duration, by the local clock.
    fn has_expired(&mut self, lease: &Lease, spec: &LeaseSpec) -> bool {
        let version = lease.metadata.resource_version.clone().unwrap_or_default();
        match &self.last_change {
            Some((seen, since)) if *seen == version => {
                let length = spec
                    .lease_duration_seconds
                    .unwrap_or(LEASE_DURATION_SECONDS);
                since.elapsed() >= Duration::from_secs(u64::from(length.unsigned_abs()))
            }
            Some(_) | None => {
                self.last_change = Some((version, Instant::now()));
                false
            }
        }
    }

    fn lease_spec(&self, transitions: i32) -> LeaseSpec {
        LeaseSpec {
            holder_identity: Some(self.identity.clone()),
            lease_duration_seconds: Some(LEASE_DURATION_SECONDS),
            acquire_time: Some(now()),
            renew_time: Some(now()),
            lease_transitions: Some(transitions),
            ..LeaseSpec::default()
        }
    }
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
        term.extend(earlier);
        assert_eq!(term.check(), Err(NotLeader));
        term.extend(requested_at);
        assert_eq!(term.check(), Ok(()));
    }
}
