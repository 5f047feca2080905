//! The semi-sync set K: which members may acknowledge, are attached or are proven fenced.

mod heard;

use gtid::GtidSet;

use crate::by_hand;
use crate::observed::{
    Access, Agent, Mysqld, Observed, Position, Receiver, RelayLog, Seen, Server, Volume, WhenShort,
};
use crate::reason::{FencingGap, PromotionBlocker, RemovalWait, VerificationGap};
use crate::record::{Acknowledge, Member, Ordinal, Record};

pub use heard::heard;
pub(crate) use heard::{hears_nothing, may_be_enough};

/// k for a number of instances: floor(N/2) (section 3).
pub fn k_wanted(replicas: u32) -> u32 {
    replicas / 2
}

/// The recorded k or, while that is 0, the k for `spec.replicas`.
pub(crate) fn k_needed(observed: &Observed) -> u32 {
    match observed.record.k {
        0 => k_wanted(observed.spec.replicas),
        k => k,
    }
}

/// The size that K needs before k is raised. Above k = 1 it includes a spare, so that one failure
/// does not block writes. Recovery from k = 0 is urgent and needs no spare.
pub fn ackers_before_raising(observed: &Observed) -> usize {
    let (record, replicas) = (&observed.record, observed.spec.replicas);
    let k = k_wanted(replicas);
    // This state results from `Continue`, or from scaling up a single instance.
    let may_be_lost = observed.spec.when_short == WhenShort::Continue;
    let was_lost = may_be_lost && record.k == 0 && record.epoch > 1;
    let wanted = if k <= 1 || was_lost {
        k
    } else {
        (k + 1).min(replicas.saturating_sub(1))
    };
    wanted as usize
}

/// The number of members to fence so that no commit can be acknowledged: |K|−k+1, or 0 if |K| < k
/// (fo-2). `None` if no number suffices: k is 0, or the record is reconstructed and unverified
/// (R4).
pub fn fenced_needed(record: &Record) -> Option<usize> {
    if record.adopted.is_some() {
        return None;
    }
    let k = record.k as usize;
    match (k, record.ackers.len()) {
        (0, _) => None,
        (k, ackers) if ackers < k => Some(0),
        (k, ackers) => Some(ackers - k + 1),
    }
}

/// |K| < k: no commit of this epoch can have been acknowledged (fo-2).
pub(crate) fn nothing_acknowledged(record: &Record) -> bool {
    fenced_needed(record) == Some(0)
}

/// The verified non-members, which are electable only while |K| < k.
pub(crate) fn as_good_as_members(observed: &Observed) -> Vec<Member> {
    match nothing_acknowledged(&observed.record) {
        true => others(observed)
            .filter_map(|ordinal| verified(observed, ordinal).ok())
            .filter(|member| !observed.record.ackers.contains(member))
            .collect(),
        false => Vec::new(),
    }
}

/// The instances that are not the recorded primary.
pub(crate) fn others(observed: &Observed) -> impl Iterator<Item = Ordinal> {
    let primary = observed.record.primary_ordinal();
    let all = observed.instances.keys().copied();
    all.filter(move |ordinal| primary != Some(*ordinal))
}

/// Checks that an instance has the watermark and no transactions of unknown origin (section 8).
/// While |K| < k, this makes it electable.
pub(crate) fn verified(observed: &Observed, ordinal: Ordinal) -> Result<Member, VerificationGap> {
    let record = &observed.record;
    if by_hand::is_out(observed, ordinal) {
        return Err(VerificationGap::ManuallyFenced);
    }
    let Some(agent) = observed.agent(ordinal) else {
        return Err(VerificationGap::Unreachable);
    };
    let undone = agent.gated_data().is_some_and(|data| data.undo.is_some());
    let (Some(uuid), Some(received), false) = (agent.uuid(), agent.received(), undone) else {
        return Err(VerificationGap::DataUnreadable);
    };
    if record.deposed(uuid).is_some() {
        return Err(VerificationGap::FormerPrimary(uuid));
    }
    let missing = record.watermark.subtract(&received);
    if !missing.is_empty() {
        return Err(VerificationGap::MissingAcknowledged(missing));
    }
    let more = received.subtract(&record.watermark);
    let own = record.primary.as_ref().map(|primary| primary.uuid);
    let strange = own.map_or(more.clone(), |own| more.subtract(&more.only(own)));
    if !strange.is_empty() {
        return Err(VerificationGap::UnverifiedGtids(strange));
    }
    Ok(Member {
        ordinal,
        uuid,
        incarnation: agent.incarnation.clone(),
    })
}

