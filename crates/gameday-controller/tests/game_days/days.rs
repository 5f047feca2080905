//! A GameDay creates each scheduled run once and enforces its history limit.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::Instant;

use super::ground::{GROUP, NAMESPACE, World};
use super::life::Life;
use super::runs::kill;

fn weekly(world: &World) {
    world.api.put(
        GROUP,
        "gamedays",
        json!({
            "apiVersion": GROUP, "kind": "GameDay",
            "metadata": {"name": "weekly", "namespace": NAMESPACE},
            // Every ten minutes: simulating a week would be slow even in virtual time.
            "spec": {"schedule": "*/10 * * * *", "window": "5m", "historyLimit": {"passed": 2, "others": 1},
                "run": {"cluster": "shop", "steadyFor": "10s", "drills": kill()}},
        }),
    );
}

/// No scheduled run would ever reveal the problem.
#[tokio::test(start_paused = true)]
async fn a_game_day_without_a_schedule_says_soon_that_a_run_would_be_refused() {
    let world = World::begin();
    weekly(&world);
    world.api.change("gamedays", "weekly", |day| {
        day["spec"]["schedule"] = Value::Null;
    });
    let _life = Life::begin(&world, "gameday-0");
    let says = |world: &World, words: &str| {
        let day = world.api.get("gamedays", NAMESPACE, "weekly").unwrap();
        day["status"]["why"]
            .as_str()
            .is_some_and(|why| why.contains(words))
    };
    let allowed = |world: &World| says(world, "must be started manually");
    world.until("a status", allowed).await;
    world.pass(Duration::from_mins(1)).await;
    let begun = Instant::now();
    world.api.change("namespaces", NAMESPACE, |it| {
        it["metadata"]["labels"] = json!({});
    });
    let refused = |world: &World| says(world, "refused. This namespace does not allow");
    world.until("the reason", refused).await;
    assert!(begun.elapsed() < Duration::from_secs(30));
}

fn runs(world: &World) -> Vec<String> {
    let runs = world.api.all("gamedayruns");
    let names = runs
        .iter()
        .map(|run| run["metadata"]["name"].as_str().unwrap().to_owned());
    names.collect()
}

#[tokio::test(start_paused = true)]
async fn a_game_day_runs_by_its_schedule_whoever_leads() {
    let world = World::begin();
    weekly(&world);
    let mut life = Life::begin(&world, "gameday-0");
    for number in 1..=4 {
        // A different controller process creates each run.
        world.pass(Duration::from_mins(10)).await;
        life = Life::begin(&world, &format!("gameday-{number}"));
    }
    world
        .until("the last run is over", |world| {
            runs(world).iter().all(|run| world.is_over(run))
        })
        .await;
    world
        .until("old runs are gone", |world| runs(world).len() == 2)
        .await;
    let day = world.api.get("gamedays", NAMESPACE, "weekly").unwrap();
    assert_eq!(day["status"]["lastRun"]["verdict"], "Pass", "{day:#}");
    // One fault per scheduled time, regardless of the leader.
    let broken = world.cluster().broken.len();
    assert_eq!(broken, 4, "{:#?}", world.told());
    drop(life);
}
