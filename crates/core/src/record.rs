//! The HA record, `status.ha` (section 2). Every change is a compare-and-swap that raises the
//! version (R1). The record never promises more than the servers enforce (R3).

use gtid::{GtidSet, Uuid};
use serde::{Deserialize, Serialize};
pub use wire::comparison::{DifferenceKind, LoggedCause};
pub use wire::demotion::Demotion;

/// The number of handled requests to keep, enough to cover GitOps reverts.
const REQUESTS_MAX: usize = 20;

/// An instance's number: `<cluster>-<ordinal>`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Ordinal(pub u32);

impl std::fmt::Display for Ordinal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

/// The version of the HA record. Every change raises it, and an agent rejects commands that carry a
/// lower version than it has seen.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct Version(pub u64);

impl Version {
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

impl std::fmt::Display for Version {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

/// A period with one primary. Whether commits may have skipped semi-sync is tracked per epoch.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct Epoch(pub u64);

impl Epoch {
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

impl std::fmt::Display for Epoch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

/// The durability level: what a replica's acknowledgement guarantees (section 3).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum DurabilityLevel {
    /// The relay log was written. This holds until the incarnation changes.
    #[default]
    Received,
    /// The relay log was fsynced. This holds as long as the disk survives.
    Fsynced,
}

impl DurabilityLevel {
    /// The value of `spec.durability.acknowledge`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Received => "Received",
            Self::Fsynced => "Fsynced",
        }
    }
}

/// The identity of a server in one incarnation.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Member {
    pub ordinal: Ordinal,
    /// The server UUID, which identifies the data.
    pub uuid: Uuid,
    /// Changes with a reboot, node loss or new Pod. The suffix after `+` changes only when received
    /// transactions are lost.
    pub incarnation: String,
}

impl Member {
    /// Whether the given incarnation still has everything that the recorded one acknowledged.
    pub fn retains_acked_data(&self, incarnation: &str, acknowledge: DurabilityLevel) -> bool {
        match acknowledge {
            DurabilityLevel::Received => self.incarnation == incarnation,
            DurabilityLevel::Fsynced => {
                loss_counter(&self.incarnation) == loss_counter(incarnation)
            }
        }
    }
}

fn loss_counter(incarnation: &str) -> Option<&str> {
    Some(incarnation.split_once('+')?.1)
}

/// The kind of a transition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum TransitionType {
    /// An unplanned change of primary (section 6).
    Failover,
    /// A planned change of primary (section 7).
    Switchover,
    /// A change of the semi-sync set or an increase of k (R5).
    Reconfigure,
}

impl TransitionType {
    /// The value of the `transition` metric label.
    pub fn name(self) -> &'static str {
        match self {
            Self::Failover => "Failover",
            Self::Switchover => "Switchover",
            Self::Reconfigure => "Reconfigure",
        }
    }
}

/// The current step of a transition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum TransitionPhase {
    /// The members are being fenced and a candidate elected (fo-1 to fo-4).
    Fencing,
    /// The primary is being made read-only (so-2, so-3).
    Demoting,
    /// The new primary is recorded and is being made writable (fo-6, so-5).
    Promoting,
    /// Members are being removed or replaced, or k is being raised (R5).
    Removing,
}

impl TransitionPhase {
    /// The value of the `step` metric label.
    pub fn name(self) -> &'static str {
        match self {
            Self::Fencing => "Fencing",
            Self::Demoting => "Demoting",
            Self::Promoting => "Promoting",
            Self::Removing => "Removing",
        }
    }
}

/// A topology change in progress, which any leader can finish or abort.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transition {
    /// The ID in commands, events and logs. A requested switchover uses the request's ID.
    pub id: String,
    pub kind: TransitionType,
    pub step: TransitionPhase,
    /// The version that started this step. Reports from older versions do not count.
    pub since: Version,
    /// The old primary.
    pub from: Option<Ordinal>,
    /// The new primary or, for `Reconfigure`, the member that rejoins with a new identity.
    pub to: Option<Ordinal>,
    /// The members that leave the semi-sync set.
    pub out: Vec<Ordinal>,
}

