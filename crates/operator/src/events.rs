//! The catalogue of Kubernetes events: reason, type and sentence of everything
//! that is worth telling. Published aside from the passes, so that a slow API
//! server never delays a failover; the same words about the same object are
//! told once a minute at most. Never decides anything.
//!
//! Which pass an event is of stands in the log, not in the event: a line "told" with
//! its reason, note and object is written when it is published, in the span of that
//! pass. kube's Recorder takes no annotations, and its `note` and `action` make the
//! series: with a pass in either, nothing would be told as the same thing again.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::core::v1::ObjectReference;
use kube::Client;
use kube::runtime::events::{Event, EventType, Recorder, Reporter};
use leader::telling::{action, shorten};
use tokio::sync::mpsc;
use tokio::time::Instant;
use tracing::{Instrument, Span};

use crate::resources::namespace_ends;

/// The same words about the same object are told so often within a minute at
/// most: what happened twice is told twice, as one series, and a loop is not.
const REPEATS_MAX: usize = 4;
const REPEAT: Duration = Duration::from_mins(1);
/// And not sooner after each other than this.
const PAUSE: Duration = Duration::from_secs(5);
/// Events that wait for the API server; more are dropped, and that is logged.
const WAITING_MAX: usize = 1024;
/// A publication that takes longer is given up.
const PUBLISH: Duration = Duration::from_secs(5);

/// What can be told. The variant's name is the event's reason.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::VariantArray)]
pub enum Reason {
    /// The first primary was recorded.
    ClusterBootstrapped,
    /// All is as wanted again.
    ClusterHealthy,
    /// The primary serves; something else is not as wanted.
    ClusterDegraded,
    /// The primary is silent or gone.
    PrimarySuspected,
    /// fo-1.
    FailoverStarted,
    /// fo-2: so few can still acknowledge that no commit can be.
    AckersFenced,
    /// fo-5, so-4.
    PrimaryElected,
    /// fo-6: it is a source now.
    PrimaryPromoted,
    /// It takes writes.
    PrimaryOpened,
    /// Kubernetes did not lead clients there in time.
    WritersLed,
    /// The old primary's mysqld is killed and stays so.
    PrimaryFenced,
    /// The change of primary is over.
    FailoverCompleted,
    /// re-1: the recorded primary is started again where it is.
    ResumeStarted,
    /// so-2.
    SwitchoverStarted,
    /// so-5.
    SwitchoverCompleted,
    /// It was not done, and why.
    SwitchoverRefused,
    /// A failover or switchover was undone.
    TransitionAborted,
    /// An instance may acknowledge from now on.
    InstanceRejoined,
    /// It may no longer.
    AckerRemoved,
    /// A Pod was made.
    InstanceCreated,
    /// A Pod was deleted.
    InstanceDeleted,
    /// An instance is more than `spec.replicas` asks for.
    InstanceLeaves,
    /// A person keeps an instance out of service, and it is.
    InstanceFenced,
    /// No more.
    InstanceUnfenced,
    /// What a person wants out of service cannot be, or is not there.
    FenceRefused,
    /// An annotation of ours that there is not.
    AnnotationUnknown,
    /// A volume that no instance uses is kept.
    VolumeKept,
    /// A volume was to go with its cluster, and its label keeps it.
    VolumeStillProtected,
    /// An instance is on a volume again that was kept.
    VolumeUsedAgain,
    /// A volume is given up: the record says that it is to be deleted.
    VolumeGivenUp,
    /// A volume that was given up was deleted.
    VolumeDeleted,
    /// Somebody deleted the claim that an instance is on: its data goes with its Pod.
    VolumeBeingDeleted,
    /// A clone began.
    InstanceCloning,
    /// A clone ended.
    InstanceCloned,
    /// A long work of an agent failed.
    JobFailed,
    /// Transactions that nobody acknowledged were archived and undone.
    TailArchived,
    /// The same, and all other data stayed.
    TailTrimmed,
    /// An archive of such transactions is there.
    TailKept,
    /// It is not any more.
    TailDropped,
    /// Transactions of which that is not proved.
    ErrantUnproven,
    /// fo-2 cannot be met.
    Blocked,
    /// fo-3.
    Diverged,
    /// fo-3.
    AckedDataMissing,
    /// Section 11.
    AckedDataUncertain,
    /// What a human consented to was carried out.
    ConsentHandled,
    /// A consent does not name what is there.
    ConsentRefused,
    /// fo-4.
    ApplierBroken,
    /// R4.
    StatusBehind,
    /// `status.ha` holds something that is no record.
    RecordUnreadable,
    /// Commits wait: for ackers, or for the volume of the primary.
    WritesWaiting,
    /// The primary's volume is full.
    DiskFull,
    /// Fewer than k ackers, and commits go on as the spec asks.
    Unprotected,
    /// What an acknowledgement proves is another thing now.
    DurabilityChanged,
    /// A primary that is not opened takes reads.
    ReadsLetThrough,
    /// An agent refused.
    OrderRefused,
    /// An order or a write failed.
    ActionFailed,
    /// Another manager owns a field that we want.
    FieldConflict,
    /// A safety field was taken back from another manager.
    FieldTaken,
    /// A field that somebody changed without holding it is as before.
    FieldPutBack,
    /// One object is written again and again.
    ReconcileUnstable,
    /// A forced setting that somebody changed is as forced again.
    SettingPutBack,
    /// The spec is refused.
    SpecRefused,
    /// No mysqld looked at changed settings before they are taken.
    SettingsNotTried,
    /// The spec refers to something that does not exist.
    ReferenceMissing,
    /// Owned objects cannot be brought about.
    ReconcileFailed,
    /// A certificate was renewed.
    CertificateRenewed,
    /// Something that Katazuke owns was missing and was made again.
    ObjectCreated,
    /// Something that Katazuke made and does not want any more was deleted.
    ObjectDeleted,
    /// A Pod cannot start.
    InstanceTrouble,
    /// A primary served again while no operator answered (section 12).
    PrimaryResumedAlone,
}

