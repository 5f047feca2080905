//! Kubernetes event reasons and a rate-limited publisher.
//!
//! Events are published by a background task so that a slow API server cannot delay a failover.
//!
//! Events carry no pass id: kube's `Recorder` does not support annotations, and an id in `note` or
//! `action` would prevent aggregation into a series. Instead, each event is logged as "event
//! published" in the span of its pass.

mod note;

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::core::v1::ObjectReference;
use kube::Client;
use kube::runtime::events::{Event, EventType, Recorder, Reporter};
use leader::events::series_action;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tracing::{Instrument, Span};

use crate::k8s::api_error::is_namespace_terminating;

/// The limit on identical events per object and window. Recurrences show, but loops cannot flood.
const MAX_REPEATS_PER_WINDOW: usize = 4;
const RATE_LIMIT_WINDOW: Duration = Duration::from_mins(1);
/// The minimum time between identical events.
const MIN_REPEAT_INTERVAL: Duration = Duration::from_secs(5);
/// When the queue is full, new events are dropped with a warning.
const QUEUE_CAPACITY: usize = 1024;
const PUBLISH_TIMEOUT: Duration = Duration::from_secs(5);

/// The `reason` of a Kubernetes event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::VariantArray)]
pub enum EventReason {
    /// The first primary was recorded.
    ClusterBootstrapped,
    /// The cluster became healthy.
    ClusterHealthy,
    /// The primary is available, but the cluster is not fully healthy.
    ClusterDegraded,
    /// The primary is unreachable or missing.
    PrimarySuspected,
    /// A failover was recorded (fo-1).
    FailoverStarted,
    /// Enough semi-sync replicas are fenced that the old primary cannot confirm commits (fo-2).
    AckersFenced,
    /// A new primary was recorded (fo-5, so-4).
    PrimaryElected,
    /// The new primary was configured as the replication source (fo-6).
    PrimaryPromoted,
    /// The primary accepts writes.
    PrimaryOpened,
    /// The operator created a fallback EndpointSlice because Kubernetes was slow to update its own.
    WritersLed,
    /// The old primary's mysqld was killed and stays stopped.
    PrimaryFenced,
    /// A failover completed.
    FailoverCompleted,
    /// The recorded primary is being restarted in place (re-1).
    ResumeStarted,
    /// A switchover was recorded (so-2).
    SwitchoverStarted,
    /// A switchover completed (so-5).
    SwitchoverCompleted,
    /// A switchover request was rejected.
    SwitchoverRefused,
    /// A failover or switchover was aborted.
    TransitionAborted,
    /// An instance became a semi-sync replica.
    InstanceRejoined,
    /// An instance was removed from the semi-sync replicas.
    AckerRemoved,
    /// A Pod was created.
    InstanceCreated,
    /// A Pod was deleted.
    InstanceDeleted,
    /// An instance will be removed by a scale-down.
    InstanceLeaves,
    /// A manual fence took effect.
    InstanceFenced,
    /// A manual fence was removed.
    InstanceUnfenced,
    /// The requested instance cannot be fenced or does not exist.
    FenceRefused,
    /// An annotation with the operator's prefix is not recognized.
    AnnotationUnknown,
    /// An unused PVC was retained.
    VolumeKept,
    /// The protection label prevents a PVC from being deleted with its cluster.
    VolumeStillProtected,
    /// A retained PVC is in use again.
    VolumeUsedAgain,
    /// A PVC was marked for deletion in the HA record.
    VolumeGivenUp,
    /// A PVC marked for deletion was deleted.
    VolumeDeleted,
    /// An instance's PVC is terminating. Its data will be lost when the Pod is deleted.
    VolumeBeingDeleted,
    /// Cloning started.
    InstanceCloning,
    /// Cloning completed.
    InstanceCloned,
    /// An agent's background job failed.
    JobFailed,
    /// Unacknowledged transactions were saved and rolled back by a re-clone or relay log reset.
    TailArchived,
    /// Unacknowledged transactions were saved and rolled back by binlog truncation.
    TailTrimmed,
    /// An instance has a new archive of rolled-back transactions.
    TailKept,
    /// An archive of rolled-back transactions was removed.
    TailDropped,
    /// An instance has errant transactions that may have been acknowledged.
    ErrantUnproven,
    /// Too few semi-sync replicas can be fenced for a safe failover (fo-2).
    Blocked,
    /// No failover candidate has all the transactions of the others (fo-3).
    Diverged,
    /// The failover candidates lack acknowledged transactions (fo-3).
    AckedDataMissing,
    /// Acknowledged transactions may have been lost (docs/clustering.md, section 11).
    AckedDataUncertain,
    /// An approval annotation was applied.
    ConsentHandled,
    /// An approval annotation does not match the cluster's state.
    ConsentRefused,
    /// The failover candidate cannot apply its relay log (fo-4).
    ApplierBroken,
    /// The HA record is older than one that an agent has seen (R4).
    StatusBehind,
    /// `status.ha` cannot be parsed.
    RecordUnreadable,
    /// Commits are waiting for semi-sync replicas or the primary's disk.
    WritesWaiting,
    /// The primary's volume is full.
    DiskFull,
    /// Commits continue without enough semi-sync replicas, as the spec allows.
    Unprotected,
    /// The durability level changed.
    DurabilityChanged,
    /// The primary serves reads while writes are still disabled.
    ReadsLetThrough,
    /// An agent rejected a command.
    OrderRefused,
    /// An agent command or API request failed.
    ActionFailed,
    /// Another field manager owns a field that the operator needs to set.
    FieldConflict,
    /// The operator forced ownership of a safety-critical field.
    FieldTaken,
    /// The operator reverted a change to a field that no other manager owns.
    FieldPutBack,
    /// An object is being updated in a loop.
    ReconcileUnstable,
    /// The operator reverted a change to an enforced MySQL variable.
    SettingPutBack,
    /// The spec is invalid.
    SpecRefused,
    /// A configuration change is being applied without validation by mysqld.
    SettingsNotTried,
    /// The spec refers to an object that does not exist.
    ReferenceMissing,
    /// Reconciling the owned objects failed.
    ReconcileFailed,
    /// A certificate was renewed.
    CertificateRenewed,
    /// A missing owned object was recreated.
    ObjectCreated,
    /// An owned object that is no longer needed was deleted.
    ObjectDeleted,
    /// A Pod cannot start.
    InstanceTrouble,
    /// An agent resumed the primary without an operator (docs/clustering.md, section 12).
    PrimaryResumedAlone,
}

