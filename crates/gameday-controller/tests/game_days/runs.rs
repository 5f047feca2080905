//! Complete runs, checked through their events and reports.

use std::time::Duration;

use api::GameDayRunStatus;
use fake_api::fault::Fault;
use serde_json::{Value, json};

use super::controller_process::ControllerProcess;
use super::environment::{NAMESPACE, TestEnvironment};

pub(crate) fn kill_drills() -> Value {
    json!([{"name": "kill", "scenario": "KillMysqld", "target": "Primary"}])
}

pub(crate) fn freeze_drills() -> Value {
    json!([{"name": "freeze", "scenario": "FreezeMysqld", "lasts": "2m"}])
}

#[tokio::test(start_paused = true)]
async fn run_injects_faults_and_reports_results() {
    let world = TestEnvironment::start();
    let _controller = ControllerProcess::start(&world, "gameday-0");
    let drills = json!([
        {"name": "restart", "scenario": "RestartEveryServer"},
        {"name": "kill", "scenario": "KillMysqld", "target": "Primary"},
        {"name": "freeze", "scenario": "FreezeMysqld", "lasts": "30s"},
    ]);
    world.create_run("weekly-1", &drills);
    world
        .wait_until("the run finishes", |world| world.is_finalized("weekly-1"))
        .await;
    let status = world.status("weekly-1");
    assert_eq!(status["verdict"], "Pass", "{status:#}");
    assert_eq!(
        world.cluster().injected,
        [
            "delete shop-1",
            "delete shop-2",
            "delete shop-0",
            "Kill shop-1",
            "Freeze { seconds: 30 } shop-0",
        ]
    );
    assert_eq!(world.unrecorded(), Vec::<String>::new());
    assert!(!world.database().tables);
    assert_eq!(
        world.events(),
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
    world.wait_until("the report", |_| report().is_some()).await;
    let report = report().unwrap();
    assert_eq!(report["metadata"]["ownerReferences"][0]["name"], "weekly-1");
    let page = report["data"]["report.md"].as_str().unwrap();
    assert!(page.starts_with("# weekly-1: Pass\n"), "{page}");
}

#[tokio::test(start_paused = true)]
async fn run_records_write_series_with_its_last_status_update() {
    let world = TestEnvironment::start();
    let _controller = ControllerProcess::start(&world, "gameday-0");
    world.create_run("weekly-1", &kill_drills());
    let has_failed_over =
        |world: &TestEnvironment| world.status("weekly-1")["drills"][0]["promotedAt"].is_string();
    world.wait_until("a new primary", has_failed_over).await;
    for server in &mut world.cluster().servers {
        server.available_at = world.shared.now() + Duration::from_secs(3);
    }
    let is_finished = |world: &TestEnvironment| {
        let status = world.status("weekly-1");
        let is_finished = status["phase"] == "Finished";
        assert_eq!(status["writeSeries"].is_object(), is_finished, "{status:#}");
        is_finished
    };
    world.wait_until("the run finishes", is_finished).await;
    let status: GameDayRunStatus = serde_json::from_value(world.status("weekly-1")).unwrap();
    let (writes, series) = (status.writes.unwrap(), status.write_series.unwrap());
    assert_eq!(
        [&series.acknowledged, &series.unacknowledged].map(|it| it.iter().sum::<u64>()),
        [writes.acknowledged, writes.unknown]
    );
    let [stall] = series.stalls[..] else {
        panic!("expected one stall: {series:?}");
    };
    assert_eq!(
        stall.until_milliseconds - stall.from_milliseconds,
        writes.unavailable_milliseconds
    );
    assert!(writes.unavailable_milliseconds >= 3000, "{writes:?}");
    assert_eq!(series.primary_changes_milliseconds.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn ineffective_fault_makes_run_invalid() {
    let world = TestEnvironment::start();
    let _controller = ControllerProcess::start(&world, "gameday-0");
    world.cluster().ignores_faults = true;
    world.create_run("weekly-1", &kill_drills());
    world
        .wait_until("the run finishes", |world| world.is_finalized("weekly-1"))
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
async fn write_downtime_after_drill_fails_run() {
    let world = TestEnvironment::start();
    let _controller = ControllerProcess::start(&world, "gameday-0");
    let drills = json!([
        {"name": "kill", "scenario": "KillMysqld", "target": "Primary"},
        {"name": "again", "scenario": "KillMysqld", "target": "Primary"},
    ]);
    world.create_run("weekly-1", &drills);
    world.api.change("gamedayruns", "weekly-1", |run| {
        run["spec"]["run"]["steadyFor"] = json!("1m");
    });
    let passed =
        |world: &TestEnvironment| world.status("weekly-1")["drills"][0]["verdict"] == "Pass";
    world.wait_until("the first drill is over", passed).await;
    for server in &mut world.cluster().servers {
        server.available_at = world.shared.now() + Duration::from_mins(25);
    }
    world
        .wait_until("the run finishes", |world| world.is_finalized("weekly-1"))
        .await;
    let status = world.status("weekly-1");
    assert_eq!(status["verdict"], "Fail", "{status:#}");
    assert_eq!(status["findings"][0]["drill"], "kill");
    assert_eq!(world.cluster().injected.len(), 1);
}

/// Verification must skip the removed fourth instance.
#[tokio::test(start_paused = true)]
async fn verification_skips_scaled_down_instance() {
    let world = TestEnvironment::start();
    world.scale(4);
    let _controller = ControllerProcess::start(&world, "gameday-0");
    let drills = json!([
        {"name": "kill", "scenario": "KillMysqld", "target": "Primary"},
        {"name": "again", "scenario": "KillMysqld", "target": "Primary"},
    ]);
    world.create_run("weekly-1", &drills);
    let passed =
        |world: &TestEnvironment| world.status("weekly-1")["drills"][0]["verdict"] == "Pass";
    world.wait_until("the first drill is over", passed).await;
    world.scale(3);
    world
        .wait_until("the run finishes", |world| world.is_finalized("weekly-1"))
        .await;
    let status = world.status("weekly-1");
    assert_eq!(status["verdict"], "Pass", "{status:#}");
    assert_eq!(world.cluster().injected.len(), 2);
}

#[tokio::test(start_paused = true)]
async fn rejected_eviction_is_reported_and_retried() {
    let world = TestEnvironment::start();
    let _controller = ControllerProcess::start(&world, "gameday-0");
    let mut refused = 0;
    world.api.set_faults(Some(Box::new(move |call| {
        let evicts = call.plural == "pods" && call.method.as_str() == "POST";
        refused += u32::from(evicts);
        (evicts && refused <= 3).then_some(Fault::Reject(429))
    })));
    let evict = json!([{"name": "evict", "scenario": "EvictPod", "target": "Replica"}]);
    world.create_run("weekly-1", &evict);
    world
        .wait_until("the run finishes", |world| world.is_finalized("weekly-1"))
        .await;
    assert_eq!(world.status("weekly-1")["verdict"], "Pass");
    assert_eq!(world.cluster().injected, ["delete shop-2"]);
    let events = world.events();
    let refusal = "weekly-1 FaultRefused: The eviction was rejected and will be retried: failed to evict Pod shop-2: refused by the test";
    assert!(events.iter().any(|line| line == refusal), "{events:#?}");
}

#[tokio::test(start_paused = true)]
async fn runs_on_one_cluster_are_sequential() {
    let world = TestEnvironment::start();
    world.create_run("one", &freeze_drills());
    world.create_run("two", &kill_drills());
    let _controller = ControllerProcess::start(&world, "gameday-0");
    let started = |run: &Value| !run["startedAt"].is_null();
    world
        .wait_until("the second begins", |world| started(&world.status("two")))
        .await;
    assert_eq!(world.status("one")["phase"], "Finished");
    world
        .wait_until("the run finishes", |world| world.is_finalized("two"))
        .await;
    let injected = world.cluster().injected.clone();
    assert_eq!(injected, ["Freeze { seconds: 120 } shop-0", "Kill shop-1"]);
}

#[tokio::test(start_paused = true)]
async fn unapproved_run_does_not_block_others() {
    let world = TestEnvironment::start();
    world.create_run("asks", &kill_drills());
    world.api.change("gamedayruns", "asks", |run| {
        run["spec"]["run"]["approval"] = json!("Manual");
    });
    let _controller = ControllerProcess::start(&world, "gameday-0");
    let waits = |world: &TestEnvironment| world.status("asks")["phase"] == "Waiting";
    world.wait_until("the first waits", waits).await;
    world.create_run("goes", &kill_drills());
    world
        .wait_until("the run finishes", |world| world.is_finalized("goes"))
        .await;
    assert_eq!(world.status("goes")["verdict"], "Pass");
    assert!(waits(&world));
}

#[tokio::test(start_paused = true)]
async fn reconcile_error_is_reported_and_isolated() {
    let world = TestEnvironment::start();
    let _controller = ControllerProcess::start(&world, "gameday-0");
    // Another cluster, with an invalid game day certificate.
    world.api.put(
        super::environment::GROUP,
        "mysqlclusters",
        json!({
            "apiVersion": super::environment::GROUP, "kind": "MySQLCluster",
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
    world.create_run("bad", &kill_drills());
    world.api.change("gamedayruns", "bad", |run| {
        run["spec"]["run"]["cluster"] = json!("mall");
    });
    world.create_run("good", &kill_drills());
    world
        .wait_until("the run finishes", |world| world.is_finalized("good"))
        .await;
    assert_eq!(world.status("good")["verdict"], "Pass");
    let events = world.events();
    let events = events.iter().filter(|line| line.starts_with("bad "));
    assert_eq!(
        events.collect::<Vec<_>>(),
        [
            "bad PassFailed: Reconciliation failed and will be retried: invalid certificate in Secret mall-gameday: failed to configure TLS: no items found"
        ]
    );
}
