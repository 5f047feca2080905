//! A GameDay creates each scheduled run once and enforces its history limit.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::Instant;

use super::controller_process::ControllerProcess;
use super::environment::{GROUP, NAMESPACE, TestEnvironment};
use super::runs::kill_drills;

fn create_game_day(world: &TestEnvironment) {
    world.api.put(
        GROUP,
        "gamedays",
        json!({
            "apiVersion": GROUP, "kind": "GameDay",
            "metadata": {"name": "weekly", "namespace": NAMESPACE},
            // Every ten minutes: simulating a week would be slow even in virtual time.
            "spec": {"schedule": "*/10 * * * *", "window": "5m", "historyLimit": {"passed": 2, "others": 1},
                "run": {"cluster": "shop", "steadyFor": "10s", "drills": kill_drills()}},
        }),
    );
}

/// No scheduled run would ever reveal the problem.
#[tokio::test(start_paused = true)]
async fn unscheduled_game_day_reports_refusal_promptly() {
    let world = TestEnvironment::start();
    create_game_day(&world);
    world.api.change("gamedays", "weekly", |day| {
        day["spec"]["schedule"] = Value::Null;
    });
    let _controller = ControllerProcess::start(&world, "gameday-0");
    let status_contains = |world: &TestEnvironment, text: &str| {
        let day = world.api.get("gamedays", NAMESPACE, "weekly").unwrap();
        day["status"]["why"]
            .as_str()
            .is_some_and(|reason| reason.contains(text))
    };
    let allowed = |world: &TestEnvironment| status_contains(world, "must be started manually");
    world.wait_until("a status", allowed).await;
    world.advance(Duration::from_mins(1)).await;
    let started = Instant::now();
    world.api.change("namespaces", NAMESPACE, |it| {
        it["metadata"]["labels"] = json!({});
    });
    let refused =
        |world: &TestEnvironment| status_contains(world, "refused. This namespace does not allow");
    world.wait_until("the reason", refused).await;
    assert!(started.elapsed() < Duration::from_secs(30));
}

fn run_names(world: &TestEnvironment) -> Vec<String> {
    let runs = world.api.all("gamedayruns");
    let names = runs
        .iter()
        .map(|run| run["metadata"]["name"].as_str().unwrap().to_owned());
    names.collect()
}

#[tokio::test(start_paused = true)]
async fn follows_schedule_across_leader_changes() {
    let world = TestEnvironment::start();
    create_game_day(&world);
    let mut controller = ControllerProcess::start(&world, "gameday-0");
    for number in 1..=4 {
        // A different controller process creates each run.
        world.advance(Duration::from_mins(10)).await;
        controller = ControllerProcess::start(&world, &format!("gameday-{number}"));
    }
    world
        .wait_until("the last run is over", |world| {
            run_names(world).iter().all(|run| world.is_finalized(run))
        })
        .await;
    world
        .wait_until("old runs are gone", |world| run_names(world).len() == 2)
        .await;
    let day = world.api.get("gamedays", NAMESPACE, "weekly").unwrap();
    assert_eq!(day["status"]["lastRun"]["verdict"], "Pass", "{day:#}");
    // One fault per scheduled time, regardless of the leader.
    let broken = world.cluster().injected.len();
    assert_eq!(broken, 4, "{:#?}", world.events());
    drop(controller);
}

#[tokio::test(start_paused = true)]
async fn unreadable_game_day_is_reported_and_affects_no_other() {
    let world = TestEnvironment::start();
    create_game_day(&world);
    let mut broken = world.api.get("gamedays", NAMESPACE, "weekly").unwrap();
    broken["metadata"] = json!({"name": "broken", "namespace": NAMESPACE});
    broken["spec"]["historyLimit"]["passed"] = json!(3_000_000_000_u64);
    world.api.put(GROUP, "gamedays", broken);
    let _controller = ControllerProcess::start(&world, "gameday-0");
    let is_reconciled = |world: &TestEnvironment| {
        let day = world.api.get("gamedays", NAMESPACE, "weekly").unwrap();
        let events = json!(world.api.all("events")).to_string();
        day["status"]["why"].is_string() && events.contains("cannot read GameDay broken")
    };
    world
        .wait_until("a status and an Event", is_reconciled)
        .await;
}
