//! Tests for the signal checks.

use super::super::tests::{event as happened, heard, logged};
use super::*;

const FAILOVER: Voice = Voice::Says {
    situations: &[Situation::FailingOver],
    condition: Condition {
        kind: "Healthy",
        status: "False",
        reason: Some("Degraded"),
    },
    events: &["FailoverStarted"],
};
const HEARD: &str = "0 status Healthy=True/Healthy
    5 broken
    5.4 judged FailingOver
    5.5 told FailoverStarted shop-0 is left
    6 status Healthy=False/Degraded
    9 status Healthy=True/Healthy";

/// The violations after removing the lines that contain `part`.
fn without(part: &str) -> Vec<String> {
    let lines = HEARD.lines().filter(|line| !line.contains(part));
    let rest = lines.collect::<Vec<_>>().join("\n");
    assert_ne!(rest, HEARD);
    amiss(Some(&FAILOVER), &heard(&rest)).0
}

fn always(picture: &str) -> Vec<String> {
    amiss(None, &heard(picture)).0
}

#[test]
fn a_fault_is_heard_in_the_status_by_an_event_a_metric_and_a_line() {
    let (amiss, spoken) = amiss(Some(&FAILOVER), &heard(HEARD));
    assert_eq!(amiss, [""; 0]);
    let cells = [
        "`FailingOver`",
        "`Healthy=False (Degraded)`",
        "`FailoverStarted`",
        "`katazuke_cluster_situation_seconds_total{situation=\"FailingOver\"}`",
        "`judged, situation=FailingOver`",
    ];
    let wanted = Spoken {
        cells: cells.map(str::to_owned),
        seconds: Some(0.5),
    };
    assert_eq!(spoken, wanted);
}

#[test]
fn an_operator_that_begins_counts_only_what_it_knows() {
    let returns = Voice::Says {
        situations: &[],
        condition: Condition {
            kind: "Healthy",
            status: "False",
            reason: None,
        },
        events: &["FailoverStarted"],
    };
    let picture = HEARD.replace("5.4 judged", "5.3 uncounted PrimaryUnclear\n5.4 judged");
    let (amiss, spoken) = amiss(Some(&returns), &heard(&picture));
    assert_eq!(amiss, [""; 0]);
    assert_eq!(spoken.cells[0], "`FailingOver`");
}

#[test]
fn what_was_not_heard_is_named() {
    let amiss = without("judged");
    assert_eq!(amiss.len(), 2, "the line and the metric: {amiss:?}");
    assert!(without("told")[0].contains("FailoverStarted"));
    assert!(without("False/Degraded")[0].contains("Healthy=False (Degraded)"));
}

#[test]
fn what_is_refused_is_heard_of_a_cluster_that_is_well() {
    let refuses = Voice::Refuses {
        condition: Condition {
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
    let (all, spoken) = amiss(Some(&refuses), &heard(picture));
    assert_eq!(all, [""; 0]);
    assert_eq!(spoken.cells[1], "`Reconciled=False (SpecRefused)`");
    for part in ["told", "=False/SpecRefused", "counts"] {
        let lines = picture.lines().filter(|line| !line.contains(part));
        let rest = lines.collect::<Vec<_>>().join("\n");
        assert_eq!(amiss(Some(&refuses), &heard(&rest)).0.len(), 1, "{part}");
    }
}

#[test]
fn where_nothing_is_wrong_nothing_is_said() {
    let silent = Voice::Silent {
        because: "all is well",
    };
    let well = "0 status Healthy=True";
    assert_eq!(amiss(Some(&silent), &heard(well)).0, [""; 0]);
    assert!(amiss(Some(&silent), &heard(HEARD)).0[0].contains("all is well"));
}

#[test]
fn the_first_word_comes_within_two_cycles_of_an_operator_that_leads() {
    let late = "0 status Healthy=True/Healthy
        0 broken
        10.4 judged FailingOver
        10.5 told FailoverStarted shop-0 is left
        11 status Healthy=False/Degraded";
    let mut heard = heard(late);
    let said = amiss(Some(&FAILOVER), &heard).0;
    assert!(said[0].contains("after 10.5 s"), "{said:?}");
    heard.counts.led.retain(|at| *at > 6_000_000);
    assert_eq!(amiss(Some(&FAILOVER), &heard).0, [""; 0]);
}

#[test]
fn a_refusal_names_its_gate_and_is_counted_by_it() {
    let refused = "1 told OrderRefused shop-1 refused Follow (Errant): it has more";
    assert!(always(refused)[0].starts_with("V2"));
    let counted = "katazuke_cluster_refusals_total{namespace=\"drills\",cluster=\"shop\",act=\"Follow\",gate=\"Errant\"}";
    assert_eq!(always(&format!("{refused}\n1 counts {counted}")), [""; 0]);
    let unnamed = "1 told OrderRefused shop-1 refused Follow: it has more";
    assert!(always(&format!("{unnamed}\n1 counts {counted}"))[0].starts_with("V2"));
}

#[test]
fn words_that_tick_are_told_a_few_times_a_minute() {
    let told = |times: u64, apart: u64, words: fn(u64) -> String| {
        let lines = (0..times).map(|time| format!("{} told Blocked {}", time * apart, words(time)));
        always(&lines.collect::<Vec<_>>().join("\n"))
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
fn an_event_leads_to_its_pass() {
    let mut heard = heard("1 told Blocked it waits");
    heard.events.push(happened("Diverged", "nobody logged it"));
    assert_eq!(
        amiss(None, &heard).0,
        ["V4: no log line for event Diverged on shop"]
    );
    let mut cut_off = heard.clone();
    let sent = serde_json::json!({
        "message": "cannot tell an event in time", "reason": "Diverged",
        "note": "nobody logged it", "name": "shop",
    });
    cut_off.lines.insert(logged(2, sent));
    assert_eq!(amiss(None, &cut_off).0, [""; 0], "its answer was lost");
    heard.counts.lives = vec!["a".into(), "b".into(), "c".into()];
    assert_eq!(
        amiss(None, &heard).0,
        [""; 0],
        "a restarted operator may lose log lines"
    );
    let mut line = logged(
        2,
        serde_json::json!({"message": "told", "reason": "Blocked"}),
    );
    line.epoch = None;
    heard.lines.insert(line);
    assert!(amiss(None, &heard).0[0].starts_with("V4"));
}

#[test]
fn transactions_and_fields_are_named() {
    let errant = "1 told ErrantUnproven shop-1 has";
    assert!(always(&format!("{errant} 3 transactions"))[0].starts_with("V5"));
    let gtids = "aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa:1-3: nothing proves that";
    assert_eq!(always(&format!("{errant} {gtids}")), [""; 0]);
    let put_back = "1 told SettingPutBack sync_binlog is 0, not 1, and was put back";
    assert!(always(put_back)[0].starts_with("V6"));
    let instead = format!("{put_back}; no field of the spec changes it");
    assert_eq!(always(&instead), [""; 0]);
}
