//! Decides what an agent does after ten seconds without an operator (section 12).
//!
//! A replica starts and waits. A primary whose mysqld exited may resume its own epoch under the
//! last version it received, and enables writes as in section 9. Record changes, elections and
//! unfinished transitions are left to the operator.
//!
//! An operator may return at any point, because safety does not depend on the peers' answers
//! remaining true:
//!
//! - A commit needs k acknowledgements. A failover fences |K|−k+1 members before the election
//!   (fo-2), fences survive restarts (R2, `skip_replica_start`), and only a command starts a
//!   receiver. At most k−1 members can therefore acknowledge to the resumed primary.
//! - Enabling writes needs k members that hold everything. One of them is among the fenced, so
//!   every row read from the resumed primary reaches its successor.
//! - A former primary that resumes late serves stale reads but confirms no commit.

use std::collections::BTreeMap;

use gtid::{GtidSet, Uuid};

use crate::observed::{Access, Receiver};
use crate::reason::{AutonomousBlocker, PeerDefect, PeerRequirement};
use crate::record::{Member, Ordinal, Record};

/// The agent acts autonomously after this long without an operator on its watch stream.
pub const ALONE_AFTER_MILLISECONDS: u64 = 10_000;

/// The part of the HA record that commands carry and the agent stores on its volume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Told {
    /// The record version, the highest that this agent has seen.
    pub version: u64,
    /// The epoch of that version.
    pub epoch: u64,
    /// The desired number of instances (N).
    pub instances: u32,
    /// The primary of the epoch.
    pub primary: Option<Member>,
    /// Acknowledgements that a commit waits for.
    pub k: u32,
    /// The semi-sync replicas (K).
    pub ackers: Vec<Member>,
    /// The GTID set that every future primary must contain.
    pub watermark: GtidSet,
    /// The ID of the transition in progress, if any.
    pub transition: Option<String>,
}

impl Told {
    /// The topology that a command carries under this record.
    pub fn of(record: &Record, instances: u32) -> Told {
        Told {
            version: record.version,
            epoch: record.epoch,
            instances,
            primary: record.primary.clone(),
            k: record.k,
            ackers: record.ackers.clone(),
            watermark: record.watermark.clone(),
            transition: record.transition.as_ref().map(|begun| begun.id.clone()),
        }
    }
}

/// This agent and its instance.
#[derive(Debug, Clone, PartialEq)]
pub struct Myself {
    /// The instance's ordinal.
    pub ordinal: Ordinal,
    /// The stored topology; `None` if the last command carried none.
    pub told: Option<Told>,
    /// The version of the last `FenceSelf`.
    pub fenced_version: Option<u64>,
    /// A local reason to stay stopped, such as a `Stop` command or a terminating Pod.
    pub held: Option<String>,
    /// The state of the local mysqld.
    pub mysqld: Mine,
}

/// The mysqld of this agent.
#[derive(Debug, Clone, PartialEq)]
pub enum Mine {
    /// Stopped at the start gate.
    Gated(Files),
    /// Stopped without usable data, for the given reason.
    Unfit(String),
    /// Starting.
    Starting,
    /// Running and responding.
    Running(Mysqld),
}

/// The state of a data directory, read before mysqld starts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Files {
    /// The server UUID from `auto.cnf`.
    pub uuid: Option<Uuid>,
    /// GTIDs of its binlogs.
    pub binlog: GtidSet,
}

/// The state of the running local mysqld.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mysqld {
    /// The server UUID.
    pub uuid: Uuid,
    /// `gtid_executed` plus the last binlog, which includes waiting commits.
    pub written: GtidSet,
    /// A description of the configured replication source, if any.
    pub follows: Option<String>,
    /// The client access that is enabled.
    pub access: Access,
    /// The acknowledgements that commits wait for; `None` if source semi-sync is off.
    pub semi_sync: Option<u32>,
}

/// The state reported by another instance's agent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Peer {
    /// The peer's incarnation.
    pub incarnation: String,
    /// The highest persisted record version, read after the other fields. A fence is persisted
    /// before it takes effect, so they predate any fence with a higher version.
    pub seen_version: u64,
    /// The server UUID.
    pub uuid: Option<Uuid>,
    /// The executed and retrieved GTIDs (R), if known.
    pub received: Option<GtidSet>,
    /// The replication status, if the server is running as a replica.
    pub follows: Option<Follows>,
}