impl EventReason {
    /// The `type` field of the Event.
    #[expect(clippy::too_many_lines, reason = "one line for each reason")]
    pub fn event_type(self) -> EventType {
        match self {
            Self::ClusterBootstrapped
            | Self::ClusterHealthy
            | Self::AckersFenced
            | Self::PrimaryElected
            | Self::PrimaryPromoted
            | Self::PrimaryOpened
            | Self::FailoverCompleted
            | Self::SwitchoverStarted
            | Self::SwitchoverCompleted
            | Self::InstanceRejoined
            | Self::AckerRemoved
            | Self::InstanceCreated
            | Self::InstanceDeleted
            | Self::InstanceLeaves
            | Self::InstanceFenced
            | Self::InstanceUnfenced
            | Self::VolumeKept
            | Self::VolumeUsedAgain
            | Self::VolumeGivenUp
            | Self::VolumeDeleted
            | Self::InstanceCloning
            | Self::InstanceCloned
            | Self::CertificateRenewed
            | Self::DurabilityChanged
            | Self::TailKept
            | Self::TailDropped
            | Self::ObjectCreated
            | Self::ObjectDeleted => EventType::Normal,
            Self::PrimarySuspected
            | Self::WritersLed
            | Self::VolumeBeingDeleted
            | Self::VolumeStillProtected
            | Self::ClusterDegraded
            | Self::FailoverStarted
            | Self::ResumeStarted
            | Self::PrimaryFenced
            | Self::SwitchoverRefused
            | Self::TransitionAborted
            | Self::JobFailed
            | Self::TailArchived
            | Self::TailTrimmed
            | Self::ErrantUnproven
            | Self::Blocked
            | Self::Diverged
            | Self::AckedDataMissing
            | Self::AckedDataUncertain
            | Self::ConsentHandled
            | Self::ConsentRefused
            | Self::FenceRefused
            | Self::AnnotationUnknown
            | Self::ApplierBroken
            | Self::StatusBehind
            | Self::RecordUnreadable
            | Self::WritesWaiting
            | Self::DiskFull
            | Self::Unprotected
            | Self::ReadsLetThrough
            | Self::OrderRefused
            | Self::ActionFailed
            | Self::FieldConflict
            | Self::FieldTaken
            | Self::FieldPutBack
            | Self::ReconcileUnstable
            | Self::SettingPutBack
            | Self::SpecRefused
            | Self::SettingsNotTried
            | Self::ReferenceMissing
            | Self::ReconcileFailed
            | Self::InstanceTrouble
            | Self::PrimaryResumedAlone => EventType::Warning,
        }
    }

