//! The fallback EndpointSlice routes to the primary while the Kubernetes EndpointSlice controller
//! is not running.

use std::time::Duration;

use serde_json::{Value, json};

use crate::clusters::LONG;
use crate::fake::life::Life;
use crate::fake::scene::{NAMESPACE, Scene};

const GROUP: &str = "discovery.k8s.io/v1";
const KUBERNETES: &str = "endpointslice-controller.k8s.io";
const OURS: &str = "shop-primary-katazuke";
const KEPT_BY: &str = "endpointslice.kubernetes.io/managed-by";

/// There is a slice of the Service, with its labels, that leads to a Pod that there was.
fn put_slice(scene: &Scene, name: &str, kept_by: &str) {
    let service = scene
        .api
        .get("services", NAMESPACE, "shop-primary")
        .unwrap();
    let mut labels = service["metadata"]["labels"].clone();
    labels["kubernetes.io/service-name"] = "shop-primary".into();
    labels[KEPT_BY] = kept_by.into();
    let slice = json!({
        "apiVersion": GROUP, "kind": "EndpointSlice",
        "metadata": {"name": name, "namespace": NAMESPACE, "labels": labels},
        "addressType": "IPv4",
        "endpoints": [{
            "addresses": ["10.9.9.9"], "conditions": {"ready": true},
            "targetRef": {"kind": "Pod", "name": "shop-9", "uid": "a-former-one"},
        }],
    });
    scene.api.put(GROUP, "endpointslices", slice);
}

/// The Pods that a slice leads to; `None`: there is no such slice.
fn leads_to(scene: &Scene, name: &str) -> Option<Vec<String>> {
    let slice = scene.api.get("endpointslices", NAMESPACE, name)?;
    let endpoints = slice["endpoints"].as_array().unwrap().iter();
    let name = |endpoint: &Value| endpoint["targetRef"]["name"].as_str().unwrap().to_owned();
    Some(endpoints.map(name).collect())
}

async fn healthy(seed: u64) -> (Scene, Life) {
    let scene = Scene::new(seed, &[("shop", 3)]);
    let life = Life::begin(&scene, "operator-a", 0);
    scene.create_cluster("shop", "uid-of-shop", &json!({"replicas": 3}));
    let is_healthy = |scene: &Scene| scene.is_healthy("shop");
    scene.until("it is Healthy", LONG, is_healthy).await;
    (scene, life)
}

#[tokio::test(start_paused = true)]
async fn writers_are_led_to_the_primary_until_kubernetes_follows() {
    let (scene, _life) = healthy(40).await;
    let before = scene.api.writes().len();
    put_slice(&scene, "theirs", KUBERNETES);
    let primary = format!("shop-{}", scene.primary("shop").unwrap());
    let is_led = |scene: &Scene| leads_to(scene, OURS) == Some(vec![primary.clone()]);
    scene
        .until("writers are led there", Duration::from_secs(2), is_led)
        .await;
    let is_told = |scene: &Scene| {
        let events = scene.api.all("events");
        events.iter().any(|event| event["reason"] == "WritersLed")
    };
    scene.until("it is told", LONG, is_told).await;
    scene.pass(Duration::from_mins(1)).await;
    assert_eq!(leads_to(&scene, "theirs"), Some(vec!["shop-9".to_owned()]));

    scene.api.change("endpointslices", "theirs", |slice| {
        slice["endpoints"][0]["targetRef"]["name"] = primary.clone().into();
    });
    let is_gone = |scene: &Scene| leads_to(scene, OURS).is_none();
    scene.until("it has followed", LONG, is_gone).await;
    let writes = scene.api.writes().split_off(before);
    let to_slices: Vec<_> = writes
        .into_iter()
        .filter(|write| write.contains("endpointslices"))
        .collect();
    let expected = [
        format!("APPLY endpointslices/{OURS} katazuke/routing"),
        format!("DELETE endpointslices/{OURS}"),
    ];
    assert_eq!(to_slices, expected);
    scene
        .until("it is Healthy", LONG, |scene| scene.is_healthy("shop"))
        .await;
}
