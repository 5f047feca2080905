//! Reports whether the instances are proven equal, from the marks in the HA record and the last
//! comparison of the primary's agent.

use std::collections::BTreeMap;

use api::{ComparisonSpec, INSTANCES_EQUAL};
use k8s_openapi::jiff::Timestamp;
use katazuke_core::conditions::Condition;
use katazuke_core::record::Ordinal;
use katazuke_core::{Observed, differences};
use wire::comparison::{Outcome, State};

use crate::agents::AgentSnapshot;

/// A proof lasts for two intervals, but at least this long.
const PROOF_SECONDS_MIN: u64 = 24 * 3600;

/// What the primary's agent knows.
pub(in crate::cluster::ha) enum PrimaryReport {
    Unreachable,
    OldAgent,
    Current(Box<State>),
}

impl PrimaryReport {
    pub(crate) fn new(observed: &Observed, agents: &BTreeMap<Ordinal, AgentSnapshot>) -> Self {
        let primary = observed.record.primary_ordinal();
        let Some(AgentSnapshot::Reachable(agent)) = primary.and_then(|it| agents.get(&it)) else {
            return Self::Unreachable;
        };
        let state = agent.state.comparison.clone();
        state.map_or(Self::OldAgent, Self::Current)
    }

    /// The start of the last comparison, if it proves that all instances were equal.
    pub(super) fn proven_equal_at(&self, observed: &Observed) -> Option<Timestamp> {
        let Self::Current(state) = self else {
            return None;
        };
        let last = state.last.as_ref()?;
        (last.skipped.is_empty() && covers_all_instances(observed, last)).then(|| started_at(last))
    }
}

fn covers_all_instances(observed: &Observed, outcome: &Outcome) -> bool {
    let mut members = observed
        .record
        .primary
        .iter()
        .chain(&observed.record.ackers);
    outcome.equal.len() >= observed.spec.replicas.max(2) as usize
        && members.all(|member| outcome.equal.contains(&member.uuid))
}

fn started_at(outcome: &Outcome) -> Timestamp {
    let seconds = i64::try_from(outcome.started_at_seconds).unwrap_or_default();
    Timestamp::from_second(seconds).unwrap_or_default()
}

/// Returns `InstancesEqual`, which a single instance does not have.
pub(super) fn condition(
    observed: &Observed,
    spec: &ComparisonSpec,
    report: &PrimaryReport,
    now_seconds: u64,
) -> Option<Condition> {
    let (status, reason, message) = match (differences::summary(observed), report) {
        (Some(message), _) => (Some(false), "RowsDiffer", message),
        _ if observed.spec.replicas < 2 => return None,
        (None, PrimaryReport::Unreachable) => {
            let message = "The instances are compared by the primary, which is not available.";
            (None, "NoPrimary", message.to_owned())
        }
        (None, PrimaryReport::OldAgent) => {
            let message = format!(
                "The agent of the primary is too old to compare the instances, so a replica with \
                 different rows would go unnoticed. To update the agents, run: {}",
                command(observed, "restart")
            );
            (None, "AgentOutdated", message)
        }
        (None, PrimaryReport::Current(state)) => {
            let (status, reason, result) = judge(observed, spec, state, now_seconds);
            let next = status.is_none().then(|| next_step(observed, spec, state));
            (status, reason, result + &next.unwrap_or_default())
        }
    };
    Some(Condition {
        kind: INSTANCES_EQUAL,
        status,
        reason,
        message,
    })
}