    /// The `reason` field of the Event.
    #[expect(clippy::too_many_lines, reason = "one line for each reason")]
    pub fn name(self) -> &'static str {
        match self {
            Self::ClusterBootstrapped => "ClusterBootstrapped",
            Self::ClusterHealthy => "ClusterHealthy",
            Self::ClusterDegraded => "ClusterDegraded",
            Self::PrimarySuspected => "PrimarySuspected",
            Self::FailoverStarted => "FailoverStarted",
            Self::AckersFenced => "AckersFenced",
            Self::PrimaryElected => "PrimaryElected",
            Self::PrimaryPromoted => "PrimaryPromoted",
            Self::PrimaryOpened => "PrimaryOpened",
            Self::WritersLed => "WritersLed",
            Self::PrimaryFenced => "PrimaryFenced",
            Self::FailoverCompleted => "FailoverCompleted",
            Self::ResumeStarted => "ResumeStarted",
            Self::SwitchoverStarted => "SwitchoverStarted",
            Self::SwitchoverCompleted => "SwitchoverCompleted",
            Self::SwitchoverRefused => "SwitchoverRefused",
            Self::TransitionAborted => "TransitionAborted",
            Self::InstanceRejoined => "InstanceRejoined",
            Self::AckerRemoved => "AckerRemoved",
            Self::InstanceCreated => "InstanceCreated",
            Self::InstanceDeleted => "InstanceDeleted",
            Self::InstanceLeaves => "InstanceLeaves",
            Self::InstanceFenced => "InstanceFenced",
            Self::InstanceUnfenced => "InstanceUnfenced",
            Self::FenceRefused => "FenceRefused",
            Self::AnnotationUnknown => "AnnotationUnknown",
            Self::VolumeKept => "VolumeKept",
            Self::VolumeStillProtected => "VolumeStillProtected",
            Self::VolumeUsedAgain => "VolumeUsedAgain",
            Self::VolumeGivenUp => "VolumeGivenUp",
            Self::VolumeDeleted => "VolumeDeleted",
            Self::VolumeBeingDeleted => "VolumeBeingDeleted",
            Self::InstanceCloning => "InstanceCloning",
            Self::InstanceCloned => "InstanceCloned",
            Self::JobFailed => "JobFailed",
            Self::TailArchived => "TailArchived",
            Self::TailTrimmed => "TailTrimmed",
            Self::TailKept => "TailKept",
            Self::TailDropped => "TailDropped",
            Self::ErrantUnproven => "ErrantUnproven",
            Self::Blocked => "Blocked",
            Self::Diverged => "Diverged",
            Self::AckedDataMissing => "AckedDataMissing",
            Self::AckedDataUncertain => "AckedDataUncertain",
            Self::ConsentHandled => "ConsentHandled",
            Self::ConsentRefused => "ConsentRefused",
            Self::ApplierBroken => "ApplierBroken",
            Self::StatusBehind => "StatusBehind",
            Self::RecordUnreadable => "RecordUnreadable",
            Self::WritesWaiting => "WritesWaiting",
            Self::DiskFull => "DiskFull",
            Self::Unprotected => "Unprotected",
            Self::DurabilityChanged => "DurabilityChanged",
            Self::ReadsLetThrough => "ReadsLetThrough",
            Self::OrderRefused => "OrderRefused",
            Self::ActionFailed => "ActionFailed",
            Self::FieldConflict => "FieldConflict",
            Self::FieldTaken => "FieldTaken",
            Self::FieldPutBack => "FieldPutBack",
            Self::ReconcileUnstable => "ReconcileUnstable",
            Self::SettingPutBack => "SettingPutBack",
            Self::SpecRefused => "SpecRefused",
            Self::SettingsNotTried => "SettingsNotTried",
            Self::ReferenceMissing => "ReferenceMissing",
            Self::ReconcileFailed => "ReconcileFailed",
            Self::CertificateRenewed => "CertificateRenewed",
            Self::ObjectCreated => "ObjectCreated",
            Self::ObjectDeleted => "ObjectDeleted",
            Self::InstanceTrouble => "InstanceTrouble",
            Self::PrimaryResumedAlone => "PrimaryResumedAlone",
        }
    }
}

