//! Operator fault tests, with a fake operator that exchanges faults through its ConfigMap. Some
//! faults keep it from recreating Pods.

use std::time::Duration;

use fake_api::FakeApi;
use gameday_model::{ClusterModel, START_TIME};
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use manifests::OPERATOR_SERVICE_ACCOUNT;
use serde_json::{Value, json};
use tokio::time::Instant;
use wire::operator_fault::{ALLOWED_KEY, CONFIG_MAP, REQUEST_KEY, STATUS_KEY};
use wire::{FaultInjection, OperatorFault};

use super::controller_process::ControllerProcess;
use super::environment::{SharedState, TestEnvironment};

/// Enables operator faults for the cluster.
pub(crate) fn allow_operator_faults(api: &FakeApi) {
    let map = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "data": {ALLOWED_KEY: "db/mall\ndb/shop\n"},
        "metadata": {"name": CONFIG_MAP, "namespace": "ops"},
    });
    api.put("v1", "configmaps", map);
    let lease = json!({
        "apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
        "metadata": {"name": OPERATOR_SERVICE_ACCOUNT, "namespace": "ops"},
        "spec": {"holderIdentity": "operator-0"},
    });
    api.put("coordination.k8s.io/v1", "leases", lease);
}

/// Renews the Lease every five seconds unless a fault prevents it, polls for a fault request and
/// publishes the fault status.
pub(crate) fn simulate_operator(shared: &SharedState, cluster: &mut ClusterModel) {
    let api = &shared.api;
    let second = cluster.now.as_second();
    if cluster.operator.can_write() && (second - START_TIME.as_second()) % 5 == 0 {
        let now = Timestamp::from_second(second).unwrap();
        api.change("leases", OPERATOR_SERVICE_ACCOUNT, |lease| {
            lease["spec"]["renewTime"] = json!(MicroTime(now));
        });
    }
    let request = fault_request(api);
    if let Some(started) = cluster.operator.poll(request.as_ref(), cluster.now) {
        shared.check_recorded("operator", &started.server, None);
        cluster.injected.push(format!("{:?}", started.fault));
    }
    api.change("configmaps", CONFIG_MAP, |map| {
        map["data"][STATUS_KEY] = json!(json!(cluster.operator.fault_status()).to_string());
    });
}

fn fault_request(api: &FakeApi) -> Option<FaultInjection<OperatorFault>> {
    let map = api.get("configmaps", "ops", CONFIG_MAP)?;
    let request = map["data"][REQUEST_KEY].as_str()?;
    Some(serde_json::from_str(request).unwrap())
}

#[tokio::test(start_paused = true)]
async fn operator_faults_also_delete_replica_pod() {
    let world = TestEnvironment::start();
    let _controller = ControllerProcess::start(&world, "gameday-0");
    let drills = json!([
        {"name": "fail", "scenario": "FailApi", "lasts": "30s"},
        {"name": "slow", "scenario": "SlowApi", "lasts": "30s"},
        {"name": "conflict", "scenario": "ConflictApi", "lasts": "30s"},
        {"name": "crash", "scenario": "CrashOperator"},
        {"name": "lease", "scenario": "LoseLease"},
    ]);
    world.create_run("weekly-1", &drills);
    world
        .wait_until("the run finishes", |world| world.is_finalized("weekly-1"))
        .await;
    let status = world.status("weekly-1");
    assert_eq!(status["verdict"], "Pass", "{status:#}");
    assert!(
        fault_request(&world.api).is_none(),
        "nothing is asked any more"
    );
    assert_eq!(world.unrecorded(), Vec::<String>::new());
    assert_eq!(
        world.cluster().injected,
        [
            "FailApi { seconds: 30 }",
            "delete shop-2",
            "SlowApi { seconds: 30 }",
            "delete shop-1",
            "ConflictApi { seconds: 30 }",
            "delete shop-2",
            "CrashAfterWrite",
            "delete shop-1",
            "LoseLease",
            "delete shop-2",
        ]
    );
}

#[tokio::test(start_paused = true)]
async fn deleting_run_reverts_operator_fault() {
    let world = TestEnvironment::start();
    let _controller = ControllerProcess::start(&world, "gameday-0");
    let drills = json!([{"name": "fail", "scenario": "FailApi", "lasts": "2m"}]);
    world.create_run("weekly-1", &drills);
    let is_broken = |world: &TestEnvironment| world.cluster().operator.active.is_some();
    world.wait_until("a fault", is_broken).await;
    let started = Instant::now();
    world.api.delete("gamedayruns", "weekly-1");
    let is_gone = |world: &TestEnvironment| world.status("weekly-1").is_null();
    world.wait_until("the run is deleted", is_gone).await;
    assert!(!is_broken(&world) && started.elapsed() < Duration::from_secs(30));
}

/// Starts an operator fault, then removes the run's finalizer and deletes it.
async fn force_delete_during_fault(fail: &Value) -> (TestEnvironment, ControllerProcess) {
    let world = TestEnvironment::start();
    let controller = ControllerProcess::start(&world, "gameday-0");
    world.create_run("weekly-1", fail);
    let is_broken = |world: &TestEnvironment| world.cluster().operator.active.is_some();
    world.wait_until("a fault", is_broken).await;
    world.api.change("gamedayruns", "weekly-1", |run| {
        run["metadata"]["finalizers"] = json!([]);
    });
    world.api.delete("gamedayruns", "weekly-1");
    (world, controller)
}

#[tokio::test(start_paused = true)]
async fn force_deleted_run_stops_writing_and_unblocks_next_run() {
    let fail = json!([{"name": "fail", "scenario": "FailApi", "lasts": "30s"}]);
    let (world, _controller) = force_delete_during_fault(&fail).await;
    world.advance(Duration::from_secs(15)).await;
    let written = world.database().rows.len();
    world.advance(Duration::from_secs(15)).await;
    assert_eq!(world.database().rows.len(), written);
    // Also recreate a run under the same name while the watches are down.
    let (another, _other_life) = force_delete_during_fault(&fail).await;
    another.api.break_watches(0, true);
    for (world, next) in [(another, "weekly-1"), (world, "weekly-2")] {
        world.create_run(next, &fail);
        world
            .wait_until("the run finishes", |world| world.is_finalized(next))
            .await;
        let status = world.status(next);
        assert_eq!(status["verdict"], "Pass", "{next}: {status:#}");
    }
}

#[tokio::test(start_paused = true)]
async fn refuses_operator_fault_unless_enabled() {
    let world = TestEnvironment::start();
    world.api.delete("configmaps", CONFIG_MAP);
    let _controller = ControllerProcess::start(&world, "gameday-0");
    world.create_run(
        "weekly-1",
        &json!([{"name": "lease", "scenario": "LoseLease"}]),
    );
    world
        .wait_until("the run finishes", |world| world.is_finalized("weekly-1"))
        .await;
    let status = world.status("weekly-1");
    assert_eq!(status["verdict"], "Refused", "{status:#}");
}
