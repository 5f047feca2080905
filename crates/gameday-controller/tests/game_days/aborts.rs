//! Aborted runs revert their faults first, and do not assume that unreachable agents have.

use std::time::Duration;

use fake_api::fault::Fault;
use k8s_openapi::ByteString;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::controller_process::ControllerProcess;
use super::environment::{NAMESPACE, TestEnvironment};
use super::runs::freeze_drills;

/// Starts a run and waits until the primary is frozen.
async fn start_with_frozen_primary() -> (TestEnvironment, ControllerProcess) {
    let world = TestEnvironment::start();
    let controller = ControllerProcess::start(&world, "gameday-0");
    world.create_run("weekly-1", &freeze_drills());
    world
        .wait_until("a fault", |world| world.cluster().has_active_fault())
        .await;
    (world, controller)
}

/// Waits for the run to abort with this message and returns its status.
async fn wait_for_abort(world: &TestEnvironment, reason: &str) -> Value {
    world
        .wait_until("the run finishes", |world| world.is_finalized("weekly-1"))
        .await;
    let status = world.status("weekly-1");
    assert_eq!(status["verdict"], "Aborted", "{status:#}");
    let message = status["why"].as_str().unwrap();
    assert!(message.starts_with(reason), "{message}");
    status
}

fn is_run_deleted(world: &TestEnvironment) -> bool {
    world
        .api
        .get("gamedayruns", NAMESPACE, "weekly-1")
        .is_none()
}

#[tokio::test(start_paused = true)]
async fn deleted_run_is_removed_after_reverting_faults() {
    let (world, _controller) = start_with_frozen_primary().await;
    let started = Instant::now();
    world.api.delete("gamedayruns", "weekly-1");
    world.wait_until("the run is deleted", is_run_deleted).await;
    assert!(!world.cluster().has_active_fault() && !world.database().tables);
    assert!(
        started.elapsed() < Duration::from_secs(30),
        "its timer ended it"
    );
}

#[tokio::test(start_paused = true)]
async fn unreachable_agent_delays_deletion_until_fault_expires() {
    let (world, _controller) = start_with_frozen_primary().await;
    let started = Instant::now();
    world.cluster().servers[0].is_unresponsive = true;
    world.api.delete("gamedayruns", "weekly-1");
    world.wait_until("the run is deleted", is_run_deleted).await;
    // The fault lasts two minutes, followed by a one-minute grace period.
    let held = started.elapsed().as_secs();
    assert!((170..200).contains(&held), "held for {held} s");
}

#[tokio::test(start_paused = true)]
async fn revoking_permission_aborts_run() {
    type AbortTrigger = fn(&TestEnvironment);
    let ends: [(AbortTrigger, &str); 5] = [
        (
            |world| {
                let off = json!({
                    "apiVersion": "v1", "kind": "ConfigMap", "data": {"off": "true"},
                    "metadata": {"name": "katazuke-game-days", "namespace": "ops"},
                });
                world.api.put("v1", "configmaps", off);
            },
            "All game days are disabled",
        ),
        (
            |world| {
                world.api.change("namespaces", NAMESPACE, |it| {
                    it["metadata"]["labels"] = json!({});
                });
            },
            "This namespace does not allow game days",
        ),
        (
            |world| {
                world.api.change("mysqlclusters", "shop", |it| {
                    it["spec"]["gameDays"] = json!({"blastClassMax": 1});
                });
            },
            "Cluster shop allows blast class 1 at most",
        ),
        (
            |world| {
                world.api.change("gamedayruns", "weekly-1", |it| {
                    it["spec"]["stop"] = json!(true);
                });
            },
            "The run was stopped",
        ),
        (
            |world| world.api.delete("secrets", "shop-gameday"),
            "Cluster shop does not allow game days",
        ),
    ];
    for (end, reason) in ends {
        let (world, _controller) = start_with_frozen_primary().await;
        end(&world);
        wait_for_abort(&world, reason).await;
        assert!(!world.cluster().has_active_fault() && !world.database().tables);
    }
}

#[tokio::test(start_paused = true)]
async fn stopped_run_records_write_series() {
    let (world, _controller) = start_with_frozen_primary().await;
    world.api.change("gamedayruns", "weekly-1", |it| {
        it["spec"]["stop"] = json!(true);
    });
    let status = wait_for_abort(&world, "The run was stopped").await;
    let counts = status["writeSeries"]["acknowledged"].as_array().unwrap();
    let total: u64 = counts.iter().filter_map(Value::as_u64).sum();
    assert_eq!(status["writes"]["acknowledged"], total, "{status:#}");
}

/// The writes are still verified, using the new credentials.
#[tokio::test(start_paused = true)]
async fn changing_app_password_aborts_run() {
    let (world, _controller) = start_with_frozen_primary().await;
    let password = "another";
    world.database().password = password.to_owned();
    world.api.change("secrets", "shop-app", |secret| {
        secret["data"]["password"] = json!(ByteString(password.into()));
    });
    let status = wait_for_abort(
        &world,
        "The application credentials of cluster shop changed",
    )
    .await;
    assert_eq!(status["writes"]["lost"], 0, "{status:#}");
    assert!(!world.cluster().has_active_fault());
}

/// A user changes the cluster's spec while a replica is frozen.
#[tokio::test(start_paused = true)]
async fn cluster_maintenance_aborts_run() {
    for (spec, reason) in [
        (json!({"paused": true}), "Cluster shop has spec.paused set"),
        (
            json!({"offline": true}),
            "Cluster shop has spec.offline set",
        ),
        (json!({"replicas": 2}), "Cluster shop has 2 instances"),
    ] {
        let world = TestEnvironment::start();
        let _controller = ControllerProcess::start(&world, "gameday-0");
        let freeze = json!([
            {"name": "freeze", "scenario": "FreezeMysqld", "target": "Replica", "lasts": "10m"}
        ]);
        world.create_run("weekly-1", &freeze);
        let is_broken = |world: &TestEnvironment| !world.cluster().servers[2].active.is_empty();
        world.wait_until("a frozen replica", is_broken).await;
        let started = Instant::now();
        world.api.change("mysqlclusters", "shop", |it| {
            for (field, value) in spec.as_object().unwrap() {
                it["spec"][field] = value.clone();
            }
        });
        wait_for_abort(&world, reason).await;
        assert!(!is_broken(&world) && started.elapsed() < Duration::from_secs(30));
    }
}

/// Without RBAC permissions the agents are unreachable, so the run waits for its faults to expire.
#[tokio::test(start_paused = true)]
async fn run_without_rbac_waits_for_fault_expiry() {
    let (world, _controller) = start_with_frozen_primary().await;
    let started = Instant::now();
    let forbidden = ["pods", "secrets", "mysqlclusters", "namespaces"];
    world.api.set_faults(Some(Box::new(move |call| {
        let is_read = forbidden.contains(&call.plural);
        is_read.then_some(Fault::Reject(403))
    })));
    world
        .wait_until("the run finishes", |world| world.is_finalized("weekly-1"))
        .await;
    let held = started.elapsed().as_secs();
    assert!((170..200).contains(&held), "held for {held} s");
    let status = world.status("weekly-1");
    assert_eq!(status["verdict"], "Aborted", "{status:#}");
}
