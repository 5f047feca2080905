//! Classifies each replica's progress toward the semi-sync set (sections 4 and 8), for both the
//! plan and the status. Errant transactions are rolled back only if they are proven unacknowledged
//! (re-3) or an administrator approves (re-4).

mod errors;
mod grounds;
mod opened;
mod proof;
mod unfit;

use gtid::GtidSet;

use crate::by_hand;
use crate::consent::let_go;
use crate::observed::{
    Access, Agent, Instance, Mysqld, Observed, OnDisk, Receiver, Replication, Seen, Server, Undo,
    Undoing, Volume,
};
use crate::primary::lets_nobody_in;
use crate::reason::{
    ContactFailure, FailedStarts, PodFailure, RollbackBlocker, TransientState, TruncationBlocker,
};
use crate::record::{Deposed, Member, Ordinal};
use crate::room::Room;
use crate::semisync::{has_heard, proves};
use crate::trim::trimmable;
use crate::waits::{applies_again, is_still_reached};

use errors::purged_at_source;
pub(crate) use errors::trouble_of;
pub use errors::{is_login_that_hangs, is_relay_log_damage, is_want_of_room};
pub use grounds::Ground;
use grounds::{refused_trim, unproven};
use proof::proved_unacknowledged;
use unfit::holds_less;

/// Extra GTIDs count as errant only if the replica's state is this old and the primary's is newer.
/// This ensures that the replica was read first (re-5).
pub const SETTLED_MILLISECONDS: u64 = 1_000;

/// The delay before a failed start is retried. A new Pod retries immediately.
pub const RESTART_AFTER_MILLISECONDS: u64 = 30_000;

/// After this many failed starts following a binlog truncation, the instance is re-cloned.
const STARTS_AFTER_TRIM_MAX: u32 = 3;

/// The state of an instance other than the primary.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Standing {
    /// The Pod does not exist.
    NoPod,
    /// The Pod is not running, with the message from Kubernetes.
    PodTrouble(PodFailure),
    /// The agent is unreachable, or mysqld does not respond to it.
    Unreachable(ContactFailure),
    /// The receiver is running, but the applier stopped with this error.
    ApplierStopped(String),
    /// The relay logs are unreadable and must be fetched again.
    RelayLogsDamaged(String),
    /// This replication filter skipped rows, so a re-clone is needed.
    LacksRows(String),
    /// A temporary state, such as a running job.
    Busy(TransientState),
    /// The volume cannot be read.
    VolumeUnreadable(String),
    /// The volume is empty or incomplete and needs a clone.
    ToClone,
    /// mysqld is stopped and safe to start.
    ToBoot,
    /// mysqld fails to start.
    StartFails(FailedStarts),
    /// Manually fenced, and mysqld must be stopped.
    ToStop,
    /// Manually fenced and left untouched. Holds the cause if its agent is unreachable.
    Fenced(Option<ContactFailure>),
    /// A writable former primary, or a server due for a rollback: mysqld must be killed.
    ToKill,
    /// Writable without being a recorded former primary: mysqld must be killed.
    TakesWrites(String),
    /// Replicating extra transactions from another source, which must stop for the comparison.
    ToDetach,
    /// Running without errant transactions and ready to replicate.
    ToFollow,
    /// The primary has purged the required binlogs, so a re-clone is needed.
    BeyondBinlogs(String),
    /// Unacknowledged errant transactions are only in the relay logs, which must be reset.
    ErrantInRelayLogs(GtidSet),
    /// Errant transactions must be saved and truncated from the binlog.
    ToTrim {
        /// The epoch of the `deposed` entry or approval.
        epoch: u64,
        /// The GTIDs to retain.
        kept: GtidSet,
        /// The GTIDs to roll back; empty if already truncated.
        errant: GtidSet,
        /// The justification for the rollback.
        ground: Ground,
    },
    /// Errant transactions must be saved, and the instance re-cloned.
    ToDiscard {
        /// The epoch of the `deposed` entry or approval.
        epoch: u64,
        /// The GTIDs that are not errant.
        kept: GtidSet,
        /// The GTIDs to roll back.
        errant: GtidSet,
        /// The justification for the rollback.
        ground: Ground,
        /// The reason why truncation is not possible.
        why: TruncationBlocker,
    },
    /// Has errant transactions that may have been acknowledged (re-4).
    ErrantUnproven {
        /// The GTIDs.
        errant: GtidSet,
        /// Why they cannot be proven to be unacknowledged.
        why: RollbackBlocker,
        /// The annotation value that approves discarding them.
        approval: Option<String>,
    },
    /// Replicating, but the named PVC has too little free space for a member.
    Full(String),
    /// Replicating, but not yet ready for admission.
    CatchingUp,
    /// Replicating and ready to be added to K.
    Admissible,
    /// A member with a new incarnation or UUID, whose entry must be replaced (R5).
    Reincarnated,
    /// A member whose acknowledgements must be enabled.
    ToAdmit,
    /// A member kept offline because the primary Service may still route to it.
    StillReached,
    /// An acknowledging member whose reads must be enabled.
    ToServe,
    /// A healthy member that acknowledges and serves reads.
    Acker,
}

