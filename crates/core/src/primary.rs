//! Failure detection for the recorded primary (fo-0), and the preconditions for a failover or
//! restart. It distinguishes three links: operator to agent, agent to mysqld, and replica to
//! primary.

use crate::observed::{Agent, Mysqld, Observed, Receiver, Seen, Server, Tail, Volume};
use crate::older_copy::older_copy;
use crate::reason::{ContactFailure, FailoverBlocker, PrimaryFailure, ResumeBlocker};
use crate::record::{Member, Ordinal};
use crate::room::Room;
use crate::semisync::{
    attached, fenced_needed, nothing_acknowledged, others, reachable_life, verified,
};
use crate::standing::is_login_that_hangs;
use crate::waits::GIVEN_UP_WHEN_FULL_AFTER_MILLISECONDS;

/// The observed state of the recorded primary.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PrimaryView {
    /// mysqld responds on the agent's persistent connection.
    Answers,
    /// mysqld is being started.
    Starting,
    /// The agent reports that mysqld has exited. A clean shutdown may have confirmed unreplicated
    /// commits (fact 5), so only this server can then continue.
    Down {
        /// The binlog ends with a Stop event.
        clean: bool,
    },
    /// mysqld is running but does not respond.
    Stuck {
        /// The time since the last response.
        milliseconds: u64,
    },
    /// The agent is unreachable or cannot read its volume.
    Silent {
        /// The time since the last response.
        milliseconds: u64,
        /// The cause.
        why: ContactFailure,
    },
    /// The agent responds, but the volume lacks the recorded server's data.
    DataGone,
}

/// Classifies the recorded primary.
pub fn view(observed: &Observed, primary: &Member) -> PrimaryView {
    let agent = match observed
        .instances
        .get(&primary.ordinal)
        .map(|instance| &instance.agent)
    {
        Some(Seen::Present(agent)) => agent,
        Some(Seen::Unknown(silence)) => {
            return PrimaryView::Silent {
                milliseconds: silence.milliseconds,
                why: ContactFailure::Error(silence.why.clone()),
            };
        }
        Some(Seen::Absent) | None => {
            return PrimaryView::Silent {
                milliseconds: 0,
                why: ContactFailure::NoPod,
            };
        }
    };
    match &agent.mysqld {
        Mysqld::Running(server) if server.uuid != primary.uuid => PrimaryView::DataGone,
        Mysqld::Running(_) if observed.is_stuck(primary.ordinal) => PrimaryView::Stuck {
            milliseconds: agent.unanswered_milliseconds,
        },
        Mysqld::Running(_) => PrimaryView::Answers,
        Mysqld::Starting => PrimaryView::Starting,
        Mysqld::Gated { .. } => gated(agent, primary),
    }
}

fn gated(agent: &Agent, primary: &Member) -> PrimaryView {
    match &agent.volume {
        Volume::Data(data) if data.uuid == Some(primary.uuid) => PrimaryView::Down {
            clean: may_have_answered(&data.tail),
        },
        Volume::Locked => PrimaryView::Silent {
            milliseconds: 0,
            why: ContactFailure::VolumeLocked,
        },
        Volume::Unreadable(message) => PrimaryView::Silent {
            milliseconds: 0,
            why: ContactFailure::Error(message.clone()),
        },
        Volume::Data(_) | Volume::Empty | Volume::PartialInitialise | Volume::PartialClone => {
            PrimaryView::DataGone
        }
    }
}

/// Whether the last shutdown was clean and so may have confirmed waiting commits (fact 5). Stopped
/// binlogs without transactions, as from an aborted startup, are skipped. Waiting commits are
/// always in the last file that was written to (fact 3).
fn may_have_answered(tail: &[Tail]) -> bool {
    let told = tail
        .iter()
        .rev()
        .find(|file| !file.stopped || !file.gtids.is_empty());
    told.or(tail.last()).is_some_and(|file| file.stopped)
}

/// The result of failure detection (fo-0).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Suspicion {
    /// The primary is responding or starting.
    None,
    /// The primary does not respond, but its failure is not confirmed.
    Unclear(PrimaryFailure),
    /// The primary has failed, with the evidence.
    Lost(PrimaryFailure),
}