/// A peer's replication status.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Follows {
    /// The source's uuid.
    pub source: Uuid,
    /// The state of the receiver thread.
    pub receiver: Receiver,
    /// rpl_semi_sync_replica_enabled.
    pub semi_sync_enabled: bool,
    /// Rpl_semi_sync_replica_status.
    pub semi_sync_active: bool,
}

/// The next safe step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// No further step is possible or needed.
    Nothing,
    /// Keep client access disabled, for the given reason.
    Stay(String),
    /// Start mysqld read-only, offline, receivers stopped.
    Boot,
    /// Configure source semi-sync, without enabling client access yet.
    SemiSync {
        /// The recorded number of required acknowledgements.
        k: u32,
    },
    /// Enable writes.
    Open {
        /// The recorded number of required acknowledgements.
        k: u32,
    },
}

/// Returns the next step. `peers` contains the agents that have just responded.
pub fn decide(me: &Myself, peers: &BTreeMap<Ordinal, Peer>) -> Step {
    match role(me) {
        Ok(Role::Replica) => replica(me),
        Ok(Role::Primary(told)) => primary(me, told, peers),
        Err(blocker) => Step::Stay(blocker.to_string()),
    }
}

/// The peers whose state can affect the decision.
pub fn whom_to_ask(me: &Myself) -> Vec<Ordinal> {
    let open = matches!(&me.mysqld, Mine::Running(mysqld) if mysqld.access == Access::Writes);
    match (role(me), &me.mysqld) {
        (Ok(Role::Primary(told)), Mine::Gated(_) | Mine::Running(_)) if told.k > 0 && !open => {
            told.ackers.iter().map(|member| member.ordinal).collect()
        }
        (Ok(Role::Primary(_) | Role::Replica) | Err(_), _) => Vec::new(),
    }
}

enum Role<'a> {
    Primary(&'a Told),
    Replica,
}

/// The instance's role in the stored topology, if the local data confirms it.
fn role(me: &Myself) -> Result<Role<'_>, AutonomousBlocker> {
    if let Some(why) = &me.held {
        return Err(AutonomousBlocker::Local(why.clone()));
    }
    let Some(told) = &me.told else {
        return Err(AutonomousBlocker::NoRecord);
    };
    if let Mine::Unfit(why) = &me.mysqld {
        return Err(AutonomousBlocker::Local(why.clone()));
    }
    let own = match &me.mysqld {
        Mine::Gated(files) => files.uuid,
        Mine::Running(mysqld) => Some(mysqld.uuid),
        Mine::Starting | Mine::Unfit(_) => None,
    };
    let is_me = |member: &Member| {
        member.ordinal == me.ordinal
            && (own == Some(member.uuid) || matches!(me.mysqld, Mine::Starting))
    };
    if told.ackers.iter().any(is_me) {
        return Ok(Role::Replica);
    }
    if !told.primary.as_ref().is_some_and(is_me) {
        return Err(AutonomousBlocker::NotMember {
            version: told.version,
        });
    }
    if let Some(id) = &told.transition {
        return Err(AutonomousBlocker::Transition { id: id.clone() });
    }
    if let Some(fenced) = me.fenced_version.filter(|fenced| *fenced >= told.version) {
        return Err(AutonomousBlocker::SelfFenced { version: fenced });
    }
    if told.k == 0 && told.instances != 1 {
        return Err(AutonomousBlocker::SemiSyncDisabled {
            instances: told.instances,
        });
    }
    Ok(Role::Primary(told))
}

/// Starts mysqld only. Starting the receiver is left to the operator.
fn replica(me: &Myself) -> Step {
    match &me.mysqld {
        Mine::Gated(_) => Step::Boot,
        Mine::Unfit(_) | Mine::Starting | Mine::Running(_) => Step::Nothing,
    }
}

fn primary(me: &Myself, told: &Told, peers: &BTreeMap<Ordinal, Peer>) -> Step {
    let step = match &me.mysqld {
        Mine::Starting | Mine::Unfit(_) => Ok(Step::Nothing),
        Mine::Running(mysqld) if mysqld.access == Access::Writes => Ok(Step::Nothing),
        Mine::Gated(files) => resume(told, files, peers),
        Mine::Running(mysqld) => open(told, mysqld, peers),
    };
    step.unwrap_or_else(|blocker| Step::Stay(blocker.to_string()))
}

