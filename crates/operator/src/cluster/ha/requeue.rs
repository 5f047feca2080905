//! Decides when the next pass runs.
//!
//! A stable cluster relies on watches and agent streams. Polling is needed during operations and
//! while an instance is unresponsive or lagging, because no event signals that a timeout expired.

use std::time::Duration;

use katazuke_core::observed::Agent;
use katazuke_core::waits::timed_conditions;
use katazuke_core::{Judgement, Observed, Situation};

use super::{HaReconciler, PassDecision};
use crate::agents::UNRESPONSIVE_THRESHOLD_MILLISECONDS;

/// The interval for a stable cluster. Watches and agent streams trigger earlier passes.
const RESYNC_INTERVAL: Duration = Duration::from_secs(15);
/// The interval while an operation is in progress or the cluster is unhealthy.
const ACTIVE_REQUEUE_INTERVAL: Duration = Duration::from_millis(250);
/// The interval for an unhealthy cluster whose plan has stopped changing.
const IDLE_REQUEUE_INTERVAL: Duration = Duration::from_secs(1);
/// How long the judgement and plan must be unchanged before the idle interval applies.
const IDLE_THRESHOLD: Duration = Duration::from_mins(1);
/// The delay after a status write, so that the next pass flushes rate-limited message updates.
const STATUS_FLUSH_INTERVAL: Duration = Duration::from_secs(3);
/// The delay after the API server rejects an action.
pub(super) const API_ERROR_BACKOFF: Duration = Duration::from_secs(2);
/// The minimum time between the starts of two passes, unless the HA record was written.
pub(super) const MIN_PASS_INTERVAL: Duration = Duration::from_millis(5);

/// When to run the next pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Requeue {
    /// Immediately, because the HA record was written.
    Now,
    /// After this delay, or earlier on a change.
    After(Duration),
    /// After a fixed delay that ignores triggers, because the HA record cannot be stored intact.
    Backoff,
    /// The cluster was deleted or leadership was lost.
    Never,
}

impl HaReconciler {
    pub(super) fn next_requeue(&self, decision: &PassDecision) -> Requeue {
        Requeue::After(
            if !needs_fast_requeue(&decision.observed, &decision.judgement) {
                match self
                    .status_written_at
                    .is_some_and(|at| at.elapsed() < STATUS_FLUSH_INTERVAL)
                {
                    true => STATUS_FLUSH_INTERVAL,
                    false => RESYNC_INTERVAL,
                }
            } else if self.last_decision.1.elapsed() > IDLE_THRESHOLD {
                IDLE_REQUEUE_INTERVAL
            } else {
                ACTIVE_REQUEUE_INTERVAL
            },
        )
    }
}

/// Whether to poll frequently and also wake on replication progress.
pub(super) fn needs_fast_requeue(observed: &Observed, judgement: &Judgement) -> bool {
    match judgement.situation {
        Situation::Paused | Situation::Offline | Situation::Deleting => {
            observed.record.transition.is_some()
        }
        Situation::Healthy => {
            observed.record.transition.is_some()
                || has_unresponsive_server(observed)
                || is_lagging_slow_or_misrouted(observed)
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
fn is_lagging_slow_or_misrouted(observed: &Observed) -> bool {
    let active = timed_conditions(observed);
    active.misrouted.is_some() || !(active.lagging.is_empty() && active.slow.is_empty())
}

/// Whether a mysqld is not responding to its agent, or a source to its replica.
fn has_unresponsive_server(observed: &Observed) -> bool {
    let is_unresponsive = |agent: &Agent| {
        let source = agent.source_silent_milliseconds.unwrap_or(0);
        let elapsed = source.max(agent.unresponsive_milliseconds);
        agent.server().is_some() && elapsed >= UNRESPONSIVE_THRESHOLD_MILLISECONDS
    };
    let mut agents = observed
        .instances
        .keys()
        .filter_map(|ordinal| observed.agent(*ordinal));
    agents.any(is_unresponsive)
}

#[cfg(test)]
mod tests {
    use katazuke_core::{judge, notation};

    use super::*;

    fn requeues_fast(primary: &str, acker: &str) -> bool {
        let snapshot = format!(
            "record: v=7 e=2 primary=0/a k=1 ackers=1/b,2/c\n\
             shop-0: running=a executed=a:1-10 writes k=1 end=2:500 role=primary {primary}\n\
             shop-1: running=b executed=a:1-10 reads from=a acks pos=2:500 role=replica {acker}\n\
             shop-2: running=c executed=a:1-10 reads from=a acks pos=2:500 role=replica"
        );
        let observed = notation::parse_snapshot(&snapshot).unwrap();
        let judgement = judge(&observed);
        assert_eq!(judgement.situation, Situation::Healthy);
        needs_fast_requeue(&observed, &judgement)
    }

    #[test]
    fn polls_while_replica_lags() {
        assert!(!requeues_fast("", "lag=30"));
        assert!(requeues_fast("", "lag=31"));
    }

    #[test]
    fn polls_while_fsync_is_slow() {
        assert!(!requeues_fast("flush=99ms", "flush=3ms"));
        assert!(requeues_fast("flush=100ms", ""));
        assert!(requeues_fast("", "flush=100ms"));
    }

    #[test]
    fn polls_while_server_is_unresponsive() {
        assert!(!requeues_fast("", ""));
        assert!(!requeues_fast("", "source-silent=900ms"));
        assert!(requeues_fast("", "source-silent=2s"));
        assert!(requeues_fast("unanswered=2s", ""));
    }
}
