//! The durable truth of a cluster's clustering, `status.ha` (section 2). Every
//! change is a new value with a higher version, written by compare-and-swap
//! (R1). Nothing here is ever stronger than what the servers enforce (R3).

use gtid::{GtidSet, Uuid};
use serde::{Deserialize, Serialize};

/// More requests than anybody keeps in a repository to be put back from.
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

/// `Received` or `Fsynced` (section 3).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Acknowledge {
    /// An ACK says that the relay log was written: proof as long as the incarnation lives.
    #[default]
    Received,
    /// An ACK says that the relay log was fsynced: proof as long as the disk lives.
    Fsynced,
}

impl Acknowledge {
    /// The value of `spec.durability.acknowledge`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Received => "Received",
            Self::Fsynced => "Fsynced",
        }
    }
}

/// A server in one life of its memory.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Member {
    /// Which instance.
    pub ordinal: Ordinal,
    /// Which data.
    pub uuid: Uuid,
    /// Which life: changes with reboot, node loss or a new Pod. What stands behind `+`
    /// changes with nothing but a loss of what was received.
    pub incarnation: String,
}

impl Member {
    /// Whether what it acknowledged in the recorded life still counts in this one.
    pub fn is_as_good_in(&self, incarnation: &str, acknowledge: Acknowledge) -> bool {
        match acknowledge {
            Acknowledge::Received => self.incarnation == incarnation,
            Acknowledge::Fsynced => losses(&self.incarnation) == losses(incarnation),
        }
    }
}

fn losses(incarnation: &str) -> Option<&str> {
    Some(incarnation.split_once('+')?.1)
}

/// What a transition is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    /// The primary is lost (section 6).
    Failover,
    /// The primary hands over (section 7).
    Switchover,
    /// The acker set changes (R5).
    Reconfigure,
}

impl Kind {
    /// The value of the `transition` metric label.
    pub fn name(self) -> &'static str {
        match self {
            Self::Failover => "Failover",
            Self::Switchover => "Switchover",
            Self::Reconfigure => "Reconfigure",
        }
    }
}

/// How far a transition has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    /// fo-1 to fo-4: the ackers are stopped, the candidate is chosen.
    Fencing,
    /// so-2, so-3: the primary is frozen.
    Demoting,
    /// fo-6, so-5: the new primary is recorded and is being opened.
    Promoting,
    /// R5: members leave.
    Removing,
}

impl Step {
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

/// A step that was begun and has to be finished or undone, whoever leads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transition {
    /// Names it in orders, events and logs; the request's id for a switchover.
    pub id: String,
    /// What for.
    pub kind: Kind,
    /// How far.
    pub step: Step,
    /// The version that began this step: facts count from there on.
    pub since: u64,
    /// The primary that is left.
    pub from: Option<Ordinal>,
    /// The primary to be; where the acker set changes, the member that lives
    /// again and takes its own place.
    pub to: Option<Ordinal>,
    /// Members that leave the acker set.
    pub out: Vec<Ordinal>,
}

/// A server that was primary and may hold what nobody else has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deposed {
    /// Its uuid; never elected while this record is open.
    pub uuid: Uuid,
    /// The epoch that it lost.
    pub epoch: u64,
    /// U of fo-3 or G of so-3: what of it was kept.
    pub kept: GtidSet,
    /// Whether everything it answered OK is in `kept` (fo-5).
    pub strict: bool,
    /// An instance left without being asked what it noted of this epoch (re-3): only
    /// this server itself can still prove anything, by its own notes, if it returns.
    pub unasked: bool,
    /// Why it was deposed.
    pub why: String,
}

/// Which volume is being initialised.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bootstrap {
    /// The instance.
    pub instance: Ordinal,
    /// Uid of its claim.
    pub volume: String,
}

/// The volume generation of an instance that was rebuilt; 0 where none is listed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Generation {
    /// The instance.
    pub ordinal: Ordinal,
    /// Number in `data-<cluster>-<ordinal>-<generation>`.
    pub generation: u32,
}

/// A volume that is to be deleted: its instance left, and the primary holds
/// everything that is on it; or it was replaced, and kept for long enough.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GivenUp {
    /// The instance that was on it.
    pub instance: Ordinal,
    /// Number in its name.
    pub generation: u32,
    /// Uid of its claim.
    pub volume: String,
}

