//! Tests of the status conditions derived from a snapshot.

#![expect(clippy::unwrap_used, reason = "tests panic on failure")]

use katazuke_core::{conditions, judge, notation};

fn ready(third: &str) -> (Option<bool>, String) {
    ready_of("ackers=1/b", third)
}

fn ready_of(record: &str, third: &str) -> (Option<bool>, String) {
    let text = format!(
        "record: v=7 e=2 primary=0/a k=1 {record}\n\
         shop-0: running=a executed=a:1-10 writes k=1 end=2:500 role=primary\n\
         shop-1: running=b executed=a:1-10 reads from=a acks pos=2:500 role=replica\n\
         shop-2: {third}"
    );
    let observed = notation::observed(&text).unwrap();
    let conditions = conditions::conditions(&observed, &judge(&observed));
    let ready = conditions.into_iter().find(|c| c.kind == "Ready").unwrap();
    (ready.status, ready.message)
}

#[test]
fn a_cluster_stays_ready_when_an_acker_that_is_gone_leaves_the_acker_set() {
    assert_eq!(ready("silent=60s").0, Some(true));
    for joins in ["silent=60s never-served", "empty", "gated=c binlog=a:1-5"] {
        let (status, message) = ready(joins);
        assert_eq!(status, Some(false), "{joins}");
        assert!(message.starts_with("2 of 3 instances"), "{message}");
    }
}

#[test]
fn a_roll_out_is_over_when_the_last_instance_answers() {
    let of = |third| ready_of("ackers=1/b,2/c\nstatus: rolling-out", third).0;
    assert_eq!(of("silent=3s"), Some(false));
    let answers = "running=c executed=a:1-10 reads from=a acks pos=2:500 role=replica";
    assert_eq!(of(answers), Some(true));
}

#[test]
fn a_setting_that_drifted_is_a_condition_where_acknowledged_writes_rest_on_it() {
    for (drifts, status) in [(0, false), (1, false), (2, true), (9, true)] {
        let drift = |of: u32| {
            if of == drifts {
                "drift=sync_binlog/0/1"
            } else {
                ""
            }
        };
        let text = format!(
            "record: v=7 e=2 primary=0/a k=1 ackers=1/b\n\
             shop-0: running=a executed=a:1-10 writes k=1 end=2:500 role=primary {}\n\
             shop-1: running=b executed=a:1-10 reads from=a acks pos=2:500 role=replica {}\n\
             shop-2: running=c executed=a:1-10 reads from=a pos=2:500 role=replica {}",
            drift(0),
            drift(1),
            drift(2)
        );
        let observed = notation::observed(&text).unwrap();
        let conditions = conditions::conditions(&observed, &judge(&observed));
        let of = |kind: &str| conditions.iter().find(|c| c.kind == kind).unwrap();
        assert_eq!(of("Durable").status, Some(status), "{drifts}");
        let named = format!("shop-{drifts} was changed: sync_binlog is 0, not 1");
        let told = of("Durable").message.contains(&named);
        assert_eq!(told, !status, "{}", of("Durable").message);
        let healthy = of("Healthy");
        assert_eq!(
            healthy.message.contains(&named),
            drifts < 3,
            "{}",
            healthy.message
        );
    }
}

/// With wrong routing or a full volume, some clients may still succeed.
#[test]
fn what_may_or_may_not_serve_is_neither_called_available_nor_away() {
    for (waits, room, available) in [
        ("", "", Some(true)),
        ("writers: 0\nwaits: astray=0s", "", Some(true)),
        ("writers: 1,2\nwaits: astray=2s", "", Some(true)),
        ("writers: 1,2\nwaits: astray=3s", "", None),
        ("writers:\nwaits: astray=3s", "", None),
        ("writers: 1,+0\nwaits: astray=3s", "", Some(true)),
        ("", "full", None),
        ("", "waiters", Some(true)),
        ("", "waiters stalled", Some(false)),
    ] {
        let text = format!(
            "record: v=7 e=2 primary=0/a k=1 ackers=1/b,2/c\n{waits}\n\
             shop-0: running=a executed=a:1-10 writes k=1 end=2:500 role=primary {room}\n\
             shop-1: running=b executed=a:1-10 reads from=a acks pos=2:500 role=replica\n\
             shop-2: running=c executed=a:1-10 reads from=a acks pos=2:500 role=replica"
        );
        let observed = notation::observed(&text).unwrap();
        let conditions = conditions::conditions(&observed, &judge(&observed));
        let of = |kind: &str| conditions.iter().find(|c| c.kind == kind).unwrap().status;
        assert_eq!(of("Available"), available, "{text}");
        assert_eq!(of("Ready"), Some(available == Some(true)), "{text}");
    }
}

/// Status and reason of `Ready`, `Available` and `Durable`.
fn said(primary: &str, acker: &str) -> Vec<(Option<bool>, &'static str)> {
    let text = format!(
        "record: v=7 e=2 primary=0/a k=1 ackers=1/b,2/c\n\
         shop-0: {primary}\n\
         shop-1: running=b executed=a:1-10 reads from=a acks pos=2:500 role=replica {acker}\n\
         shop-2: running=c executed=a:1-10 reads from=a acks pos=2:500 role=replica {acker}"
    );
    let observed = notation::observed(&text).unwrap();
    let all = conditions::conditions(&observed, &judge(&observed));
    let asked = all
        .iter()
        .filter(|c| ["Ready", "Available", "Durable"].contains(&c.kind));
    asked.map(|c| (c.status, c.reason)).collect()
}

const SERVES: &str = "running=a executed=a:1-10 writes k=1 end=2:500 role=primary";

#[test]
fn a_primary_that_only_the_operator_does_not_hear_may_well_serve() {
    let unclear = (None, "PrimaryUnclear");
    let acknowledged = (Some(true), "Acknowledged");
    assert_eq!(said("silent=60s", ""), [unclear, unclear, acknowledged]);
}

#[test]
fn ackers_that_hear_nothing_while_commits_wait_acknowledge_nothing() {
    let waiters = format!("{SERVES} waiters");
    let available = |primary: &str, acker: &str| said(primary, acker)[1];
    let serves = (Some(true), "PrimaryServes");
    assert_eq!(available(SERVES, "source-silent=6s"), serves);
    assert_eq!(available(&waiters, "source-silent=1s"), serves);
    let waits = (Some(false), "WritesWaiting");
    assert_eq!(available(&waiters, "source-silent=6s"), waits);
}

#[test]
fn a_primary_that_acknowledges_alone_is_not_durable() {
    let alone = SERVES.replace("k=1 ", "");
    assert_eq!(said(SERVES, "")[2], (Some(true), "Acknowledged"));
    assert_eq!(said(&alone, "")[2], (Some(false), "DurabilityDegraded"));
}

/// A stalled replica volume or a merely slow primary volume does not affect availability.
#[test]
fn a_primary_whose_volume_hangs_is_not_available() {
    let with = |flush: &str| format!("{SERVES} flush={flush}");
    let serves = (Some(true), "PrimaryServes");
    assert_eq!(said(&with("999ms"), "flush=9s")[1], serves);
    let (ready, available) = ((Some(false), "NotServing"), (Some(false), "WritesWaiting"));
    assert_eq!(said(&with("1s"), "")[..2], [ready, available]);
}