/// Classifies an instance other than the primary.
pub fn standing(observed: &Observed, ordinal: Ordinal) -> Standing {
    let Some(instance) = observed.instances.get(&ordinal) else {
        return Standing::NoPod;
    };
    if by_hand::is_out(observed, ordinal) {
        return by_hand::standing(observed, ordinal);
    }
    match &instance.agent {
        Seen::Present(agent) => with_agent(observed, ordinal, agent),
        Seen::Absent => without_agent(instance, ContactFailure::NoAgent),
        Seen::Unknown(silence) => {
            without_agent(instance, ContactFailure::Error(silence.why.clone()))
        }
    }
}

fn without_agent(instance: &Instance, cause: ContactFailure) -> Standing {
    match &instance.pod {
        Seen::Absent => Standing::NoPod,
        Seen::Present(pod) => match trouble_of(pod) {
            Some(trouble) => Standing::PodTrouble(trouble),
            None => Standing::Unreachable(cause),
        },
        Seen::Unknown(silence) => Standing::Unreachable(ContactFailure::Error(silence.why.clone())),
    }
}

fn with_agent(observed: &Observed, ordinal: Ordinal, agent: &Agent) -> Standing {
    if let Some(job) = &agent.job {
        return Standing::Busy(TransientState::Job(job.clone()));
    }
    match (&agent.mysqld, &agent.volume) {
        (Mysqld::Starting, _) => Standing::Busy(TransientState::Starting),
        (Mysqld::Running(server), _) => running(observed, ordinal, agent, server),
        (Mysqld::Gated { .. }, Volume::Locked) => Standing::Busy(TransientState::VolumeLocked),
        (Mysqld::Gated { .. }, Volume::Unreadable(message)) => {
            Standing::VolumeUnreadable(message.clone())
        }
        (
            Mysqld::Gated { .. },
            Volume::Empty | Volume::PartialClone | Volume::PartialInitialise,
        ) => Standing::ToClone,
        (
            Mysqld::Gated {
                failed_starts,
                message,
            },
            Volume::Data(data),
        ) => {
            let is_given_up = data
                .undo
                .as_ref()
                .is_some_and(|undo| undo.how == Undoing::Discard);
            if *failed_starts > 0
                && !is_given_up
                && agent.settled_milliseconds < RESTART_AFTER_MILLISECONDS
            {
                return Standing::StartFails(FailedStarts {
                    attempts: *failed_starts,
                    error: message.clone(),
                });
            }
            match &data.undo {
                Some(undo) => being_undone(observed, ordinal, data, undo, *failed_starts),
                None => gated(observed, ordinal, agent, data),
            }
        }
    }
}

/// Continues the rollback in the marker, which was justified when the marker was written.
fn being_undone(
    observed: &Observed,
    ordinal: Ordinal,
    data: &OnDisk,
    undo: &Undo,
    failed_starts: u32,
) -> Standing {
    let errant = data.binlog.union(&data.relay).subtract(&undo.kept);
    let (epoch, kept) = (undo.epoch, undo.kept.clone());
    let given_up = match undo.how {
        Undoing::Discard if undo.why.is_empty() => Some(TruncationBlocker::RecloneStarted),
        Undoing::Discard => Some(TruncationBlocker::AgentError(undo.why.clone())),
        Undoing::Trim if failed_starts >= STARTS_AFTER_TRIM_MAX => {
            Some(TruncationBlocker::StartFailed {
                attempts: failed_starts,
            })
        }
        Undoing::Trim => refused_trim(observed, ordinal),
    };
    match given_up {
        None => Standing::ToTrim {
            epoch,
            kept,
            errant,
            ground: Ground::Begun,
        },
        Some(why) => Standing::ToDiscard {
            epoch,
            kept,
            errant,
            ground: Ground::Begun,
            why,
        },
    }
}

