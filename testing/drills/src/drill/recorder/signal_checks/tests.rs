//! Tests for the signal checks.

use super::super::tests::{event, log_line, parse_recording};
use super::*;

const FAILOVER: ExpectedSignals = ExpectedSignals::Unhealthy {
    situations: &[Situation::FailingOver],
    condition: ExpectedCondition {
        kind: "Healthy",
        status: "False",
        reason: Some("Degraded"),
    },
    events: &["FailoverStarted"],
};
const FAILOVER_RECORDING: &str = "0 status Healthy=True/Healthy
    5 broken
    5.4 evaluated FailingOver
    5.5 event FailoverStarted shop-0 is left
    6 status Healthy=False/Degraded
    9 status Healthy=True/Healthy";

/// The violations after removing the lines that contain `part`.
fn violations_without(part: &str) -> Vec<String> {
    let lines = FAILOVER_RECORDING
        .lines()
        .filter(|line| !line.contains(part));
    let rest = lines.collect::<Vec<_>>().join("\n");
    assert_ne!(rest, FAILOVER_RECORDING);
    check_signals(Some(&FAILOVER), &parse_recording(&rest)).0
}

fn general_violations(script: &str) -> Vec<String> {
    check_signals(None, &parse_recording(script)).0
}

#[test]
fn accepts_complete_signals() {
    let (violations, signals) =
        check_signals(Some(&FAILOVER), &parse_recording(FAILOVER_RECORDING));
    assert_eq!(violations, [""; 0]);
    let cells = [
        "`FailingOver`",
        "`Healthy=False (Degraded)`",
        "`FailoverStarted`",
        "`katazuke_cluster_situation_seconds_total{situation=\"FailingOver\"}`",
        "`cluster state evaluated, situation=FailingOver`",
    ];
    let wanted = ObservedSignals {
        cells: cells.map(str::to_owned),
        seconds: Some(0.5),
    };
    assert_eq!(signals, wanted);
}

#[test]
fn prefers_situation_with_metric() {
    let returns = ExpectedSignals::Unhealthy {
        situations: &[],
        condition: ExpectedCondition {
            kind: "Healthy",
            status: "False",
            reason: None,
        },
        events: &["FailoverStarted"],
    };
    let script = FAILOVER_RECORDING.replace(
        "5.4 evaluated",
        "5.3 uncounted PrimaryUnclear\n5.4 evaluated",
    );
    let (violations, signals) = check_signals(Some(&returns), &parse_recording(&script));
    assert_eq!(violations, [""; 0]);
    assert_eq!(signals.cells[0], "`FailingOver`");
}

#[test]
fn reports_missing_signals() {
    let violations = violations_without("evaluated");
    assert_eq!(
        violations.len(),
        2,
        "the line and the metric: {violations:?}"
    );
    assert!(violations_without("event")[0].contains("FailoverStarted"));
    assert!(violations_without("False/Degraded")[0].contains("Healthy=False (Degraded)"));
}

