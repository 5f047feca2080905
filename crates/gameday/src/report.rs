//! The report of a run as Markdown, from its status alone. In the table times are counted
//! from the first fault of their drill, so that two runs can be laid side by side; the
//! timeline has them as they were. Never judges: the verdicts are those of the status.

use std::fmt::Write;

use api::{DrillRecord, Finding, GameDayRunSpec, GameDayRunStatus, Invariant, Writes};
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

/// The page of one run.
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
        page.push_str("\n| at | drill | |\n|---|---|---|\n");
        for (at, drill, what) in timeline(&status.drills) {
            let _ = writeln!(page, "| {} | {drill} | {what} |", at.strftime("%H:%M:%S"));
        }
    }
    if !status.invariants.is_empty() {
        page.push_str("\n| must hold | holds | |\n|---|---|---|\n");
    }
    for Invariant {
        name, holds, why, ..
    } in &status.invariants
    {
        let holds = match holds {
            Some(true) => "yes",
            Some(false) => "**no**",
            None => "not known",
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

const DRILLS: &str = "\n| drill | scenario | hit | verdict | injected | detected | decided | promoted | first write | Healthy | no writes for | acknowledged | unknown |\n|---|---|---|---|---|---|---|---|---|---|---|---|---|\n";

/// Else it looks as if two servers took writes at once.
const TIMES: &str = "\n`first write` is when a client had its answer. `detected`, `decided`, `promoted` and `Healthy` are when the cluster's status said so, a moment later: a new primary may have answered before `promoted`.\n";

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
    let lost = lost.map_or("not known how many".to_owned(), |lost| lost.to_string());
    format!(
        "\nOf {attempted} writes {acknowledged} were answered OK, {unknown} were not answered, {lost} are lost; the longest time without one was {unavailable_milliseconds} ms.\n"
    )
}

/// What happened, in its order: faults, roles, writes.
fn timeline(drills: &[DrillRecord]) -> Vec<(Timestamp, &str, String)> {
    let mut all: Vec<(Timestamp, &str, String)> = Vec::new();
    for drill in drills {
        let (before, after) = (&drill.primary_before, drill.primary_after.as_deref());
        let gap = drill.writes.unwrap_or_default().unavailable_milliseconds;
        let marks = [
            (&drill.detected_at, "not Healthy".to_owned()),
            (&drill.decided_at, "the primary changes".to_owned()),
            (
                &drill.promoted_at,
                format!("{before} is not the primary any more"),
            ),
            (
                &drill.first_write_at,
                format!("writes go through again, after {gap} ms"),
            ),
            (
                &drill.healthy_at,
                format!("Healthy; the primary is {}", after.unwrap_or("nobody")),
            ),
        ];
        let faults = drill.faults.iter().flat_map(|fault| {
            let hit = format!("{} hits {}", drill.scenario, fault.instance);
            let over = format!("nothing is broken in {} any more", fault.instance);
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
    let repeat = repeat.as_ref().map(|repeat| format!(" Again: `{repeat}`."));
    format!(
        "- {}{text}.{}\n",
        drill.unwrap_or_default(),
        repeat.unwrap_or_default()
    )
}

fn date(at: Option<&Time>) -> String {
    at.map_or("–".to_owned(), |at| at.0.to_string())
}
