//! Crashes the controller before and after each side effect, then starts a replacement. No fault
//! may be repeated, unrecorded or left active.

use fake_api::crash::CrashTiming;
use serde_json::Value;

use super::controller_process::ControllerProcess;
use super::environment::TestEnvironment;
use super::runs::{freeze_drills, kill_drills};

/// Excludes reads, which change nothing, and Lease updates, which belong to no run.
fn is_side_effect(call: &str) -> bool {
    let reads = ["GET ", "WATCH "];
    let is_read = reads.iter().any(|verb| call.starts_with(verb)) || call.ends_with(" Look");
    !is_read && !call.contains(" leases/")
}

struct RunOutcome {
    verdict: Value,
    /// The side effects of the first controller process.
    calls: Vec<String>,
}

async fn run_with_crash(drills: &Value, crash: Option<(usize, CrashTiming)>) -> RunOutcome {
    let world = TestEnvironment::start();
    let mut controller = ControllerProcess::start(&world, "gameday-0");
    let border = controller.border.clone();
    if let Some((step, side)) = crash {
        border.crash_at_matching(is_side_effect, step, side);
    }
    world.create_run("weekly-1", drills);
    let is_over =
        |world: &TestEnvironment| border.is_terminated() || world.is_finalized("weekly-1");
    world.wait_until("a crash or completion", is_over).await;
    if border.is_terminated() {
        controller = ControllerProcess::start(&world, "gameday-1");
    }
    world
        .wait_until("the run finishes", |world| world.is_finalized("weekly-1"))
        .await;
    drop(controller);
    let cluster = world.cluster();
    assert_eq!(world.unrecorded(), Vec::<String>::new(), "{crash:?}");
    assert!(
        cluster.injected.len() <= 1,
        "{crash:?}: {:?}",
        cluster.injected
    );
    assert!(
        !cluster.has_active_fault() && !world.database().tables,
        "{crash:?}"
    );
    RunOutcome {
        verdict: world.status("weekly-1")["verdict"].clone(),
        calls: border
            .calls()
            .into_iter()
            .filter(|call| is_side_effect(call))
            .collect(),
    }
}

async fn crash_at_every_step(drills: Value) {
    let uninterrupted = run_with_crash(&drills, None).await;
    assert_eq!(uninterrupted.verdict, "Pass");
    println!("{:#?}", uninterrupted.calls);
    let mut verdicts = Vec::new();
    for step in 0..uninterrupted.calls.len() {
        for side in [CrashTiming::Before, CrashTiming::After] {
            verdicts.push(run_with_crash(&drills, Some((step, side))).await.verdict);
        }
    }
    let count = |verdict: &str| verdicts.iter().filter(|actual| **actual == verdict).count();
    let passed = count("Pass");
    let aborted = count("Aborted");
    println!("{passed} passed, {aborted} aborted, of {}", verdicts.len());
    assert!(aborted > 5 && passed > 5, "{verdicts:?}");
}

#[tokio::test(start_paused = true)]
async fn controller_crash_does_not_repeat_kill() {
    crash_at_every_step(kill_drills()).await;
}

#[tokio::test(start_paused = true)]
async fn controller_crash_leaves_no_instance_frozen() {
    crash_at_every_step(freeze_drills()).await;
}