/// Decides whether to start a failover (fo-0). Safety comes from the fencing that follows.
pub fn suspicion(observed: &Observed, primary: &Member) -> Suspicion {
    let bound = observed.spec.silence_milliseconds;
    if let Some(why) = full_for_too_long(observed, primary) {
        return Suspicion::Lost(why);
    }
    match view(observed, primary) {
        PrimaryView::Answers => match older_copy(observed, primary) {
            Some(why) => Suspicion::Lost(why),
            None => cut_off_from_ackers(observed),
        },
        PrimaryView::Starting => Suspicion::None,
        PrimaryView::Down { .. } => Suspicion::Lost(PrimaryFailure::MysqldExited),
        PrimaryView::DataGone => Suspicion::Lost(PrimaryFailure::DataLost(primary.uuid)),
        PrimaryView::Stuck { .. } => confirm(observed, PrimaryFailure::Unresponsive),
        // The members' timers also count, because the operator's restarts with every Pod and stays
        // at 0 ms for a Pod without an IP address.
        PrimaryView::Silent { milliseconds, why }
            if milliseconds < bound && !enough_say_silent(observed, bound) =>
        {
            let symptom = Box::new(PrimaryFailure::Unreachable(why));
            Suspicion::Unclear(PrimaryFailure::WithinTimeout(symptom))
        }
        PrimaryView::Silent { why, .. } => confirm(observed, PrimaryFailure::Unreachable(why)),
    }
}

/// Treats a primary with a full volume as failed if the switchover has timed out and a member has
/// free space.
fn full_for_too_long(observed: &Observed, primary: &Member) -> Option<PrimaryFailure> {
    let bound = GIVEN_UP_WHEN_FULL_AFTER_MILLISECONDS;
    let has_room = |member: &Member| {
        reachable_life(observed, member).is_ok_and(|agent| agent.room == Room::Enough)
    };
    let is_left = observed.primary_server().is_some()
        && observed.is_full(primary.ordinal)
        && observed.waits.full_milliseconds >= bound
        && observed.record.ackers.iter().any(has_room)
        && provable(observed).is_ok();
    is_left.then_some(PrimaryFailure::DiskFull {
        seconds: bound / 1000,
    })
}

/// Detects waiting commits while the members receive nothing for twice `silenceSeconds`, as in a
/// partition or login deadlock (fact 7). This is a failure only if a failover is possible now;
/// otherwise the commits may still be acknowledged.
fn cut_off_from_ackers(observed: &Observed) -> Suspicion {
    let waits = observed
        .primary_server()
        .is_some_and(|server| server.waiters);
    let short = attached(observed).len() < observed.record.k as usize;
    let bound = 2 * observed.spec.silence_milliseconds;
    if !waits || !short || !enough_say_silent(observed, bound) || provable(observed).is_err() {
        return Suspicion::None;
    }
    Suspicion::Lost(PrimaryFailure::Partitioned {
        seconds: bound / 1000,
    })
}

/// Detects a login deadlock: an account statement waits for an ACK while holding the lock that
/// replicas need to log in (fact 7). Only a restart resolves it. The receiver's error distinguishes
/// it from a network partition, which can heal.
pub(crate) fn lets_nobody_in(observed: &Observed) -> bool {
    let Some(server) = observed.primary_server().filter(|server| server.stalled) else {
        return false;
    };
    let bound = 2 * observed.spec.silence_milliseconds;
    let may_be_attached = |of: Ordinal| match observed.instances.get(&of).map(|it| &it.agent) {
        Some(Seen::Present(agent)) => {
            let attached = |it: &Server| it.follows(server.uuid).is_some();
            agent.server().is_some_and(attached)
        }
        // After a long outage, the receiver may have been disconnected too.
        Some(Seen::Unknown(silence)) => silence.milliseconds < bound,
        Some(Seen::Absent) | None => false,
    };
    let is_kept_out = |of: Ordinal| {
        let silent = observed
            .agent(of)
            .and_then(|it| it.source_silent_milliseconds);
        let replication = observed.server(of).and_then(|it| it.replication.as_ref());
        let error = replication
            .filter(|it| it.source == Some(server.uuid) && it.receiver == Receiver::Connecting)
            .and_then(|it| it.receiver_error.as_deref());
        silent.is_some_and(|silent| silent >= bound) && error.is_some_and(is_login_that_hangs)
    };
    let attached = others(observed).filter(|of| may_be_attached(*of)).count();
    attached < observed.record.k as usize && others(observed).any(is_kept_out)
}

