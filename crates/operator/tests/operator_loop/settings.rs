//! mysqld validates `spec.config` before the operator restarts any instance.

use std::time::Duration;

use fake_api::fault::Fault;
use serde_json::{Value, json};

use crate::clusters::{LONG, REST, SETTLES, begin, is_quiet, told, uids};
use crate::fake::life::Life;
use crate::fake::scene::{NAMESPACE, Scene};

fn configure(scene: &Scene, settings: &Value) {
    scene.api.change("mysqlclusters", "shop", |shop| {
        shop["spec"]["config"] = settings.clone();
    });
}

/// Neither instance is on a Pod that was there before.
fn both_are_new(scene: &Scene, before: &[Value]) -> bool {
    let now = uids(scene, "pods");
    now.len() == 2 && now.iter().all(|uid| !before.contains(uid)) && scene.is_healthy("shop")
}

fn is_refused(scene: &Scene) -> bool {
    let reconciled = scene.condition("shop", "Reconciled");
    let message = reconciled["message"].to_string();
    reconciled["reason"] == "SpecRefused" && message.contains("unknown variable")
}

#[tokio::test(start_paused = true)]
async fn a_typo_restarts_nothing_and_the_right_word_everything() {
    let scene = Scene::new(50, &[("shop", 2)]);
    let _life = begin(&scene, "shop", 2).await;
    scene.pass(SETTLES).await;
    let pods = uids(&scene, "pods");
    configure(&scene, &json!({"max_conections": "50"}));
    scene.until("the typo is said", LONG, is_refused).await;
    is_quiet(&scene).await;
    assert_eq!(uids(&scene, "pods"), pods);

    configure(&scene, &json!({"max_connections": "50"}));
    let is_new = |scene: &Scene| both_are_new(scene, &pods);
    scene.until("all have the new one", LONG * 2, is_new).await;
}

/// Nobody is there to be asked once more; what mysqld said holds.
#[tokio::test(start_paused = true)]
async fn a_refused_typo_is_not_taken_while_no_instance_is_there() {
    let scene = Scene::new(51, &[("shop", 2)]);
    let _life = begin(&scene, "shop", 2).await;
    configure(&scene, &json!({"max_conections": "50"}));
    scene.until("the typo is said", LONG, is_refused).await;
    for offline in [true, false] {
        scene.api.change("mysqlclusters", "shop", |shop| {
            shop["spec"]["offline"] = json!(offline);
        });
        let is_so = |scene: &Scene| match offline {
            true => uids(scene, "pods").is_empty(),
            false => scene.is_healthy("shop"),
        };
        scene.until("offline, and back", LONG, is_so).await;
        scene.pass(SETTLES).await;
        let map = scene.api.get("configmaps", NAMESPACE, "shop-config");
        let data = map.unwrap()["data"].to_string();
        assert!(!data.contains("max_conections"), "{data}");
        assert!(is_refused(&scene));
    }
}

/// Longer than an agent is waited for.
const LONG_TO_ANSWER: Duration = Duration::from_secs(7);

/// It has no links to any agent yet, and nobody told it what mysqld said.
#[tokio::test(start_paused = true)]
async fn a_refused_typo_is_not_taken_when_another_operator_leads() {
    let scene = Scene::new(52, &[("shop", 2)]);
    let life = begin(&scene, "shop", 2).await;
    configure(&scene, &json!({"max_conections": "50"}));
    scene.until("the typo is said", LONG, is_refused).await;
    let pods = uids(&scene, "pods");
    drop(life);
    let all = ["shop-0", "shop-1"].map(str::to_owned);
    scene.ground.lock().unwrap().mute.extend(all);
    let _next = Life::begin(&scene, "operator-b", 1);
    scene.pass(LONG_TO_ANSWER).await;
    scene.ground.lock().unwrap().mute.clear();
    scene.pass(LONG).await;
    assert_eq!(uids(&scene, "pods"), pods);
    assert!(scene.is_healthy("shop") && is_refused(&scene));
}

/// A digest instead of a tag, as policies that verify images write it.
fn with_digests(scene: &Scene) {
    scene.api.with(|store| {
        store.admission = Some(|plural, object| {
            if plural != "pods" {
                return;
            }
            let image = &mut object["spec"]["containers"][0]["image"];
            let there = image.as_str().unwrap_or_default().to_owned();
            if !there.contains('@') {
                *image = json!(format!("mirror/{there}@sha256:1f"));
            }
        });
    });
}

