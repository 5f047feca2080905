//! Game day faults injected into the operator while it recreates a Pod. Clients are unaffected and
//! the cluster recovers.

use std::time::Duration;

use serde_json::{Value, json};
use wire::operator_fault::CONFIG_MAP;
use wire::{Faults, Injection, OperatorFault};

use crate::clusters::{LONG, begin, is_quiet};
use crate::fake::life::Life;
use crate::fake::scene::{NAMESPACE, Scene};

const ID: &str = "run/drill/operator";

fn data(scene: &Scene) -> Value {
    let map = scene.api.get("configmaps", "ops", CONFIG_MAP);
    map.unwrap_or_default()["data"].clone()
}

fn told(scene: &Scene) -> Faults {
    let data = data(scene);
    let told = data["told"].as_str().map(serde_json::from_str);
    told.map(Result::unwrap).unwrap_or_default()
}

/// As whoever runs game days does.
fn ask(scene: &Scene, cluster_uid: &str, fault: OperatorFault) {
    let injection = Injection {
        id: ID.to_owned(),
        cluster_uid: cluster_uid.to_owned(),
        server: told(scene).server.unwrap(),
        fault,
    };
    scene.api.change("configmaps", CONFIG_MAP, |map| {
        map["data"]["asked"] = json!(json!(injection).to_string());
    });
}

fn uid_of_pod(scene: &Scene, name: &str) -> Value {
    let pod = scene.api.get("pods", NAMESPACE, name);
    pod.unwrap_or_default()["metadata"]["uid"].clone()
}

/// A Healthy cluster, an operator that may be broken, and one that stands by.
async fn armed(seed: u64) -> (Scene, [Life; 2]) {
    let scene = Scene::new(seed, &[("shop", 3), ("mall", 3)]);
    scene.ground.lock().unwrap().operator_faults = "db/shop".parse().unwrap();
    let leads = begin(&scene, "shop", 3).await;
    let stands_by = Life::begin(&scene, "operator-b", 1);
    let tells = |scene: &Scene| told(scene).server.is_some();
    scene
        .until("it tells that it may be broken", LONG, tells)
        .await;
    assert_eq!(data(&scene)["allowed"], "db/shop\n");
    is_quiet(&scene).await;
    (scene, [leads, stands_by])
}

/// Until all is as before; what was written until the operator told that the fault is over.
async fn suffer(scene: &Scene, fault: OperatorFault) -> Vec<String> {
    let (life, primary) = (told(scene).server, scene.status("shop")["primary"].clone());
    let replica = if primary == "shop-1" {
        "shop-2"
    } else {
        "shop-1"
    };
    let former = uid_of_pod(scene, replica);
    ask(scene, "uid-of-shop", fault);
    let begins = |scene: &Scene| told(scene).active == [ID];
    scene.until("it begins", LONG, begins).await;
    let before = scene.api.writes().len();
    scene.api.delete("pods", replica);
    let is_over = |scene: &Scene| told(scene).active.is_empty();
    scene.until("it is over", LONG, is_over).await;
    let written = scene.api.writes().split_off(before).into_iter();
    let written = written.take_while(|write| !write.contains(CONFIG_MAP));
    let written: Vec<String> = written.collect();
    let ends_it = matches!(
        fault,
        OperatorFault::CrashBeforeWrite | OperatorFault::CrashAfterWrite | OperatorFault::LoseLease
    );
    assert_eq!(told(scene).server != life, ends_it, "who leads");
    let is_mended = |scene: &Scene| {
        let pod = uid_of_pod(scene, replica);
        pod.is_string() && pod != former && scene.is_healthy("shop")
    };
    scene
        .until("the Pod is made anew", LONG * 2, is_mended)
        .await;
    assert_eq!(scene.status("shop")["primary"], primary);
    is_quiet(scene).await;
    written
}

#[tokio::test(start_paused = true)]
async fn an_operator_that_the_api_server_refuses_writes_nothing_and_catches_up() {
    let (scene, _lives) = armed(40).await;
    let fail = OperatorFault::FailApi { seconds: 60 };
    let written = suffer(&scene, fail).await;
    assert!(written.is_empty(), "{written:#?}");
}

#[tokio::test(start_paused = true)]
async fn an_operator_whose_writes_all_conflict_writes_nothing_and_catches_up() {
    let (scene, _lives) = armed(41).await;
    let conflict = OperatorFault::ConflictApi { seconds: 60 };
    let written = suffer(&scene, conflict).await;
    assert!(written.is_empty(), "{written:#?}");
}

#[tokio::test(start_paused = true)]
async fn an_operator_that_is_answered_late_works_on() {
    let (scene, _lives) = armed(42).await;
    let slow = OperatorFault::SlowApi { seconds: 60 };
    let written = suffer(&scene, slow).await;
    assert!(!written.is_empty());
}

#[tokio::test(start_paused = true)]
async fn an_operator_that_ends_at_a_write_is_replaced() {
    for fault in [
        OperatorFault::CrashBeforeWrite,
        OperatorFault::CrashAfterWrite,
    ] {
        let (scene, [leads, _stands_by]) = armed(43).await;
        suffer(&scene, fault).await;
        assert!(leads.border.is_over(), "{fault:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_operator_that_loses_its_lease_is_replaced_and_lives() {
    let (scene, [leads, stands_by]) = armed(44).await;
    suffer(&scene, OperatorFault::LoseLease).await;
    let is_leading = |life: &Life| life.metrics.leading.get() == 1;
    assert!(!leads.border.is_over() && !is_leading(&leads) && is_leading(&stands_by));
}

#[tokio::test(start_paused = true)]
async fn another_cluster_that_loses_its_primary_has_its_operator_back_at_once() {
    let (scene, _lives) = armed(46).await;
    scene.create_cluster("mall", "uid-of-mall", &json!({"replicas": 3}));
    let is_healthy = |scene: &Scene| scene.is_healthy("mall");
    scene.until("mall is Healthy", LONG, is_healthy).await;
    is_quiet(&scene).await;
    ask(
        &scene,
        "uid-of-shop",
        OperatorFault::FailApi { seconds: 120 },
    );
    let is_broken = |scene: &Scene| told(scene).active == [ID];
    scene.until("it begins", LONG, is_broken).await;
    let former = scene.primary("mall").unwrap();
    scene.stage("mall", |stage| stage.kill_mysqld(former));
    let is_refused = |scene: &Scene| {
        let why = told(scene).unwilling;
        why.is_some_and(|why| why.starts_with("MySQLCluster db/mall is "))
    };
    let soon = Duration::from_secs(10);
    scene.until("it says why it ends", soon, is_refused).await;
    assert!(!is_broken(&scene));
    scene.until("mall is mended", LONG / 2, is_healthy).await;
}

#[tokio::test(start_paused = true)]
async fn an_operator_heeds_no_other_cluster_and_one_that_may_not_be_broken_removes_the_way() {
    let (scene, lives) = armed(45).await;
    ask(&scene, "uid-of-mall", OperatorFault::CrashBeforeWrite);
    is_quiet(&scene).await;
    assert!(told(&scene).active.is_empty());
    drop(lives);

    scene.ground.lock().unwrap().operator_faults = "".parse().unwrap();
    let _next = Life::begin(&scene, "operator-c", 0);
    let gone = |scene: &Scene| data(scene).is_null();
    scene.until("the ConfigMap is gone", LONG, gone).await;
}
