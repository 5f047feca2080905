//! Validates the GameDay and GameDayRun cases in `game_days/`.

use crate::table;
use crate::table::{Case, without_nulls};
use api::{GameDay, GameDayRun};
use serde_json::{Value, json};

/// The schema of each kind, with its cases.
fn kinds() -> [(Value, Vec<Case>); 2] {
    let [days, runs] = api::game_day_crds();
    let cases = table::cases("game_days");
    let (run_cases, game_day_cases) = cases
        .into_iter()
        .partition(|case| case.documents[0]["kind"] == "GameDayRun");
    [
        (table::schema(&days), game_day_cases),
        (table::schema(&runs), run_cases),
    ]
}

#[test]
fn validation_matches_case_headers() {
    for (schema, cases) in kinds() {
        assert!(cases.len() > 3);
        table::assert_cases(&schema, &cases, |_| None);
    }
}

/// The GameDay cases cover the template rules that both kinds share.
#[test]
fn every_rule_has_a_rejected_case() {
    let [days, mut runs] =
        kinds().map(|(schema, cases)| table::uncovered_messages(&schema, &cases));
    assert_eq!(days, Vec::<String>::new());
    runs.retain(|message| message.starts_with("a run"));
    assert_eq!(runs, Vec::<String>::new());
}

#[test]
fn every_case_deserializes() {
    let [(_, days), (_, runs)] = kinds();
    for document in days.iter().flat_map(|case| &case.documents) {
        serde_json::from_value::<GameDay>(without_nulls(document)).unwrap();
    }
    for document in runs.iter().flat_map(|case| &case.documents) {
        serde_json::from_value::<GameDayRun>(without_nulls(document)).unwrap();
    }
}

#[test]
fn run_phase_defaults_to_unseen() {
    let [_, (runs, _)] = kinds();
    let status = &runs["properties"]["status"];
    assert_eq!(status["default"]["phase"], json!("Unseen"));
    let status = serde_json::from_value::<api::GameDayRunStatus>(status["default"].clone());
    assert_eq!(status.unwrap().phase, api::RunPhase::Unseen);
}
