//! Complete runs, checked through their events and reports.

use std::time::Duration;

use fake_api::fault::Fault;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::ground::{NAMESPACE, World};
use super::life::Life;

pub(crate) fn kill() -> Value {
    json!([{"name": "kill", "scenario": "KillMysqld", "target": "Primary"}])
}

pub(crate) fn freeze() -> Value {
    json!([{"name": "freeze", "scenario": "FreezeMysqld", "lasts": "2m"}])
}

#[tokio::test(start_paused = true)]
async fn a_run_breaks_what_it_says_and_reports_what_came_of_it() {
    let world = World::begin();
    let _life = Life::begin(&world, "gameday-0");
    let drills = json!([
        {"name": "restart", "scenario": "RestartEveryServer"},
        {"name": "kill", "scenario": "KillMysqld", "target": "Primary"},
        {"name": "freeze", "scenario": "FreezeMysqld", "lasts": "30s"},
    ]);
    world.run("weekly-1", &drills);
    world
        .until("the run finishes", |world| world.is_over("weekly-1"))
        .await;
    let status = world.status("weekly-1");
    assert_eq!(status["verdict"], "Pass", "{status:#}");
    let (broken, untold, tables) = {
        let cluster = world.cluster();
        (
            cluster.broken.clone(),
            cluster.untold.clone(),
            cluster.tables,
        )
    };
    assert_eq!(
        broken,
        [
            "delete shop-1",
            "delete shop-2",
            "delete shop-0",
            "Kill shop-1",
            "Freeze { seconds: 30 } shop-0",
        ]
    );
    assert_eq!((untold, tables), (Vec::<String>::new(), false));
    assert_eq!(
        world.told(),
        [
            "weekly-1 RunStarted: The run started and is waiting for a stable cluster.",
            "shop DrillStarted: Game day run weekly-1: Drill restart is injecting fault RestartEveryServer into shop-1.",
            "weekly-1 DrillStarted: Drill restart is injecting fault RestartEveryServer into shop-1.",
            "shop DrillStarted: Game day run weekly-1: Drill restart is injecting fault RestartEveryServer into shop-2.",
            "weekly-1 DrillStarted: Drill restart is injecting fault RestartEveryServer into shop-2.",
            "shop DrillStarted: Game day run weekly-1: Drill restart is injecting fault RestartEveryServer into shop-0.",
            "weekly-1 DrillStarted: Drill restart is injecting fault RestartEveryServer into shop-0.",
            "weekly-1 DrillPassed: Drill restart passed.",
            "shop DrillStarted: Game day run weekly-1: Drill kill is injecting fault KillMysqld into shop-1.",
            "weekly-1 DrillStarted: Drill kill is injecting fault KillMysqld into shop-1.",
            "weekly-1 DrillPassed: Drill kill passed.",
            "shop DrillStarted: Game day run weekly-1: Drill freeze is injecting fault FreezeMysqld into shop-0.",
            "weekly-1 DrillStarted: Drill freeze is injecting fault FreezeMysqld into shop-0.",
            "weekly-1 DrillPassed: Drill freeze passed.",
            "weekly-1 RunPassed: All drills passed.",
        ]
    );
    let report = || world.api.get("configmaps", NAMESPACE, "weekly-1-report");
    world.until("the report", |_| report().is_some()).await;
    let report = report().unwrap();
    assert_eq!(report["metadata"]["ownerReferences"][0]["name"], "weekly-1");
    let page = report["data"]["report.md"].as_str().unwrap();
    assert!(page.starts_with("# weekly-1: Pass\n"), "{page}");
}

#[tokio::test(start_paused = true)]
async fn what_does_not_bite_is_no_pass() {
    let world = World::begin();
    let _life = Life::begin(&world, "gameday-0");
    world.cluster().never_bites = true;
    world.run("weekly-1", &kill());
    world
        .until("the run finishes", |world| world.is_over("weekly-1"))
        .await;
    let status = world.status("weekly-1");
    assert_eq!(status["verdict"], "Invalid");
    assert_eq!(
        status["why"],
        "Drill kill is inconclusive: its fault had no effect on shop-0."
    );
}

/// The drill passes at first, but downtime counts against it until the next drill.
#[tokio::test(start_paused = true)]
async fn writes_that_are_away_after_a_drill_fail_the_run() {
    let world = World::begin();
    let _life = Life::begin(&world, "gameday-0");
    let drills = json!([
        {"name": "kill", "scenario": "KillMysqld", "target": "Primary"},
        {"name": "again", "scenario": "KillMysqld", "target": "Primary"},
    ]);
    world.run("weekly-1", &drills);
    world.api.change("gamedayruns", "weekly-1", |run| {
        run["spec"]["run"]["steadyFor"] = json!("1m");
    });
    let passed = |world: &World| world.status("weekly-1")["drills"][0]["verdict"] == "Pass";
    world.until("the first drill is over", passed).await;
    for server in &mut world.cluster().servers {
        server.back_at = Instant::now() + Duration::from_mins(25);
    }
    world
        .until("the run finishes", |world| world.is_over("weekly-1"))
        .await;
    let status = world.status("weekly-1");
    assert_eq!(status["verdict"], "Fail", "{status:#}");
    assert_eq!(status["findings"][0]["drill"], "kill");
    assert_eq!(world.cluster().broken.len(), 1);
}