/// Confirms a failure if enough members also receive nothing from the primary.
fn confirm(observed: &Observed, symptom: PrimaryFailure) -> Suspicion {
    let silent: Vec<Ordinal> = observed
        .record
        .ackers
        .iter()
        .filter(|member| acker_hears_nothing(observed, member))
        .map(|member| member.ordinal)
        .collect();
    let needed = fenced_needed(&observed.record).unwrap_or(observed.record.ackers.len());
    if silent.len() >= needed {
        return Suspicion::Lost(PrimaryFailure::Confirmed {
            symptom: Box::new(symptom),
            by: silent,
        });
    }
    Suspicion::Unclear(PrimaryFailure::Unconfirmed(Box::new(symptom)))
}

/// Whether a quorum reports a silent primary. Unreachable members do not count here.
fn enough_say_silent(observed: &Observed, bound: u64) -> bool {
    let say = observed.record.ackers.iter().filter(|member| {
        // An unresponsive replica is no evidence about the primary.
        !observed.is_stuck(member.ordinal)
            && observed
                .agent(member.ordinal)
                .and_then(|agent| agent.source_silent_milliseconds)
                .is_some_and(|silent| silent >= bound)
    });
    let needed = fenced_needed(&observed.record).unwrap_or(observed.record.ackers.len());
    !observed.record.ackers.is_empty() && say.count() >= needed.max(1)
}

fn acker_hears_nothing(observed: &Observed, member: &Member) -> bool {
    match observed.agent(member.ordinal) {
        None => true,
        Some(agent) => match agent.source_silent_milliseconds {
            Some(silent) => silent >= observed.spec.silence_milliseconds,
            // The server is stopped or has no source.
            None => true,
        },
    }
}

/// Checks, before fencing, that a lossless failover is possible now (fo-2).
pub fn provable(observed: &Observed) -> Result<(), FailoverBlocker> {
    let record = &observed.record;
    if let Some(why) = adopted_unproven(observed) {
        return Err(why);
    }
    let Some(needed) = fenced_needed(record) else {
        return Err(FailoverBlocker::SemiSyncDisabled);
    };
    if let Some(why) = answered_without(observed) {
        return Err(why);
    }
    let mut missing = Vec::new();
    for member in &record.ackers {
        if let Err(why) = reachable_life(observed, member) {
            missing.push((member.ordinal, why));
        }
    }
    let reachable = record.ackers.len() - missing.len();
    let by_members = match reachable >= needed.max(1) {
        true => watermark_reached(observed).and_then(|()| somebody_applies(observed)),
        false => Err(FailoverBlocker::TooFewReplicas {
            required: needed,
            available: reachable,
            unavailable: missing,
        }),
    };
    match by_members {
        Err(_) if nothing_acknowledged(record) => somebody_verified(observed),
        Ok(()) | Err(_) => by_members,
    }
}

/// With |K| < k, one verified instance is enough (fo-2).
fn somebody_verified(observed: &Observed) -> Result<(), FailoverBlocker> {
    let mut lacking = Vec::new();
    for ordinal in others(observed) {
        match verified(observed, ordinal) {
            Ok(_) => return Ok(()),
            Err(why) => lacking.push((ordinal, why)),
        }
    }
    Err(FailoverBlocker::NoVerifiedInstance(lacking))
}

/// Reports a reconstructed HA record that has not been verified yet (R4).
pub(crate) fn adopted_unproven(observed: &Observed) -> Option<FailoverBlocker> {
    let version = observed.record.adopted?;
    observed.record.primary.as_ref()?;
    Some(FailoverBlocker::RecordUnconfirmed { version })
}

