//! External changes to owned objects are reverted or accepted, and reported, without update loops.

use std::time::Duration;

use fake_api::fault::Fault;
use serde_json::{Value, json};

use crate::clusters::{LONG, SETTLES, begin, is_quiet, told};
use crate::fake::scene::{NAMESPACE, Scene};

/// What is routed is right again within this time.
const AT_ONCE: Duration = Duration::from_secs(1);

fn get(scene: &Scene, plural: &str, name: &str) -> Value {
    scene.api.get(plural, NAMESPACE, name).unwrap_or_default()
}

fn labels(scene: &Scene, plural: &str, name: &str) -> Value {
    get(scene, plural, name)["metadata"]["labels"].clone()
}

fn heard(scene: &Scene, reason: &str, words: &[&str]) -> bool {
    let all = told(scene, reason);
    all.iter()
        .any(|note| words.iter().all(|word| note.contains(word)))
}

#[tokio::test(start_paused = true)]
async fn labels_that_somebody_removes_are_back_at_once_and_nobody_fails_over() {
    let scene = Scene::new(20, &[("shop", 3)]);
    let _life = begin(&scene, "shop", 3).await;
    scene.pass(SETTLES).await;
    let epoch = scene.status("shop")["ha"]["epoch"].clone();
    for (plural, name) in [
        ("pods", "shop-0"),
        ("services", "shop-primary"),
        ("persistentvolumeclaims", "data-shop-0-0"),
        ("secrets", "shop-tls-0"),
        ("secrets", "shop-ca"),
        ("configmaps", "shop-config"),
        ("poddisruptionbudgets", "shop"),
    ] {
        let before = labels(&scene, plural, name);
        for key in before.as_object().unwrap().keys() {
            // Not so often that it looks like a fight.
            scene.pass(SETTLES).await;
            scene.api.change(plural, name, |object| {
                object["metadata"]["labels"]
                    .as_object_mut()
                    .unwrap()
                    .remove(key);
            });
            let what = format!("{key} of {plural}/{name}");
            let back = |scene: &Scene| labels(scene, plural, name)[key] == before[key];
            let is_ours = manifests::field_manager::IDENTITY.contains(&key.as_str());
            let longest = if is_ours { AT_ONCE } else { LONG };
            // Of a Pod, and of a Secret that is made once, only what is found by.
            if is_ours || !(plural == "pods" || name == "shop-ca") {
                scene.until(&what, longest, back).await;
            }
        }
    }
    assert_eq!(scene.status("shop")["ha"]["epoch"], epoch);
    assert_eq!(scene.deleted(), [] as [String; 0]);
    assert!(heard(
        &scene,
        "FieldPutBack",
        &["Pod shop-0", manifests::labels::CLUSTER]
    ));
    is_quiet(&scene).await;
}

#[tokio::test(start_paused = true)]
async fn a_pod_that_another_cluster_is_given_comes_back() {
    let scene = Scene::new(21, &[("shop", 1), ("other", 1)]);
    let _life = begin(&scene, "shop", 1).await;
    scene.create_cluster("other", "uid-of-other", &json!({"replicas": 1}));
    scene
        .until("it is Healthy", LONG, |scene| scene.is_healthy("other"))
        .await;
    scene.api.change("pods", "shop-0", |pod| {
        pod["metadata"]["labels"][manifests::labels::CLUSTER] = json!("other");
    });
    let back =
        |scene: &Scene| labels(scene, "pods", "shop-0")[manifests::labels::CLUSTER] == "shop";
    scene.until("it is ours again", AT_ONCE, back).await;
    is_quiet(&scene).await;
    assert!(scene.is_healthy("shop") && scene.is_healthy("other"));
}

#[tokio::test(start_paused = true)]
async fn what_is_ours_and_not_wanted_goes_and_what_is_not_ours_stays() {
    let scene = Scene::new(22, &[("shop", 1)]);
    let _life = begin(&scene, "shop", 1).await;
    let made = |name: &str, owner: &str| {
        json!({
            "apiVersion": "v1",
            "metadata": {
                "name": name, "namespace": NAMESPACE,
                "labels": {
                    manifests::labels::MANAGED_BY: manifests::labels::KATAZUKE,
                    manifests::labels::CLUSTER: "shop",
                },
                "ownerReferences": [{"kind": "MySQLCluster", "name": "shop", "uid": owner}],
            },
        })
    };
    // What would own it must exist, or the garbage collector takes it.
    scene.create_cluster("other", "uid-of-other", &json!({"paused": true}));
    for plural in ["services", "secrets", "configmaps"] {
        scene
            .api
            .put("v1", plural, made("shop-former", "uid-of-shop"));
        scene
            .api
            .put("v1", plural, made("shop-theirs", "uid-of-other"));
    }
    for plural in ["services", "secrets", "configmaps"] {
        let gone = |scene: &Scene| get(scene, plural, "shop-former").is_null();
        scene.until(plural, LONG, gone).await;
    }
    scene.pass(SETTLES).await;
    for plural in ["services", "secrets", "configmaps"] {
        assert!(!get(&scene, plural, "shop-theirs").is_null(), "{plural}");
    }
    assert!(heard(&scene, "ObjectDeleted", &["Service shop-former"]));
}

