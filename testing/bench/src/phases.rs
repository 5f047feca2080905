//! Breaks a write gap down by the actions in the operator's log.

use drills::demo::StepMeasurement;
use serde::Deserialize;
use testbed::harness::{TestHarness, container_logs};
use testbed::terminal::Table;
use testbed::workload::{DowntimeInterval, WriteHistory, write_gap};

/// The words of an action that are shown.
const ACTION_WORDS: usize = 3;

#[derive(Deserialize)]
struct LogRecord {
    timestamp: String,
    action: String,
    milliseconds: u64,
}

/// When the pass of each operator action finished, in wall-clock microseconds.
pub fn finished_actions(harness: &TestHarness) -> Vec<(u64, String)> {
    let mut actions = Vec::new();
    for node in harness.cluster.nodes() {
        for log in container_logs(&node.pod_logs(), &["operator"]) {
            let text = std::fs::read_to_string(log).unwrap_or_default();
            actions.extend(text.lines().filter_map(parse_action));
        }
    }
    actions.sort();
    actions
}

/// Parses `<time> stdout F <JSON>`.
fn parse_action(line: &str) -> Option<(u64, String)> {
    let record: LogRecord = serde_json::from_str(line.splitn(4, ' ').nth(3)?).ok()?;
    let at: jiff::Timestamp = record.timestamp.parse().ok()?;
    let name: Vec<_> = record.action.split(' ').take(ACTION_WORDS).collect();
    let action = format!("{} ({} ms)", name.join(" "), record.milliseconds);
    Some((u64::try_from(at.as_microsecond()).ok()?, action))
}

pub fn step_gap(step: &StepMeasurement, history: &WriteHistory) -> Option<DowntimeInterval> {
    write_gap(history, step.since_micros, step.until_micros)
}

/// Prints the median and the slowest run of the steps with this title.
pub fn print_breakdowns(
    title: &str,
    route: &str,
    steps: &[StepMeasurement],
    history: &WriteHistory,
    actions: &[(u64, String)],
) {
    let runs = steps.iter().filter(|step| step.title == title);
    let mut gaps: Vec<_> = runs.filter_map(|step| step_gap(step, history)).collect();
    gaps.sort_by_key(|gap| gap.until_micros - gap.from_micros);
    for (label, gap) in [
        ("median", gaps.get(gaps.len() / 2)),
        ("slowest", gaps.last()),
    ] {
        if let Some(gap) = gap {
            let title = format!("{title}, {route}, {label} run");
            println!("\n{}", breakdown(&title, gap, actions));
        }
    }
}

/// Lists the actions within the gap, in milliseconds after the last acknowledged write.
fn breakdown(title: &str, gap: &DowntimeInterval, actions: &[(u64, String)]) -> Table {
    let mut table = Table::new(&[title, "ms", "took"]);
    let end = (gap.until_micros, "first acknowledged write".to_owned());
    let within = |(at, _): &&(u64, String)| (gap.from_micros..gap.until_micros).contains(at);
    let mut previous = 0;
    for (at, action) in actions.iter().filter(within).chain([&end]) {
        let at = (at - gap.from_micros) / 1000;
        table.row([
            action.clone(),
            at.to_string(),
            format!("+{}", at - previous),
        ]);
        previous = at;
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_only_the_actions_within_the_gap() {
        let line = |time: &str, action: &str| {
            let timestamp = format!("1970-01-01T00:00:{time}Z");
            let record =
                serde_json::json!({"timestamp": timestamp, "action": action, "milliseconds": 9});
            parse_action(&format!("t stdout F {record}")).unwrap()
        };
        let gap = DowntimeInterval {
            from_micros: 1_000_000,
            until_micros: 1_300_000,
        };
        let actions = [line("00.900", "earlier"), line("01.120", "fence")];
        let text = breakdown("kill", &gap, &actions).to_string();
        assert!(text.contains("+120") && text.contains("+180"), "{text}");
        assert!(!text.contains("earlier"), "{text}");
    }
}
