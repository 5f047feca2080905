//! Exponential backoff for agent commands that were rejected or failed, for Pods and PVCs that
//! could not be created, and for role labels that admission rejected.
//!
//! A persistent failure, such as a full disk or an exceeded quota, would otherwise flood the logs
//! and the API server. Commands are not delayed while clients may be waiting, nor are the
//! safety-critical `FenceSelf` and `SemiSync`. Backoff is kept in memory and resets on a leader
//! change.
//!
//! The plan keeps sending a refused `Freeze` or an ineffective `UnblockApplier`, so these are
//! delayed in every situation, and only their first result is an Event.

use std::collections::BTreeMap;
use std::time::Duration;

use dial::Backoff;
use katazuke_core::record::Ordinal;
use katazuke_core::{Action, AgentCommand, Observed, Situation, Version};
use tokio::time::Instant;

use crate::cluster::terminating_namespace::RejectionOccurrence;

const MIN_BACKOFF: Duration = Duration::from_millis(500);
const MAX_BACKOFF: Duration = Duration::from_secs(10);
const MAX_CREATE_BACKOFF: Duration = Duration::from_mins(1);
const MAX_UNBLOCK_BACKOFF: Duration = Duration::from_secs(2);
const CREATE_INSTANCE: &str = "CreateInstance";
const PREPARE_PVC: &str = "PreparePvc";
const DELETE_POD: &str = "DeletePod";
const FREEZE: &str = "Freeze";
const UNBLOCK_APPLIER: &str = "UnblockApplier";

#[derive(Debug, Default)]
pub(crate) struct CommandBackoff {
    failures: BTreeMap<(Ordinal, &'static str), FailedAttempt>,
    /// The `metadata.generation` under which the failures occurred.
    generation: Option<i64>,
}

#[derive(Debug)]
struct FailedAttempt {
    /// The HA record version at the failure. A new version resets the backoff.
    version: Version,
    at: Instant,
    delay: Duration,
    backoff: Backoff,
    /// The failure message, which stays in the status during the backoff.
    message: String,
}

impl CommandBackoff {
    /// Starts or doubles the backoff for a command.
    pub(crate) fn record_failure(
        &mut self,
        observed: &Observed,
        action: &Action,
        at: Instant,
        message: &str,
    ) -> RejectionOccurrence {
        let Some(key) = backoff_key(action) else {
            return RejectionOccurrence::First;
        };
        let version = observed.record.version;
        let max = match key.1 {
            CREATE_INSTANCE => MAX_CREATE_BACKOFF,
            // A terminating primary has little time for its switchover.
            FREEZE => MIN_BACKOFF,
            UNBLOCK_APPLIER => MAX_UNBLOCK_BACKOFF,
            _ => MAX_BACKOFF,
        };
        let previous = self.failures.remove(&key).filter(|previous| {
            previous.version == version
                && at.saturating_duration_since(previous.at) < 2 * max.max(MAX_BACKOFF)
        });
        let mut backoff = previous
            .as_ref()
            .map_or(Backoff::new(MIN_BACKOFF, max), |it| it.backoff);
        let failure = FailedAttempt {
            version,
            at,
            delay: backoff.next_delay(),
            backoff,
            message: message.to_owned(),
        };
        self.failures.insert(key, failure);
        match (previous, key.1) {
            (Some(_), FREEZE | UNBLOCK_APPLIER | PREPARE_PVC | DELETE_POD) => {
                RejectionOccurrence::Repeated
            }
            _ => RejectionOccurrence::First,
        }
    }

    pub(crate) fn record_success(&mut self, action: &Action) {
        if let Some(key) = backoff_key(action).filter(|_| !is_paced_after_success(action)) {
            self.failures.remove(&key);
        }
    }

    /// Clears all backoff when the spec changes, because that may have corrected the cause.
    pub(crate) fn reset_on_new_spec(&mut self, generation: Option<i64>) {
        if std::mem::replace(&mut self.generation, generation) != generation {
            self.failures.clear();
        }
    }

    /// The time until the next backoff ends.
    pub(crate) fn next_expiry(&self, now: Instant) -> Option<Duration> {
        let ends = self.failures.values().map(|it| it.at + it.delay);
        ends.filter(|end| *end > now).min().map(|end| end - now)
    }

