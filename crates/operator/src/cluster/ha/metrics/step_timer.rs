//! Times each transition step between the HA record updates that start and end it.
//!
//! Steps started by a previous leader are not measured.

use std::time::Duration;

use katazuke_core::record::{Transition, TransitionPhase, TransitionType};
use tokio::time::Instant;

#[derive(Debug, Default)]
pub(crate) struct TransitionStepTimer {
    /// When the current step was recorded.
    started_at: Option<Instant>,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct CompletedStep {
    pub(crate) kind: TransitionType,
    pub(crate) step: TransitionPhase,
    pub(crate) duration: Duration,
}

impl TransitionStepTimer {
    /// Handles an HA record update and returns the step that it completed, if any.
    pub(crate) fn on_record_update(
        &mut self,
        before: Option<&Transition>,
        after: Option<&Transition>,
        at: Instant,
    ) -> Option<CompletedStep> {
        let step_key =
            |transition: &Transition| (transition.id.clone(), transition.kind, transition.step);
        if before.map(step_key) == after.map(step_key) {
            return None;
        }
        let started_at = std::mem::replace(&mut self.started_at, after.map(|_| at));
        let (before, started_at) = before.zip(started_at)?;
        Some(CompletedStep {
            kind: before.kind,
            step: before.step,
            duration: at.saturating_duration_since(started_at),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn transition(step: TransitionPhase, since: u64) -> Transition {
        Transition {
            id: "failover-3".into(),
            kind: TransitionType::Failover,
            step,
            since: katazuke_core::Version(since),
            from: None,
            to: None,
            out: Vec::new(),
        }
    }

    #[test]
    fn times_step_between_record_updates() {
        let start = Instant::now();
        let at = |milliseconds| start + Duration::from_millis(milliseconds);
        let ended = |step, milliseconds| {
            Some(CompletedStep {
                kind: TransitionType::Failover,
                step,
                duration: Duration::from_millis(milliseconds),
            })
        };
        let fencing = transition(TransitionPhase::Fencing, 1);
        let again = transition(TransitionPhase::Fencing, 2);
        let promoting = transition(TransitionPhase::Promoting, 3);
        let mut steps = TransitionStepTimer::default();
        assert_eq!(steps.on_record_update(None, Some(&fencing), at(0)), None);
        assert_eq!(
            steps.on_record_update(Some(&fencing), Some(&again), at(10)),
            None
        );
        let first = steps.on_record_update(Some(&again), Some(&promoting), at(200));
        assert_eq!(first, ended(TransitionPhase::Fencing, 200));
        let last = steps.on_record_update(Some(&promoting), None, at(500));
        assert_eq!(last, ended(TransitionPhase::Promoting, 300));
        let inherited =
            TransitionStepTimer::default().on_record_update(Some(&promoting), None, at(600));
        assert_eq!(inherited, None);
    }
}
