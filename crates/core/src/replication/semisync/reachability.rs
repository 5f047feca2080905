//! Estimates which members can acknowledge. One that receives nothing from the primary cannot,
//! while one that only the operator cannot reach still may.

use super::active_ackers;
use crate::observed::{Observed, Seen};
use crate::record::{Member, Ordinal};

/// The members whose acknowledgements arrive. A partitioned replica reports being attached until
/// its connection times out, so while commits wait, heartbeats decide.
pub fn responsive_ackers(observed: &Observed) -> Vec<Ordinal> {
    let commits_wait = observed
        .primary_server()
        .is_some_and(|server| server.has_waiting_commits);
    let mut ackers = active_ackers(observed);
    ackers.retain(|ordinal| !(commits_wait && misses_heartbeats(observed, *ordinal)));
    ackers
}

/// Whether commits may succeed with this many confirmed members. Unreachable members whose Pod may
/// be running count too, unless the primary reports stalled commits.
pub(crate) fn may_have_enough_ackers(observed: &Observed, ackers: usize) -> bool {
    let k = observed.record.k as usize;
    let is_stalled = observed
        .primary_server()
        .is_some_and(|server| server.stalled);
    let is_unreachable = |member: &&Member| {
        let instance = observed.instances.get(&member.ordinal);
        instance.is_some_and(|instance| {
            let may_run = match &instance.pod {
                Seen::Present(pod) => !pod.terminated && pod.problem.is_none(),
                Seen::Absent => false,
                Seen::Unknown(_) => true,
            };
            may_run && matches!(instance.agent, Seen::Unknown(_))
        })
    };
    let unreachable = observed.record.ackers.iter().filter(is_unreachable).count();
    ackers >= k || (!is_stalled && ackers + unreachable >= k)
}

/// Whether the replica has missed the primary's heartbeats (every 0.5 s) for `silenceSeconds`.
pub(crate) fn misses_heartbeats(observed: &Observed, ordinal: Ordinal) -> bool {
    let agent = observed.agent(ordinal);
    let silent = agent.and_then(|agent| agent.source_silent_milliseconds);
    silent.is_some_and(|silent| silent >= observed.spec.silence_milliseconds)
}
