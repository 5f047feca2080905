//! Decides when the next pass runs.
//!
//! A stable cluster relies on watches and agent streams. Polling is needed during operations and
//! while an instance is unresponsive or lagging, because no event signals that a timeout expired.

use std::time::Duration;

use katazuke_core::observed::Agent;
use katazuke_core::waits::holding;
use katazuke_core::{Judgement, Observed, Situation};

use super::{Clustering, Decided};
use crate::agents::SUSPICIOUS_MILLISECONDS;

/// The interval for a stable cluster. Watches and agent streams trigger earlier passes.
const RESYNC: Duration = Duration::from_secs(15);
/// The interval while an operation is in progress or the cluster is unhealthy.
const QUICK: Duration = Duration::from_millis(250);
/// The interval for an unhealthy cluster whose plan has stopped changing.
const CALM: Duration = Duration::from_secs(1);
/// How long the judgement and plan must be unchanged before the idle interval applies.
const STALE: Duration = Duration::from_mins(1);
/// The delay after a status write, so that the next pass flushes rate-limited message updates.
const SAID: Duration = Duration::from_secs(3);
/// The delay after the API server rejects an action.
pub(super) const REFUSED: Duration = Duration::from_secs(2);
/// The minimum time between the starts of two passes, unless the HA record was written.
pub(super) const LEAST: Duration = Duration::from_millis(5);

/// When to run the next pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    /// Immediately, because the HA record was written.
    Now,
    /// After this delay, or earlier on a change.
    After(Duration),
    /// After a fixed delay that ignores triggers, because the HA record cannot be stored intact.
    Rest,
    /// The cluster was deleted or leadership was lost.
    Never,
}

impl Clustering {
    pub(super) fn pause(&self, decided: &Decided) -> Next {
        Next::After(if !restless(&decided.observed, &decided.judgement) {
            match self.reported.is_some_and(|at| at.elapsed() < SAID) {
                true => SAID,
                false => RESYNC,
            }
        } else if self.words.1.elapsed() > STALE {
            CALM
        } else {
            QUICK
        })
    }
}

/// Whether to poll frequently and also wake on replication progress.
pub(super) fn restless(observed: &Observed, judgement: &Judgement) -> bool {
    match judgement.situation {
        Situation::Paused | Situation::Offline | Situation::Deleting => {
            observed.record.transition.is_some()
        }
        Situation::Healthy => {
            observed.record.transition.is_some()
                || somebody_is_silent(observed)
                || is_behind_slow_or_astray(observed)
        }
        Situation::StatusBehind
        | Situation::Bootstrapping
        | Situation::FailingOver
        | Situation::SwitchingOver
        | Situation::Promoting
        | Situation::Diverged
        | Situation::AckedDataMissing
        | Situation::AckedDataUncertain
        | Situation::ApplierBroken
        | Situation::Blocked
        | Situation::PrimaryUnclear
        | Situation::Resuming
        | Situation::Opening
        | Situation::DiskFull
        | Situation::WritesWaiting
        | Situation::Unprotected
        | Situation::Degraded => true,
    }
}

/// Whether lag, slow fsync or wrong Service routing is being timed. Each is reported only if it
/// persists.
fn is_behind_slow_or_astray(observed: &Observed) -> bool {
    let holding = holding(observed);
    holding.astray.is_some() || !(holding.lagging.is_empty() && holding.slow.is_empty())
}

/// Whether a mysqld is not responding to its agent, or a source to its replica.
fn somebody_is_silent(observed: &Observed) -> bool {
    let is_silent = |agent: &Agent| {
        let source = agent.source_silent_milliseconds.unwrap_or(0);
        let silence = source.max(agent.unanswered_milliseconds);
        agent.server().is_some() && silence >= SUSPICIOUS_MILLISECONDS
    };
    let mut agents = observed
        .instances
        .keys()
        .filter_map(|of| observed.agent(*of));
    agents.any(is_silent)
}

#[cfg(test)]
mod tests {
    use katazuke_core::{judge, notation};

    use super::*;

    fn is_restless(primary: &str, acker: &str) -> bool {
        let picture = format!(
            "record: v=7 e=2 primary=0/a k=1 ackers=1/b,2/c\n\
             shop-0: running=a executed=a:1-10 writes k=1 end=2:500 role=primary {primary}\n\
             shop-1: running=b executed=a:1-10 reads from=a acks pos=2:500 role=replica {acker}\n\
             shop-2: running=c executed=a:1-10 reads from=a acks pos=2:500 role=replica"
        );
        let observed = notation::observed(&picture).unwrap();
        let judgement = judge(&observed);
        assert_eq!(judgement.situation, Situation::Healthy);
        restless(&observed, &judgement)
    }

    #[test]
    fn a_replica_that_is_behind_is_looked_at_until_it_is_known_to_stay_so() {
        assert!(!is_restless("", "lag=30"));
        assert!(is_restless("", "lag=31"));
    }

    #[test]
    fn a_slow_volume_is_looked_at_until_it_is_known_to_stay_so() {
        assert!(!is_restless("flush=99ms", "flush=3ms"));
        assert!(is_restless("flush=100ms", ""));
        assert!(is_restless("", "flush=100ms"));
    }

    #[test]
    fn a_silence_that_may_become_a_suspicion_is_not_left_to_the_watches() {
        assert!(!is_restless("", ""));
        assert!(!is_restless("", "source-silent=900ms"));
        assert!(is_restless("", "source-silent=2s"));
        assert!(is_restless("unanswered=2s", ""));
    }
}
