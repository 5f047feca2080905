//! Manual runs, including the reproduction command in a finding.

#![allow(clippy::unwrap_used, reason = "test helpers panic on unexpected state")]

mod world;

use api::{GameDaySpec, Verdict};
use gameday::by_hand;
use jiff::{SignedDuration, Timestamp};
use serde_json::json;
use world::World;

/// The model's start time.
const MORNING: &str = "2026-01-06T01:00:00Z";

fn weekly() -> GameDaySpec {
    let kill = |name: &str| json!({"name": name, "scenario": "KillMysqld", "target": "Replica"});
    let run =
        json!({"cluster": "shop", "approval": "Manual", "drills": [kill("one"), kill("two")]});
    serde_json::from_value(json!({"run": run})).unwrap()
}

/// Returns each drill's target and the arguments of the command that repeats the last drill.
fn play(what: (Option<&str>, Option<i64>)) -> (Vec<String>, Vec<String>) {
    let run = by_hand("weekly", &weekly(), what, MORNING.parse().unwrap()).unwrap();
    let mut world = World::of(run);
    world.loses_a_write = Some(Timestamp::MAX);
    world.play();
    let status = world.status();
    let hit = status.drills.iter().map(|drill| &drill.faults[0].instance);
    let repeat = status.findings[0].repeat.clone().unwrap();
    let words = repeat.split(' ').map(str::to_owned);
    (hit.cloned().collect(), words.collect())
}

#[test]
fn a_drill_that_is_repeated_alone_hits_the_same_replica() {
    for seed in 1..4 {
        let (hit, command) = play((None, Some(seed)));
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
        assert_eq!((name, drill, hit.len()), ("weekly", "two", 2));
        let (again, same) = play((Some(drill), Some(seed.parse().unwrap())));
        assert_eq!(again, hit[1..]);
        assert_eq!(
            same, command,
            "the repeated run must report the same command"
        );
    }
}

/// A controller that starts days later must not inject faults.
#[test]
fn a_run_by_hand_has_the_window_of_its_game_day() {
    let now: Timestamp = MORNING.parse().unwrap();
    let run = by_hand("weekly", &weekly(), (None, None), now).unwrap();
    assert_eq!(
        run.end_by.as_ref().unwrap().0,
        now + SignedDuration::from_hours(1)
    );
    let mut world = World::of(run);
    world.now = now + SignedDuration::from_hours(72);
    world.play();
    assert_eq!(world.status().verdict, Some(Verdict::Refused));
}

#[test]
fn two_runs_within_a_minute_have_another_seed_unless_it_is_given() {
    let seed = |given, later: i64| {
        let now = MORNING.parse::<Timestamp>().unwrap() + SignedDuration::from_millis(later);
        by_hand("weekly", &weekly(), (None, given), now)
            .unwrap()
            .seed
    };
    assert_ne!(seed(None, 0), seed(None, 900));
    assert_eq!(seed(Some(7), 0), seed(Some(7), 900));
}

#[test]
fn a_drill_that_there_is_not_is_told_with_those_that_there_are() {
    let refused = by_hand("weekly", &weekly(), (Some("three"), None), Timestamp::MIN);
    let sentence = "GameDay weekly has no drill named three (available: one, two)";
    assert_eq!(refused.unwrap_err(), sentence);
}
