//! Repair of damaged Secrets and removed owner references. Agents stay reachable throughout.

use std::time::Duration;

use serde_json::{Value, json};

use crate::clusters::{LONG, SETTLES, begin, is_quiet, told};
use crate::fake::life::Life;
use crate::fake::scene::{NAMESPACE, Scene};
use fake_api::store::Place;
use sim::Stage;

/// Far less than the pause between two looks at what nobody changed.
const AT_ONCE: Duration = Duration::from_secs(5);

fn get(scene: &Scene, plural: &str, name: &str) -> Value {
    scene.api.get(plural, NAMESPACE, name).unwrap_or_default()
}

fn owner(scene: &Scene, plural: &str, name: &str) -> Value {
    get(scene, plural, name)["metadata"]["ownerReferences"][0]["uid"].clone()
}

fn take_owner(object: &mut Value) {
    let metadata = object["metadata"].as_object_mut().unwrap();
    metadata.remove("ownerReferences");
}

/// Somebody merges by kubectl, and from then on holds what he set.
fn patch(scene: &Scene, name: &str, change: impl FnOnce(&mut Value)) {
    scene.api.with(|store| {
        let place = store.find("secrets", name).cloned().unwrap();
        let mut object = store.get(&place).cloned().unwrap();
        change(&mut object);
        store.update(&place, object, "kubectl-patch").unwrap();
    });
}

fn heard(scene: &Scene, reason: &str, words: &[&str]) -> bool {
    let all = told(scene, reason);
    all.iter()
        .any(|note| words.iter().all(|word| note.contains(word)))
}

/// Deletes a Pod, and waits until the next one is heard and all is well.
async fn restart(scene: &Scene, pod: &str) {
    let former = get(scene, "pods", pod)["metadata"]["uid"].clone();
    scene.api.delete("pods", pod);
    let is_back = |scene: &Scene| {
        let uid = get(scene, "pods", pod)["metadata"]["uid"].clone();
        !uid.is_null() && uid != former && scene.is_healthy("shop")
    };
    scene
        .until(&format!("{pod} is heard again"), LONG, is_back)
        .await;
}

#[tokio::test(start_paused = true)]
async fn an_authority_that_lost_its_owner_gets_it_back_and_restarted_pods_are_heard() {
    let scene = Scene::new(40, &[("shop", 3)]);
    let _life = begin(&scene, "shop", 3).await;
    for name in ["shop-ca", "shop-app"] {
        patch(&scene, name, take_owner);
    }
    scene.api.change("pods", "shop-2", take_owner);
    for pod in ["shop-0", "shop-1"] {
        restart(&scene, pod).await;
    }
    for (plural, name) in [
        ("secrets", "shop-ca"),
        ("secrets", "shop-app"),
        ("pods", "shop-2"),
    ] {
        let back = |scene: &Scene| owner(scene, plural, name) == "uid-of-shop";
        scene.until(name, AT_ONCE, back).await;
    }
    let words = ["Secret shop-ca", ".metadata.ownerReferences"];
    let said = |scene: &Scene| heard(scene, "FieldPutBack", &words);
    scene.until("that is told", LONG, said).await;
    is_quiet(&scene).await;
    scene.api.delete("mysqlclusters", "shop");
    let gone = |scene: &Scene| scene.api.all("secrets").is_empty();
    scene.until("no Secret is left over", LONG, gone).await;
}

#[tokio::test(start_paused = true)]
async fn restarted_pods_are_heard_though_the_authority_belongs_to_somebody_else() {
    let scene = Scene::new(41, &[("shop", 3)]);
    let _life = begin(&scene, "shop", 3).await;
    scene.create_cluster("other", "uid-of-other", &json!({"paused": true}));
    patch(&scene, "shop-ca", |secret| {
        secret["metadata"]["ownerReferences"][0]["uid"] = json!("uid-of-other");
        secret["metadata"]["ownerReferences"][0]["name"] = json!("other");
    });
    for pod in ["shop-0", "shop-1", "shop-2"] {
        restart(&scene, pod).await;
    }
    assert_eq!(owner(&scene, "secrets", "shop-ca"), "uid-of-other");
    assert_eq!(scene.condition("shop", "Reconciled")["reason"], "NameTaken");
}

/// `kubectl delete --cascade=orphan`, as Kubernetes does it: marked, everything without
/// its owner, gone.
async fn orphan(scene: &Scene) {
    // Whoever writes while nobody records a primary is not what this is about.
    scene.stage("shop", Stage::stop_writing);
    scene.api.change("mysqlclusters", "shop", |shop| {
        shop["metadata"]["finalizers"] = json!(["orphan"]);
    });
    scene.api.delete("mysqlclusters", "shop");
    scene.api.with(|store| {
        let owned = |object: &Value| !object["metadata"]["ownerReferences"].is_null();
        let all = store.all().filter(|(_, object)| owned(object));
        let all: Vec<(Place, Value)> = all.map(|(p, o)| (p.clone(), o.clone())).collect();
        for (place, mut object) in all {
            take_owner(&mut object);
            store.update(&place, object, "kube-controller-manager");
        }
    });
    scene.pass(SETTLES).await;
    scene.api.change("mysqlclusters", "shop", |shop| {
        shop["metadata"]["finalizers"] = json!([]);
    });
    scene.pass(SETTLES).await;
    assert_eq!(scene.api.all("pods").len(), 3, "orphans are left alone");
}

fn create_heir(scene: &Scene) {
    let adopts = json!({"replicas": 3, "adopt": {"clusterUid": "uid-of-shop"}});
    scene.create_cluster("shop", "uid-of-the-second", &adopts);
}

