//! Detects a primary that was started from an older copy of its volume (re-1). The check ends when
//! writes are enabled, because replicas can then be ahead of the primary's last report.

use crate::observed::{Access, Agent, Observed};
use crate::reason::PrimaryFailure;
use crate::record::Member;
use crate::semisync::others;
use crate::standing::SETTLED_MILLISECONDS;

/// Reports an instance that has transactions with the primary's UUID that the primary lacks.
pub(crate) fn older_copy(observed: &Observed, primary: &Member) -> Option<PrimaryFailure> {
    let server = observed.primary_server()?;
    let is_closed = matches!(server.access, Access::Closed | Access::Reads);
    let written = server.written();
    // An attached replica may have just received them from the primary.
    let is_apart = |agent: &Agent| {
        let follows = agent.server().and_then(|it| it.follows(primary.uuid));
        follows.is_none() && agent.settled_milliseconds >= SETTLED_MILLISECONDS
    };
    let mut others = others(observed).filter(|_| is_closed);
    others.find_map(|of| {
        let agent = observed.agent(of).filter(|agent| is_apart(agent))?;
        let more = agent.received()?.only(primary.uuid).subtract(&written);
        (!more.is_empty()).then_some(PrimaryFailure::StaleVolume {
            replica: of,
            missing: more,
        })
    })
}