/// A former primary that may have transactions its successor lacks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerPrimary {
    /// The server UUID, which cannot be elected while this entry exists.
    pub uuid: Uuid,
    /// The epoch in which the server was primary.
    pub epoch: Epoch,
    /// The GTID set that the successor started with (U in fo-3, G in so-3).
    pub kept: GtidSet,
    /// Whether `kept` contains every commit that the server confirmed (fo-5).
    pub strict: bool,
    /// An instance was removed without reporting its `notStrict` marks. Only this server's own
    /// marks can now justify a rollback (re-3).
    pub unasked: bool,
    /// The reason for the change of primary.
    pub why: String,
}

/// The volume that is being initialized.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bootstrap {
    pub instance: Ordinal,
    /// The PVC's UID.
    pub volume: String,
}

/// The volume generation of an instance that was rebuilt; 0 where none is listed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeGeneration {
    pub ordinal: Ordinal,
    /// Number in `data-<cluster>-<ordinal>-<generation>`.
    pub generation: u32,
}

/// A PVC pending deletion, after a scale-down or at the end of its retention period.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingPvcDeletion {
    /// The instance that used the PVC.
    pub instance: Ordinal,
    pub generation: u32,
    /// The PVC's UID.
    pub volume: String,
}

/// A volume whose rows differ from those of the primary, or did (section 19).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    pub ordinal: Ordinal,
    /// The mark belongs to the volume, so it outlasts restarts and a new server UUID.
    pub generation: u32,
    /// The server UUID when the instance was marked, if known.
    pub uuid: Option<Uuid>,
    pub state: MarkState,
    /// The version that set `state`. Older comparisons do not count.
    pub since: Version,
    pub evidence: Evidence,
    /// An administrator declared the rows of another instance correct.
    pub overruled: bool,
}

/// Whether a difference still exists.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum MarkState {
    Marked,
    /// The instance was cloned onto a new volume.
    Repaired,
    /// The rows were found equal, or an administrator declared them correct.
    Cleared,
}

/// What differs, and what shows that the primary's side is the correct one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evidence {
    /// The kind and name of the table or other object.
    pub object: String,
    pub kind: DifferenceKind,
    pub found_at_seconds: u64,
    /// The primary from which the instance differed.
    pub primary: Uuid,
    /// The replicas that agree with that primary, provided that they have applied `failed_gtid`.
    pub witnesses: Vec<Uuid>,
    /// The transaction at which the applier stopped; empty if a comparison found the difference.
    pub failed_gtid: GtidSet,
    pub cause: Option<LoggedCause>,
}

/// The HA record, stored in `status.ha`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// Raised by every change (R1). 0: nothing was ever recorded.
    pub version: Version,
    /// Raised by a change of primary, an abort, and the CAS that leaves k = 0.
    pub epoch: Epoch,
    /// The only server that may accept writes.
    pub primary: Option<Member>,
    /// Acknowledgements that a commit waits for.
    pub k: u32,
    /// The durability level that is guaranteed.
    pub acknowledge: DurabilityLevel,
    /// The durability level sent to the servers. It is never weaker than `acknowledge`, which
    /// follows once every member reports it (R3).
    pub enforce: DurabilityLevel,
    /// The semi-sync replicas (K). Only they may acknowledge.
    pub ackers: Vec<Member>,
    /// Contains every write acknowledged before the last change of primary.
    pub watermark: GtidSet,
    /// The topology change in progress.
    pub transition: Option<Transition>,
    /// Former primaries, until verified.
    pub deposed: Vec<FormerPrimary>,
    /// The initialization in progress.
    pub bootstrap: Option<Bootstrap>,
    /// The volume generations of rebuilt instances.
    pub generations: Vec<VolumeGeneration>,
    /// The PVCs pending deletion.
    pub given_up: Vec<PendingPvcDeletion>,
    /// The latest completed or aborted switchover requests, oldest first. Reapplying one of these
    /// annotations has no effect.
    pub handled_requests: Vec<String>,
    /// The last handled approval of each kind, so that reapplying it has no effect.
    pub handled_consents: Vec<String>,
    /// The version at which the record was reconstructed from the agents (R4). It disables
    /// automatic failover until the record is verified.
    pub adopted: Option<Version>,
    /// An epoch in which commits may have been confirmed without acknowledgements. Copied from the
    /// primary's agent, which may be lost. It applies only while that epoch is current.
    pub not_strict: Option<Epoch>,
    /// The primary replicates from an external source and rejects client writes (section 18).
    pub standby: bool,
    pub demotion: Demotion,
    /// The marks, at most one per instance, and the last few that have ended. Oldest first.
    pub differences: Vec<Mark>,
}