/// A member whose receiver is confirmed stopped, with its GTIDs read afterward.
#[derive(Debug, Clone, PartialEq)]
pub struct FencedMember {
    /// The member's identity.
    pub member: Member,
    /// The executed and retrieved GTIDs (R).
    pub received: GtidSet,
    /// The executed GTIDs.
    pub executed: GtidSet,
    /// The MySQL version; `None` while mysqld is stopped.
    pub version: Option<(u16, u16, u16)>,
    /// The error that prevents it from applying its relay logs, if any.
    pub hindrance: Option<PromotionBlocker>,
}

/// Proof that enough members are fenced for the old primary to confirm no more commits (fo-2).
#[derive(Debug, Clone, PartialEq)]
pub struct Fenced {
    members: Vec<FencedMember>,
}

/// The reason why the fencing quorum is not met.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unfenced {
    /// The quorum, |K|−k+1; `None` if no number suffices.
    pub needed: Option<usize>,
    /// The number of fenced members.
    pub fenced: usize,
    /// The members that are not fenced, each with the reason.
    pub missing: Vec<(Ordinal, FencingGap)>,
}

impl Fenced {
    /// Returns the proof if enough members report being fenced at version `since` or later.
    pub fn proven_by(observed: &Observed, since: u64) -> Result<Fenced, Unfenced> {
        let mut members = Vec::new();
        let mut missing = Vec::new();
        for member in &observed.record.ackers {
            match fenced_member(observed, member, since) {
                Ok(fenced) => members.push(fenced),
                Err(why) => missing.push((member.ordinal, why)),
            }
        }
        for member in as_good_as_members(observed) {
            missing.retain(|(ordinal, _)| *ordinal != member.ordinal);
            match fenced_member(observed, &member, since) {
                Ok(fenced) => members.push(fenced),
                Err(why) => missing.push((member.ordinal, why)),
            }
        }
        // With |K| < k, the election still needs one fenced candidate.
        let needed = fenced_needed(&observed.record).map(|needed| needed.max(1));
        match needed {
            Some(needed) if members.len() >= needed => Ok(Fenced { members }),
            Some(_) | None => Err(Unfenced {
                needed,
                fenced: members.len(),
                missing,
            }),
        }
    }

    /// The fenced members, in the order of the record.
    pub fn members(&self) -> &[FencedMember] {
        &self.members
    }
}

/// Checks that a member is intact and fenced, and that its GTIDs were read after the fence.
pub fn fenced_member(
    observed: &Observed,
    member: &Member,
    since: u64,
) -> Result<FencedMember, FencingGap> {
    let agent = reachable_life(observed, member)?;
    if agent.seen_version < since {
        return Err(FencingGap::VersionUnconfirmed(since));
    }
    match &agent.mysqld {
        Mysqld::Starting => Err(FencingGap::Starting),
        Mysqld::Running(server) => running_fenced(server, member, since),
        Mysqld::Gated { .. } => match agent.gated_data() {
            Some(data) if data.uuid == Some(member.uuid) => Ok(FencedMember {
                member: member.clone(),
                received: data.binlog.union(&data.relay),
                executed: data.binlog.clone(),
                version: None,
                hindrance: agent.hindrance(),
            }),
            Some(_) | None => Err(FencingGap::DataLost),
        },
    }
}

fn running_fenced(
    server: &Server,
    member: &Member,
    since: u64,
) -> Result<FencedMember, FencingGap> {
    if server.uuid != member.uuid {
        return Err(FencingGap::UuidChanged {
            found: server.uuid,
            recorded: member.uuid,
        });
    }
    if server.as_of_version < since {
        return Err(FencingGap::GtidsNotRead);
    }
    let replication = server.replication.as_ref();
    if replication.is_some_and(|r| r.receiver != Receiver::No || r.semi_sync_enabled) {
        return Err(FencingGap::ReceiverRunning);
    }
    Ok(FencedMember {
        member: member.clone(),
        received: server.received(),
        executed: server.executed.clone(),
        version: Some(server.version),
        hindrance: server.hindrance(),
    })
}

