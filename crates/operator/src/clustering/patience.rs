//! Exponential backoff for agent commands that were rejected or failed.
//!
//! A persistent failure, such as a full disk, would otherwise flood the operator and agent logs.
//! Backoff does not apply while clients may be waiting, or to the safety-critical `FenceSelf` and
//! `SemiSync` commands. It is kept in memory and resets on a leader change.

use std::collections::BTreeMap;
use std::time::Duration;

use katazuke_core::record::Ordinal;
use katazuke_core::{Action, Directive, Observed, Situation};
use tokio::time::Instant;

const SHORTEST: Duration = Duration::from_millis(500);
const LONGEST: Duration = Duration::from_secs(10);

/// Backoff state by instance and command name.
#[derive(Debug, Default)]
pub(crate) struct Patience {
    in_vain: BTreeMap<(Ordinal, &'static str), InVain>,
}

#[derive(Debug)]
struct InVain {
    /// The HA record version at the failure. A new version resets the backoff.
    version: u64,
    at: Instant,
    rest: Duration,
    /// The failure message, which stays in the status during the backoff.
    note: String,
}

impl Patience {
    /// Starts or doubles the backoff for a command.
    pub(crate) fn in_vain(
        &mut self,
        observed: &Observed,
        action: &Action,
        at: Instant,
        note: &str,
    ) {
        let Some(key) = key(action) else { return };
        let version = observed.record.version;
        let former = self.in_vain.get(&key);
        let is_recent = |former: &&InVain| at.saturating_duration_since(former.at) < 2 * LONGEST;
        let former = former.filter(|former| former.version == version && is_recent(former));
        let rest = former.map_or(SHORTEST, |former| (former.rest * 2).min(LONGEST));
        let note = note.to_owned();
        let in_vain = InVain {
            version,
            at,
            rest,
            note,
        };
        self.in_vain.insert(key, in_vain);
    }

    /// Clears the backoff for a command.
    pub(crate) fn done(&mut self, action: &Action) {
        if let Some(key) = key(action) {
            self.in_vain.remove(&key);
        }
    }

    /// Removes commands that are backing off and returns the first one's failure message.
    pub(crate) fn hold_back(
        &self,
        observed: &Observed,
        situation: Situation,
        actions: &mut Vec<Action>,
        now: Instant,
    ) -> Option<String> {
        let nobody_waits = matches!(
            situation,
            Situation::Healthy | Situation::Degraded | Situation::Offline
        );
        if !nobody_waits || observed.record.transition.is_some() {
            return None;
        }
        let rests = |action: &Action| {
            let in_vain = self.in_vain.get(&key(action)?)?;
            let rests = in_vain.version == observed.record.version
                && now.saturating_duration_since(in_vain.at) < in_vain.rest;
            rests.then_some(&in_vain.note)
        };
        let note = actions.iter().find_map(rests).cloned();
        actions.retain(|action| rests(action).is_none());
        note
    }
}

fn key(action: &Action) -> Option<(Ordinal, &'static str)> {
    match action {
        Action::Order { to, directive, .. } => {
            let is_urgent = matches!(directive, Directive::FenceSelf | Directive::SemiSync { .. });
            (!is_urgent).then(|| (*to, directive.name()))
        }
        Action::Record(_)
        | Action::Role { .. }
        | Action::LeadWriters { .. }
        | Action::CreateInstance { .. }
        | Action::DeletePod { .. }
        | Action::KeepVolume { .. }
        | Action::UseVolume { .. }
        | Action::DeleteVolume(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use katazuke_core::notation;

    use super::*;

    fn stop() -> Action {
        Action::Order {
            to: Ordinal(2),
            uuid: None,
            directive: Directive::Stop,
        }
    }

    /// Counts the attempts of an always failing command, with one pass every 250 ms.
    fn given(situation: Situation, seconds: u32) -> usize {
        let observed = notation::observed("record: v=7 e=2 primary=0/a k=1").unwrap();
        let mut patience = Patience::default();
        let begun = Instant::now();
        let passes = (0..seconds * 4).map(|pass| begun + Duration::from_millis(250) * pass);
        let given = passes.filter(|now| {
            let mut actions = vec![stop()];
            let note = patience.hold_back(&observed, situation, &mut actions, *now);
            // A skipped command still reports its last failure.
            assert_eq!(note.is_some(), actions.is_empty());
            if actions.is_empty() {
                return false;
            }
            patience.in_vain(&observed, &stop(), *now, "no space left");
            true
        });
        given.count()
    }

    #[test]
    fn an_order_in_vain_is_given_less_and_less_often_unless_clients_may_wait_for_it() {
        assert_eq!(given(Situation::Degraded, 60), 10);
        assert_eq!(given(Situation::Offline, 60), 10);
        assert_eq!(given(Situation::WritesWaiting, 60), 240);
    }

    #[test]
    fn an_order_does_not_rest_under_another_record_or_when_it_was_done_once() {
        let observed = |version: u64| {
            notation::observed(&format!("record: v={version} e=2 primary=0/a k=1")).unwrap()
        };
        let now = Instant::now();
        let mut patience = Patience::default();
        patience.in_vain(&observed(7), &stop(), now, "no space left");
        let left = |patience: &Patience, version| {
            let mut actions = vec![stop()];
            patience.hold_back(&observed(version), Situation::Degraded, &mut actions, now);
            actions.len()
        };
        assert_eq!((left(&patience, 7), left(&patience, 8)), (0, 1));
        patience.done(&stop());
        assert_eq!(left(&patience, 7), 1);
    }
}
