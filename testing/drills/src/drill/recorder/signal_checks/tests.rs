//! Tests for the signal checks.

use super::super::tests::{event as happened, log_line, parse_recording};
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
    5.4 judged FailingOver
    5.5 told FailoverStarted shop-0 is left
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

fn general_violations(picture: &str) -> Vec<String> {
    check_signals(None, &parse_recording(picture)).0
}

#[test]
fn accepts_complete_signals() {
    let (amiss, spoken) = check_signals(Some(&FAILOVER), &parse_recording(FAILOVER_RECORDING));
    assert_eq!(amiss, [""; 0]);
    let cells = [
        "`FailingOver`",
        "`Healthy=False (Degraded)`",
        "`FailoverStarted`",
        "`katazuke_cluster_situation_seconds_total{situation=\"FailingOver\"}`",
        "`judged, situation=FailingOver`",
    ];
    let wanted = ObservedSignals {
        cells: cells.map(str::to_owned),
        seconds: Some(0.5),
    };
    assert_eq!(spoken, wanted);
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
    let picture =
        FAILOVER_RECORDING.replace("5.4 judged", "5.3 uncounted PrimaryUnclear\n5.4 judged");
    let (amiss, spoken) = check_signals(Some(&returns), &parse_recording(&picture));
    assert_eq!(amiss, [""; 0]);
    assert_eq!(spoken.cells[0], "`FailingOver`");
}

#[test]
fn reports_missing_signals() {
    let amiss = violations_without("judged");
    assert_eq!(amiss.len(), 2, "the line and the metric: {amiss:?}");
    assert!(violations_without("told")[0].contains("FailoverStarted"));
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
    let picture = "0 status Reconciled=True/AsWanted
        5 broken
        5.5 told SpecRefused there is a typo
        6 status Reconciled=False/SpecRefused
        6 counts katazuke_cluster_condition{namespace=\"drills\",cluster=\"shop\",condition=\"Reconciled\",status=\"False\"}";
    let (all, spoken) = check_signals(Some(&refuses), &parse_recording(picture));
    assert_eq!(all, [""; 0]);
    assert_eq!(spoken.cells[1], "`Reconciled=False (SpecRefused)`");
    for part in ["told", "=False/SpecRefused", "counts"] {
        let lines = picture.lines().filter(|line| !line.contains(part));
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
        10.4 judged FailingOver
        10.5 told FailoverStarted shop-0 is left
        11 status Healthy=False/Degraded";
    let mut heard = parse_recording(late);
    let said = check_signals(Some(&FAILOVER), &heard).0;
    assert!(said[0].contains("after 10.5 s"), "{said:?}");
    heard.counts.leader_times.retain(|at| *at > 6_000_000);
    assert_eq!(check_signals(Some(&FAILOVER), &heard).0, [""; 0]);
}

#[test]
fn rejection_needs_reason_and_metric() {
    let refused = "1 told OrderRefused shop-1 refused Follow (Errant): it has more";
    assert!(general_violations(refused)[0].starts_with("V2"));
    let counted = "katazuke_cluster_refusals_total{namespace=\"drills\",cluster=\"shop\",act=\"Follow\",gate=\"Errant\"}";
    assert_eq!(
        general_violations(&format!("{refused}\n1 counts {counted}")),
        [""; 0]
    );
    let unnamed = "1 told OrderRefused shop-1 refused Follow: it has more";
    assert!(general_violations(&format!("{unnamed}\n1 counts {counted}"))[0].starts_with("V2"));
}

#[test]
fn limits_event_rate_ignoring_numbers() {
    let told = |times: u64, apart: u64, words: fn(u64) -> String| {
        let lines = (0..times).map(|time| format!("{} told Blocked {}", time * apart, words(time)));
        general_violations(&lines.collect::<Vec<_>>().join("\n"))
    };
    let ticks = |time: u64| format!("it was silent for {time} ms");
    assert_eq!(told(8, 5, ticks), [""; 0]);
    assert!(told(9, 5, ticks)[0].starts_with("V3"));
    assert_eq!(told(9, 8, ticks), [""; 0]);
    assert_eq!(
        told(9, 5, |time| format!("shop-{time} is missing")),
        [""; 0]
    );
}

#[test]
fn event_needs_log_line_with_pass_id() {
    let mut heard = parse_recording("1 told Blocked it waits");
    heard.events.push(happened("Diverged", "nobody logged it"));
    assert_eq!(
        check_signals(None, &heard).0,
        ["V4: no log line for event Diverged on shop"]
    );
    let mut cut_off = heard.clone();
    let sent = serde_json::json!({
        "message": "cannot tell an event in time", "reason": "Diverged",
        "note": "nobody logged it", "name": "shop",
    });
    cut_off.lines.insert(log_line(2, sent));
    assert_eq!(
        check_signals(None, &cut_off).0,
        [""; 0],
        "its answer was lost"
    );
    heard.counts.container_ids = vec!["a".into(), "b".into(), "c".into()];
    assert_eq!(
        check_signals(None, &heard).0,
        [""; 0],
        "a restarted operator may lose log lines"
    );
    let mut line = log_line(
        2,
        serde_json::json!({"message": "told", "reason": "Blocked"}),
    );
    line.epoch = None;
    heard.lines.insert(line);
    assert!(check_signals(None, &heard).0[0].starts_with("V4"));
}

#[test]
fn events_must_name_gtids_and_spec_fields() {
    let errant = "1 told ErrantUnproven shop-1 has";
    assert!(general_violations(&format!("{errant} 3 transactions"))[0].starts_with("V5"));
    let gtids = "aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa:1-3: nothing proves that";
    assert_eq!(general_violations(&format!("{errant} {gtids}")), [""; 0]);
    let put_back = "1 told SettingPutBack sync_binlog is 0, not 1, and was put back";
    assert!(general_violations(put_back)[0].starts_with("V6"));
    let instead = format!("{put_back}; no field of the spec changes it");
    assert_eq!(general_violations(&instead), [""; 0]);
}
