//! The catalogue of events: everything that is worth telling of game days, about the
//! run, the game day, and the cluster that is broken: whoever is woken by it shall find
//! there who did it. Never decides anything, and never says the same again and again.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use k8s_openapi::api::core::v1::ObjectReference;
use kube::Client;
use kube::runtime::events::{Event, EventType, Recorder, Reporter};
use leader::telling::{action, shorten};
use tokio::time::Instant;

use crate::act::MANAGER;

/// The same words about the same object are not told again before.
const REPEAT: Duration = Duration::from_mins(5);

/// What can be told. The variant's name is the event's reason.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, strum::VariantArray)]
pub enum Reason {
    /// A run was made by schedule.
    RunCreated,
    /// A run and its report went, because there are too many.
    RunDeleted,
    /// A game day has a schedule that cannot be kept.
    ScheduleUnreadable,
    /// A run that began now would break nothing.
    WouldBeRefused,
    /// Nobody was there to make a run when it was due.
    RunMissed,
    /// A run has its turn, and waits for the cluster to be steady.
    RunStarted,
    /// Something is about to be broken.
    DrillStarted,
    /// A drill went as expected.
    DrillPassed,
    /// An agent or a PodDisruptionBudget refused a fault, or one could not be undone.
    FaultRefused,
    /// All went as expected.
    RunPassed,
    /// Something did not.
    RunFailed,
    /// The run was ended before its end.
    RunAborted,
    /// A fault did not bite, or nobody knows what it did.
    RunInvalid,
    /// Nothing was broken, because a guard said no.
    RunRefused,
    /// We may not keep the report as a page; it is in the status.
    ReportNotKept,
    /// The writer's tables could not be removed.
    TablesLeft,
    /// The next step could not be found or taken.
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

/// One thing to tell.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Happening {
    /// What.
    pub reason: Reason,
    /// Names and values in a sentence.
    pub note: String,
}

impl Happening {
    /// With a sentence.
    pub fn new(reason: Reason, note: impl Into<String>) -> Self {
        Self {
            reason,
            note: note.into(),
        }
    }
}

/// What was told, by the uid of the object.
type Told = BTreeMap<(String, Happening), Instant>;

/// Tells events; cheap to clone.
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

    /// Tells it; where that fails it is in the log alone.
    pub(crate) async fn tell(&self, about: &ObjectReference, happening: Happening) {
        let of = about.uid.clone().unwrap_or_default();
        if !self.is_news(of, &happening) {
            return;
        }
        let Happening { reason, note } = happening;
        let name = about.name.as_deref().unwrap_or_default();
        tracing::info!(reason = reason.name(), note, name, "told");
        let word = reason.name().to_owned();
        let event = Event {
            type_: reason.kind(),
            action: action(&word, &note),
            reason: word,
            note: Some(shorten(note)),
            secondary: None,
        };
        if let Err(error) = self.recorder.publish(&event, about).await {
            tracing::warn!(%error, name, "cannot tell an event");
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