/// An event to publish.
#[derive(Debug, Clone, PartialEq)]
pub struct ClusterEvent {
    /// The machine-readable reason.
    pub reason: EventReason,
    /// The human-readable message.
    pub message: String,
}

impl ClusterEvent {
    /// Creates an event.
    pub fn new(reason: EventReason, message: impl Into<String>) -> Self {
        Self {
            reason,
            message: message.into(),
        }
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
        (
            Self(sender),
            run_publisher(Recorder::new(client, reporter), receiver),
        )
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

async fn run_publisher(recorder: Recorder, mut queue: mpsc::Receiver<QueuedEvent>) {
    let mut limiter = EventRateLimiter::default();
    while let Some(queued) = queue.recv().await {
        let object_uid = queued.regarding.uid.clone().unwrap_or_default();
        if limiter.allows(&object_uid, &queued.cluster_event, Instant::now()) {
            let span = queued.span.clone();
            send_event(&recorder, queued).instrument(span).await;
        }
    }
}

async fn send_event(recorder: &Recorder, queued: QueuedEvent) {
    let QueuedEvent {
        regarding,
        cluster_event,
        span: _,
    } = queued;
    let reason = cluster_event.reason.name().to_owned();
    let event = Event {
        type_: cluster_event.reason.event_type(),
        action: series_action(&reason, &cluster_event.message),
        reason,
        note: Some(note::truncate(cluster_event.message)),
        secondary: None,
    };
    let (reason, note) = (&event.reason, event.note.as_deref());
    let (kind, name) = (regarding.kind.as_deref(), regarding.name.as_deref());
    match tokio::time::timeout(PUBLISH_TIMEOUT, recorder.publish(&event, &regarding)).await {
        Ok(Ok(())) => tracing::info!(reason, note, kind, name, "event published"),
        Ok(Err(error)) if is_namespace_terminating(&error) => {}
        Ok(Err(error)) => {
            tracing::warn!(%error, reason, note, kind, name, "failed to publish event");
        }
        Err(_) => tracing::warn!(reason, note, kind, name, "timed out publishing event"),
    }
}

#[derive(Default)]
struct EventRateLimiter(BTreeMap<(String, EventReason, String), Vec<Instant>>);

impl EventRateLimiter {
    fn allows(&mut self, object_uid: &str, cluster_event: &ClusterEvent, now: Instant) -> bool {
        self.0.retain(|_, sent_at| {
            sent_at.retain(|at| now.duration_since(*at) < RATE_LIMIT_WINDOW);
            !sent_at.is_empty()
        });
        let key = (
            object_uid.to_owned(),
            cluster_event.reason,
            cluster_event.message.clone(),
        );
        let sent_at = self.0.entry(key).or_default();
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