    /// Removes actions that are backing off and returns the first one's failure message.
    pub(crate) fn remove_delayed_commands(
        &self,
        observed: &Observed,
        situation: Situation,
        actions: &mut Vec<Action>,
        now: Instant,
    ) -> Option<String> {
        let may_back_off = matches!(
            situation,
            Situation::Healthy | Situation::Degraded | Situation::Offline
        ) && observed.record.transition.is_none();
        let delayed = |action: &Action| {
            let key = backoff_key(action).filter(|key| {
                may_back_off
                    || matches!(
                        key.1,
                        CREATE_INSTANCE | PREPARE_PVC | FREEZE | UNBLOCK_APPLIER
                    )
            })?;
            let failure = self.failures.get(&key)?;
            let delayed = failure.version == observed.record.version
                && now.saturating_duration_since(failure.at) < failure.delay;
            delayed.then_some(&failure.message)
        };
        let message = actions.iter().find_map(delayed).cloned();
        actions.retain(|action| delayed(action).is_none());
        message
    }
}

/// `UnblockApplier` succeeds even if it finds no session to end, and is then planned again.
pub(super) fn is_paced_after_success(action: &Action) -> bool {
    matches!(backoff_key(action), Some((_, UNBLOCK_APPLIER)))
}

fn backoff_key(action: &Action) -> Option<(Ordinal, &'static str)> {
    match action {
        Action::SendCommand { to, command, .. } => {
            let is_urgent = matches!(
                command,
                AgentCommand::FenceSelf | AgentCommand::SemiSync { .. }
            );
            (!is_urgent).then(|| (*to, command.name()))
        }
        Action::CreateInstance { ordinal, .. } => Some((*ordinal, CREATE_INSTANCE)),
        Action::PreparePvc { ordinal, .. } => Some((*ordinal, PREPARE_PVC)),
        Action::DeletePod { ordinal, .. } => Some((*ordinal, DELETE_POD)),
        Action::SetRoleLabel { ordinal, .. } => Some((*ordinal, "SetRoleLabel")),
        Action::WriteRecord(_)
        | Action::PinPrimaryService { .. }
        | Action::SetFallbackEndpoint { .. }
        | Action::DeletePreparedPvc { .. }
        | Action::RetainPvc { .. }
        | Action::ReusePvc { .. }
        | Action::DeletePvc(_) => None,
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    fn stop_command() -> Action {
        Action::SendCommand {
            to: Ordinal(2),
            uuid: None,
            command: AgentCommand::Stop,
        }
    }

    /// Counts the attempts of an always failing command, with one pass every 250 ms.
    fn count_attempts(situation: Situation, seconds: u32) -> usize {
        let observed = scenario::parse_snapshot("record: v=7 e=2 primary=0/a k=1").unwrap();
        let mut backoff = CommandBackoff::default();
        let start = Instant::now();
        let passes = (0..seconds * 4).map(|pass| start + Duration::from_millis(250) * pass);
        let attempts = passes.filter(|now| {
            let mut actions = vec![stop_command()];
            let message = backoff.remove_delayed_commands(&observed, situation, &mut actions, *now);
            // A skipped command still reports its last failure.
            assert_eq!(message.is_some(), actions.is_empty());
            if actions.is_empty() {
                return false;
            }
            backoff.record_failure(&observed, &stop_command(), *now, "no space left");
            true
        });
        attempts.count()
    }

    #[test]
    fn backs_off_unless_clients_are_waiting() {
        assert_eq!(count_attempts(Situation::Degraded, 60), 10);
        assert_eq!(count_attempts(Situation::Offline, 60), 10);
        assert_eq!(count_attempts(Situation::WritesWaiting, 60), 240);
    }

    #[test]
    fn resent_commands_are_paced_and_reported_once() {
        let observed = scenario::parse_snapshot("record: v=7 e=2 primary=0/a k=1").unwrap();
        let freeze = AgentCommand::Freeze {
            id: "r".to_owned(),
            wait_milliseconds: 1_000,
            target: None,
        };
        for (command, attempts) in [(freeze, 120), (AgentCommand::UnblockApplier, 32)] {
            let action = Action::SendCommand {
                to: Ordinal(0),
                uuid: None,
                command,
            };
            let mut backoff = CommandBackoff::default();
            let start = Instant::now();
            let mut occurrences = Vec::new();
            for now in (0..6_000).map(|pass| start + Duration::from_millis(10) * pass) {
                let mut due = vec![action.clone()];
                backoff.remove_delayed_commands(&observed, Situation::SwitchingOver, &mut due, now);
                occurrences.extend(
                    due.iter()
                        .map(|it| backoff.record_failure(&observed, it, now, "blocked")),
                );
            }
            let events = occurrences
                .iter()
                .filter(|it| **it == RejectionOccurrence::First);
            assert_eq!((occurrences.len(), events.count()), (attempts, 1));
        }
    }

    #[test]
    fn resets_on_new_record_or_success() {
        let observed = |version: u64| {
            scenario::parse_snapshot(&format!("record: v={version} e=2 primary=0/a k=1")).unwrap()
        };
        let now = Instant::now();
        let mut backoff = CommandBackoff::default();
        backoff.record_failure(&observed(7), &stop_command(), now, "no space left");
        let remaining = |backoff: &CommandBackoff, version| {
            let mut actions = vec![stop_command()];
            backoff.remove_delayed_commands(
                &observed(version),
                Situation::Degraded,
                &mut actions,
                now,
            );
            actions.len()
        };
        assert_eq!((remaining(&backoff, 7), remaining(&backoff, 8)), (0, 1));
        backoff.record_success(&stop_command());
        assert_eq!(remaining(&backoff, 7), 1);
    }
}
