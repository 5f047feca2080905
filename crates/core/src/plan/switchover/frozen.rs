//! Tracks and limits the time that a primary is frozen (read-only) for a switchover.

use crate::observed::{Access, Observed, Server};
use crate::primary::provable;
use crate::reason::{SwitchoverReason, SwitchoverWait};
use crate::record::{Ordinal, Step, Transition};
use crate::semisync::Fenced;
use crate::waits::{FROZEN_FOR_MILLISECONDS, is_frozen_for_long};

/// Whether the server is confirmed read-only under this transition, with no waiting commits.
pub(super) fn frozen(server: &Server, transition: &Transition) -> bool {
    server.as_of_version >= transition.since
        && matches!(server.access, Access::Closed | Access::Reads)
        && !server.waiters
}

/// Whether the agent rejected the freeze, for example because of a long transaction.
pub(super) fn refused(observed: &Observed, transition: &Transition, primary: Ordinal) -> bool {
    let refusal = observed
        .instances
        .get(&primary)
        .and_then(|instance| instance.refusal.as_ref());
    refusal.is_some_and(|refusal| refusal.act == "Freeze" && refusal.version >= transition.since)
}

/// Whether the primary's agent has received SIGTERM, after which it never re-enables writes.
pub(super) fn is_ending(observed: &Observed) -> bool {
    let primary = observed.record.primary_ordinal();
    let agent = primary.and_then(|primary| observed.agent(primary));
    agent.is_some_and(|agent| agent.terminating)
}

/// The transition, if it is at step `Demoting`.
fn demoting(observed: &Observed) -> Option<&Transition> {
    let transition = observed.record.transition.as_ref()?;
    (transition.step == Step::Demoting).then_some(transition)
}

/// The primary, if its freeze was rejected or has timed out.
pub(crate) fn freezes_in_vain(observed: &Observed) -> Option<Ordinal> {
    let transition = demoting(observed)?;
    let primary = observed.record.primary_ordinal()?;
    let is_over = refused(observed, transition, primary) || is_late(observed);
    is_over.then_some(primary)
}

/// Whether the primary is currently frozen for a switchover.
pub(crate) fn is_frozen(observed: &Observed) -> bool {
    let transition = demoting(observed);
    let server = observed.primary_server();
    transition
        .zip(server)
        .is_some_and(|(transition, server)| frozen(server, transition))
}

/// Whether the freeze has lasted too long. A terminating primary has no limit.
pub(super) fn is_late(observed: &Observed) -> bool {
    is_frozen_for_long(observed) && !is_ending(observed)
}

/// Whether the target is receiving and applying, so that it will catch up.
pub(super) fn approaches(candidate: &Server, primary: &Server) -> bool {
    candidate
        .follows(primary.uuid)
        .is_some_and(|r| r.applier && r.applier_error.is_none())
}

/// Describes what a frozen primary is waiting for, or why the switchover aborts. `None` if it is
/// not frozen or the switchover can complete.
pub(crate) fn waits_for(observed: &Observed) -> Option<SwitchoverReason> {
    let transition = demoting(observed).filter(|_| is_frozen(observed))?;
    let (to, server) = (transition.to?, observed.primary_server()?);
    if let Err(blocker) = provable(observed) {
        return Some(SwitchoverReason::Unsafe(blocker));
    }
    let Some(candidate) = observed.server(to) else {
        return Some(SwitchoverReason::TargetUnreachable(to));
    };
    let wait = if candidate.executed.contains(&server.executed) {
        let missing = Fenced::proven_by(observed, transition.since).err()?.missing;
        let missing = missing.into_iter().map(|(of, _)| of);
        SwitchoverWait::ReceiversToStop(missing.collect())
    } else if approaches(candidate, server) {
        let replication = candidate.replication.as_ref();
        let lock = replication.and_then(|replication| replication.applier_waits.clone());
        SwitchoverWait::TargetToApply { target: to, lock }
    } else {
        return Some(SwitchoverReason::TargetNotReplicating(to));
    };
    let seconds = FROZEN_FOR_MILLISECONDS / 1000;
    Some(match (is_ending(observed), is_late(observed)) {
        (true, _) => SwitchoverReason::Waiting(wait),
        (false, false) => SwitchoverReason::WaitingUpTo { seconds, wait },
        (false, true) => SwitchoverReason::TimedOut { seconds, wait },
    })
}
