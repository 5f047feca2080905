//! Detects servers that are running but do not respond to their agent.

use super::Observed;
use crate::record::Ordinal;

impl Observed {
    /// Whether mysqld has not responded to its agent for `silenceSeconds`, so that its reported
    /// state is stale.
    pub fn is_unresponsive(&self, ordinal: Ordinal) -> bool {
        self.is_unresponsive_for(ordinal, self.spec.silence_milliseconds)
    }

    /// Whether mysqld has not responded to its agent for the given time.
    pub(crate) fn is_unresponsive_for(&self, ordinal: Ordinal, milliseconds: u64) -> bool {
        self.agent(ordinal).is_some_and(|agent| {
            agent.server().is_some() && agent.unresponsive_milliseconds >= milliseconds
        })
    }
}