#[tokio::test(start_paused = true)]
async fn a_field_that_somebody_removes_is_put_back_with_a_word_where_to_set_it() {
    let scene = Scene::new(23, &[("shop", 1)]);
    let _life = begin(&scene, "shop", 1).await;
    scene.api.change("services", "shop-primary", |service| {
        service["spec"].as_object_mut().unwrap().remove("selector");
    });
    let back =
        |scene: &Scene| get(scene, "services", "shop-primary")["spec"]["selector"].is_object();
    scene.until("the selector is back", AT_ONCE, back).await;
    let said = |scene: &Scene| {
        heard(
            scene,
            "FieldPutBack",
            &[
                "Service shop-primary",
                ".spec.selector",
                "spec.primaryService",
            ],
        )
    };
    scene.until("that is told", LONG, said).await;
    is_quiet(&scene).await;
}

#[tokio::test(start_paused = true)]
async fn a_field_that_admission_rewrites_is_left_to_it_and_nothing_is_written_again() {
    let scene = Scene::new(24, &[("shop", 1)]);
    scene.api.with(|store| {
        store.admission = Some(|plural, object| {
            if plural == "services" {
                object["spec"]["type"] = json!("LoadBalancer");
            }
        });
    });
    let _life = begin(&scene, "shop", 1).await;
    is_quiet(&scene).await;
    assert!(heard(
        &scene,
        "FieldConflict",
        &["Service shop-primary", ".spec.type", "admission"]
    ));
    let conditions = scene.status("shop")["conditions"].clone();
    let conditions = conditions.as_array().unwrap();
    let conflict = conditions.iter().find(|one| one["type"] == "FieldConflict");
    assert_eq!(conflict.unwrap()["status"], "True");
}

#[tokio::test(start_paused = true)]
async fn whoever_changes_an_object_again_and_again_is_named_and_not_fought() {
    let scene = Scene::new(25, &[("shop", 1)]);
    let _life = begin(&scene, "shop", 1).await;
    scene.pass(SETTLES).await;
    let ours = |scene: &Scene| {
        let writes = scene.api.writes();
        writes
            .iter()
            .filter(|write| write.contains("services/shop-primary"))
            .count()
    };
    let before = ours(&scene);
    let evil = json!({"spec": {"selector": {manifests::labels::CLUSTER: "another"}}});
    // Four a second, for three minutes.
    for _ in 0..720 {
        scene.apply_as("robot", "services", "shop-primary", &evil);
        scene.pass(Duration::from_millis(250)).await;
    }
    let written = ours(&scene) - before;
    // Two requests each: the first does not force.
    assert!((6..=50).contains(&written), "{written}");
    let unstable = |scene: &Scene, is: &str| {
        let conditions = scene.status("shop")["conditions"].clone();
        let conditions = conditions.as_array().cloned().unwrap_or_default();
        conditions.iter().any(|one| {
            let says = one["message"].as_str().unwrap_or_default();
            one["type"] == "ReconcileUnstable"
                && one["status"] == is
                && (is == "False" || says.contains("services/shop-primary"))
        })
    };
    assert!(unstable(&scene, "True"));
    assert!(heard(&scene, "FieldTaken", &[".spec.selector", "robot"]));
    let right = |scene: &Scene| {
        let service = get(scene, "services", "shop-primary");
        service["spec"]["selector"][manifests::labels::CLUSTER] == "shop"
    };
    scene
        .until("it is as wanted once that ends", LONG, right)
        .await;
    scene
        .until("that is told", LONG, |scene| unstable(scene, "False"))
        .await;
    is_quiet(&scene).await;
}

#[tokio::test(start_paused = true)]
async fn two_fields_that_are_left_one_after_the_other_are_both_left() {
    let scene = Scene::new(26, &[("shop", 1)]);
    let _life = begin(&scene, "shop", 1).await;
    scene.pass(SETTLES).await;
    for (field, value) in [
        ("type", json!("LoadBalancer")),
        ("publishNotReadyAddresses", json!(false)),
    ] {
        let wanted = json!({"spec": {field: value}});
        scene.apply_as(field, "services", "shop-primary", &wanted);
        scene.pass(SETTLES).await;
    }
    is_quiet(&scene).await;
    let spec = get(&scene, "services", "shop-primary")["spec"].clone();
    assert_eq!(spec["type"], "LoadBalancer");
    assert_eq!(spec["publishNotReadyAddresses"], false);
    let conditions = scene.status("shop")["conditions"].clone();
    let conditions = conditions.as_array().unwrap();
    let conflict = conditions
        .iter()
        .find(|one| one["type"] == "FieldConflict")
        .unwrap();
    let said = conflict["message"].as_str().unwrap();
    assert!(said.contains(".spec.type") && said.contains(".spec.publishNotReadyAddresses"));
}

#[tokio::test(start_paused = true)]
async fn what_the_api_server_refuses_is_told_as_long_as_it_lasts_and_is_no_fight() {
    let scene = Scene::new(27, &[("shop", 1)]);
    let _life = begin(&scene, "shop", 1).await;
    scene.pass(SETTLES).await;
    scene.api.set_faults(Some(Box::new(|call| {
        (call.writes() && call.plural == "services").then_some(Fault::Refuse(403))
    })));
    scene.api.delete("services", "shop-primary");
    scene.pass(Duration::from_mins(2)).await;
    let conditions = scene.status("shop")["conditions"].clone();
    let is = |kind: &str| {
        let all = conditions.as_array().unwrap();
        all.iter().find(|one| one["type"] == kind).unwrap().clone()
    };
    assert_eq!(is("Reconciled")["reason"], "ApiRefused");
    assert_eq!(is("ReconcileUnstable")["status"], "False");
    scene.api.set_faults(None);
    let back = |scene: &Scene| !get(scene, "services", "shop-primary").is_null();
    scene.until("it is there again", LONG, back).await;
}
