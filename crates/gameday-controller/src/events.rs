//! Kubernetes Events for GameDays, their runs and the target clusters, with deduplication.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use k8s_openapi::api::core::v1::ObjectReference;
use kube::Client;
use kube::runtime::events::{Event, EventType, Recorder, Reporter};
use leader::telling::{action, shorten};
use tokio::time::Instant;

use crate::act::MANAGER;

/// Identical events for the same object are suppressed for this long.
const REPEAT: Duration = Duration::from_mins(5);

/// The reasons of game day Events.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, strum::VariantArray)]
pub enum Reason {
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

impl Reason {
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
    pub fn kind(self) -> EventType {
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
pub struct Happening {
    /// The Event's reason.
    pub reason: Reason,
    /// The human-readable message.
    pub note: String,
}

impl Happening {
    /// Creates an event.
    pub fn new(reason: Reason, note: impl Into<String>) -> Self {
        Self {
            reason,
            note: note.into(),
        }
    }
}

/// Publication times, by object UID and event.
type Told = BTreeMap<(String, Happening), Instant>;

/// Publishes Events. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Voice {
    recorder: Recorder,
    told: Arc<Mutex<Told>>,
}

impl Voice {
    pub(crate) fn new(client: Client, instance: String) -> Self {
        let reporter = Reporter {
            controller: MANAGER.to_owned(),
            instance: Some(instance),
        };
        Self {
            recorder: Recorder::new(client, reporter),
            told: Arc::default(),
        }
    }

    /// Logs and publishes an event unless it is a recent duplicate. Failures are only logged.
    pub(crate) async fn tell(&self, about: &ObjectReference, happening: Happening) {
        let of = about.uid.clone().unwrap_or_default();
        if !self.is_news(of, &happening) {
            return;
        }
        let Happening { reason, note } = happening;
        let name = about.name.as_deref().unwrap_or_default();
        tracing::info!(reason = reason.name(), note, name, "publishing event");
        let word = reason.name().to_owned();
        let event = Event {
            type_: reason.kind(),
            action: action(&word, &note),
            reason: word,
            note: Some(shorten(note)),
            secondary: None,
        };
        if let Err(error) = self.recorder.publish(&event, about).await {
            tracing::warn!(%error, name, "failed to publish event");
        }
    }

    fn is_news(&self, of: String, happening: &Happening) -> bool {
        let now = Instant::now();
        let mut told = self.told.lock().unwrap_or_else(PoisonError::into_inner);
        told.retain(|_, at| now.duration_since(*at) < REPEAT);
        let key = (of, happening.clone());
        let is_news = !told.contains_key(&key);
        told.entry(key).or_insert(now);
        is_news
    }
}