/// Verification must skip the removed fourth instance.
#[tokio::test(start_paused = true)]
async fn a_cluster_that_is_scaled_down_between_drills_is_compared_as_it_is() {
    let world = World::begin();
    world.scale(4);
    let _life = Life::begin(&world, "gameday-0");
    let drills = json!([
        {"name": "kill", "scenario": "KillMysqld", "target": "Primary"},
        {"name": "again", "scenario": "KillMysqld", "target": "Primary"},
    ]);
    world.run("weekly-1", &drills);
    let passed = |world: &World| world.status("weekly-1")["drills"][0]["verdict"] == "Pass";
    world.until("the first drill is over", passed).await;
    world.scale(3);
    world
        .until("the run finishes", |world| world.is_over("weekly-1"))
        .await;
    let status = world.status("weekly-1");
    assert_eq!(status["verdict"], "Pass", "{status:#}");
    assert_eq!(world.cluster().broken.len(), 2);
}

#[tokio::test(start_paused = true)]
async fn an_eviction_that_a_budget_refuses_is_told_and_tried_again() {
    let world = World::begin();
    let _life = Life::begin(&world, "gameday-0");
    let mut refused = 0;
    world.api.set_faults(Some(Box::new(move |call| {
        let evicts = call.plural == "pods" && call.method.as_str() == "POST";
        refused += u32::from(evicts);
        (evicts && refused <= 3).then_some(Fault::Refuse(429))
    })));
    let evict = json!([{"name": "evict", "scenario": "EvictPod", "target": "Replica"}]);
    world.run("weekly-1", &evict);
    world
        .until("the run finishes", |world| world.is_over("weekly-1"))
        .await;
    assert_eq!(world.status("weekly-1")["verdict"], "Pass");
    assert_eq!(world.cluster().broken, ["delete shop-2"]);
    let told = world.told();
    let refusal = "weekly-1 FaultRefused: The eviction was rejected and will be retried: failed to evict Pod shop-2: refused by the test";
    assert!(told.iter().any(|line| line == refusal), "{told:#?}");
}

#[tokio::test(start_paused = true)]
async fn two_runs_for_one_cluster_are_one_after_the_other() {
    let world = World::begin();
    world.run("one", &freeze());
    world.run("two", &kill());
    let _life = Life::begin(&world, "gameday-0");
    let begun = |run: &Value| !run["startedAt"].is_null();
    world
        .until("the second begins", |world| begun(&world.status("two")))
        .await;
    assert_eq!(world.status("one")["phase"], "Finished");
    world
        .until("the run finishes", |world| world.is_over("two"))
        .await;
    let broken = world.cluster().broken.clone();
    assert_eq!(broken, ["Freeze { seconds: 120 } shop-0", "Kill shop-1"]);
}

#[tokio::test(start_paused = true)]
async fn nobody_waits_for_a_run_that_waits_for_approval() {
    let world = World::begin();
    world.run("asks", &kill());
    world.api.change("gamedayruns", "asks", |run| {
        run["spec"]["run"]["approval"] = json!("Manual");
    });
    let _life = Life::begin(&world, "gameday-0");
    let waits = |world: &World| world.status("asks")["phase"] == "Waiting";
    world.until("the first waits", waits).await;
    world.run("goes", &kill());
    world
        .until("the run finishes", |world| world.is_over("goes"))
        .await;
    assert_eq!(world.status("goes")["verdict"], "Pass");
    assert!(waits(&world));
}

#[tokio::test(start_paused = true)]
async fn a_run_that_cannot_go_on_says_so_and_stops_no_other() {
    let world = World::begin();
    let _life = Life::begin(&world, "gameday-0");
    // Another cluster, with an invalid game day certificate.
    world.api.put(
        super::ground::GROUP,
        "mysqlclusters",
        json!({
            "apiVersion": super::ground::GROUP, "kind": "MySQLCluster",
            "metadata": {"name": "mall", "namespace": NAMESPACE},
            "spec": {"image": "mysql:9.7", "storage": {"size": "1Gi"}},
        }),
    );
    world.api.put(
        "v1",
        "secrets",
        json!({
            "apiVersion": "v1", "kind": "Secret", "metadata": {"name": "mall-gameday", "namespace": NAMESPACE},
        }),
    );
    world.run("bad", &kill());
    world.api.change("gamedayruns", "bad", |run| {
        run["spec"]["run"]["cluster"] = json!("mall");
    });
    world.run("good", &kill());
    world
        .until("the run finishes", |world| world.is_over("good"))
        .await;
    assert_eq!(world.status("good")["verdict"], "Pass");
    let told = world.told();
    let told = told.iter().filter(|line| line.starts_with("bad "));
    assert_eq!(
        told.collect::<Vec<_>>(),
        [
            "bad PassFailed: Reconciliation failed and will be retried: invalid certificate in Secret mall-gameday: failed to configure TLS: no items found"
        ]
    );
}
