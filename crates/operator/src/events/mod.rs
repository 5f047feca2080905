//! A rate-limited publisher of Kubernetes events.
//!
//! Events are published by a background task so that a slow API server cannot delay a failover.
//!
//! Events carry no pass id: kube's `Recorder` does not support annotations, and an id in `note` or
//! `action` would prevent aggregation into a series. Instead, each event is logged as "event
//! published" in the span of its pass.

mod note;
mod reason;

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::core::v1::ObjectReference;
use kube::Client;
use kube::runtime::events::{Event, Recorder, Reporter};
use leader::events::series_action;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tracing::{Instrument, Span};

use crate::k8s::api_error::is_namespace_terminating;

pub use reason::EventReason;

/// The limit on identical events per object and window. Recurrences show, but loops cannot flood.
const MAX_REPEATS_PER_WINDOW: usize = 4;
const RATE_LIMIT_WINDOW: Duration = Duration::from_mins(1);
/// The minimum time between identical events.
const MIN_REPEAT_INTERVAL: Duration = Duration::from_secs(5);
/// Holds the events of several hundred simultaneous failovers, which are published afterwards. When
/// the queue is full, new events are dropped with a warning.
const QUEUE_CAPACITY: usize = 16_384;
/// A `Recorder` keeps every recent event and scans them all for each new one. Replacing it only
/// starts new event series.
const EVENTS_PER_RECORDER: usize = 1_000;
/// The API server's limit on `action`, less room for the suffix that identifies a series.
const REASON_BYTES_MAX: usize = 100;

/// An event to publish.
#[derive(Debug, Clone, PartialEq)]
pub struct ClusterEvent {
    /// The machine-readable reason.
    pub reason: EventReason,
    /// The human-readable message.
    pub message: String,
    /// Published instead of the name of `reason`.
    specific_reason: Option<String>,
}

impl ClusterEvent {
    pub fn new(reason: EventReason, message: impl Into<String>) -> Self {
        Self {
            reason,
            message: message.into(),
            specific_reason: None,
        }
    }

    /// Uses a reason that is only known at run time, unless it is not valid for an Event.
    #[must_use]
    pub fn with_specific_reason(mut self, reason: &str) -> Self {
        let is_valid = (1..=REASON_BYTES_MAX).contains(&reason.len())
            && reason.bytes().all(|byte| byte.is_ascii_alphanumeric());
        self.specific_reason = is_valid.then(|| reason.to_owned());
        self
    }
}

struct QueuedEvent {
    regarding: ObjectReference,
    cluster_event: ClusterEvent,
    /// The span of the pass that emitted the event.
    span: Span,
}

/// Queues events for publication. Cheap to clone.
#[derive(Clone)]
pub struct EventPublisher(mpsc::Sender<QueuedEvent>);

impl EventPublisher {
    /// Returns the publisher and its background task, which the caller must run.
    pub fn new(client: Client, instance: String) -> (Self, impl Future<Output = ()>) {
        let (sender, receiver) = mpsc::channel(QUEUE_CAPACITY);
        let reporter = Reporter {
            controller: "katazuke".to_owned(),
            instance: Some(instance),
        };
        let new_recorder = move || Recorder::new(client.clone(), reporter.clone());
        (Self(sender), run_publisher(new_recorder, receiver))
    }

    /// Queues an event about an object without blocking.
    pub fn publish(&self, regarding: &ObjectReference, cluster_event: ClusterEvent) {
        let queued = QueuedEvent {
            regarding: regarding.clone(),
            cluster_event,
            span: Span::current(),
        };
        if let Err(error) = self.0.try_send(queued) {
            tracing::warn!(%error, "failed to queue event; dropping it");
        }
    }
}

async fn run_publisher(
    new_recorder: impl Fn() -> Recorder,
    mut queue: mpsc::Receiver<QueuedEvent>,
) {
    let mut limiter = EventRateLimiter::default();
    let mut recorder = new_recorder();
    let mut published = 0;
    while let Some(queued) = queue.recv().await {
        let object_uid = queued.regarding.uid.clone().unwrap_or_default();
        if limiter.allows(&object_uid, &queued.cluster_event, Instant::now()) {
            let span = queued.span.clone();
            send_event(&recorder, queued).instrument(span).await;
            published += 1;
        }
        if published == EVENTS_PER_RECORDER {
            (recorder, published) = (new_recorder(), 0);
        }
    }
}

async fn send_event(recorder: &Recorder, queued: QueuedEvent) {
    let QueuedEvent {
        regarding,
        cluster_event,
        span: _,
    } = queued;
    let reason = cluster_event
        .specific_reason
        .unwrap_or_else(|| cluster_event.reason.name().to_owned());
    let event = Event {
        type_: cluster_event.reason.event_type(),
        action: series_action(&reason, &cluster_event.message),
        reason,
        note: Some(note::truncate(cluster_event.message)),
        secondary: None,
    };
    let reason = &event.reason;
    let note = event.note.as_deref();
    let kind = regarding.kind.as_deref();
    let name = regarding.name.as_deref();
    match recorder.publish(&event, &regarding).await {
        Ok(()) => tracing::info!(reason, note, kind, name, "event published"),
        Err(error) if is_namespace_terminating(&error) => {}
        Err(error) => tracing::warn!(%error, reason, note, kind, name, "failed to publish event"),
    }
}

#[derive(Default)]
struct EventRateLimiter {
    sent_at: BTreeMap<(String, EventReason, String), Vec<Instant>>,
    next_eviction: Option<Instant>,
}

impl EventRateLimiter {
    fn allows(&mut self, object_uid: &str, cluster_event: &ClusterEvent, now: Instant) -> bool {
        let is_recent = |at: &Instant| now.duration_since(*at) < RATE_LIMIT_WINDOW;
        if self.next_eviction.is_none_or(|due| now >= due) {
            self.sent_at
                .retain(|_, sent_at| sent_at.iter().any(is_recent));
            self.next_eviction = Some(now + RATE_LIMIT_WINDOW);
        }
        let key = (
            object_uid.to_owned(),
            cluster_event.reason,
            cluster_event.message.clone(),
        );
        let sent_at = self.sent_at.entry(key).or_default();
        sent_at.retain(is_recent);
        let too_soon = sent_at
            .last()
            .is_some_and(|last| now.duration_since(*last) < MIN_REPEAT_INTERVAL);
        let allowed = !too_soon && sent_at.len() < MAX_REPEATS_PER_WINDOW;
        if allowed {
            sent_at.push(now);
        }
        allowed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rate_limits_identical_events() {
        let mut limiter = EventRateLimiter::default();
        let blocked = ClusterEvent::new(EventReason::Blocked, "shop-1 is missing");
        let other = ClusterEvent::new(EventReason::Blocked, "shop-2 is missing");
        let now = Instant::now();
        let mut after = |seconds: u64, object_uid: &str, cluster_event: &ClusterEvent| {
            limiter.allows(
                object_uid,
                cluster_event,
                now + Duration::from_secs(seconds),
            )
        };
        assert!(after(0, "a", &blocked));
        assert!(after(0, "a", &other));
        assert!(after(0, "b", &blocked));
        assert!(!after(4, "a", &blocked), "too soon");
        for seconds in [5, 10, 15] {
            assert!(after(seconds, "a", &blocked), "repeats are allowed");
        }
        assert!(!after(20, "a", &blocked), "at most four per minute");
        assert!(after(61, "a", &blocked));
    }
}