/// Extracts the request ID from an entry of `handled_requests`.
pub fn request_id(handled: &str) -> &str {
    handled.split(' ').next().unwrap_or_default()
}

impl Record {
    /// The mark of an instance whose rows differ.
    pub fn mark(&self, ordinal: Ordinal) -> Option<&Mark> {
        self.differences
            .iter()
            .find(|mark| mark.ordinal == ordinal && mark.state == MarkState::Marked)
    }

    /// Whether the recorded primary is being promoted.
    pub fn is_promoting(&self) -> bool {
        matches!(self.step(), Some(TransitionPhase::Promoting))
    }

    /// Whether a failover or switchover is replacing the recorded primary.
    pub fn is_replacing_primary(&self) -> bool {
        matches!(
            self.step(),
            Some(TransitionPhase::Fencing | TransitionPhase::Demoting)
        )
    }

    fn step(&self) -> Option<TransitionPhase> {
        self.transition.as_ref().map(|transition| transition.step)
    }

    /// The next version of this record (R1).
    #[must_use]
    pub fn next(&self) -> Record {
        Record {
            version: self.version.next(),
            not_strict: self.not_strict.filter(|epoch| *epoch == self.epoch),
            ..self.clone()
        }
    }

    /// The handled requests with this one appended.
    #[must_use]
    pub fn handled_requests_with(&self, request: &str) -> Vec<String> {
        let mut handled = self.handled_requests.clone();
        handled.retain(|other| request_id(other) != request_id(request));
        handled.push(request.to_owned());
        handled.split_off(handled.len().saturating_sub(REQUESTS_MAX))
    }

    /// The semi-sync replica with this ordinal.
    pub fn acker(&self, ordinal: Ordinal) -> Option<&Member> {
        self.ackers.iter().find(|member| member.ordinal == ordinal)
    }

    /// Whether this member is being removed from K rather than replaced (R5).
    pub fn is_removing(&self, ordinal: Ordinal) -> bool {
        self.transition.as_ref().is_some_and(|transition| {
            transition.out.contains(&ordinal) && transition.to != Some(ordinal)
        })
    }

    /// The recorded primary's ordinal.
    pub fn primary_ordinal(&self) -> Option<Ordinal> {
        self.primary.as_ref().map(|primary| primary.ordinal)
    }

    /// The latest `deposed` entry for a server UUID.
    pub fn former_primary(&self, uuid: Uuid) -> Option<&FormerPrimary> {
        self.deposed
            .iter()
            .filter(|former| former.uuid == uuid)
            .max_by_key(|former| former.epoch)
    }

    /// The pending deletion of the PVC with this UID, if any.
    pub fn pending_deletion(&self, volume: &str) -> Option<&PendingPvcDeletion> {
        self.given_up
            .iter()
            .find(|pending_deletion| pending_deletion.volume == volume)
    }

    /// The volume generation of an instance.
    pub fn generation(&self, ordinal: Ordinal) -> u32 {
        self.generations
            .iter()
            .find(|entry| entry.ordinal == ordinal)
            .map_or(0, |entry| entry.generation)
    }
}
