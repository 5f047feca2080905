//! Kubernetes Events for GameDays, their runs and the target clusters, with deduplication.

use std::time::Duration;

use k8s_openapi::api::core::v1::ObjectReference;
use kube::Client;
use kube::runtime::events::Reporter;
use leader::events::{PendingEvent, Policy, Publisher, RateLimit, truncate_note};

use crate::act::FIELD_MANAGER;

const POLICY: Policy = Policy {
    rate_limit: RateLimit {
        window: Duration::from_mins(5),
        max_per_window: 1,
        min_interval: Duration::ZERO,
    },
    events_per_recorder: usize::MAX,
    truncate_note,
    is_expected_error: |_| false,
};

leader::event_reasons! {
    RunCreated: Normal,
    /// A run and its report were deleted because of the history limit.
    RunDeleted: Normal,
    /// The schedule is invalid or matches no date.
    ScheduleUnreadable: Warning,
    /// A run started now would fail a safety check.
    WouldBeRefused: Warning,
    /// A scheduled run was not created within its window.
    RunMissed: Warning,
    /// A run started and is waiting for a steady cluster.
    RunStarted: Normal,
    /// A fault is about to be injected.
    DrillStarted: Normal,
    /// A drill met its expectations.
    DrillPassed: Normal,
    /// An agent or PodDisruptionBudget rejected a fault, or a fault could not be reverted.
    FaultRefused: Warning,
    /// The run met all expectations.
    RunPassed: Normal,
    /// An expectation or invariant failed.
    RunFailed: Warning,
    /// The run ended early.
    RunAborted: Warning,
    /// A fault had no effect, or the result could not be verified.
    RunInvalid: Warning,
    /// A safety check failed before any fault was injected.
    RunRefused: Warning,
    /// The report ConfigMap was rejected. The results remain in the status.
    ReportNotKept: Warning,
    /// The test tables could not be dropped.
    TablesLeft: Warning,
    /// A reconciliation failed.
    PassFailed: Warning,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GameDayEvent {
    pub reason: EventReason,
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

/// Cheap to clone.
#[derive(Clone)]
pub(crate) struct EventPublisher(Publisher);

impl EventPublisher {
    pub(crate) fn new(client: Client, instance: String) -> Self {
        let reporter = Reporter {
            controller: FIELD_MANAGER.to_owned(),
            instance: Some(instance),
        };
        Self(Publisher::new(client, reporter, POLICY))
    }

    /// Publishes an event unless it is a recent duplicate. Failures are only logged.
    pub(crate) async fn publish(&self, object: &ObjectReference, event: GameDayEvent) {
        let pending = PendingEvent {
            type_: event.reason.event_type(),
            reason: event.reason.name(),
            specific_reason: None,
            note: event.note,
        };
        self.0.publish(object, pending).await;
    }
}
