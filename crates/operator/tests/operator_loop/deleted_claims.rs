//! A terminating PVC exists only while its Pod does, so the operator keeps the Pod until other
//! instances have all its data.

use serde_json::{Value, json};

use crate::clusters::{SETTLES, begin, is_quiet, told_of_cluster, uids};
use crate::fake::scene::{NAMESPACE, Scene};

fn delete_claim(scene: &Scene, of: u32) {
    let name = format!("data-shop-{of}-0");
    scene.api.delete("persistentvolumeclaims", &name);
    let claim = scene.api.get("persistentvolumeclaims", NAMESPACE, &name);
    let marked = claim.unwrap()["metadata"]["deletionTimestamp"].is_string();
    assert!(marked, "{name} waits for its Pod");
}

fn set(scene: &Scene, spec: &Value) {
    scene.api.change("mysqlclusters", "shop", |shop| {
        for (key, value) in spec.as_object().unwrap() {
            shop["spec"][key] = value.clone();
        }
    });
}

#[tokio::test(start_paused = true)]
async fn the_only_instance_is_not_restarted_when_its_claim_was_deleted() {
    let scene = Scene::new(31, &[("shop", 1)]);
    let _life = begin(&scene, "shop", 1).await;
    scene.pass(SETTLES).await;
    let pods = uids(&scene, "pods");
    delete_claim(&scene, 0);
    set(&scene, &json!({"config": {"max_connections": "77"}}));
    is_quiet(&scene).await;
    assert_eq!(uids(&scene, "pods"), pods, "nobody ended the last use");
    let durable = scene.condition("shop", "Durable");
    assert_eq!(durable["reason"], "VolumeBeingDeleted", "{durable}");
    let told = told_of_cluster(&scene, "VolumeBeingDeleted");
    assert_eq!(told.len(), 1, "{told:?}");
    assert!(told[0].contains("data-shop-0-0") && told[0].contains("Write 3 into spec.replicas"));
}

#[tokio::test(start_paused = true)]
async fn a_cluster_all_claims_of_which_were_deleted_does_not_go_offline() {
    let scene = Scene::new(32, &[("shop", 3)]);
    let _life = begin(&scene, "shop", 3).await;
    scene.pass(SETTLES).await;
    let pods = uids(&scene, "pods");
    (0..3).for_each(|of| delete_claim(&scene, of));
    set(&scene, &json!({"offline": true}));
    is_quiet(&scene).await;
    assert_eq!(uids(&scene, "pods"), pods, "nobody ended the last use");
    let why = scene.status("shop")["why"].to_string();
    assert!(why.contains("spec.offline waits for that"), "{why}");
    assert_eq!(scene.violation(), None);
}
