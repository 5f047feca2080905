//! Checks the result and message of each invariant when satisfied, violated and inconclusive.

use std::collections::BTreeSet;

use verify::{FlushMode, HistoryRecorder, PROBE_CLIENT, TableSnapshot, WriteAttempt, WriteOutcome};

use super::*;

/// Builds writes 1, 2, 3, …, each acknowledged by the server with the corresponding letter.
fn record_history(servers: &str) -> HistoryRecorder {
    let mut recorder = HistoryRecorder::start(None, None, 0).unwrap();
    for (id, server) in (1..).zip(servers.chars()) {
        let answer = WriteOutcome::Acknowledged {
            server: server.to_string(),
            gtid: None,
        };
        let attempt = WriteAttempt {
            id,
            client: PROBE_CLIENT,
            started_micros: 10 * id,
            ended_micros: 10 * id + 5,
            answer,
            link: None,
        };
        recorder.record(attempt, FlushMode::Immediate).unwrap();
    }
    recorder
}

fn server_rows(address: &str, catch_up_state: CatchUpState, ids: &[u64]) -> ServerReadResult {
    ServerReadResult {
        address: address.to_owned(),
        catch_up_state,
        snapshot: Ok(TableSnapshot {
            server: address.to_owned(),
            executed: String::new(),
            checksum: None,
            ids: ids.iter().copied().collect::<BTreeSet<u64>>(),
            entries: Vec::new(),
        }),
        extra_writes: Ok(BTreeSet::new()),
    }
}

/// Returns one line per invariant.
fn describe_results(
    servers: &str,
    changes: Option<u64>,
    copies: &[ServerReadResult],
) -> Vec<String> {
    let history = record_history(servers).finish().unwrap();
    format_invariants(
        &check_invariants(&history, copies, changes, WriteStatistics::default()).invariants,
    )
}

fn format_invariants(all: &[Invariant]) -> Vec<String> {
    let line = |Invariant {
                    name,
                    holds,
                    why: reason,
                    ..
                }: &Invariant| match holds {
        Some(true) => format!("{name} holds: {reason}"),
        Some(false) => format!("{name} is broken: {reason}"),
        None => format!("{name} is not known: {reason}"),
    };
    all.iter().map(line).collect()
}

fn cluster_rows(ids: [&[u64]; 3]) -> [ServerReadResult; 3] {
    [
        server_rows("primary", CatchUpState::Endpoint, ids[0]),
        server_rows("shop-0", CatchUpState::CaughtUp, ids[1]),
        server_rows("shop-1", CatchUpState::CaughtUp, ids[2]),
    ]
}

#[test]
fn all_invariants_hold() {
    let results = describe_results("aab", Some(1), &cluster_rows([&[1, 2, 3]; 3]));
    assert_eq!(
        results,
        [
            "NoAcknowledgedLost holds: All 3 acknowledged writes are present on all 2 \
             instances.",
            "NothingFromNowhere holds: Every row matches one of the 3 attempted writes.",
            "OneServerAtATime holds: No writes conflict, and 2 servers acknowledged writes in \
             sequence.",
            "InstancesAgree holds: All 2 instances have the same 3 rows as the primary.",
        ]
    );
}

#[test]
fn all_invariants_are_violated() {
    let results = describe_results(
        "aba",
        Some(1),
        &cluster_rows([&[1, 2, 9], &[1, 2, 9], &[1]]),
    );
    assert_eq!(
        results,
        [
            "NoAcknowledgedLost is broken: 2 of 3 acknowledged writes were lost. Example: write 2, acknowledged at 1970-01-01T00:00:00.000025Z by b; missing on shop-1; still on primary, shop-0",
            "NothingFromNowhere is broken: Found 1 rows that match no attempted write. Example \
             ID: 9",
            "OneServerAtATime is broken: The server acknowledging writes changed 2 times, but \
             the primary changed only 1 times.",
            "InstancesAgree is broken: Instance shop-1 lacks 2 rows that the primary has.",
        ]
    );
}

#[test]
fn unreadable_instance_is_inconclusive() {
    let mut copies = cluster_rows([&[1]; 3]);
    copies[2].snapshot = Err("no connection".to_owned());
    let results = describe_results("a", None, &copies);
    assert_eq!(
        results,
        [
            "NoAcknowledgedLost is not known: No loss was found among 1 acknowledged writes, \
             but verification is incomplete: shop-1: no connection",
            "NothingFromNowhere is not known: Verification is incomplete: shop-1: no connection",
            "OneServerAtATime is not known: No writes conflict, but the number of primary \
             changes is unknown.",
            "InstancesAgree is not known: Failed to verify shop-1: no connection",
        ]
    );
}

#[test]
fn unfinished_history_still_detects_loss() {
    let killed = record_history("ab").history().clone();
    let results = format_invariants(
        &check_invariants(
            &killed,
            &cluster_rows([&[1]; 3]),
            None,
            WriteStatistics::default(),
        )
        .invariants,
    );
    assert!(
        results[0].starts_with("NoAcknowledgedLost is broken: 1 of 2"),
        "{results:#?}"
    );
}

#[test]
fn extra_row_is_mismatch_only_after_primary_recheck() {
    let agree = |beyond| {
        let mut copies = cluster_rows([&[1], &[1], &[1, 2]]);
        copies[2].extra_writes = beyond;
        describe_results("a", None, &copies).pop().unwrap()
    };
    assert_eq!(
        agree(Ok([2].into())),
        "InstancesAgree is broken: Instance shop-1 has 1 rows that the primary lacks. Example \
         ID: 2"
    );
    assert_eq!(
        agree(Err("no connection".to_owned())),
        "InstancesAgree is not known: Instance shop-1 has extra rows, and rechecking them on \
         the primary failed: no connection"
    );
    let late = agree(Ok(BTreeSet::new()));
    assert!(late.starts_with("InstancesAgree holds"), "{late}");
}

#[test]
fn invariant_names_match_baseline() {
    let history = record_history("a").finish().unwrap();
    let result = check_invariants(
        &history,
        &cluster_rows([&[1]; 3]),
        None,
        WriteStatistics::default(),
    );
    compat::assert_lines(
        "status/invariants.txt",
        result.invariants.iter().map(|invariant| &invariant.name),
    );
}
