//! Removes or replaces a member of K (R5): record a transition (step 0), fence the member (1), read
//! the primary's binlog position (2), wait until k remaining members hold it (3), then change K
//! (4).
//!
//! A member with a new incarnation or new data replaces itself, and its restart is the fence. Any
//! other is fenced at the source, where the primary locks its account and disconnects it. Removal
//! requires a writable primary and at least k remaining members.

use crate::by_hand;
use crate::observed::{Access, Agent, Observed, Seen, Volume};
use crate::reason::RemovalWait;
use crate::record::{Kind, Member, Ordinal, Record, Step, Transition};
use crate::room::Room;
use crate::semisync::{LockedOut, attached, holds};
use crate::standing::{Standing, standing};
use crate::steady::is_far_behind;

/// A member that is unreachable for this long is removed from K, if enough others remain.
pub(crate) const GONE_MILLISECONDS: u64 = 30_000;

/// Records the transition for the next member to remove or replace (step 0).
pub(super) fn begin(observed: &Observed) -> Option<Record> {
    if observed.record.transition.is_some() {
        return None;
    }
    let members = &observed.record.ackers;
    let leaves = |member: &&Member| {
        observed.is_to_leave(member.ordinal) && kept_because(observed, member).is_none()
    };
    if let Some(member) = members.iter().find(leaves) {
        return Some(begun(observed, member.ordinal, None));
    }
    let lives_again =
        |member: &&Member| standing(observed, member.ordinal) == Standing::Reincarnated;
    let again = members.iter().find(lives_again);
    if let Some(member) = again {
        return Some(begun(observed, member.ordinal, Some(member.ordinal)));
    }
    let gone =
        |member: &&Member| is_gone(observed, member) && kept_because(observed, member).is_none();
    members
        .iter()
        .find(gone)
        .map(|member| begun(observed, member.ordinal, None))
}

fn begun(observed: &Observed, out: Ordinal, to: Option<Ordinal>) -> Record {
    let next = observed.record.next();
    let what = if to.is_some() {
        "reconfigure"
    } else {
        "remove"
    };
    Record {
        transition: Some(Transition {
            id: format!("{what}-{}", next.version),
            kind: Kind::Reconfigure,
            step: Step::Removing,
            since: next.version,
            from: None,
            to,
            out: vec![out],
        }),
        ..next
    }
}

fn is_gone(observed: &Observed, member: &Member) -> bool {
    let agent = observed.instances.get(&member.ordinal).map(|i| &i.agent);
    match agent {
        Some(Seen::Unknown(silence)) => silence.milliseconds >= GONE_MILLISECONDS,
        Some(Seen::Absent) | None => true,
        // With a full volume, it can neither store nor acknowledge transactions.
        Some(Seen::Present(agent)) if agent.room == Room::Full => true,
        Some(Seen::Present(_)) if observed.is_stuck_for(member.ordinal, GONE_MILLISECONDS) => true,
        Some(Seen::Present(agent)) => is_worth_nothing(observed, member, agent),
    }
}

/// Whether a reachable member is useless for a failover, so that it is removed without a timeout.
pub(crate) fn is_worth_nothing(observed: &Observed, member: &Member, agent: &Agent) -> bool {
    // A restarting agent has not read its volume yet.
    let is_unread = matches!(agent.volume, Volume::Locked | Volume::Unreadable(_));
    let lacks_data = agent.lacks_data_of(member.uuid)
        && (!is_unread || agent.settled_milliseconds >= GONE_MILLISECONDS);
    // Keeping such a member would raise the failover quorum, possibly out of reach.
    lacks_data
        || agent.start_failure().is_some()
        || standing(observed, member.ordinal).unfit().is_some()
}

/// The reason why a member cannot leave K yet; `None` if it can.
pub(crate) fn kept_because(observed: &Observed, member: &Member) -> Option<RemovalWait> {
    let record = &observed.record;
    let k = k_without(observed, member.ordinal);
    if record.ackers.len() <= k {
        return Some(RemovalWait::TooFewRemaining {
            remaining: record.ackers.len() - 1,
            required: k,
        });
    }
    let others = attached(observed)
        .into_iter()
        .filter(|acker| *acker != member.ordinal);
    if others.count() < k {
        return Some(RemovalWait::OtherAckers { required: k });
    }
    if observed.is_fenced_by_hand(member.ordinal) && is_the_one_to_take_over(observed, member) {
        return Some(RemovalWait::OnlyCandidate);
    }
    let Some(server) = observed.primary_server() else {
        return Some(RemovalWait::PrimaryUnreachable);
    };
    if server.access != Access::Writes {
        return Some(RemovalWait::PrimaryNotWritable);
    }
    server
        .open_to
        .is_none()
        .then_some(RemovalWait::AccountsUnknown)
}

/// The number of members that must remain. A manual fence can wait until the k for the spec is met;
/// the removal of a failed member cannot.
fn k_without(observed: &Observed, out: Ordinal) -> usize {
    let k = match observed.is_fenced_by_hand(out) {
        true => by_hand::k_to_keep(observed),
        false => observed.record.k,
    };
    k as usize
}

