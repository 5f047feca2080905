//! Kubernetes Events for GameDays, their runs and the target clusters, with deduplication.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use k8s_openapi::api::core::v1::ObjectReference;
use kube::Client;
use kube::runtime::events::{Event, EventType, Recorder, Reporter};
use leader::events::{series_action, truncate_note};
use tokio::time::Instant;

use crate::act::FIELD_MANAGER;

/// Identical events for the same object are suppressed for this long.
const DEDUPLICATION_WINDOW: Duration = Duration::from_mins(5);

/// The reasons of game day Events.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, strum::VariantArray)]
pub enum EventReason {
    /// A scheduled run was created.
    RunCreated,
    /// A run and its report were deleted because of the history limit.
    RunDeleted,
    /// The schedule is invalid or matches no date.
    ScheduleUnreadable,
    /// A run started now would fail a safety check.
    WouldBeRefused,
    /// A scheduled run was not created within its window.
    RunMissed,
    /// A run started and is waiting for a steady cluster.
    RunStarted,
    /// A fault is about to be injected.
    DrillStarted,
    /// A drill met its expectations.
    DrillPassed,
    /// An agent or PodDisruptionBudget rejected a fault, or a fault could not be reverted.
    FaultRefused,
    /// The run met all expectations.
    RunPassed,
    /// An expectation or invariant failed.
    RunFailed,
    /// The run ended early.
    RunAborted,
    /// A fault had no effect, or the result could not be verified.
    RunInvalid,
    /// A safety check failed before any fault was injected.
    RunRefused,
    /// The report ConfigMap was rejected. The results remain in the status.
    ReportNotKept,
    /// The test tables could not be dropped.
    TablesLeft,
    /// A reconciliation failed.
    PassFailed,
}

impl EventReason {
    /// The `reason` field of the Event.
    pub fn name(self) -> &'static str {
        match self {
            Self::RunCreated => "RunCreated",
            Self::RunDeleted => "RunDeleted",
            Self::ScheduleUnreadable => "ScheduleUnreadable",
            Self::WouldBeRefused => "WouldBeRefused",
            Self::RunMissed => "RunMissed",
            Self::RunStarted => "RunStarted",
            Self::DrillStarted => "DrillStarted",
            Self::DrillPassed => "DrillPassed",
            Self::FaultRefused => "FaultRefused",
            Self::RunPassed => "RunPassed",
            Self::RunFailed => "RunFailed",
            Self::RunAborted => "RunAborted",
            Self::RunInvalid => "RunInvalid",
            Self::RunRefused => "RunRefused",
            Self::ReportNotKept => "ReportNotKept",
            Self::TablesLeft => "TablesLeft",
            Self::PassFailed => "PassFailed",
        }
    }

    /// The `type` field of the Event.
    pub fn event_type(self) -> EventType {
        match self {
            Self::RunCreated
            | Self::RunDeleted
            | Self::RunStarted
            | Self::DrillStarted
            | Self::DrillPassed
            | Self::RunPassed => EventType::Normal,
            Self::ScheduleUnreadable
            | Self::WouldBeRefused
            | Self::RunMissed
            | Self::FaultRefused
            | Self::RunFailed
            | Self::RunAborted
            | Self::RunInvalid
            | Self::RunRefused
            | Self::ReportNotKept
            | Self::TablesLeft
            | Self::PassFailed => EventType::Warning,
        }
    }
}

/// An Event to publish.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GameDayEvent {
    pub reason: EventReason,
    /// The human-readable message.
    pub note: String,
}

impl GameDayEvent {
    pub fn new(reason: EventReason, note: impl Into<String>) -> Self {
        Self {
            reason,
            note: note.into(),
        }
    }
}

/// Publication times, by object UID and event.
type RecentEvents = BTreeMap<(String, GameDayEvent), Instant>;

/// Publishes Events. Cheap to clone.
#[derive(Clone)]
pub(crate) struct EventPublisher {
    recorder: Recorder,
    recent: Arc<Mutex<RecentEvents>>,
}

impl EventPublisher {
    pub(crate) fn new(client: Client, instance: String) -> Self {
        let reporter = Reporter {
            controller: FIELD_MANAGER.to_owned(),
            instance: Some(instance),
        };
        Self {
            recorder: Recorder::new(client, reporter),
            recent: Arc::default(),
        }
    }

    /// Logs and publishes an event unless it is a recent duplicate. Failures are only logged.
    pub(crate) async fn publish(&self, object: &ObjectReference, pending: GameDayEvent) {
        let uid = object.uid.clone().unwrap_or_default();
        if !self.record_if_new(uid, &pending) {
            return;
        }
        let GameDayEvent { reason, note } = pending;
        let name = object.name.as_deref().unwrap_or_default();
        tracing::info!(reason = reason.name(), note, name, "publishing event");
        let reason_name = reason.name().to_owned();
        let event = Event {
            type_: reason.event_type(),
            action: series_action(&reason_name, &note),
            reason: reason_name,
            note: Some(truncate_note(note)),
            secondary: None,
        };
        if let Err(error) = self.recorder.publish(&event, object).await {
            tracing::warn!(%error, name, "failed to publish event");
        }
    }

    fn record_if_new(&self, uid: String, event: &GameDayEvent) -> bool {
        let now = Instant::now();
        let mut recent = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
        recent.retain(|_, at| now.duration_since(*at) < DEDUPLICATION_WINDOW);
        let key = (uid, event.clone());
        let is_new = !recent.contains_key(&key);
        recent.entry(key).or_insert(now);
        is_new
    }
}