/// Compares a stopped server with the primary before it starts (re-2, re-3).
fn gated(observed: &Observed, ordinal: Ordinal, agent: &Agent, data: &OnDisk) -> Standing {
    let Some(primary) = observed.primary_server() else {
        return Standing::Busy(TransientState::AwaitingPrimary);
    };
    let deposed = data.uuid.and_then(|uuid| observed.record.deposed(uuid));
    let known = known(primary, deposed);
    let errant = data.binlog.union(&data.relay).subtract(&known);
    if errant.is_empty() {
        return Standing::ToBoot;
    }
    if agent.settled_milliseconds < SETTLED_MILLISECONDS || last_word_is_old(observed) {
        return Standing::Busy(TransientState::ComparingGtids);
    }
    let (epoch, ground) = match proved_unacknowledged(observed, &errant, agent, Some(data)) {
        // They are only in the relay logs, which are reset after starting without the applier.
        Ok(_) if data.binlog.intersect(&errant).is_empty() => return Standing::ToBoot,
        Ok(epoch) => (epoch, Ground::Proved),
        Err(why) => match let_go(observed, ordinal, &errant) {
            Some(proof) => (proof.epoch(), Ground::Consented),
            None => return unproven(observed, ordinal, errant, why),
        },
    };
    let found = refused_trim(observed, ordinal).map_or(Ok(()), Err);
    match found.and_then(|()| trimmable(data, &errant)) {
        Ok(()) => Standing::ToTrim {
            epoch,
            kept: known,
            errant,
            ground,
        },
        Err(why) => Standing::ToDiscard {
            epoch,
            kept: known,
            errant,
            ground,
            why,
        },
    }
}

/// The GTIDs that are not errant. A primary that is not yet writable may still have to apply
/// `kept`. A writable one has it, unless its loss was approved.
fn known(primary: &Server, deposed: Option<&Deposed>) -> GtidSet {
    let written = primary.written();
    match deposed.filter(|_| primary.access != Access::Writes) {
        Some(deposed) => written.union(&deposed.kept),
        None => written,
    }
}

fn running(observed: &Observed, ordinal: Ordinal, agent: &Agent, server: &Server) -> Standing {
    let Some(primary) = &observed.record.primary else {
        return Standing::Busy(TransientState::NoPrimary);
    };
    if matches!(server.access, Access::Writes | Access::Opening) {
        return opened::standing(observed, ordinal, server);
    }
    let Some(source) = observed.primary_server() else {
        return Standing::Busy(TransientState::AwaitingPrimary);
    };
    match server
        .replication
        .as_ref()
        .filter(|r| r.source == Some(primary.uuid) && r.receiver != Receiver::No)
    {
        Some(replication) => following(observed, ordinal, agent, server, source, replication),
        None => detached(observed, ordinal, agent, server, source),
    }
}

/// Compares a running server with the primary before it replicates (re-5).
fn detached(
    observed: &Observed,
    ordinal: Ordinal,
    agent: &Agent,
    server: &Server,
    source: &Server,
) -> Standing {
    let errant = server.received().subtract(&source.written());
    if errant.is_empty() {
        if let Some(less) = holds_less(server) {
            return less;
        }
        return match purged_at_source(server) {
            Some(error) => Standing::BeyondBinlogs(error),
            None => Standing::ToFollow,
        };
    }
    let receives = server.replication.as_ref().is_some_and(|replication| {
        replication.receiver == Receiver::Yes && replication.source != Some(source.uuid)
    });
    if receives {
        return Standing::ToDetach;
    }
    if agent.settled_milliseconds < SETTLED_MILLISECONDS || last_word_is_old(observed) {
        return Standing::Busy(TransientState::ComparingGtids);
    }
    match proved_unacknowledged(observed, &errant, agent, None) {
        Ok(_) if errant.intersect(&server.executed).is_empty() => {
            Standing::ErrantInRelayLogs(errant)
        }
        // The proof is repeated from the files before the next start.
        Ok(_) => Standing::ToKill,
        Err(_) if let_go(observed, ordinal, &errant).is_some() => Standing::ToKill,
        Err(why) => unproven(observed, ordinal, errant, why),
    }
}