#[test]
fn checks_rejected_spec_signals() {
    let refuses = ExpectedSignals::Rejected {
        condition: ExpectedCondition {
            kind: "Reconciled",
            status: "False",
            reason: Some("SpecRefused"),
        },
        event: "SpecRefused",
    };
    let script = "0 status Reconciled=True/AsWanted
        5 broken
        5.5 event SpecRefused there is a typo
        6 status Reconciled=False/SpecRefused
        6 counts katazuke_cluster_condition{namespace=\"drills\",cluster=\"shop\",condition=\"Reconciled\",status=\"False\"}";
    let (all, signals) = check_signals(Some(&refuses), &parse_recording(script));
    assert_eq!(all, [""; 0]);
    assert_eq!(signals.cells[1], "`Reconciled=False (SpecRefused)`");
    for part in ["event", "=False/SpecRefused", "counts"] {
        let lines = script.lines().filter(|line| !line.contains(part));
        let rest = lines.collect::<Vec<_>>().join("\n");
        assert_eq!(
            check_signals(Some(&refuses), &parse_recording(&rest))
                .0
                .len(),
            1,
            "{part}"
        );
    }
}

#[test]
fn harmless_fault_must_stay_healthy() {
    let silent = ExpectedSignals::Unaffected {
        because: "all is well",
    };
    let well = "0 status Healthy=True";
    assert_eq!(
        check_signals(Some(&silent), &parse_recording(well)).0,
        [""; 0]
    );
    assert!(
        check_signals(Some(&silent), &parse_recording(FAILOVER_RECORDING)).0[0]
            .contains("all is well")
    );
}

#[test]
fn limits_detection_time_with_leader() {
    let late = "0 status Healthy=True/Healthy
        0 broken
        10.4 evaluated FailingOver
        10.5 event FailoverStarted shop-0 is left
        11 status Healthy=False/Degraded";
    let mut recording = parse_recording(late);
    let said = check_signals(Some(&FAILOVER), &recording).0;
    assert!(said[0].contains("after 10.5 s"), "{said:?}");
    recording.counts.leader_times.retain(|at| *at > 6_000_000);
    assert_eq!(check_signals(Some(&FAILOVER), &recording).0, [""; 0]);
}

#[test]
fn rejection_needs_reason_and_metric() {
    let refused = "1 event OrderRefused The agent refused to run command Follow on shop-1 (Errant): it has more";
    assert!(general_violations(refused)[0].starts_with("V2"));
    let counted = "katazuke_cluster_refusals_total{namespace=\"drills\",cluster=\"shop\",act=\"Follow\",gate=\"Errant\"}";
    assert_eq!(
        general_violations(&format!("{refused}\n1 counts {counted}")),
        [""; 0]
    );
    let unnamed =
        "1 event OrderRefused The agent refused to run command Follow on shop-1: it has more";
    assert!(general_violations(&format!("{unnamed}\n1 counts {counted}"))[0].starts_with("V2"));
}

#[test]
fn limits_event_rate_ignoring_numbers() {
    let publish = |times: u64, apart: u64, words: fn(u64) -> String| {
        let lines =
            (0..times).map(|time| format!("{} event Blocked {}", time * apart, words(time)));
        general_violations(&lines.collect::<Vec<_>>().join("\n"))
    };
    let ticks = |time: u64| format!("it was silent for {time} ms");
    assert_eq!(publish(8, 5, ticks), [""; 0]);
    assert!(publish(9, 5, ticks)[0].starts_with("V3"));
    assert_eq!(publish(9, 8, ticks), [""; 0]);
    assert_eq!(
        publish(9, 5, |time| format!("shop-{time} is missing")),
        [""; 0]
    );
}

#[test]
fn event_needs_log_line_with_pass_id() {
    let mut recording = parse_recording("1 event Blocked it waits");
    recording.events.push(event("Diverged", "nobody logged it"));
    assert_eq!(
        check_signals(None, &recording).0,
        ["V4: no log line for event Diverged on shop"]
    );
    let mut cut_off = recording.clone();
    let sent = serde_json::json!({
        "message": "timed out publishing event", "reason": "Diverged",
        "note": "nobody logged it", "name": "shop",
    });
    cut_off.lines.insert(log_line(2, sent));
    assert_eq!(
        check_signals(None, &cut_off).0,
        [""; 0],
        "its answer was lost"
    );
    recording.counts.container_ids = vec!["a".into(), "b".into(), "c".into()];
    assert_eq!(
        check_signals(None, &recording).0,
        [""; 0],
        "a restarted operator may lose log lines"
    );
    let mut line = log_line(
        2,
        serde_json::json!({"message": "event published", "reason": "Blocked"}),
    );
    line.epoch = None;
    recording.lines.insert(line);
    assert!(check_signals(None, &recording).0[0].starts_with("V4"));
}

#[test]
fn events_must_name_gtids_and_spec_fields() {
    let errant = "1 event ErrantUnproven shop-1 has";
    assert!(general_violations(&format!("{errant} 3 transactions"))[0].starts_with("V5"));
    let gtids = "aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa:1-3. Its data is unchanged.";
    assert_eq!(general_violations(&format!("{errant} {gtids}")), [""; 0]);
    let put_back = "1 event SettingPutBack Reverted a manual change (sync_binlog is 0, not 1)";
    assert!(general_violations(put_back)[0].starts_with("V6"));
    let instead = format!("{put_back}; no field of the spec overrides it");
    assert_eq!(general_violations(&instead), [""; 0]);
}
