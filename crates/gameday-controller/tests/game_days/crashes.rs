//! Crashes the controller before and after each side effect, then starts a replacement. No fault
//! may be repeated, unrecorded or left active.

use fake_api::border::Side;
use serde_json::Value;

use super::ground::World;
use super::life::Life;
use super::runs::{freeze, kill};

/// Excludes reads, which change nothing, and Lease updates, which belong to no run.
fn is_deed(call: &str) -> bool {
    let looks = ["GET ", "WATCH "];
    let is_look = looks.iter().any(|verb| call.starts_with(verb)) || call.ends_with(" Look");
    !is_look && !call.contains(" leases/")
}

struct End {
    verdict: Value,
    /// The side effects of the first controller process.
    calls: Vec<String>,
}

async fn run(drills: &Value, crash: Option<(usize, Side)>) -> End {
    let world = World::begin();
    let mut life = Life::begin(&world, "gameday-0");
    let border = life.border.clone();
    if let Some((deed, side)) = crash {
        border.crash_at_one_of(is_deed, deed, side);
    }
    world.run("weekly-1", drills);
    let is_over = |world: &World| border.is_over() || world.is_over("weekly-1");
    world.until("a crash or completion", is_over).await;
    if border.is_over() {
        life = Life::begin(&world, "gameday-1");
    }
    world
        .until("the run finishes", |world| world.is_over("weekly-1"))
        .await;
    drop(life);
    let cluster = world.cluster();
    assert_eq!(cluster.untold, Vec::<String>::new(), "{crash:?}");
    assert!(cluster.broken.len() <= 1, "{crash:?}: {:?}", cluster.broken);
    assert!(!cluster.is_broken() && !cluster.tables, "{crash:?}");
    End {
        verdict: world.status("weekly-1")["verdict"].clone(),
        calls: border
            .calls()
            .into_iter()
            .filter(|call| is_deed(call))
            .collect(),
    }
}

async fn dies_everywhere(drills: Value) {
    let whole = run(&drills, None).await;
    assert_eq!(whole.verdict, "Pass");
    println!("{:#?}", whole.calls);
    let mut verdicts = Vec::new();
    for deed in 0..whole.calls.len() {
        for side in [Side::Before, Side::After] {
            verdicts.push(run(&drills, Some((deed, side))).await.verdict);
        }
    }
    let count = |verdict: &str| verdicts.iter().filter(|one| **one == verdict).count();
    let (passed, aborted) = (count("Pass"), count("Aborted"));
    println!("{passed} passed, {aborted} aborted, of {}", verdicts.len());
    assert!(aborted > 5 && passed > 5, "{verdicts:?}");
}

#[tokio::test(start_paused = true)]
async fn a_controller_that_dies_while_it_kills_kills_once() {
    dies_everywhere(kill()).await;
}

#[tokio::test(start_paused = true)]
async fn a_controller_that_dies_while_something_is_frozen_leaves_nothing_frozen() {
    dies_everywhere(freeze()).await;
}
