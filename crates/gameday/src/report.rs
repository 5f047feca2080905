//! Renders a run's status as a Markdown report. Times in the drill table are relative to each
//! drill's first fault, so that runs can be compared. The timeline uses absolute times.

use std::fmt::Write;

use api::{DrillRecord, Finding, GameDayRunSpec, GameDayRunStatus, Invariant, Writes};
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

/// Renders the report of one run.
pub fn markdown(name: &str, spec: &GameDayRunSpec, status: &GameDayRunStatus) -> String {
    let verdict = status.verdict.map(|verdict| verdict.to_string());
    let verdict = verdict.unwrap_or_else(|| status.phase.to_string());
    let mut page = format!("# {name}: {verdict}\n\n");
    if let Some(why) = &status.why {
        let _ = writeln!(page, "{}.\n", why.trim_end_matches('.'));
    }
    let _ = writeln!(
        page,
        "Cluster {}, seed {}, from {} to {}.",
        spec.run.cluster,
        spec.seed,
        date(status.started_at.as_ref()),
        date(status.finished_at.as_ref())
    );
    if let Some(writes) = &status.writes {
        page.push_str(&line(writes));
    }
    if !status.drills.is_empty() {
        page.push_str(DRILLS);
        for drill in &status.drills {
            page.push_str(&row(drill));
        }
        page.push_str(TIMES);
        page.push_str("\n| Time (UTC) | Drill | Event |\n|---|---|---|\n");
        for (at, drill, what) in timeline(&status.drills) {
            let _ = writeln!(page, "| {} | {drill} | {what} |", at.strftime("%H:%M:%S"));
        }
    }
    if !status.invariants.is_empty() {
        page.push_str("\n| Invariant | Holds | Details |\n|---|---|---|\n");
    }
    for Invariant {
        name, holds, why, ..
    } in &status.invariants
    {
        let holds = match holds {
            Some(true) => "yes",
            Some(false) => "**no**",
            None => "unknown",
        };
        let _ = writeln!(page, "| {name} | {holds} | {why} |");
    }
    if !status.findings.is_empty() {
        page.push_str("\nFindings:\n\n");
    }
    for finding in &status.findings {
        page.push_str(&item(finding));
    }
    page
}

const DRILLS: &str = "\n| Drill | Scenario | Targets | Verdict | Injected | Detected | Decided | Promoted | \
     First write | Healthy | Write downtime | Acknowledged | Unknown \
     |\n|---|---|---|---|---|---|---|---|---|---|---|---|---|\n";

/// Without this note, the table could suggest that two servers accepted writes at once.
const TIMES: &str = "\n`First write` is measured by the client. `Detected`, `Decided`, `Promoted` and `Healthy` \
     come from the cluster status, which lags slightly, so `First write` may precede \
     `Promoted`.\n";

fn row(drill: &DrillRecord) -> String {
    let faults = drill.faults.iter();
    let hit: Vec<&str> = faults.map(|fault| fault.instance.as_str()).collect();
    let begun = drill.faults.first().map(|fault| &fault.planned_at);
    let after = |at: Option<&Time>| match (begun, at) {
        (Some(begun), Some(at)) => format!("+{} s", at.0.duration_since(begun.0).as_secs()),
        (None, _) | (_, None) => "–".to_owned(),
    };
    let injected = drill.faults.first();
    let injected = injected.and_then(|fault| fault.injected_at.as_ref());
    let times = [
        injected,
        drill.detected_at.as_ref(),
        drill.decided_at.as_ref(),
        drill.promoted_at.as_ref(),
        drill.first_write_at.as_ref(),
        drill.healthy_at.as_ref(),
    ];
    let writes = match drill.writes {
        Some(writes) => format!(
            "{} ms | {} | {}",
            writes.unavailable_milliseconds, writes.acknowledged, writes.unknown
        ),
        None => "– | – | –".to_owned(),
    };
    let verdict = drill.verdict.map(|verdict| verdict.to_string());
    format!(
        "| {} | {} | {} | {} | {} | {writes} |\n",
        drill.name,
        drill.scenario,
        hit.join(", "),
        verdict.as_deref().unwrap_or("–"),
        times.map(after).join(" | ")
    )
}

fn line(writes: &Writes) -> String {
    let Writes {
        attempted,
        acknowledged,
        unknown,
        unavailable_milliseconds,
        lost,
    } = writes;
    let lost = lost.map_or("unknown".to_owned(), |lost| lost.to_string());
    format!(
        "\nWrites: {attempted} attempted, {acknowledged} acknowledged, {unknown} with unknown \
         outcome. Lost writes: {lost}. Longest write downtime: {unavailable_milliseconds} ms.\n"
    )
}

/// Lists faults, role changes and write recovery in chronological order.
fn timeline(drills: &[DrillRecord]) -> Vec<(Timestamp, &str, String)> {
    let mut all: Vec<(Timestamp, &str, String)> = Vec::new();
    for drill in drills {
        let (before, after) = (&drill.primary_before, drill.primary_after.as_deref());
        let gap = drill.writes.unwrap_or_default().unavailable_milliseconds;
        let marks = [
            (
                &drill.detected_at,
                "Cluster is no longer Healthy".to_owned(),
            ),
            (
                &drill.decided_at,
                "Failover or switchover started".to_owned(),
            ),
            (
                &drill.promoted_at,
                format!("{before} was replaced as primary"),
            ),
            (
                &drill.first_write_at,
                format!("Writes resumed after {gap} ms"),
            ),
            (
                &drill.healthy_at,
                format!("Cluster is Healthy (primary: {})", after.unwrap_or("none")),
            ),
        ];
        let faults = drill.faults.iter().flat_map(|fault| {
            let hit = format!("{} injected into {}", drill.scenario, fault.instance);
            let over = format!("Fault ended on {}", fault.instance);
            [(&fault.injected_at, hit), (&fault.undone_at, over)]
        });
        let all_marks = faults.chain(marks);
        let seen = all_marks.filter_map(|(at, what)| Some((at.as_ref()?.0, what)));
        all.extend(seen.map(|(at, what)| (at, drill.name.as_str(), what)));
    }
    all.sort_by_key(|(at, _, _)| *at);
    all
}

fn item(finding: &Finding) -> String {
    let Finding {
        text,
        drill,
        repeat,
    } = finding;
    let drill = drill.as_ref().map(|drill| format!("{drill}: "));
    let repeat = repeat
        .as_ref()
        .map(|repeat| format!(" To reproduce: `{repeat}`."));
    let text = text.trim_end_matches('.');
    format!(
        "- {}{text}.{}\n",
        drill.unwrap_or_default(),
        repeat.unwrap_or_default()
    )
}

fn date(at: Option<&Time>) -> String {
    at.map_or("–".to_owned(), |at| at.0.to_string())
}
