//! Decides when an instance's extra transactions can be judged. The primary's report must be newer
//! than the replica's, or recently replicated transactions would look errant (re-5).

use gtid::GtidSet;

use super::COMPARISON_DELAY_MILLISECONDS;
use crate::observed::{Agent, Observed};
use crate::reason::TransientState;
use crate::replication::standby;

/// Returns why the extra transactions do not count as errant yet.
pub(super) fn comparison_wait(
    observed: &Observed,
    agent: &Agent,
    errant: &GtidSet,
) -> Option<TransientState> {
    if agent.unchanged_milliseconds < COMPARISON_DELAY_MILLISECONDS
        || is_primary_report_stale(observed)
    {
        return Some(TransientState::ComparingGtids);
    }
    standby::awaits_source(observed, errant).then_some(TransientState::AheadOfStandbyPrimary)
}

/// Whether the primary's report is too old for a comparison, because mysqld is not responding.
pub(super) fn is_primary_report_stale(observed: &Observed) -> bool {
    let is_old = |primary| observed.is_unresponsive_for(primary, COMPARISON_DELAY_MILLISECONDS);
    observed.record.primary_ordinal().is_some_and(is_old)
}
