//! The cluster status includes failure reasons that Kubernetes reports only in Events.

use serde_json::{Value, json};

use crate::clusters::LONG;
use crate::fake::life::Life;
use crate::fake::scene::{NAMESPACE, Scene};

const CLAIM: &str = "data-shop-0-0";

fn claim(scene: &Scene) -> Option<Value> {
    scene.api.get("persistentvolumeclaims", NAMESPACE, CLAIM)
}

fn is(scene: &Scene, phase: &str) {
    scene.api.change("persistentvolumeclaims", CLAIM, |claim| {
        claim["status"]["phase"] = phase.into();
    });
}

fn says(scene: &Scene, words: &str) -> bool {
    let status = scene.status("shop");
    status["why"]
        .as_str()
        .is_some_and(|why| why.contains(words))
}

/// As whoever makes volumes tells it.
fn tell(scene: &Scene, about: &Value, message: &str) {
    let event = json!({
        "apiVersion": "v1", "kind": "Event",
        "metadata": {"name": message.replace(' ', "-"), "namespace": NAMESPACE},
        "involvedObject": {"uid": about}, "lastTimestamp": "2026-01-01T00:00:00Z",
        "type": "Warning", "reason": "ProvisioningFailed", "message": message,
    });
    scene.api.put("v1", "events", event);
}

#[tokio::test(start_paused = true)]
async fn why_a_volume_is_not_made_is_said_as_long_as_it_is_not() {
    let scene = Scene::new(30, &[("shop", 1)]);
    let mute = "shop-0".to_owned();
    scene.ground.lock().unwrap().mute.insert(mute);
    let _life = Life::begin(&scene, "operator-a", 0);
    scene.create_cluster("shop", "uid-of-shop", &json!({"replicas": 1}));
    let there = |scene: &Scene| claim(scene).is_some();
    scene.until("there is a claim", LONG, there).await;
    is(&scene, "Pending");
    tell(&scene, &"uid-of-another".into(), "nothing of ours");
    let uid = claim(&scene).unwrap()["metadata"]["uid"].clone();
    tell(&scene, &uid, "no space left");
    let said = format!("shop-0: PVC {CLAIM} without a storage class is not bound: no space left");
    scene
        .until("it is said", LONG, |scene| says(scene, &said))
        .await;
    is(&scene, "Bound");
    scene
        .until("it is over", LONG, |scene| !says(scene, "not bound"))
        .await;
    scene.ground.lock().unwrap().mute.clear();
    scene
        .until("it is Healthy", LONG, |scene| scene.is_healthy("shop"))
        .await;
}
