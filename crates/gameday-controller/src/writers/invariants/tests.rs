//! Checks the result and message of each invariant when satisfied, violated and inconclusive.

use std::collections::BTreeSet;

use verify::{Answer, Attempt, Keeper, More, PROBE, Reading};

use super::*;

/// Builds writes 1, 2, 3, …, each acknowledged by the server with the corresponding letter.
fn history(servers: &str) -> Keeper {
    let mut keeper = Keeper::begin(None, None, 0).unwrap();
    for (id, server) in (1..).zip(servers.chars()) {
        let answer = Answer::Acknowledged {
            server: server.to_string(),
            gtid: None,
        };
        let attempt = Attempt {
            id,
            client: PROBE,
            started_micros: 10 * id,
            ended_micros: 10 * id + 5,
            answer,
            link: None,
        };
        keeper.keep(attempt, More::Later).unwrap();
    }
    keeper
}

fn copy(address: &str, standing: Standing, ids: &[u64]) -> Copy {
    Copy {
        address: address.to_owned(),
        standing,
        reading: Ok(Reading {
            server: address.to_owned(),
            executed: String::new(),
            checksum: None,
            ids: ids.iter().copied().collect::<BTreeSet<u64>>(),
            entries: Vec::new(),
        }),
        beyond: Ok(BTreeSet::new()),
    }
}

/// Returns one line per invariant.
fn told(servers: &str, changes: Option<u64>, copies: &[Copy]) -> Vec<String> {
    let history = history(servers).end().unwrap();
    lines(&found(&history, copies, changes, Writes::default()).invariants)
}

fn lines(all: &[Invariant]) -> Vec<String> {
    let line = |Invariant {
                    name, holds, why, ..
                }: &Invariant| match holds {
        Some(true) => format!("{name} holds: {why}"),
        Some(false) => format!("{name} is broken: {why}"),
        None => format!("{name} is not known: {why}"),
    };
    all.iter().map(line).collect()
}

fn three(ids: [&[u64]; 3]) -> [Copy; 3] {
    [
        copy("primary", Standing::Endpoint, ids[0]),
        copy("shop-0", Standing::CaughtUp, ids[1]),
        copy("shop-1", Standing::CaughtUp, ids[2]),
    ]
}

#[test]
fn a_cluster_that_kept_its_word() {
    let told = told("aab", Some(1), &three([&[1, 2, 3]; 3]));
    assert_eq!(
        told,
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
fn a_cluster_that_broke_every_promise() {
    let told = told("aba", Some(1), &three([&[1, 2, 9], &[1, 2, 9], &[1]]));
    assert_eq!(
        told,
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
fn what_could_not_be_read_proves_nothing() {
    let mut copies = three([&[1]; 3]);
    copies[2].reading = Err("no connection".to_owned());
    let told = told("a", None, &copies);
    assert_eq!(
        told,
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
fn what_a_killed_writer_wrote_down_is_still_held_against_the_cluster() {
    let killed = history("ab").history().clone();
    let told = lines(&found(&killed, &three([&[1]; 3]), None, Writes::default()).invariants);
    assert!(
        told[0].starts_with("NoAcknowledgedLost is broken: 1 of 2"),
        "{told:#?}"
    );
}

#[test]
fn a_row_that_an_instance_alone_has_is_a_disagreement_once_the_primary_said_so_again() {
    let agree = |beyond| {
        let mut copies = three([&[1], &[1], &[1, 2]]);
        copies[2].beyond = beyond;
        told("a", None, &copies).pop().unwrap()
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
    let history = history("a").end().unwrap();
    let result = found(&history, &three([&[1]; 3]), None, Writes::default());
    compat::assert_lines(
        "status/invariants.txt",
        result.invariants.iter().map(|invariant| &invariant.name),
    );
}