/// The member's agent, if it is reachable and still has everything it acknowledged.
pub fn reachable_life<'a>(
    observed: &'a Observed,
    member: &Member,
) -> Result<&'a crate::observed::Agent, FencingGap> {
    let agent = match observed
        .instances
        .get(&member.ordinal)
        .map(|instance| &instance.agent)
    {
        Some(Seen::Present(agent)) => agent,
        Some(Seen::Unknown(silence)) => {
            return Err(FencingGap::Unreachable(silence.why.clone()));
        }
        Some(Seen::Absent) | None => return Err(FencingGap::NoPod),
    };
    if agent.lacks_data_of(member.uuid) {
        return Err(FencingGap::DataLost);
    }
    let level = observed.record.acknowledge;
    if member.is_as_good_in(&agent.incarnation, level) {
        return Ok(agent);
    }
    Err(match level {
        Acknowledge::Received => FencingGap::Restarted,
        Acknowledge::Fsynced => FencingGap::RelayLogsLost,
    })
}

/// Whether the member's agent reports it connected with ACKs on (section 4). An unresponsive mysqld
/// does not count, although its TCP connection stays open.
pub fn is_attached(observed: &Observed, member: &Member) -> bool {
    let Some(primary) = &observed.record.primary else {
        return false;
    };
    if observed.is_stuck(member.ordinal) {
        return false;
    }
    let Some(agent) = observed.agent(member.ordinal) else {
        return false;
    };
    let Some(server) = agent.server() else {
        return false;
    };
    agent.incarnation == member.incarnation
        && server.uuid == member.uuid
        && server
            .follows(primary.uuid)
            .is_some_and(|r| r.semi_sync_enabled && r.semi_sync_active)
}

/// The members that are connected to the primary with ACKs on.
pub fn attached(observed: &Observed) -> Vec<Ordinal> {
    observed
        .record
        .ackers
        .iter()
        .filter(|member| is_attached(observed, member))
        .map(|member| member.ordinal)
        .collect()
}

/// The attached members without those on a full volume, which silently stop acknowledging.
pub fn acknowledging(observed: &Observed) -> Vec<Ordinal> {
    let mut ackers = attached(observed);
    ackers.retain(|ordinal| !observed.is_full(*ordinal));
    ackers
}

/// Whether the server meets the recorded durability level.
pub fn proves(record: &Record, server: &Server) -> bool {
    match record.acknowledge {
        Acknowledge::Received => true,
        Acknowledge::Fsynced => server.relay_log == RelayLog::Fsynced,
    }
}

/// Whether a replica has received the primary's entire binlog at the recorded durability level.
pub fn holds(observed: &Observed, ordinal: Ordinal, primary: &Server) -> bool {
    let Some(server) = observed.server(ordinal) else {
        return false;
    };
    if !proves(&observed.record, server) {
        return false;
    }
    // An unread position is zero, which every replica would satisfy.
    let end_is_known = primary.binlog_end != Position::default();
    server
        .follows(primary.uuid)
        .is_some_and(|r| end_is_known && r.position >= primary.binlog_end)
        || (server.follows(primary.uuid).is_some()
            && server.received().contains(&primary.written()))
}

/// Whether at least k attached members hold all the primary's data (section 9).
pub fn everything_held(observed: &Observed, primary: &Server) -> bool {
    let holders = attached(observed)
        .into_iter()
        .filter(|ordinal| holds(observed, *ordinal, primary))
        .count();
    holders >= observed.record.k as usize
}

/// Proof that the primary has locked out a member and read its own state afterward (R5, steps 1 and
/// 2). It requires the agent's report; sending the command is not enough.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LockedOut {
    member: Member,
}

