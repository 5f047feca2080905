//! Validates the GameDay and GameDayRun cases in `game_days/`.

#![allow(clippy::unwrap_used, reason = "a failed step ends the test")]

mod table;

use api::{GameDay, GameDayRun};
use serde_json::{Value, json};
use table::{Case, without_nulls};

/// The schema of each kind, with its cases.
fn kinds() -> [(Value, Vec<Case>); 2] {
    let [days, runs] = api::game_day_crds();
    let cases = table::cases("game_days");
    let (of_runs, of_days) = cases
        .into_iter()
        .partition(|case| case.documents[0]["kind"] == "GameDayRun");
    [
        (table::schema(&days), of_days),
        (table::schema(&runs), of_runs),
    ]
}

#[test]
fn a_good_game_day_is_accepted_and_a_bad_one_is_told_what_to_write() {
    for (schema, cases) in kinds() {
        assert!(cases.len() > 3);
        table::all_as_expected(&schema, &cases);
    }
}

/// The GameDay cases cover the template rules that both kinds share.
#[test]
fn every_rule_refuses_something_in_the_table() {
    let [days, mut runs] = kinds().map(|(schema, cases)| table::never_said(&schema, &cases));
    assert_eq!(days, Vec::<String>::new());
    runs.retain(|message| message.starts_with("a run"));
    assert_eq!(runs, Vec::<String>::new());
}

#[test]
fn every_game_day_in_the_table_can_be_read() {
    let [(_, days), (_, runs)] = kinds();
    for document in days.iter().flat_map(|case| &case.documents) {
        serde_json::from_value::<GameDay>(without_nulls(document)).unwrap();
    }
    for document in runs.iter().flat_map(|case| &case.documents) {
        serde_json::from_value::<GameDayRun>(without_nulls(document)).unwrap();
    }
}

#[test]
fn a_run_that_nobody_looked_at_says_so() {
    let [_, (runs, _)] = kinds();
    let status = &runs["properties"]["status"];
    assert_eq!(status["default"]["phase"], json!("Unseen"));
    let status = serde_json::from_value::<api::GameDayRunStatus>(status["default"].clone());
    assert_eq!(status.unwrap().phase, api::Phase::Unseen);
}
