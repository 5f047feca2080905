//! Checks metric values and compares the metric list with docs/reference/metrics.md.

use kube::runtime::reflector;
use kube::runtime::watcher::Event;
use serde_json::json;

use super::*;

const METRICS_DOC: &str = include_str!("../../../../docs/reference/metrics.md");

fn run_with_status(name: &str, status: &serde_json::Value) -> GameDayRun {
    let drills = json!([{"name": "kill", "scenario": "KillMysqld"}]);
    serde_json::from_value(json!({
        "apiVersion": "mysql.katazuke.dev/v1alpha1", "kind": "GameDayRun",
        "metadata": {"name": name, "namespace": "db", "creationTimestamp": "2026-01-06T00:00:00Z"},
        "spec": {"gameDay": "weekly", "run": {"cluster": "shop", "drills": drills}},
        "status": status,
    }))
    .unwrap()
}

fn finished_run(name: &str, hour: u8, verdict: &str) -> GameDayRun {
    let at = format!("2026-01-06T0{hour}:00:00Z");
    let writes = json!({"attempted": 9, "acknowledged": 8, "unknown": 1, "unavailableMilliseconds": 1500, "lost": 2});
    let drill = json!({
        "name": "kill", "scenario": "KillMysqld", "primaryBefore": "shop-0", "epochBefore": 1,
        "faults": [{"instance": "shop-0", "hits": "a", "plannedAt": "2026-01-06T00:00:00Z", "undoneAt": at}],
        "healthyAt": "2026-01-06T00:00:12Z",
    });
    let status = json!({
        "phase": "Finished", "verdict": verdict, "finishedAt": at, "writes": writes, "drills": [drill],
    });
    run_with_status(name, &status)
}

/// A run with one active and one reverted fault.
fn active_run() -> GameDayRun {
    let at = "2026-01-06T09:00:00Z";
    run_with_status(
        "weekly-4",
        &json!({"phase": "Injecting", "drills": [{
            "name": "kill", "scenario": "KillMysqld", "primaryBefore": "shop-0", "epochBefore": 1,
            "faults": [
                {"instance": "shop-0", "hits": "a", "plannedAt": at, "undoneAt": at},
                {"instance": "shop-1", "hits": "b", "plannedAt": at},
            ],
        }]}),
    )
}

/// A GameDay that missed a run on the day before all other runs. Only `weekly` has run since.
fn missed_game_day(name: &str) -> GameDay {
    let drills = json!([{"name": "kill", "scenario": "KillMysqld"}]);
    serde_json::from_value(json!({
        "apiVersion": "mysql.katazuke.dev/v1alpha1", "kind": "GameDay",
        "metadata": {"name": name, "namespace": "db"},
        "spec": {"schedule": "0 0 * * *", "run": {"cluster": "shop", "drills": drills}},
        "status": {"lastMissed": "2026-01-05T00:00:00Z"},
    }))
    .unwrap()
}

fn populated_metrics() -> Arc<Metrics> {
    let metrics = Metrics::new();
    let (store, mut writer) = reflector::store();
    for run in [
        finished_run("weekly-3", 3, "Fail"),
        finished_run("weekly-1", 1, "Pass"),
        finished_run("weekly-2", 2, "Pass"),
        // An aborted run does not resolve the earlier failure.
        finished_run("weekly-5", 5, "Aborted"),
        active_run(),
    ] {
        writer.apply_watcher_event(&Event::Apply(Guarded(Ok(run))));
    }
    let (days, mut writer) = reflector::store();
    for name in ["weekly", "monthly"] {
        writer.apply_watcher_event(&Event::Apply(Guarded(Ok(missed_game_day(name)))));
    }
    metrics.cache.set_stores(Some((store, days)));
    metrics.on_write_request(&Method::DELETE, "pods");
    let labels = ErrorLabels {
        step: "act",
        reason: "Agent",
    };
    metrics.errors.get_or_create(&labels).inc();
    metrics
}