impl Reason {
    /// The `type` field of the Event.
    #[expect(clippy::too_many_lines, reason = "one line for each reason")]
    pub fn kind(self) -> EventType {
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

    /// The word in `kubectl describe`.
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

/// One thing to tell.
#[derive(Debug, Clone, PartialEq)]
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

struct Told {
    about: ObjectReference,
    happening: Happening,
    /// Of the pass.
    span: Span,
}

/// Tells events; cheap to clone.
#[derive(Clone)]
pub struct Voice(mpsc::Sender<Told>);

impl Voice {
    /// The voice, and the task that publishes.
    pub fn new(client: Client, instance: String) -> (Self, impl Future<Output = ()>) {
        let (sender, receiver) = mpsc::channel(WAITING_MAX);
        let reporter = Reporter {
            controller: "katazuke".to_owned(),
            instance: Some(instance),
        };
        (
            Self(sender),
            publish(Recorder::new(client, reporter), receiver),
        )
    }

    /// Tells something about an object.
    pub fn tell(&self, about: &ObjectReference, happening: Happening) {
        let told = Told {
            about: about.clone(),
            happening,
            span: Span::current(),
        };
        if let Err(error) = self.0.try_send(told) {
            tracing::warn!(%error, "an event was dropped");
        }
    }
}

async fn publish(recorder: Recorder, mut waiting: mpsc::Receiver<Told>) {
    let mut limit = Limit::default();
    while let Some(told) = waiting.recv().await {
        let of = told.about.uid.clone().unwrap_or_default();
        if limit.allows(&of, &told.happening, Instant::now()) {
            let span = told.span.clone();
            publish_one(&recorder, told).instrument(span).await;
        }
    }
}

async fn publish_one(recorder: &Recorder, told: Told) {
    let Told {
        about,
        happening,
        span: _,
    } = told;
    let reason = happening.reason.name().to_owned();
    let event = Event {
        type_: happening.reason.kind(),
        action: action(&reason, &happening.note),
        reason,
        note: Some(shorten(happening.note)),
        secondary: None,
    };
    let (reason, note) = (&event.reason, event.note.as_deref());
    let (kind, name) = (about.kind.as_deref(), about.name.as_deref());
    match tokio::time::timeout(PUBLISH, recorder.publish(&event, &about)).await {
        Ok(Ok(())) => tracing::info!(reason, note, kind, name, "told"),
        Ok(Err(error)) if namespace_ends(&error) => {}
        Ok(Err(error)) => {
            tracing::warn!(%error, reason, note, kind, name, "cannot tell an event");
        }
        Err(_) => tracing::warn!(reason, note, kind, name, "cannot tell an event in time"),
    }
}

#[derive(Default)]
struct Limit(BTreeMap<(String, Reason, String), Vec<Instant>>);

impl Limit {
    fn allows(&mut self, of: &str, happening: &Happening, now: Instant) -> bool {
        self.0.retain(|_, told| {
            told.retain(|at| now.duration_since(*at) < REPEAT);
            !told.is_empty()
        });
        let key = (of.to_owned(), happening.reason, happening.note.clone());
        let told = self.0.entry(key).or_default();
        let too_soon = told
            .last()
            .is_some_and(|last| now.duration_since(*last) < PAUSE);
        let allowed = !too_soon && told.len() < REPEATS_MAX;
        if allowed {
            told.push(now);
        }
        allowed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_words_about_the_same_object_are_told_a_few_times_a_minute() {
        let mut limit = Limit::default();
        let blocked = Happening::new(Reason::Blocked, "shop-1 is missing");
        let other = Happening::new(Reason::Blocked, "shop-2 is missing");
        let now = Instant::now();
        let mut after = |seconds: u64, of: &str, happening: &Happening| {
            limit.allows(of, happening, now + Duration::from_secs(seconds))
        };
        assert!(after(0, "a", &blocked));
        assert!(after(0, "a", &other));
        assert!(after(0, "b", &blocked));
        assert!(!after(4, "a", &blocked), "too soon");
        for seconds in [5, 10, 15] {
            assert!(after(seconds, "a", &blocked), "it happened again");
        }
        assert!(!after(20, "a", &blocked), "four a minute are enough");
        assert!(after(61, "a", &blocked));
    }
}