/// Whether the primary's report is too old for a comparison, because mysqld is not responding.
fn last_word_is_old(observed: &Observed) -> bool {
    let is_old = |primary| observed.is_stuck_for(primary, SETTLED_MILLISECONDS);
    observed.record.primary_ordinal().is_some_and(is_old)
}

/// The errant GTIDs of a running replica. Excludes those that the primary may have written or
/// relayed since its last report.
fn written_here(
    observed: &Observed,
    agent: &Agent,
    server: &Server,
    source: &Server,
    replication: &Replication,
) -> GtidSet {
    let foreign = server.executed.subtract(&source.written());
    let errant = foreign.subtract(&foreign.only(source.uuid));
    match last_word_is_old(observed) || agent.settled_milliseconds < SETTLED_MILLISECONDS {
        true => errant.subtract(&replication.retrieved),
        false => errant,
    }
}

fn errant_while_it_follows(observed: &Observed, ordinal: Ordinal, errant: GtidSet) -> Standing {
    match let_go(observed, ordinal, &errant) {
        Some(_) => Standing::ToKill,
        None => unproven(observed, ordinal, errant, RollbackBlocker::WrittenOnReplica),
    }
}

fn following(
    observed: &Observed,
    ordinal: Ordinal,
    agent: &Agent,
    server: &Server,
    source: &Server,
    replication: &Replication,
) -> Standing {
    // A hang caused by a full volume is reported as such below.
    if observed.is_stuck(ordinal) && agent.room != Room::Full {
        return Standing::Unreachable(ContactFailure::MysqldUnresponsive);
    }
    // Check this first, so that no thread state hides an errant member that must leave K.
    let errant = written_here(observed, agent, server, source, replication);
    let is_acker = observed.record.acker(ordinal).is_some();
    if is_acker && !errant.is_empty() {
        return errant_while_it_follows(observed, ordinal, errant);
    }
    if let Some(less) = holds_less(server) {
        return less;
    }
    match &replication.applier_error {
        Some(_) if applies_again(observed, ordinal) => return Standing::ToFollow,
        Some(error) => return Standing::ApplierStopped(error.clone()),
        None => {}
    }
    let knocks = replication.receiver == Receiver::Connecting;
    let unheard = knocks && !has_heard(observed, ordinal, agent);
    if (replication.semi_sync_enabled || unheard) && !is_acker {
        // A former member reattaches with ACKs off (R3) under the current version, so that no late
        // command can enable them.
        return detached(observed, ordinal, agent, server, source);
    }
    if replication.receiver == Receiver::Connecting {
        return Standing::Busy(TransientState::Connecting {
            error: replication.receiver_error.clone(),
            logins_blocked: lets_nobody_in(observed),
        });
    }
    if !replication.applier {
        return Standing::ToFollow;
    }
    match (agent.room, observed.record.acker(ordinal)) {
        (Room::Full, _) | (Room::Scarce, None) => {
            return Standing::Full(observed.claim_of(ordinal));
        }
        (Room::Scarce, Some(_)) | (Room::Enough, _) => {}
    }
    if !errant.is_empty() {
        return errant_while_it_follows(observed, ordinal, errant);
    }
    let me = Member {
        ordinal,
        uuid: server.uuid,
        incarnation: agent.incarnation.clone(),
    };
    match observed.record.acker(ordinal) {
        Some(member) if *member != me => Standing::Reincarnated,
        Some(_) if !(replication.semi_sync_enabled && replication.semi_sync_active) => {
            Standing::ToAdmit
        }
        Some(_) if server.access == Access::Closed => match is_still_reached(observed, ordinal) {
            true => Standing::StillReached,
            false => Standing::ToServe,
        },
        Some(_) => Standing::Acker,
        None if (source.written().contains(&server.received())
            || replication.position >= source.binlog_end)
            && proves(&observed.record, server) =>
        {
            Standing::Admissible
        }
        None => Standing::CatchingUp,
    }
}