impl LockedOut {
    /// Returns the proof if the primary's agent reports the lock at version `since` or later.
    pub fn proven_by(
        observed: &Observed,
        member: &Member,
        since: u64,
    ) -> Result<LockedOut, RemovalWait> {
        let Some(server) = observed.primary_server() else {
            return Err(RemovalWait::PrimaryUnreachable);
        };
        // From this version on, the agent rejects older commands that would unlock the account.
        if server.as_of_version < since {
            return Err(RemovalWait::AccountNotLocked);
        }
        match &server.open_to {
            None => Err(RemovalWait::AccountsUnknown),
            Some(open) if open.contains(&member.ordinal) => Err(RemovalWait::AccountNotLocked),
            Some(_) => Ok(LockedOut {
                member: member.clone(),
            }),
        }
    }

    /// The member that is locked out.
    pub fn member(&self) -> &Member {
        &self.member
    }
}

/// The instances whose replication accounts are unlocked on a server (section 14). The primary
/// allows only remaining members and instances that cannot acknowledge, so that an unfenced former
/// member cannot reconnect and acknowledge (R3).
pub fn may_replicate(observed: &Observed, from: Ordinal) -> Vec<Ordinal> {
    let is_primary = observed.record.primary_ordinal() == Some(from);
    observed
        .instances
        .keys()
        .copied()
        .filter(|ordinal| *ordinal != from)
        .filter(|ordinal| !is_primary || may_attach(observed, *ordinal))
        .collect()
}

fn may_attach(observed: &Observed, ordinal: Ordinal) -> bool {
    if observed.record.leaves(ordinal) {
        return false;
    }
    let stays = !observed.is_extra(ordinal) && !by_hand::is_out(observed, ordinal);
    observed.record.acker(ordinal).is_some() || (stays && is_harmless(observed, ordinal))
}

/// Whether a non-member has ACKs off and no late command can enable them, because it has seen the
/// current version (R2) or has no data.
pub(crate) fn is_harmless(observed: &Observed, ordinal: Ordinal) -> bool {
    let Some(agent) = observed.agent(ordinal) else {
        return false;
    };
    let no_data = agent.server().is_none()
        && matches!(
            agent.volume,
            Volume::Empty | Volume::PartialInitialise | Volume::PartialClone
        );
    let silent = match &agent.mysqld {
        Mysqld::Gated { .. } | Mysqld::Starting => true,
        Mysqld::Running(server) => server
            .replication
            .as_ref()
            .is_none_or(|replication| !replication.semi_sync_enabled),
    };
    silent && (no_data || has_heard(observed, ordinal, agent))
}

/// Whether the agent has seen the current version, or its account is already unlocked. It must also
/// have seen a reconstructed record, since a lost version may have made it a member (R4).
pub(crate) fn has_heard(observed: &Observed, ordinal: Ordinal, agent: &Agent) -> bool {
    let let_in = observed
        .primary_server()
        .and_then(|server| server.open_to.as_ref())
        .is_some_and(|open| open.contains(&ordinal));
    let rebuilt_at = observed.record.adopted.unwrap_or(0);
    (let_in && agent.seen_version >= rebuilt_at) || agent.seen_version >= observed.record.version
}

/// Whether an allowed replica is still connecting, so the primary's account list may be stale.
pub(crate) fn somebody_knocks(observed: &Observed) -> bool {
    let knocks = |server: &Server| {
        server
            .replication
            .as_ref()
            .is_some_and(|replication| replication.receiver == Receiver::Connecting)
    };
    observed.record.primary_ordinal().is_some_and(|primary| {
        may_replicate(observed, primary)
            .into_iter()
            .any(|ordinal| observed.server(ordinal).is_some_and(knocks))
    })
}

/// Whether the server accepts writes.
pub fn serves_writes(server: &Server) -> bool {
    server.access == Access::Writes
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Every fencing proof depends on this quorum (fo-2).
    #[test]
    fn by_a_rebuilt_record_nothing_is_ever_fenced_enough() {
        let of = |adopted| {
            fenced_needed(&Record {
                k: 1,
                adopted,
                ..Record::default()
            })
        };
        assert_eq!((of(None), of(Some(1_009))), (Some(0), None));
    }
}
