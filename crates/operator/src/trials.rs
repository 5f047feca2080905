//! Has mysqld validate a new `my.cnf` before the rolling restart. A typo would otherwise stop one
//! instance, which blocks all writes in a two-instance cluster.
//!
//! The resources task requests the validation and the HA task sends it to an agent. Settings that
//! no instance can validate are accepted.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// Settings are accepted unvalidated after this. It allows for three unreachable instances.
const PATIENCE: Duration = Duration::from_secs(20);

/// A cluster's current config validation. A newer request replaces an older one.
#[derive(Default)]
pub struct Trials(Mutex<Option<Trial>>);

struct Trial {
    my_cnf: String,
    since: Instant,
    is_asked: bool,
    verdict: Option<Verdict>,
}

/// The result of validating a `my.cnf`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    /// mysqld accepted the settings.
    Good,
    /// mysqld rejected the settings with this message.
    Refused(String),
    /// No instance responded in time.
    Unheard,
}

impl Trials {
    /// Returns the result, or `None` while it is pending. The first call requests the validation.
    pub fn verdict(&self, my_cnf: &str, now: Instant) -> Option<Verdict> {
        let mut slot = self.lock();
        match &*slot {
            Some(trial) if trial.my_cnf == my_cnf => {
                let late = || (now > trial.since + PATIENCE).then_some(Verdict::Unheard);
                trial.verdict.clone().or_else(late)
            }
            Some(_) | None => {
                *slot = Some(Trial {
                    my_cnf: my_cnf.to_owned(),
                    since: now,
                    is_asked: false,
                    verdict: None,
                });
                None
            }
        }
    }

    /// Returns the `my.cnf` to send to an agent, once per request.
    pub fn to_ask(&self) -> Option<String> {
        let mut slot = self.lock();
        let trial = slot.as_mut().filter(|trial| !trial.is_asked)?;
        trial.is_asked = true;
        Some(trial.my_cnf.clone())
    }

    /// Requeues the request after no agent responded, as when a new leader has no connections yet.
    pub fn ask_again(&self) {
        if let Some(trial) = self.lock().as_mut() {
            trial.is_asked = false;
        }
    }

    /// Stores the result unless a newer request has replaced this one.
    pub fn note(&self, my_cnf: &str, verdict: Verdict) {
        let mut slot = self.lock();
        if let Some(trial) = slot.as_mut().filter(|trial| trial.my_cnf == my_cnf) {
            trial.verdict = Some(verdict);
        }
    }

    fn lock(&self) -> MutexGuard<'_, Option<Trial>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_tried_once_and_taken_where_nobody_answers() {
        let (trials, now) = (Trials::default(), Instant::now());
        assert_eq!(trials.verdict("a", now), None);
        assert_eq!(trials.to_ask().as_deref(), Some("a"));
        assert_eq!(trials.to_ask(), None);
        trials.ask_again();
        assert_eq!(trials.to_ask().as_deref(), Some("a"));
        trials.note("a", Verdict::Refused("typo".to_owned()));
        let refused = Some(Verdict::Refused("typo".to_owned()));
        assert_eq!(trials.verdict("a", now + PATIENCE * 2), refused);

        assert_eq!(trials.verdict("b", now), None);
        trials.note("a", Verdict::Good);
        assert_eq!(
            trials.verdict("b", now),
            None,
            "the result was for other settings"
        );
        let late = trials.verdict("b", now + PATIENCE * 2);
        assert_eq!(late, Some(Verdict::Unheard));
    }
}