/// Checks from the peers' reports that the primary can restart in place (re-1).
fn resume(
    told: &Told,
    files: &Files,
    peers: &BTreeMap<Ordinal, Peer>,
) -> Result<Step, AutonomousBlocker> {
    nobody_knows_more(told, peers)?;
    let missing = told.watermark.subtract(&files.binlog);
    if !missing.is_empty() {
        return Err(AutonomousBlocker::MissingAcknowledged(missing));
    }
    enough(told, peers, PeerRequirement::Replicating, follows)?;
    for member in &told.ackers {
        let received = peers
            .get(&member.ordinal)
            .and_then(|peer| peer.received.as_ref());
        let more = received.map(|received| received.subtract(&files.binlog));
        if let Some(more) = more.filter(|more| !more.is_empty()) {
            return Err(AutonomousBlocker::PeerAhead {
                peer: member.ordinal,
                gtids: more,
            });
        }
    }
    Ok(Step::Boot)
}

/// Enables writes once k attached members hold everything the primary has (section 9).
fn open(
    told: &Told,
    mysqld: &Mysqld,
    peers: &BTreeMap<Ordinal, Peer>,
) -> Result<Step, AutonomousBlocker> {
    if let Some(source) = &mysqld.follows {
        return Err(AutonomousBlocker::StillReplica {
            source: source.clone(),
        });
    }
    nobody_knows_more(told, peers)?;
    if mysqld.semi_sync != (told.k > 0).then_some(told.k) {
        return Ok(Step::SemiSync { k: told.k });
    }
    let holds = |told: &Told, member: &Member, peer: &Peer| {
        attached(told, member, peer)?;
        match &peer.received {
            Some(received) if received.contains(&mysqld.written) => Ok(()),
            Some(received) => Err(PeerDefect::MissingGtids(mysqld.written.subtract(received))),
            None => Err(PeerDefect::GtidsUnknown),
        }
    };
    enough(told, peers, PeerRequirement::CaughtUp, holds)?;
    Ok(Step::Open { k: told.k })
}

/// A newer version may be a fence or name another primary. Starting mysqld would then commit
/// unacknowledged transactions that could otherwise be truncated.
fn nobody_knows_more(
    told: &Told,
    peers: &BTreeMap<Ordinal, Peer>,
) -> Result<(), AutonomousBlocker> {
    let ahead = peers
        .iter()
        .find(|(_, peer)| peer.seen_version > told.version);
    match ahead {
        None => Ok(()),
        Some((ordinal, peer)) => Err(AutonomousBlocker::NewerRecord {
            peer: *ordinal,
            version: peer.seen_version,
            local: told.version,
        }),
    }
}

/// Requires at least k members to pass the check. The error lists those that fail it.
fn enough(
    told: &Told,
    peers: &BTreeMap<Ordinal, Peer>,
    requirement: PeerRequirement,
    of: impl Fn(&Told, &Member, &Peer) -> Result<(), PeerDefect>,
) -> Result<(), AutonomousBlocker> {
    let mut found = 0;
    let mut missing = Vec::new();
    for member in &told.ackers {
        let is = match peers.get(&member.ordinal) {
            Some(peer) => of(told, member, peer),
            None => Err(PeerDefect::Unreachable),
        };
        match is {
            Ok(()) => found += 1,
            Err(defect) => missing.push((member.ordinal, defect)),
        }
    }
    if found >= told.k {
        return Ok(());
    }
    Err(AutonomousBlocker::TooFewPeers {
        requirement,
        required: told.k,
        total: told.ackers.len(),
        defects: missing,
    })
}

/// Checks that the peer would acknowledge if the primary were running.
fn follows(told: &Told, member: &Member, peer: &Peer) -> Result<(), PeerDefect> {
    if peer.uuid != Some(member.uuid) {
        return Err(PeerDefect::UuidChanged);
    }
    if peer.incarnation != member.incarnation {
        return Err(PeerDefect::Restarted);
    }
    let primary = told.primary.as_ref().map(|primary| primary.uuid);
    match &peer.follows {
        None => Err(PeerDefect::NotReplicating),
        Some(follows) if Some(follows.source) != primary => {
            Err(PeerDefect::OtherSource(follows.source))
        }
        Some(follows) if follows.receiver == Receiver::No => Err(PeerDefect::ReceiverStopped),
        Some(follows) if !follows.semi_sync_enabled => Err(PeerDefect::SemiSyncDisabled),
        Some(_) => Ok(()),
    }
}

/// Checks that the peer is connected and acknowledging.
fn attached(told: &Told, member: &Member, peer: &Peer) -> Result<(), PeerDefect> {
    follows(told, member, peer)?;
    match &peer.follows {
        Some(follows) if follows.receiver == Receiver::Yes && follows.semi_sync_active => Ok(()),
        Some(_) | None => Err(PeerDefect::NotConnected),
    }
}

#[cfg(test)]
mod tests;
