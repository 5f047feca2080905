//! With `spec.paused`, the operator reconciles only Secrets and does not revert manual changes.

use serde_json::{Value, json};

use crate::clusters::{LONG, SETTLES, begin, is_quiet};
use crate::fake::life::Life;
use crate::fake::scene::{NAMESPACE, Scene};

fn get(scene: &Scene, plural: &str, name: &str) -> Value {
    scene.api.get(plural, NAMESPACE, name).unwrap_or_default()
}

fn set(scene: &Scene, spec: &Value) {
    scene.api.change("mysqlclusters", "shop", |shop| {
        for (key, value) in spec.as_object().unwrap() {
            shop["spec"][key] = value.clone();
        }
    });
}

fn selects(scene: &Scene) -> Value {
    let service = get(scene, "services", "shop-primary");
    service["spec"]["selector"][manifests::labels::CLUSTER].clone()
}

fn size(scene: &Scene) -> Value {
    let claim = get(scene, "persistentvolumeclaims", "data-shop-0-0");
    claim["spec"]["resources"]["requests"]["storage"].clone()
}

/// Everything that was written but for Secrets and what the cluster says of itself.
fn written(scene: &Scene) -> Vec<String> {
    let said = ["secrets", "mysqlclusters", "events"];
    let is_work = |write: &String| !said.iter().any(|plural| write.contains(plural));
    scene.api.writes().into_iter().filter(is_work).collect()
}

#[tokio::test(start_paused = true)]
async fn a_paused_cluster_is_left_to_people_and_keeps_its_certificates() {
    let scene = Scene::new(65, &[("shop", 2)]);
    let _life = begin(&scene, "shop", 2).await;
    scene.pass(SETTLES).await;
    set(&scene, &json!({"paused": true}));
    let is_paused = |scene: &Scene| scene.status("shop")["situation"] == "Paused";
    scene.until("it is paused", LONG, is_paused).await;
    let before = written(&scene);

    let elsewhere = json!({"spec": {"selector": {manifests::labels::CLUSTER: "another"}}});
    scene.apply_as("kubectl-edit", "services", "shop-primary", &elsewhere);
    set(&scene, &json!({"storage": {"size": "9Gi"}, "replicas": 1}));
    scene.api.change("pods", "shop-1", |pod| {
        let labels = pod["metadata"]["labels"].as_object_mut().unwrap();
        labels.remove(manifests::labels::CLUSTER);
    });
    scene.api.delete("poddisruptionbudgets", "shop");
    scene.api.delete("secrets", "shop-tls-0");
    let certified = |scene: &Scene| !get(scene, "secrets", "shop-tls-0").is_null();
    scene.until("it has a certificate", LONG, certified).await;
    scene.pass(LONG).await;
    assert_eq!(written(&scene)[before.len()..], [] as [String; 0]);
    assert_eq!(
        (selects(&scene), size(&scene)),
        (json!("another"), json!("1Gi"))
    );
    let reconciled = scene.condition("shop", "Reconciled");
    assert_eq!(reconciled["reason"], "Paused", "{reconciled}");

    set(&scene, &json!({"paused": false}));
    let is_back = |scene: &Scene| selects(scene) == "shop" && size(scene) == "9Gi";
    scene.until("all is as wanted again", LONG, is_back).await;
    is_quiet(&scene).await;
}

#[tokio::test(start_paused = true)]
async fn nothing_is_made_of_a_cluster_that_begins_paused() {
    let scene = Scene::new(66, &[("shop", 1)]);
    let _life = Life::begin(&scene, "operator-a", 0);
    scene.create_cluster(
        "shop",
        "uid-of-shop",
        &json!({"replicas": 1, "paused": true}),
    );
    scene.pass(LONG).await;
    assert_eq!(written(&scene), [] as [String; 0]);
    assert_eq!(scene.api.all("secrets"), [] as [Value; 0]);
    set(&scene, &json!({"paused": false}));
    scene
        .until("it begins", LONG, |scene| scene.is_healthy("shop"))
        .await;
}