#[test]
fn run_metrics_reflect_status() {
    let text = populated_metrics().encode_text();
    let reported = text.lines().filter(|line| line.contains("cluster="));
    assert_eq!(
        reported.collect::<Vec<_>>(),
        [
            r#"katazuke_gameday_runs{namespace="db",cluster="shop",verdict="Aborted"} 1"#,
            r#"katazuke_gameday_runs{namespace="db",cluster="shop",verdict="Fail"} 1"#,
            r#"katazuke_gameday_runs{namespace="db",cluster="shop",verdict="Pass"} 2"#,
            r#"katazuke_gameday_last_verdict{namespace="db",cluster="shop",verdict="Fail"} 1"#,
            r#"katazuke_gameday_last_finished_timestamp_seconds{namespace="db",cluster="shop"} 1767668400"#,
            r#"katazuke_gameday_last_lost_writes{namespace="db",cluster="shop"} 2"#,
            r#"katazuke_gameday_last_unavailable_seconds{namespace="db",cluster="shop"} 1.5"#,
            r#"katazuke_gameday_last_recovery_seconds{namespace="db",cluster="shop"} 12.0"#,
            r#"katazuke_gameday_faults_active{namespace="db",cluster="shop"} 1"#,
            r#"katazuke_gameday_missed{namespace="db",cluster="shop"} 1"#,
        ]
    );
}

/// A failure is reported until the same drills pass. A Refused or Aborted run can replace a Pass,
/// unless a user stopped it, but not a failure.
#[test]
fn only_passing_same_drills_resolves_failure() {
    let run_with = |verdict: &str, drill: &str| {
        let mut run = finished_run("weekly-1", 1, verdict);
        let status = run.status.as_mut().unwrap();
        drill.clone_into(&mut status.drills[0].name);
        if matches!(verdict, "Fail" | "Invalid") {
            status.findings = vec![api::Finding {
                text: "A write was lost.".to_owned(),
                drill: Some(drill.to_owned()),
                repeat: None,
            }];
        }
        run
    };
    let stopped = |verdict: &str| {
        let mut run = run_with(verdict, "kill");
        run.spec.stop = true;
        run
    };
    for (before, after, last) in [
        ("Fail", run_with("Pass", "kill"), Verdict::Pass),
        ("Fail", run_with("Pass", "settings"), Verdict::Fail),
        ("Invalid", run_with("Pass", "settings"), Verdict::Invalid),
        ("Invalid", run_with("Fail", "settings"), Verdict::Fail),
        ("Pass", run_with("Refused", "kill"), Verdict::Refused),
        ("Fail", run_with("Refused", "kill"), Verdict::Fail),
        ("Pass", run_with("Aborted", "kill"), Verdict::Aborted),
        ("Fail", run_with("Aborted", "kill"), Verdict::Fail),
        ("Pass", stopped("Refused"), Verdict::Pass),
        ("Pass", stopped("Aborted"), Verdict::Pass),
    ] {
        let mut after = after;
        after.metadata.name = Some("weekly-2".to_owned());
        let runs = [after.clone(), run_with(before, "kill")].map(Arc::new);
        let reported = aggregate_by_cluster(&runs, &[]);
        let reported = reported
            .values()
            .next()
            .and_then(|reported| reported.last.as_ref())
            .map(|it| it.verdict);
        assert_eq!(reported, Some(last), "{before}, then {after:?}");
    }
}

#[test]
fn docs_list_exactly_the_exported_metrics() {
    let text = populated_metrics().encode_text();
    let kinds = text.lines().filter_map(|line| line.strip_prefix("# TYPE "));
    let mut exported: Vec<String> = kinds
        .map(|family| match family.split_once(' ').unwrap() {
            (name, "counter") => format!("| `{name}_total` | counter "),
            (name, kind) => format!("| `{name}` | {kind} "),
        })
        .collect();
    let mut listed: Vec<String> = METRICS_DOC
        .lines()
        .filter(|line| line.starts_with("| `katazuke_gameday_"))
        .map(|row| row.split_inclusive('|').take(3).collect::<String>())
        .map(|row| row.trim_end_matches('|').to_owned())
        .collect();
    exported.sort();
    listed.sort();
    assert_eq!(exported, listed);
}

#[test]
fn metrics_match_baseline() {
    compat::assert_lines(
        "metrics/gameday.txt",
        compat::describe::metrics(&populated_metrics().encode_text()),
    );
}
