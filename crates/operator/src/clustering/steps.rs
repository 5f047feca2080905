//! Times each transition step between the HA record updates that start and end it.
//!
//! Steps started by a previous leader are not measured.

use std::time::Duration;

use katazuke_core::record::{Kind, Step, Transition};
use tokio::time::Instant;

/// Times the transition steps of one cluster.
#[derive(Debug, Default)]
pub(crate) struct Steps {
    /// When the current step was recorded.
    began: Option<Instant>,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Ended {
    pub(crate) kind: Kind,
    pub(crate) step: Step,
    pub(crate) took: Duration,
}

impl Steps {
    /// Handles an HA record update and returns the step that it completed, if any.
    pub(crate) fn recorded(
        &mut self,
        before: Option<&Transition>,
        after: Option<&Transition>,
        at: Instant,
    ) -> Option<Ended> {
        let which = |of: &Transition| (of.id.clone(), of.kind, of.step);
        if before.map(which) == after.map(which) {
            return None;
        }
        let began = std::mem::replace(&mut self.began, after.map(|_| at));
        let (before, began) = before.zip(began)?;
        Some(Ended {
            kind: before.kind,
            step: before.step,
            took: at.saturating_duration_since(began),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn transition(step: Step, since: u64) -> Transition {
        Transition {
            id: "failover-3".into(),
            kind: Kind::Failover,
            step,
            since,
            from: None,
            to: None,
            out: Vec::new(),
        }
    }

    #[test]
    fn a_step_lasts_from_its_record_to_the_next_step_s() {
        let begun = Instant::now();
        let at = |milliseconds| begun + Duration::from_millis(milliseconds);
        let ended = |step, milliseconds| {
            Some(Ended {
                kind: Kind::Failover,
                step,
                took: Duration::from_millis(milliseconds),
            })
        };
        let (fencing, again) = (transition(Step::Fencing, 1), transition(Step::Fencing, 2));
        let promoting = transition(Step::Promoting, 3);
        let mut steps = Steps::default();
        assert_eq!(steps.recorded(None, Some(&fencing), at(0)), None);
        assert_eq!(steps.recorded(Some(&fencing), Some(&again), at(10)), None);
        let first = steps.recorded(Some(&again), Some(&promoting), at(200));
        assert_eq!(first, ended(Step::Fencing, 200));
        let last = steps.recorded(Some(&promoting), None, at(500));
        assert_eq!(last, ended(Step::Promoting, 300));
        let of_another_leader = Steps::default().recorded(Some(&promoting), None, at(600));
        assert_eq!(of_another_leader, None);
    }
}