/// Whether this is the only member whose applier keeps up with the primary.
fn is_the_one_to_take_over(observed: &Observed, member: &Member) -> bool {
    let keeps_up = |ordinal: Ordinal| {
        let server = observed.server(ordinal);
        let replication = server.and_then(|server| server.replication.as_ref());
        replication.is_some_and(|replication| replication.applier && !is_far_behind(replication))
    };
    let mut others = attached(observed).into_iter();
    keeps_up(member.ordinal)
        && k_without(observed, member.ordinal) > 0
        && !others.any(|acker| acker != member.ordinal && keeps_up(acker))
}

/// Completes the transition (steps 1 to 4), or aborts it if it is no longer needed.
pub(super) fn finish(observed: &Observed) -> Option<Record> {
    let transition = removing(observed)?;
    let out = *transition.out.first()?;
    match transition.to {
        Some(_) => replace(observed, transition, out),
        None => remove(observed, transition, out),
    }
}

fn removing(observed: &Observed) -> Option<&Transition> {
    let transition = observed.record.transition.as_ref()?;
    (transition.step == Step::Removing).then_some(transition)
}

fn given_up(observed: &Observed) -> Record {
    Record {
        transition: None,
        ..observed.record.next()
    }
}

/// Completes a removal. Aborts if the member has recovered or too few others are attached.
fn remove(observed: &Observed, transition: &Transition, out: Ordinal) -> Option<Record> {
    let Some(member) = observed.record.acker(out) else {
        return Some(given_up(observed));
    };
    let record = &observed.record;
    let k = k_without(observed, out);
    let others = attached(observed).into_iter().filter(|acker| *acker != out);
    let is_whole = |agent: &Agent| {
        agent.room == Room::Enough
            && agent.start_failure().is_none()
            && !agent.lacks_data_of(member.uuid)
    };
    let is_back = observed.agent(out).is_some_and(is_whole)
        && !observed.is_to_leave(out)
        && !observed.is_stuck_for(
            out,
            GONE_MILLISECONDS.min(observed.spec.silence_milliseconds),
        )
        && standing(observed, out).unfit().is_none();
    if is_back || record.ackers.len() <= k || others.clone().count() < k {
        return Some(given_up(observed));
    }
    let primary = observed.primary_server()?;
    let locked_out = LockedOut::proven_by(observed, member, transition.since).ok()?;
    // Step 3. Attached members are in their recorded incarnation.
    let holders = others.filter(|acker| holds(observed, *acker, primary));
    (holders.count() >= k).then(|| without(observed, &locked_out))
}

/// Records K without the member (step 4).
fn without(observed: &Observed, locked_out: &LockedOut) -> Record {
    let mut next = observed.record.next();
    next.transition = None;
    next.ackers.retain(|acker| acker != locked_out.member());
    next
}

fn replace(observed: &Observed, transition: &Transition, out: Ordinal) -> Option<Record> {
    let record = &observed.record;
    if standing(observed, out) != Standing::Reincarnated {
        return Some(given_up(observed));
    }
    let primary = observed.primary_server()?;
    // Step 2: the position must have been read at or after the transition's version.
    if primary.as_of_version < transition.since || !holds(observed, out, primary) {
        return None;
    }
    // Step 3. Other restarted members count as holders even with ACKs off: their old incarnation is
    // in no quorum, and they are replaced next.
    let others = record.ackers.iter().map(|member| member.ordinal);
    let holders = 1 + others
        .filter(|acker| *acker != out && holds(observed, *acker, primary))
        .count();
    // With |K| < k, this epoch has no acknowledged commits. The watermark covers earlier ones.
    let k = record.k as usize;
    (holders >= k || record.ackers.len() < k)
        .then(|| replaced(observed, out))
        .flatten()
}

/// Records K with the member's new identity (step 4).
fn replaced(observed: &Observed, out: Ordinal) -> Option<Record> {
    let agent = observed.agent(out)?;
    let uuid = agent.server()?.uuid;
    let member = Member {
        ordinal: out,
        uuid,
        incarnation: agent.incarnation.clone(),
    };
    let mut next = observed.record.next();
    next.transition = None;
    next.deposed.retain(|deposed| deposed.uuid != uuid);
    next.ackers.retain(|acker| acker.ordinal != out);
    next.ackers.push(member);
    next.ackers.sort();
    Some(next)
}

/// Whether the primary needs a command, to lock the member's account (section 14) and report its
/// position after the fence.
pub(super) fn needs_order(observed: &Observed) -> bool {
    let (Some(transition), Some(primary)) = (removing(observed), observed.primary_server()) else {
        return false;
    };
    let locks = |out: &Ordinal| {
        let member = observed.record.acker(*out);
        transition.to.is_none()
            && member.is_some_and(|member| {
                LockedOut::proven_by(observed, member, transition.since).is_err()
            })
    };
    primary.as_of_version < transition.since || transition.out.iter().any(locks)
}

/// Describes what a removal in progress is waiting for.
pub(crate) fn waits_for(observed: &Observed, ordinal: Ordinal) -> Option<RemovalWait> {
    let transition = removing(observed)?;
    let member = observed.record.acker(ordinal)?;
    if !observed.record.leaves(ordinal) {
        return None;
    }
    let wait = LockedOut::proven_by(observed, member, transition.since).err();
    Some(wait.unwrap_or(RemovalWait::OthersCatchingUp))
}
