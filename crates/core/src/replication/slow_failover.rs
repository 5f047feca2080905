//! Chooses between a failover that must wait for the applier and restarting the primary (fo-4).
//! Both are lossless, so only the downtime depends on this choice.

use gtid::GtidSet;

use crate::observed::{Agent, ClientAccess, Mysqld, Observed, ReceiverState};
use crate::reason::PrimaryFailure;
use crate::record::Member;
use crate::replication::no_op_gtids::required_gtids;
use crate::replication::primary_health::{check_failover_possible, check_restart_in_place};
use crate::replication::semisync::{fencing_quorum, intact_member_agent};
use crate::storage::disk_space::DiskSpace;

/// From this lag on, a restart is likely to finish first. Lag keeps growing while a transaction is
/// applied, so a failover that takes this long also reaches it.
pub(crate) const SLOW_APPLY_SECONDS: u64 = 10;

/// How long a restarted primary waits for its members to connect. It outlasts a cached DNS record.
pub(crate) const RECONNECT_TIMEOUT_MILLISECONDS: u64 = 40_000;

/// Whether a member that could be elected is far behind in applying its relay log, and every other
/// one is too or is stopped.
pub(crate) fn is_failover_slow(observed: &Observed) -> bool {
    let members: Option<Vec<(&Agent, GtidSet)>> = observed
        .record
        .ackers
        .iter()
        .filter_map(|member| intact_member_agent(observed, member).ok())
        .map(|agent| Some((agent, required_gtids(observed, &agent.received()?))))
        .collect();
    // A starting member may hold transactions that the restart check (re-1) cannot see yet.
    let Some(members) = members else {
        return false;
    };
    let mut candidates = members
        .iter()
        .filter(|(_, received)| members.iter().all(|(_, other)| received.contains(other)))
        .filter(|(agent, _)| agent.promotion_blocker().is_none() && !is_stopped(agent))
        .peekable();
    candidates.peek().is_some() && candidates.all(|(agent, _)| is_far_behind(agent))
}

/// Whether mysqld is stopped, or its applier is stopped with a backlog. Such a member reports no lag
/// and makes no progress, because a failover starts only the candidate that it waits for.
fn is_stopped(agent: &Agent) -> bool {
    agent.server().is_none_or(|server| {
        server.replication.as_ref().is_some_and(|r| !r.applier)
            && !server.executed.contains(&server.received())
    })
}

fn is_far_behind(agent: &Agent) -> bool {
    agent.server().is_some_and(|server| {
        let lag = server.replication.as_ref().and_then(|r| r.lag_seconds);
        lag.is_some_and(|seconds| seconds >= SLOW_APPLY_SECONDS)
            && !server.executed.contains(&server.received())
    })
}

/// Whether to restart the primary although a failover is possible. Starting and aborting a failover
/// share this condition, so that an aborted one is not started again.
pub(crate) fn should_resume_instead(observed: &Observed) -> bool {
    let Some(primary) = &observed.record.primary else {
        return false;
    };
    let can_serve = |agent: &Agent| {
        matches!(
            agent.mysqld,
            Mysqld::Stopped {
                failed_starts: 0,
                ..
            }
        ) && !agent.terminating
            && agent.disk_space == DiskSpace::Sufficient
    };
    let instance = observed.instances.get(&primary.ordinal);
    let pod = instance.and_then(|instance| instance.pod.present());
    pod.is_some_and(|pod| !pod.deleting)
        && observed.agent(primary.ordinal).is_some_and(can_serve)
        && is_failover_slow(observed)
        && check_restart_in_place(observed, primary).is_ok()
}

/// Detects a restarted primary that its members cannot reach, once one of them is ready to take
/// over. It accepts no writes, so no waiting commit reveals the partition.
pub(crate) fn isolated_primary_failure(observed: &Observed) -> Option<PrimaryFailure> {
    let record = &observed.record;
    let timeout = RECONNECT_TIMEOUT_MILLISECONDS.max(2 * observed.spec.silence_milliseconds);
    let cannot_connect = |member: &&Member| {
        observed.agent(member.ordinal).is_some_and(|agent| {
            let replication = agent
                .server()
                .and_then(|server| server.replication.as_ref());
            replication.is_some_and(|r| r.receiver == ReceiverState::Connecting)
                && agent.source_silent_milliseconds >= Some(timeout)
        })
    };
    // Excluding promotions keeps a fault on all links from causing one failover after another.
    let is_isolated = record.transition.is_none()
        && observed.waits.unwritable_milliseconds >= timeout
        && observed.primary_server()?.access != ClientAccess::Writes
        && record.ackers.iter().filter(cannot_connect).count() >= fencing_quorum(record)?.max(1)
        && check_failover_possible(observed).is_ok()
        && !is_failover_slow(observed);
    is_isolated.then_some(PrimaryFailure::Isolated {
        seconds: timeout / 1000,
    })
}
