//! Detects a primary that was started from an older copy of its volume (re-1). The check ends when
//! writes are enabled, because replicas can then be ahead of the primary's last report.

use crate::observed::{Agent, ClientAccess, Observed};
use crate::reason::PrimaryFailure;
use crate::record::Member;
use crate::replication::replica_state::COMPARISON_DELAY_MILLISECONDS;
use crate::replication::semisync::replica_ordinals;

/// Reports an instance that has transactions with the primary's UUID that the primary lacks.
pub(crate) fn stale_volume_reason(observed: &Observed, primary: &Member) -> Option<PrimaryFailure> {
    let server = observed.primary_server()?;
    let is_closed = matches!(server.access, ClientAccess::Closed | ClientAccess::Reads);
    let written = server.written();
    // An attached replica may have just received them from the primary.
    let is_detached = |agent: &Agent| {
        let follows = agent
            .server()
            .and_then(|replica| replica.replication_from(primary.uuid));
        follows.is_none() && agent.unchanged_milliseconds >= COMPARISON_DELAY_MILLISECONDS
    };
    let mut others = replica_ordinals(observed).filter(|_| is_closed);
    others.find_map(|ordinal| {
        let agent = observed.agent(ordinal).filter(|agent| is_detached(agent))?;
        let extra = agent.received()?.only(primary.uuid).subtract(&written);
        (!extra.is_empty()).then_some(PrimaryFailure::StaleVolume {
            replica: ordinal,
            missing: extra,
        })
    })
}