fn judge(
    observed: &Observed,
    spec: &ComparisonSpec,
    state: &State,
    now_seconds: u64,
) -> (Option<bool>, &'static str, String) {
    // A paused operator records no mark.
    let is_member = |uuid| observed.record.ackers.iter().any(|it| it.uuid == uuid);
    if let Some(difference) = state.differences.iter().find(|it| is_member(it.replica)) {
        let message = format!(
            "A replica differs from the primary in {}. For details, run: {} --instances",
            difference.object,
            command(observed, "compare")
        );
        return (Some(false), "RowsDiffer", message);
    }
    let interval = spec.interval_seconds();
    let unproven = |reason, message| (None, interval.map_or("Disabled", |_| reason), message);
    let Some(last) = &state.last else {
        return unproven(
            "NotCompared",
            "The instances have not been compared.".to_owned(),
        );
    };
    let at = started_at(last);
    if !covers_all_instances(observed, last) {
        let message = format!(
            "Not every instance has been proven equal since it joined or was repaired. The last \
             comparison was at {at}."
        );
        return unproven("NotCompared", message);
    }
    if !last.skipped.is_empty() {
        let skipped = last.skipped.join("; ");
        let message = format!("The comparison at {at} found no difference, but skipped {skipped}.");
        return unproven("Incomplete", message);
    }
    let lifetime = PROOF_SECONDS_MIN.max(interval.unwrap_or(0).saturating_mul(2));
    if now_seconds.saturating_sub(last.finished_at_seconds) > lifetime {
        return unproven(
            "Overdue",
            format!("The instances were last proven equal at {at}."),
        );
    }
    let message = format!(
        "The comparison at {at} found all instances equal (tables: {}, rows: {}, rows that changed \
         too often to compare: {}).",
        last.tables, last.rows, last.unsettled
    );
    (Some(true), "Equal", message)
}

/// Returns a sentence with a leading space.
fn next_step(observed: &Observed, spec: &ComparisonSpec, state: &State) -> String {
    let compare = command(observed, "compare");
    if let Some(cause) = &state.postponed {
        format!(" {cause}")
    } else if state.running_since_seconds.is_some() {
        " A comparison is running. To speed it up, raise spec.comparison.loadPercent.".to_owned()
    } else if spec.interval_seconds().is_none() {
        format!(" spec.comparison.every is 0. To compare once, run: {compare} --instances")
    } else {
        format!(" To compare now, run: {compare} --instances")
    }
}

pub(super) fn command(observed: &Observed, subcommand: &str) -> String {
    format!(
        "kubectl katazuke {subcommand} {} -n {}",
        observed.cluster, observed.namespace
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_recent_and_complete_comparison_of_all_instances_is_a_proof() {
        let snapshot = "spec: replicas=3\nrecord: v=3 e=1 primary=0/a k=1 ackers=1/b,2/c\n";
        let observed = scenario::parse_snapshot(snapshot).unwrap();
        let members = observed
            .record
            .primary
            .iter()
            .chain(&observed.record.ackers);
        let uuids: Vec<_> = members.map(|member| member.uuid).collect();
        for (equal, skipped, every, days, expected) in [
            ([0, 1, 2].as_slice(), 0, "7d", 14, "Equal"),
            (&[0, 1, 2], 0, "7d", 15, "Overdue"),
            (&[0, 1, 2], 0, "0", 1, "Equal"),
            (&[0, 1, 2], 0, "0", 2, "Disabled"),
            (&[0, 1, 2], 1, "7d", 0, "Incomplete"),
            (&[0, 1], 0, "7d", 0, "NotCompared"),
            (&[0, 1, 1], 0, "7d", 0, "NotCompared"),
        ] {
            let report = PrimaryReport::Current(Box::new(State {
                last: Some(Outcome {
                    equal: equal.iter().map(|index| uuids[*index]).collect(),
                    skipped: vec!["a table".to_owned(); skipped],
                    ..Outcome::default()
                }),
                ..State::default()
            }));
            let spec = ComparisonSpec {
                every: every.to_owned(),
                ..ComparisonSpec::default()
            };
            let condition = condition(&observed, &spec, &report, days * 24 * 3600).unwrap();
            assert_eq!(condition.reason, expected);
            assert_eq!(condition.status, (expected == "Equal").then_some(true));
            let was_proven = !matches!(expected, "Incomplete" | "NotCompared");
            assert_eq!(report.proven_equal_at(&observed).is_some(), was_proven);
        }
    }
}
