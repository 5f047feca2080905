//! Remembers enough of the past to tell whether the replicas keep up. MySQL's own lag misses a
//! backlog that a replica has not received yet.

use gtid::GtidSet;

use crate::observed::Observed;
use crate::replication::disruption::{BEHIND_SECONDS, CALM_MILLISECONDS, is_behind};
use crate::replication::semisync::replica_ordinals;

#[derive(Debug, Clone, Default)]
pub(super) struct ProgressHistory {
    /// A sample of the primary's GTIDs that is at least `BEHIND_SECONDS` old.
    older: GtidSet,
    /// The latest sample and its time.
    newer: Option<(u64, GtidSet)>,
    is_any_behind: bool,
    caught_up_at: Option<u64>,
}

impl ProgressHistory {
    pub(super) fn update(&mut self, observed: &Observed, now: u64) {
        if let Some(primary) = observed.primary_server()
            && (self.newer.is_none() || self.matured_sample(now).is_some())
        {
            let replaced = self.newer.replace((now, primary.executed.clone()));
            self.older = replaced.map(|(_, gtids)| gtids).unwrap_or_default();
        }
        if self.is_any_behind {
            self.caught_up_at = Some(now);
        }
        self.is_any_behind = replica_ordinals(observed).any(|it| is_behind(observed, it));
    }

    pub(super) fn earlier_gtids(&self, now: u64) -> GtidSet {
        self.matured_sample(now).unwrap_or(&self.older).clone()
    }

    pub(super) fn caught_up_milliseconds(&self, now: u64) -> Option<u64> {
        if self.is_any_behind {
            return Some(0);
        }
        let elapsed = now.saturating_sub(self.caught_up_at?);
        (elapsed < CALM_MILLISECONDS).then_some(elapsed)
    }

    fn matured_sample(&self, now: u64) -> Option<&GtidSet> {
        let (at, gtids) = self.newer.as_ref()?;
        (now.saturating_sub(*at) >= BEHIND_SECONDS * 1000).then_some(gtids)
    }
}