/// `status.ha`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// Raised by every change (R1). 0: nothing was ever recorded.
    pub version: u64,
    /// Raised by a change of primary, an abort, and the CAS that leaves k = 0.
    pub epoch: u64,
    /// Who may be written to.
    pub primary: Option<Member>,
    /// Acknowledgements that a commit waits for.
    pub k: u32,
    /// What an acknowledgement proves.
    pub acknowledge: Acknowledge,
    /// What the servers are told that it shall prove: never less than
    /// `acknowledge`, which follows when every acker is seen to do it (R3).
    pub enforce: Acknowledge,
    /// K: only these can acknowledge.
    pub ackers: Vec<Member>,
    /// Every acknowledged write up to the last change of primary is in here.
    pub watermark: GtidSet,
    /// What is under way.
    pub transition: Option<Transition>,
    /// Former primaries, until verified.
    pub deposed: Vec<Deposed>,
    /// Initialisation under way.
    pub bootstrap: Option<Bootstrap>,
    /// Rebuilt instances.
    pub generations: Vec<Generation>,
    /// Volumes to be deleted, until they are.
    pub given_up: Vec<GivenUp>,
    /// Ids of the last switchover requests that were dealt with (done or refused), the
    /// newest at the end: an annotation that is applied again repeats nothing, also where
    /// a tool puts an older one back.
    pub handled_requests: Vec<String>,
    /// The last consent of each kind that was carried out, as it was given: so
    /// that a re-applied annotation repeats nothing.
    pub handled_consents: Vec<String>,
    /// The version at which it was rebuilt from what the agents know (R4), until
    /// the servers are seen to be as it says: no failover is provable before.
    pub adopted: Option<u64>,
    /// The epoch of which the primary's agent said that commits may have been answered
    /// without acknowledgements; counts as long as it is the present one. The agent may be
    /// gone when it matters.
    pub not_strict: Option<u64>,
}

/// Of a request that was dealt with: its id stands before its target.
pub fn id_of(handled: &str) -> &str {
    handled.split(' ').next().unwrap_or_default()
}

impl Record {
    /// Whether the primary that it names is being opened.
    pub fn opens_primary(&self) -> bool {
        matches!(self.step(), Some(Step::Promoting))
    }

    /// Whether the primary that it names is being left for another one.
    pub fn leaves_primary(&self) -> bool {
        matches!(self.step(), Some(Step::Fencing | Step::Demoting))
    }

    fn step(&self) -> Option<Step> {
        self.transition.as_ref().map(|transition| transition.step)
    }

    /// The next version of this record (R1).
    #[must_use]
    pub fn next(&self) -> Record {
        Record {
            version: self.version + 1,
            not_strict: self.not_strict.filter(|epoch| *epoch == self.epoch),
            ..self.clone()
        }
    }

    /// The requests that are dealt with once this one is.
    #[must_use]
    pub fn handled_with(&self, request: &str) -> Vec<String> {
        let mut handled = self.handled_requests.clone();
        handled.retain(|other| id_of(other) != id_of(request));
        handled.push(request.to_owned());
        handled.split_off(handled.len().saturating_sub(REQUESTS_MAX))
    }

    /// The acker with this ordinal.
    pub fn acker(&self, ordinal: Ordinal) -> Option<&Member> {
        self.ackers.iter().find(|member| member.ordinal == ordinal)
    }

    /// Whether this member leaves K for good (R5): nobody takes its place.
    pub fn leaves(&self, ordinal: Ordinal) -> bool {
        self.transition.as_ref().is_some_and(|transition| {
            transition.out.contains(&ordinal) && transition.to != Some(ordinal)
        })
    }

    /// The recorded primary's ordinal.
    pub fn primary_ordinal(&self) -> Option<Ordinal> {
        self.primary.as_ref().map(|primary| primary.ordinal)
    }

    /// The latest open record of a deposed server.
    pub fn deposed(&self, uuid: Uuid) -> Option<&Deposed> {
        self.deposed
            .iter()
            .filter(|deposed| deposed.uuid == uuid)
            .max_by_key(|deposed| deposed.epoch)
    }

    /// Whether the volume with this uid is given up.
    pub fn given_up(&self, volume: &str) -> Option<&GivenUp> {
        self.given_up
            .iter()
            .find(|given_up| given_up.volume == volume)
    }

    /// The volume generation of an instance.
    pub fn generation(&self, ordinal: Ordinal) -> u32 {
        self.generations
            .iter()
            .find(|entry| entry.ordinal == ordinal)
            .map_or(0, |entry| entry.generation)
    }
}
