//! Aborted runs revert their faults first, and do not assume that unreachable agents have.

use std::time::Duration;

use fake_api::fault::Fault;
use k8s_openapi::ByteString;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::ground::{NAMESPACE, World};
use super::life::Life;
use super::runs::freeze;

/// Starts a run and waits until the primary is frozen.
async fn broken() -> (World, Life) {
    let world = World::begin();
    let life = Life::begin(&world, "gameday-0");
    world.run("weekly-1", &freeze());
    world
        .until("a fault", |world| world.cluster().is_broken())
        .await;
    (world, life)
}

/// Waits for the run to abort with this message and returns its status.
async fn ends_aborted(world: &World, why: &str) -> Value {
    world
        .until("the run finishes", |world| world.is_over("weekly-1"))
        .await;
    let status = world.status("weekly-1");
    assert_eq!(status["verdict"], "Aborted", "{status:#}");
    let told = status["why"].as_str().unwrap();
    assert!(told.starts_with(why), "{told}");
    status
}

fn is_gone(world: &World) -> bool {
    world
        .api
        .get("gamedayruns", NAMESPACE, "weekly-1")
        .is_none()
}

#[tokio::test(start_paused = true)]
async fn a_run_that_is_deleted_goes_when_everything_is_undone() {
    let (world, _life) = broken().await;
    let begun = Instant::now();
    world.api.delete("gamedayruns", "weekly-1");
    world.until("the run is deleted", is_gone).await;
    assert!(!world.cluster().is_broken() && !world.cluster().tables);
    assert!(
        begun.elapsed() < Duration::from_secs(30),
        "its timer ended it"
    );
}

#[tokio::test(start_paused = true)]
async fn an_agent_that_does_not_answer_is_not_taken_for_whole() {
    let (world, _life) = broken().await;
    let begun = Instant::now();
    world.cluster().servers[0].is_mute = true;
    world.api.delete("gamedayruns", "weekly-1");
    world.until("the run is deleted", is_gone).await;
    // The fault lasts two minutes, followed by a one-minute grace period.
    let held = begun.elapsed().as_secs();
    assert!((170..200).contains(&held), "held for {held} s");
}

#[tokio::test(start_paused = true)]
async fn whoever_takes_back_what_was_allowed_ends_it() {
    type End = fn(&World);
    let ends: [(End, &str); 5] = [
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
    for (end, why) in ends {
        let (world, _life) = broken().await;
        end(&world);
        ends_aborted(&world, why).await;
        assert!(!world.cluster().is_broken() && !world.cluster().tables);
    }
}

/// The writes are still verified, using the new credentials.
#[tokio::test(start_paused = true)]
async fn whoever_changes_the_password_of_the_application_ends_it() {
    let (world, _life) = broken().await;
    let password = "another";
    world.cluster().password = password.to_owned();
    world.api.change("secrets", "shop-app", |secret| {
        secret["data"]["password"] = json!(ByteString(password.into()));
    });
    let status = ends_aborted(
        &world,
        "The application credentials of cluster shop changed",
    )
    .await;
    assert_eq!(status["writes"]["lost"], 0, "{status:#}");
    assert!(!world.cluster().is_broken());
}

/// A user changes the cluster's spec while a replica is frozen.
#[tokio::test(start_paused = true)]
async fn whoever_works_on_the_cluster_by_hand_ends_it() {
    for (spec, why) in [
        (json!({"paused": true}), "Cluster shop has spec.paused set"),
        (
            json!({"offline": true}),
            "Cluster shop has spec.offline set",
        ),
        (json!({"replicas": 2}), "Cluster shop has 2 instances"),
    ] {
        let world = World::begin();
        let _life = Life::begin(&world, "gameday-0");
        let freeze = json!([
            {"name": "freeze", "scenario": "FreezeMysqld", "target": "Replica", "lasts": "10m"}
        ]);
        world.run("weekly-1", &freeze);
        let is_broken = |world: &World| world.cluster().servers[2].active.is_some();
        world.until("a frozen replica", is_broken).await;
        let begun = Instant::now();
        world.api.change("mysqlclusters", "shop", |it| {
            for (field, value) in spec.as_object().unwrap() {
                it["spec"][field] = value.clone();
            }
        });
        ends_aborted(&world, why).await;
        assert!(!is_broken(&world) && begun.elapsed() < Duration::from_secs(30));
    }
}

/// Without RBAC permissions the agents are unreachable, so the run waits for its faults to expire.
#[tokio::test(start_paused = true)]
async fn a_run_without_rights_waits_for_the_timers() {
    let (world, _life) = broken().await;
    let begun = Instant::now();
    let forbidden = ["pods", "secrets", "mysqlclusters", "namespaces"];
    world.api.set_faults(Some(Box::new(move |call| {
        let is_read = forbidden.contains(&call.plural);
        is_read.then_some(Fault::Refuse(403))
    })));
    world
        .until("the run finishes", |world| world.is_over("weekly-1"))
        .await;
    let held = begun.elapsed().as_secs();
    assert!((170..200).contains(&held), "held for {held} s");
    let status = world.status("weekly-1");
    assert_eq!(status["verdict"], "Aborted", "{status:#}");
}