#[tokio::test(start_paused = true)]
async fn a_pod_that_an_orphaning_deletion_left_stays_while_its_claim_is_being_deleted() {
    let scene = Scene::new(45, &[("shop", 3)]);
    let _life = begin(&scene, "shop", 3).await;
    scene.pass(SETTLES).await;
    orphan(&scene).await;
    scene.api.delete("persistentvolumeclaims", "data-shop-1-0");
    let pod = get(&scene, "pods", "shop-1")["metadata"]["uid"].clone();
    create_heir(&scene);
    let said = |scene: &Scene| scene.condition("shop", "Reconciled")["reason"] == "ClaimDeleted";
    scene.until("that is told", LONG, said).await;
    let message = scene.condition("shop", "Reconciled")["message"].to_string();
    assert!(
        message.contains("its PVC data-shop-1-0 is terminating"),
        "{message}"
    );
    scene.pass(SETTLES).await;
    assert_eq!(get(&scene, "pods", "shop-1")["metadata"]["uid"], pod);
}

#[tokio::test(start_paused = true)]
async fn what_a_cluster_left_by_an_orphaning_deletion_is_taken_over_by_the_one_that_adopts_it() {
    let scene = Scene::new(42, &[("shop", 3)]);
    let _life = begin(&scene, "shop", 3).await;
    scene.pass(SETTLES).await;
    let password = get(&scene, "secrets", "shop-app")["data"]["password"].clone();
    orphan(&scene).await;
    create_heir(&scene);
    scene
        .until("the heir is Healthy", LONG, |scene| {
            scene.is_healthy("shop")
        })
        .await;
    for (plural, name) in [
        ("secrets", "shop-ca"),
        ("secrets", "shop-app"),
        ("secrets", "shop-tls-1"),
        ("services", "shop-primary"),
        ("pods", "shop-2"),
    ] {
        assert_eq!(owner(&scene, plural, name), "uid-of-the-second", "{name}");
    }
    let now = get(&scene, "secrets", "shop-app")["data"]["password"].clone();
    assert_eq!(now, password);
}

#[tokio::test(start_paused = true)]
async fn an_emptied_certificate_is_there_again_at_once_and_whoever_did_it_is_named() {
    let scene = Scene::new(43, &[("shop", 1)]);
    let _life = begin(&scene, "shop", 1).await;
    scene.pass(SETTLES).await;
    let is_whole = |name: &'static str| {
        move |scene: &Scene| {
            let data = get(scene, "secrets", name)["data"].clone();
            let has = |key: &str| data[key].as_str().is_some_and(|value| !value.is_empty());
            has("tls.crt") && has("tls.key") && has("ca.crt")
        }
    };
    let authority = get(&scene, "secrets", "shop-ca")["data"].clone();
    for name in ["shop-tls-0", "shop-ca"] {
        patch(&scene, name, |secret| {
            secret["data"] = json!({"tls.crt": "", "tls.key": ""});
        });
        scene.until(name, AT_ONCE, is_whole(name)).await;
    }
    assert_eq!(get(&scene, "secrets", "shop-ca")["data"], authority);
    for (reason, words) in [
        ("FieldTaken", ["shop-tls-0", "kubectl-patch"]),
        ("FieldPutBack", ["shop-ca", ".data.tls.key"]),
    ] {
        let said = |scene: &Scene| heard(scene, reason, &words);
        scene.until(reason, LONG, said).await;
    }
    is_quiet(&scene).await;
    assert_eq!(scene.condition("shop", "FieldConflict")["status"], "False");
    // However often it was written within this minute.
    for _ in 0..9 {
        scene.api.delete("secrets", "shop-tls-0");
        scene
            .until("it is made again", AT_ONCE, is_whole("shop-tls-0"))
            .await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_emptied_application_secret_is_filled_as_far_as_it_is_known_and_else_its_keys_are_named()
{
    let scene = Scene::new(44, &[("shop", 1)]);
    let life = begin(&scene, "shop", 1).await;
    let data = |scene: &Scene| get(scene, "secrets", "shop-app")["data"].clone();
    let before = data(&scene);
    let empty = |scene: &Scene| {
        patch(scene, "shop-app", |secret| {
            secret.as_object_mut().unwrap().remove("data");
        });
    };
    empty(&scene);
    let back = |scene: &Scene| data(scene) == before;
    scene.until("all is back", AT_ONCE, back).await;
    // Who did not see it before does not know the password, and makes none up.
    drop(life);
    empty(&scene);
    let _next = Life::begin(&scene, "operator-b", 0);
    let said = |scene: &Scene| scene.condition("shop", "Reconciled")["message"].clone();
    let names = |scene: &Scene| {
        let said = said(scene);
        let said = said.as_str().unwrap_or_default();
        said.contains("Secret shop-app is missing keys (user, password, database)")
    };
    scene.until("the keys are named", LONG, names).await;
    let now = data(&scene);
    assert_eq!(now["host"], before["host"]);
    assert_eq!(now["password"], Value::Null);
    assert_eq!(now["uri"], Value::Null);
}

#[tokio::test(start_paused = true)]
async fn another_authority_than_the_one_that_clients_trust_is_told() {
    let scene = Scene::new(47, &[("shop", 1)]);
    let life = begin(&scene, "shop", 1).await;
    scene.pass(SETTLES).await;
    // Nobody who saw it before is left.
    drop(life);
    patch(&scene, "shop-ca", |secret| {
        secret["data"] = json!({"tls.crt": "", "tls.key": ""});
    });
    let _next = Life::begin(&scene, "operator-b", 0);
    let words = ["Secret shop-app", "must reload it"];
    let said = |scene: &Scene| heard(scene, "CertificateRenewed", &words);
    scene.until("that is told", LONG, said).await;
}
