//! Tells the resources task whether each Pod's mysqld started. Only the HA task connects to agents.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use crate::model::start_outcome::StartOutcome;

/// The known outcomes by Pod UID.
#[derive(Default)]
pub struct MysqldStates(Mutex<BTreeMap<String, StartOutcome>>);

impl MysqldStates {
    /// Replaces all outcomes, and returns whether they changed.
    pub fn replace(&self, outcomes: BTreeMap<String, StartOutcome>) -> bool {
        let mut current = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        std::mem::replace(&mut *current, outcomes) != *current
    }

    /// Returns the outcome in one Pod.
    pub fn get(&self, pod_uid: &str) -> Option<StartOutcome> {
        let current = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        current.get(pod_uid).cloned()
    }
}