/// Reports that commits in this epoch may have been confirmed without acknowledgements, after a
/// clean shutdown or with semi-sync off. Only the primary can then continue. The mark comes from
/// its agent or the record; one that was never reported is unknown.
pub(crate) fn answered_without(observed: &Observed) -> Option<FailoverBlocker> {
    let primary = observed.record.primary.as_ref()?;
    let epoch = observed.record.epoch;
    let agent = observed.agent(primary.ordinal);
    let is_noted = observed.record.not_strict == Some(epoch)
        || agent.is_some_and(|agent| agent.not_strict.contains(&epoch));
    is_noted.then_some(FailoverBlocker::UnacknowledgedCommits)
}

/// Checks the watermark ahead of fo-3. The members receive nothing more once the primary fails.
fn watermark_reached(observed: &Observed) -> Result<(), FailoverBlocker> {
    let mut all = gtid::GtidSet::new();
    for member in &observed.record.ackers {
        let Ok(agent) = reachable_life(observed, member) else {
            continue;
        };
        match agent.received() {
            Some(received) => all = all.union(&received),
            // mysqld is starting, so its GTIDs are not known yet.
            None => return Ok(()),
        }
    }
    let missing = observed.record.watermark.subtract(&all);
    match missing.is_empty() {
        true => Ok(()),
        false => Err(FailoverBlocker::MissingAcknowledged(missing)),
    }
}

/// Checks ahead of fo-4 that at least one member can start and apply its relay logs.
fn somebody_applies(observed: &Observed) -> Result<(), FailoverBlocker> {
    let mut broken = Vec::new();
    for member in &observed.record.ackers {
        let Ok(agent) = reachable_life(observed, member) else {
            continue;
        };
        match agent.hindrance() {
            Some(error) => broken.push((member.ordinal, error)),
            None => return Ok(()),
        }
    }
    match broken.is_empty() {
        true => Ok(()),
        false => Err(FailoverBlocker::NoWorkingApplier(broken)),
    }
}

/// A potential candidate that has been unreachable only briefly, as after a change of leader.
pub fn not_heard_yet(observed: &Observed) -> Option<Ordinal> {
    let bound = observed.spec.silence_milliseconds;
    let record = &observed.record;
    let ackers = record.ackers.iter().filter(|_| record.k > 0);
    let verifiable = others(observed).filter(|_| nothing_acknowledged(record));
    let mut all = ackers.map(|member| member.ordinal).chain(verifiable);
    all.find(|ordinal| {
        let agent = observed
            .instances
            .get(ordinal)
            .map(|instance| &instance.agent);
        matches!(agent, Some(Seen::Unknown(silence)) if silence.milliseconds < bound)
    })
}

/// Checks that the recorded primary can restart in place (re-1).
pub fn resumable(observed: &Observed, primary: &Member) -> Result<(), ResumeBlocker> {
    let Some(data) = observed.agent(primary.ordinal).and_then(Agent::gated_data) else {
        return Err(ResumeBlocker::NotStoppedWithData);
    };
    if data.uuid != Some(primary.uuid) {
        return Err(ResumeBlocker::DataLost(primary.uuid));
    }
    if !data.binlog.contains(&observed.record.watermark) {
        let missing = observed.record.watermark.subtract(&data.binlog);
        return Err(ResumeBlocker::MissingAcknowledged(missing));
    }
    for (ordinal, instance) in &observed.instances {
        let Some(received) = instance.agent.present().and_then(Agent::received) else {
            continue;
        };
        if *ordinal == primary.ordinal {
            continue;
        }
        // A member's whole received set counts. A non-member may have errant transactions, so only
        // those with the primary's UUID count.
        let counts = match observed.record.acker(*ordinal) {
            Some(_) => received,
            None => received.only(primary.uuid),
        };
        if !data.binlog.contains(&counts) {
            let more = counts.subtract(&data.binlog);
            return Err(ResumeBlocker::ReplicaAhead {
                replica: *ordinal,
                missing: more,
            });
        }
    }
    Ok(())
}