#[tokio::test(start_paused = true)]
async fn a_typo_restarts_nothing_where_admission_rewrites_images() {
    let scene = Scene::new(53, &[("shop", 2)]);
    with_digests(&scene);
    let _life = begin(&scene, "shop", 2).await;
    scene.pass(SETTLES).await;
    let pods = uids(&scene, "pods");
    // Right, and before any instance has it, wrong.
    configure(&scene, &json!({"max_connections": "50"}));
    let is_taken = |scene: &Scene| {
        let map = scene.api.get("configmaps", NAMESPACE, "shop-config");
        map.unwrap()["data"].to_string().contains("max_connections")
    };
    scene.until("the first is taken", LONG, is_taken).await;
    configure(&scene, &json!({"max_conections": "50"}));
    scene.until("the typo is said", LONG, is_refused).await;
    let have_it = |scene: &Scene| both_are_new(scene, &pods);
    scene.until("all have the first", LONG * 2, have_it).await;
    is_quiet(&scene).await;
    assert!(is_refused(&scene));
}

#[tokio::test(start_paused = true)]
async fn settings_that_nobody_can_try_are_told() {
    let scene = Scene::new(54, &[("shop", 1)]);
    let _life = begin(&scene, "shop", 1).await;
    scene.api.change("mysqlclusters", "shop", |shop| {
        shop["spec"]["image"] = json!("mysql:9.8");
        shop["spec"]["config"] = json!({"max_connections": "50"});
    });
    let said = |scene: &Scene| {
        let all = told(scene, "SettingsNotTried");
        all.iter().any(|note| note.contains("mysql:9.8"))
    };
    scene.until("that is told", LONG, said).await;
    scene.pass(LONG).await;
    assert_eq!(told(&scene, "SettingsNotTried").len(), 1);
}

/// Whoever is restarted reads what is there, and would never be restarted again.
#[tokio::test(start_paused = true)]
async fn settings_that_cannot_be_written_restart_nobody_before_they_are() {
    let scene = Scene::new(55, &[("shop", 2)]);
    let life = begin(&scene, "shop", 2).await;
    scene.pass(SETTLES).await;
    let pods = uids(&scene, "pods");
    scene.api.set_faults(Some(Box::new(|call| {
        (call.writes() && call.name == "shop-config").then_some(Fault::Refuse(403))
    })));
    configure(&scene, &json!({"max_connections": "50"}));
    scene
        .until("why says that they wait", LONG, they_wait)
        .await;
    scene.pass(REST).await;
    assert_eq!(uids(&scene, "pods"), pods);
    drop(life);
    let _next = Life::begin(&scene, "operator-b", 1);
    scene.pass(REST).await;
    assert_eq!(uids(&scene, "pods"), pods, "another leader knows no more");
    assert!(they_wait(&scene));

    scene.api.set_faults(None);
    let is_new = |scene: &Scene| both_are_new(scene, &pods);
    scene.until("all have the new one", LONG * 2, is_new).await;
    is_quiet(&scene).await;
    assert!(!they_wait(&scene));
}

fn they_wait(scene: &Scene) -> bool {
    let why = scene.status("shop")["why"].to_string();
    why.contains("ConfigMap shop-config does not contain the new spec.config yet")
}

#[tokio::test(start_paused = true)]
async fn settings_that_another_manager_holds_restart_nobody_under_any_leader() {
    let scene = Scene::new(56, &[("shop", 2)]);
    let life = begin(&scene, "shop", 2).await;
    scene.pass(SETTLES).await;
    let pods = uids(&scene, "pods");
    // Another text while nothing else is wanted: whoever has the mark of the spec keeps it.
    let map = scene.api.get("configmaps", NAMESPACE, "shop-config");
    let data = map.unwrap()["data"].clone();
    let there = data["my.cnf"].as_str().unwrap();
    let theirs = json!({"data": {"my.cnf": format!("{there}max_connections = 20\n")}});
    scene.apply_as("argocd", "configmaps", "shop-config", &theirs);
    scene.pass(SETTLES).await;
    drop(life);
    let _next = Life::begin(&scene, "operator-b", 1);
    scene.pass(LONG).await;
    assert!(!they_wait(&scene));
    configure(&scene, &json!({"max_connections": "50"}));
    scene
        .until("why says that they wait", LONG, they_wait)
        .await;
    scene.pass(REST).await;
    assert_eq!(uids(&scene, "pods"), pods);
    assert!(!told(&scene, "FieldConflict").is_empty());
}
