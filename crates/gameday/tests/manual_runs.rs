//! Manual runs, including the reproduction command in a finding.

use crate::world::RunModel;
use api::{GameDaySpec, Verdict};
use gameday::manual_run_spec;
use jiff::{SignedDuration, Timestamp};
use serde_json::json;

/// The model's start time.
const START_TIME: &str = "2026-01-06T01:00:00Z";

fn weekly_spec() -> GameDaySpec {
    let kill = |name: &str| json!({"name": name, "scenario": "KillMysqld", "target": "Replica"});
    let run =
        json!({"cluster": "shop", "approval": "Manual", "drills": [kill("one"), kill("two")]});
    serde_json::from_value(json!({"run": run})).unwrap()
}

/// Returns each drill's target and the arguments of the command that repeats the last drill.
fn run_manually(selection: (Option<&str>, Option<i64>)) -> (Vec<String>, Vec<String>) {
    let (drill, seed) = selection;
    let now = START_TIME.parse().unwrap();
    let run = manual_run_spec("weekly", &weekly_spec(), drill, seed, now).unwrap();
    let mut world = RunModel::from_spec(run);
    world.lost_write_at = Some(Timestamp::MAX);
    world.run_to_completion();
    let status = world.status();
    let targets = status.drills.iter().map(|drill| &drill.faults[0].instance);
    let repeat = status.findings[0].repeat.clone().unwrap();
    let words = repeat.split(' ').map(str::to_owned);
    (targets.cloned().collect(), words.collect())
}

#[test]
fn repeated_drill_targets_same_replica() {
    for seed in 1..4 {
        let (targets, command) = run_manually((None, Some(seed)));
        let [
            ..,
            name,
            "--drill",
            drill,
            "--seed",
            seed,
            "--namespace",
            "db",
        ] = command.iter().map(String::as_str).collect::<Vec<_>>()[..]
        else {
            panic!("{command:?}")
        };
        assert_eq!((name, drill, targets.len()), ("weekly", "two", 2));
        let (again, same) = run_manually((Some(drill), Some(seed.parse().unwrap())));
        assert_eq!(again, targets[1..]);
        assert_eq!(
            same, command,
            "the repeated run must report the same command"
        );
    }
}

/// A controller that starts days later must not inject faults.
#[test]
fn manual_run_uses_game_day_window() {
    let now: Timestamp = START_TIME.parse().unwrap();
    let run = manual_run_spec("weekly", &weekly_spec(), None, None, now).unwrap();
    assert_eq!(
        run.end_by.as_ref().unwrap().0,
        now + SignedDuration::from_hours(1)
    );
    let mut world = RunModel::from_spec(run);
    world.cluster.now = now + SignedDuration::from_hours(72);
    world.run_to_completion();
    assert_eq!(world.status().verdict, Some(Verdict::Refused));
}

#[test]
fn manual_runs_get_distinct_default_seeds() {
    let seed = |given, later: i64| {
        let now = START_TIME.parse::<Timestamp>().unwrap() + SignedDuration::from_millis(later);
        manual_run_spec("weekly", &weekly_spec(), None, given, now)
            .unwrap()
            .seed
    };
    assert_ne!(seed(None, 0), seed(None, 900));
    assert_eq!(seed(Some(7), 0), seed(Some(7), 900));
}

#[test]
fn unknown_drill_error_lists_available_drills() {
    let refused = manual_run_spec(
        "weekly",
        &weekly_spec(),
        Some("three"),
        None,
        Timestamp::MIN,
    );
    let message = "GameDay weekly has no drill named three (available: one, two)";
    assert_eq!(refused.unwrap_err(), message);
}
