//! A manually fenced instance stops, keeps its Pod and PVC, and rejoins when unfenced.

use serde_json::{Value, json};

use crate::clusters::{LONG, SETTLES, begin, is_quiet, told_of_cluster};
use crate::fake::life::Life;
use crate::fake::scene::{NAMESPACE, Scene};

fn fence(scene: &Scene, names: &Value) {
    scene.api.change("mysqlclusters", "shop", |shop| {
        shop["metadata"]["annotations"]["mysql.katazuke.dev/fenced"] = names.clone();
    });
}

fn unfence(scene: &Scene) {
    scene.api.change("mysqlclusters", "shop", |shop| {
        let annotations = shop["metadata"]["annotations"].as_object_mut().unwrap();
        annotations.remove("mysql.katazuke.dev/fenced");
    });
}

fn situation(scene: &Scene, name: &str) -> Value {
    let status = scene.status("shop");
    let instances = status["instances"].as_array().unwrap();
    let of = instances.iter().find(|one| one["name"] == name);
    of.map_or(Value::Null, |one| one["situation"].clone())
}

/// Uids of its Pod and its claim, and the role that Services see.
fn own(scene: &Scene, name: &str) -> [Value; 3] {
    let pod = scene.api.get("pods", NAMESPACE, name).unwrap();
    let claim = format!("data-{name}-0");
    let claim = scene.api.get("persistentvolumeclaims", NAMESPACE, &claim);
    [
        pod["metadata"]["uid"].clone(),
        claim.unwrap()["metadata"]["uid"].clone(),
        pod["metadata"]["labels"]["mysql.katazuke.dev/role"].clone(),
    ]
}

fn times_told(scene: &Scene, reason: &str) -> usize {
    told_of_cluster(scene, reason).len()
}

#[tokio::test(start_paused = true)]
async fn a_fenced_replica_stops_and_keeps_what_is_its_own_and_comes_back_when_it_is_unfenced() {
    let scene = Scene::new(21, &[("shop", 3)]);
    let life = begin(&scene, "shop", 3).await;
    scene.pass(SETTLES).await;
    let [pod, claim, role] = own(&scene, "shop-2");
    assert_eq!(role, "replica");
    fence(&scene, &json!("shop-2"));
    scene
        .until("it is fenced", LONG, |scene| {
            situation(scene, "shop-2") == "Fenced"
        })
        .await;
    is_quiet(&scene).await;
    assert_eq!(
        own(&scene, "shop-2"),
        [pod.clone(), claim.clone(), Value::Null]
    );
    let status = scene.status("shop");
    let command = "kubectl katazuke unfence shop shop-2 --namespace db";
    assert!(
        status["why"].as_str().unwrap().contains(command),
        "{status}"
    );
    assert_eq!(status["situation"], "Degraded");
    let ready = scene.condition("shop", "Ready");
    assert_eq!(ready["status"], "True", "the spec is in place: {status}");
    assert_eq!(times_told(&scene, "InstanceFenced"), 1);

    // Another leader finds it so, and tells nothing of it.
    drop(life);
    let _next = Life::begin(&scene, "operator-b", 0);
    is_quiet(&scene).await;

    unfence(&scene);
    scene
        .until("it is Healthy again", LONG, |scene| {
            scene.is_healthy("shop")
        })
        .await;
    scene.pass(SETTLES).await;
    assert_eq!(own(&scene, "shop-2"), [pod, claim, json!("replica")]);
    let events = (
        times_told(&scene, "InstanceFenced"),
        times_told(&scene, "InstanceUnfenced"),
    );
    assert_eq!(events, (1, 1));
    assert_eq!(scene.violation(), None);
}

/// V2: a word of the annotation that nobody can carry out is told and counted, once.
#[tokio::test(start_paused = true)]
async fn an_instance_that_cannot_be_fenced_is_named_by_why_an_event_and_a_metric() {
    let scene = Scene::new(23, &[("shop", 3)]);
    let life = begin(&scene, "shop", 3).await;
    scene.pass(SETTLES).await;
    fence(&scene, &json!("shop-7"));
    let is_told = |scene: &Scene| !told_of_cluster(scene, "FenceRefused").is_empty();
    scene.until("it is told", LONG, is_told).await;
    is_quiet(&scene).await;
    let why = scene.status("shop")["why"].clone();
    let names_it = "names shop-7, and there is no such instance";
    assert!(why.as_str().unwrap().contains(names_it), "{why}");
    assert!(scene.is_healthy("shop"), "{why}");
    let counted = r#"katazuke_cluster_refusals_total{namespace="db",cluster="shop",act="fenced",gate="Fence"} 1"#;
    let text = life.metrics.text();
    assert!(text.lines().any(|line| line == counted), "{text}");

    scene.api.change("mysqlclusters", "shop", |shop| {
        shop["metadata"]["annotations"]["mysql.katazuke.dev/swichover"] = json!("m1");
    });
    let is_told = |scene: &Scene| !told_of_cluster(scene, "AnnotationUnknown").is_empty();
    scene.until("the misspelt key is told", LONG, is_told).await;

    // Another leader reads in the status that it was told.
    drop(life);
    let _next = Life::begin(&scene, "operator-b", 0);
    is_quiet(&scene).await;
    assert_eq!(told_of_cluster(&scene, "FenceRefused").len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_fenced_primary_hands_over_and_is_stopped_then() {
    let scene = Scene::new(22, &[("shop", 3)]);
    let _life = begin(&scene, "shop", 3).await;
    scene.pass(SETTLES).await;
    let old = format!("shop-{}", scene.primary("shop").unwrap());
    let [pod, claim, _] = own(&scene, &old);
    fence(&scene, &json!(old));
    scene
        .until("it is fenced", LONG, |scene| {
            situation(scene, &old) == "Fenced"
        })
        .await;
    is_quiet(&scene).await;
    assert_eq!(own(&scene, &old), [pod, claim, Value::Null]);
    assert_ne!(format!("shop-{}", scene.primary("shop").unwrap()), old);
    assert_eq!(scene.condition("shop", "Available")["status"], "True");
    assert_eq!(scene.violation(), None);
}
